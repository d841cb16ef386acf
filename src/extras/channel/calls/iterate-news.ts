import { monotonicNowWithSleep } from '../../../base/lib/async/clock.ts'
import { until } from '../../../base/lib/async/deadline.ts'
import { fromMilliseconds } from '../../../base/lib/time.ts'
import type { ChannelContext } from '../context.ts'
import type { ChannelMessage } from '../view/channel-message.ts'
import type { Feed, News } from '../view/feed.ts'

/** Yields the messages that are sent from now on, until the channel is closed. Skips the oldest if more wait than a view holds. */
export async function* iterateNews<T>(
  { settings, signal, now }: ChannelContext<T>,
  { news, removed }: Feed<T>
): AsyncGenerator<ChannelMessage<T>> {
  const startMs = monotonicNowWithSleep()
  let waiting: News<T>[] = []
  let sizeBytes = 0
  const take = (): ChannelMessage<T> | undefined => {
    const first = waiting.shift()
    sizeBytes -= first?.sizeBytes ?? 0
    return first?.message
  }
  const remove = news.add((next) => {
    if (next.message.isDeleted) {
      waiting = waiting.filter(({ message }) => message.id !== next.message.id)
      sizeBytes = waiting.reduce((sum, one) => sum + one.sizeBytes, 0)
      return
    }
    const start = fromMilliseconds(now() - (monotonicNowWithSleep() - startMs)) // The skew of the clock may be known only now.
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
      if (message !== undefined && !removed.has(message.id)) {
        yield message
      }
      await until(changing, () => waiting.length > 0, signal).catch(() => {}) // The channel is closed.
    }
  } finally {
    remove()
  }
}
