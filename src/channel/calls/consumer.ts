import { type Arrival, readArrivals } from '../../archive/arrivals.ts'
import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { isKept } from '../../archive/receipts.ts'
import { MAX_NEEDED_MESSAGES } from '../../archive/retention.ts'
import { LimitExceededError } from '../../errors.ts'
import { Semaphore } from '../../lib/concurrency.ts'
import { until } from '../../lib/deadline.ts'
import { requestLock } from '../../lib/locks.ts'
import type { ChannelContext } from '../context.ts'
import { isOnTopic, NEEDS, type Need } from '../topics.ts'
import { toCopy } from '../view/decoder.ts'
import type { Feed } from '../view/feed.ts'
import { type ChannelMessage, fromCopy } from '../view/message-list.ts'

/** The saved position of a consumer. Retention reads it as a {@link Need}. */
interface Position extends Need {
  readonly afterArrival: number
  /** Arrivals that were removed before the first call, and do not count as missed, end with this one. */
  readonly removedUntil: number
  /** Messages from before this time are skipped, in nanoseconds. */
  readonly skipBefore: bigint
}

export interface Consumer<T> {
  readonly name: string
  readonly handler: (message: ChannelMessage<T>) => unknown
  /** In nanoseconds. */
  readonly since: bigint
  readonly signal: AbortSignal
}

/** Passes arrivals to a handler, as soon as no other call with the same name does. Rejects when the signal is aborted. */
export async function consume<T>(
  context: ChannelContext<T>,
  feed: Feed<T>,
  consumer: Consumer<T>
): Promise<never> {
  const { consumers, key, settings } = context
  const { signal } = consumer
  const mark = `${NEEDS}${key}/${consumer.name}`
  const turns = consumers.get(mark) ?? new Semaphore(1, Infinity)
  consumers.set(mark, turns)
  return await turns.run(
    () =>
      requestLock(settings.locks, `${mark}/${settings.name}`, { signal }, () =>
        run(context, feed, consumer, mark)
      ),
    signal
  )
}

async function run<T>(
  context: ChannelContext<T>,
  feed: Feed<T>,
  consumer: Consumer<T>,
  mark: string
): Promise<never> {
  const {
    stores: { archive, cleared },
    tabs,
    topic
  } = context
  const { contentTopic } = topic
  const signal = AbortSignal.any([consumer.signal, cleared])
  const saved = (await archive.getMark(mark)) as Position | undefined
  let position = saved ?? {
    ...topic,
    afterArrival: 0,
    skipBefore: consumer.since,
    removedUntil: await findLastRemoved(archive, contentTopic)
  }
  const moveTo = async (afterArrival: number): Promise<void> => {
    cleared.throwIfAborted()
    position = { ...position, afterArrival }
    await archive.setMark(mark, position)
  }
  /** Moves past arrivals that retention has removed. */
  const skipTo = async (arrival: number): Promise<void> => {
    const missed = arrival - Math.max(position.afterArrival, position.removedUntil)
    if (arrival > position.afterArrival) {
      await moveTo(arrival)
    }
    if (missed > 0) {
      throw new LimitExceededError(
        `consumer ${consumer.name} has missed ${missed} messages, because too many were waiting; call consume again to continue`,
        MAX_NEEDED_MESSAGES
      )
    }
  }
  await moveTo(position.afterArrival)
  tabs.emit({ type: 'needs' })
  for (;;) {
    await until(feed, () => feed.arrival > position.afterArrival, signal)
    const last = await archive.lastSeq(contentTopic)
    const arrivals = await readArrivals(archive, contentTopic, position.afterArrival)
    for (const arrival of arrivals) {
      await skipTo(arrival.arrival - 1)
      const message = await toMessage(context, arrival, position)
      signal.throwIfAborted()
      await (message && consumer.handler(message))
      await moveTo(arrival.arrival)
    }
    if (arrivals.length === 0) {
      await skipTo(last)
      await feed.update()
    }
  }
}

async function findLastRemoved(archive: ChannelArchive, contentTopic: string): Promise<number> {
  let arrival = await archive.lastSeq(contentTopic)
  const kept = new Set(
    (await archive.receipts({ contentTopic })).filter(isKept).map(({ seq }) => seq)
  )
  while (kept.has(arrival)) {
    arrival--
  }
  return arrival
}

/** Returns undefined for an arrival that the handler does not get. */
async function toMessage<T>(
  { stores, topic, decoder }: ChannelContext<T>,
  arrival: Arrival,
  { skipBefore }: Position
): Promise<ChannelMessage<T> | undefined> {
  const copy = toCopy(arrival, stores.secret)
  const isWanted = !arrival.isCopy && isOnTopic(topic, arrival) && copy.timestamp >= skipBefore
  const content = isWanted ? await decoder.decode(arrival, copy.replayId) : undefined
  return content && fromCopy(copy, content)
}
