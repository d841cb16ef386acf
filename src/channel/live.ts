import { definedOnly } from '../lib/checks.ts'
import { Semaphore } from '../lib/concurrency.ts'
import { until } from '../lib/deadline.ts'
import { Listeners } from '../lib/listeners.ts'
import { fromMilliseconds } from '../lib/time.ts'
import type { StoredMessage } from '../message/message.ts'
import type { ChannelContext } from './context.ts'
import { toCopy } from './decoder.ts'
import type { News } from './feed.ts'
import { type ChannelMessage, fromCopy } from './message-list.ts'
import { isOnTopic } from './topics.ts'
import type { EphemeralMessage } from './types.ts'

/** How many ephemeral messages may wait for the codec, and how many are remembered to recognise copies. */
const MAX_EPHEMERAL = 1_000

/** Yields the messages that are sent from now on, until the channel is closed. Skips the oldest if more wait than a view holds. */
export async function* iterateNews<T>(
  { settings, signal, now }: ChannelContext<T>,
  news: Listeners<News<T>>
): AsyncGenerator<ChannelMessage<T>> {
  const startMs = Date.now()
  const waiting: News<T>[] = []
  let sizeBytes = 0
  const take = (): ChannelMessage<T> | undefined => {
    const first = waiting.shift()
    sizeBytes -= first?.sizeBytes ?? 0
    return first?.message
  }
  const remove = news.add((next) => {
    const start = fromMilliseconds(now() - (Date.now() - startMs)) // The skew of the clock may be known only now.
    if ((next.storedAt ?? start) >= start) {
      while (waiting.length >= settings.maxMessages || sizeBytes > settings.maxListBytes) {
        take()
      }
      waiting.push(next)
      sizeBytes += next.sizeBytes
    }
  })
  const changing = { onChange: (listener: () => void): (() => void) => news.add(listener) }
  try {
    while (!signal.aborted) {
      const message = take()
      if (message !== undefined) {
        yield message
      }
      await until(changing, () => waiting.length > 0, signal).catch(() => {}) // The channel is closed.
    }
  } finally {
    remove()
  }
}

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
    const content = seen.includes(copy.replayId) ? undefined : await decoder.decode(message)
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
