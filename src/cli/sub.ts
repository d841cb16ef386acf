import { Backlog } from './backlog.ts'
import { withConnection } from './connect.ts'
import type { Context } from './context.ts'
import { describeError, EXIT, UsageError } from './failures.ts'
import { readInteger } from './flags.ts'
import { readCipher } from './keys.ts'
import { listen } from './listen.ts'
import { Printer } from './printer.ts'
import { findPubsubTopic, readTarget } from './target.ts'

/** `waku-light sub`. */
export async function sub(context: Context): Promise<number> {
  const { line, terminal } = context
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
    const backlog = new Backlog()
    const ended = new AbortController()
    const signal = AbortSignal.any([context.signal, ended.signal])
    let wake = (): void => undefined
    let hasListened = false
    signal.addEventListener('abort', () => wake())
    terminal.showProgress(() => 'subscribing')
    try {
      listen({
        node,
        terminal,
        topics,
        signal,
        onMessage(message) {
          try {
            backlog.add(message)
            wake()
          } catch (error) {
            ended.abort(error)
          }
        },
        onListening() {
          hasListened = true
          terminal.showProgress()
        },
        onFailure: (error) => ended.abort(error)
      })
      // What has arrived is printed even after a failure or the timeout.
      while (printer.readCount < count) {
        const message = backlog.take()
        if (message !== undefined) {
          await printer.print([message])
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
      if (ended.signal.aborted || !hasListened || context.environment.signal.aborted) {
        throw signal.reason
      }
      if (count < Infinity) {
        throw new Error(
          `${describeError(signal.reason)} after ${printer.readCount} of ${count} messages`
        )
      }
      return EXIT.ok
    } finally {
      ended.abort()
      backlog.close()
    }
  })
}
