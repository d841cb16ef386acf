import type { StoredMessage } from '../store/index.ts'
import { withConnection } from './connect.ts'
import type { Context } from './context.ts'
import { describeError, EXIT, UsageError } from './failures.ts'
import { readInteger } from './flags.ts'
import { readCipher } from './keys.ts'
import { listen } from './listen.ts'
import { Printer, weigh } from './printer.ts'
import { findPubsubTopic, readTarget } from './target.ts'

/** A node cannot be told to wait, so messages wait here for a slow reader. */
const MAX_BACKLOG_BYTES = 100_000_000
const MAX_BATCH = 100

/** `waku-light sub`. */
export async function sub(context: Context): Promise<number> {
  const { line, terminal, environment } = context
  const { maxBacklogBytes = MAX_BACKLOG_BYTES } = environment
  const contentTopics = [...new Set(line.operands)]
  if (contentTopics.length === 0) {
    throw new UsageError('sub needs a topic, such as /app/1/lobby/json')
  }
  const count = readInteger(line, 'count', 1) ?? Infinity
  const target = await readTarget(context, contentTopics)
  const printer = new Printer(context, await readCipher(context, contentTopics))
  return await withConnection(context, target, async ({ node, network }) => {
    const topics = contentTopics.map((contentTopic) => ({
      contentTopic,
      pubsubTopic: findPubsubTopic(target, network, contentTopic)
    }))
    const backlog: StoredMessage[] = []
    let backlogBytes = 0
    const ended = new AbortController()
    const signal = AbortSignal.any([context.signal, ended.signal])
    let wake = (): void => undefined
    const fail = (reason: string): void => {
      if (!signal.aborted) {
        terminal.warn(reason) // at once: the reader may take long
        ended.abort()
      }
    }
    signal.addEventListener('abort', () => wake())
    terminal.showProgress(() => 'subscribing')
    try {
      const isListening = listen({
        node,
        terminal,
        topics,
        signal,
        onMessage(message) {
          backlog.push(message)
          backlogBytes += weigh([message])
          wake()
          if (backlogBytes > maxBacklogBytes) {
            fail(
              'stopped listening because the output is being read too slowly; run "waku-light history" to get the missed messages'
            )
          }
        },
        onListening: () => terminal.showProgress(),
        onFailure: fail
      })
      // What has arrived is printed even after a failure or the timeout.
      while (printer.readCount < count) {
        if (backlog.length > 0) {
          const messages = backlog.splice(0, Math.min(count - printer.readCount, MAX_BATCH))
          backlogBytes -= weigh(messages)
          await printer.print(messages)
        } else if (signal.aborted) {
          break
        } else {
          await new Promise<void>((resolve) => {
            wake = resolve
          })
        }
      }
      if (printer.readCount === count) {
        return EXIT.ok
      }
      environment.signal.throwIfAborted()
      if (ended.signal.aborted) {
        return EXIT.failed
      }
      if (count < Infinity) {
        throw new Error(
          `${describeError(signal.reason)} after ${printer.readCount} of ${count} message${count === 1 ? '' : 's'}`
        )
      }
      if (!isListening()) {
        throw new Error(
          `${describeError(signal.reason)} while a subscription was down, so messages may be missing`
        )
      }
      return EXIT.ok
    } finally {
      ended.abort()
    }
  })
}
