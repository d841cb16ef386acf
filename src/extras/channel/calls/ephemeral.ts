import { Semaphore } from '../../../base/lib/async/concurrency.ts'
import { definedOnly } from '../../../base/lib/checks.ts'
import { Listeners } from '../../../base/lib/listeners.ts'
import { fromMilliseconds } from '../../../base/lib/time.ts'
import type { StoredMessage } from '../../../base/message/message.ts'
import type { ChannelContext } from '../context.ts'
import { isOnTopic } from '../topics.ts'
import type { EphemeralMessage } from '../types.ts'
import { fromCopy } from '../view/channel-message.ts'
import { toCopy } from '../view/decoder.ts'

/** How many ephemeral messages may wait for the codec, and how many are remembered to recognise copies. */
const MAX_EPHEMERAL = 1_000

/** Passes the ephemeral messages of a channel to the returned listeners, each one once. */
export function receiveEphemeral<T>({
  tabs,
  topic,
  stores,
  decoder,
  signal,
  now
}: ChannelContext<T>): Listeners<EphemeralMessage<T>> {
  const listeners = new Listeners<EphemeralMessage<T>>()
  const turns = new Semaphore(1, MAX_EPHEMERAL)
  const seen: string[] = []
  const receive = async (message: StoredMessage): Promise<void> => {
    const copy = toCopy({ ...message, timestamp: fromMilliseconds(now()) }, stores.secret)
    const content = seen.includes(copy.replayId)
      ? undefined
      : await decoder.decode(message, undefined, true)
    if (content !== undefined && !signal.aborted) {
      seen.push(copy.replayId)
      seen.splice(0, seen.length - MAX_EPHEMERAL)
      const { id, data, sentAt, isOwn, signer } = fromCopy(copy, content)
      listeners.emit(definedOnly({ id, data, sentAt, isOwn, signer }))
    }
  }
  const remove = tabs.messages.add((event) => {
    if (event.type === 'ephemeral' && listeners.size > 0 && isOnTopic(topic, event.message)) {
      turns.run(() => receive(event.message), signal).catch(() => {}) // Too many, or closed.
    }
  })
  signal.addEventListener('abort', remove)
  return listeners
}
