import { wallNow } from '../../../base/lib/async/clock.ts'
import { Semaphore } from '../../../base/lib/async/concurrency.ts'
import { holdsWithin, until } from '../../../base/lib/async/deadline.ts'
import { earlier, later } from '../../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../../base/lib/time.ts'
import { compareMessages } from '../../../base/message/order.ts'
import { LimitExceededError, StorageError } from '../../../errors.ts'
import {
  type Arrival,
  readArrival,
  selectReceipts,
  wasUndecodable
} from '../../archive/arrivals.ts'
import type { Receipt } from '../../archive/channel-archive.ts'
import { isKept } from '../../archive/receipts.ts'
import { isAwaited, MAX_NEEDED_MESSAGES, reportDecoding } from '../../archive/retention.ts'
import { keepLock } from '../../lib/locks.ts'
import { RESUME_DEFAULTS } from '../../resume/options.ts'
import type { ChannelContext } from '../context.ts'
import type { Position } from '../session/needs.ts'
import { isOnTopic, toNeedKey } from '../topics.ts'
import { type ChannelMessage, fromCopy } from '../view/channel-message.ts'
import { toCopy } from '../view/decoder.ts'
import type { Feed } from '../view/feed.ts'
import { Backlog } from './backlog.ts'
import { runHandler } from './handlers.ts'
import { createHold } from './hold.ts'
import { isOwedAgain, oweSince } from './new-consumer.ts'

/** How often to look whether messages still have to wait for older ones. */
const HOLD_MS = 10_000
/** Without Web Locks, another tab may have moved the position if this one was frozen for so long. */
const FROZEN_MS = 2_000

export interface Consumer<T> {
  readonly name: string
  readonly handler: (message: ChannelMessage<T>) => unknown
  /** In nanoseconds. */
  readonly since: bigint
  readonly signal: AbortSignal
}

/** Passes messages to a handler, as soon as no other call with the same name does. Rejects when the signal is aborted, or the consumer is deleted. */
export async function consume<T>(
  context: ChannelContext<T>,
  feed: Feed<T>,
  consumer: Consumer<T>
): Promise<never> {
  const { consumers, settings, tabs, topics, topic } = context
  const { name } = consumer
  const mark = toNeedKey(topic, name)
  // Until this is aborted, the call may save its position, and `deleteConsumer` waits.
  const writing = new AbortController()
  const signal = AbortSignal.any([consumer.signal, writing.signal])
  const turns = consumers.get(mark) ?? new Semaphore(1, Infinity)
  consumers.set(mark, turns)
  const remove = tabs.messages.add((message) => {
    const isMeant = message.type === 'forget' && message.contentTopic === topic.contentTopic
    if (isMeant && (message.consumer ?? name) === name) {
      writing.abort()
    }
  })
  topics.add({ ...topic, consumer: name }, AbortSignal.any([writing.signal, context.ended]))
  try {
    return await turns.run(
      () =>
        keepLock(settings.locks, `${mark}/${settings.name}`, signal, (held) =>
          run(context, feed, { ...consumer, signal: held }, mark, writing.signal)
        ),
      signal
    )
  } catch (error) {
    throw writing.signal.aborted ? new StorageError('lost', `consumer ${name} was deleted`) : error
  } finally {
    remove()
    writing.abort()
  }
}

async function run<T>(
  context: ChannelContext<T>,
  feed: Feed<T>,
  consumer: Consumer<T>,
  mark: string,
  writing: AbortSignal
): Promise<never> {
  const { stores, tabs, topic } = context
  const { archive, cleared } = stores
  const { name } = consumer
  const signal = AbortSignal.any([consumer.signal, cleared])
  const { position, retries } = await load(context, consumer, mark)
  const backlog = new Backlog(archive, position)
  const findHold = createHold(context, position.skipBefore)
  /** Arrivals that the codec has refused since the last save. */
  const refused: Receipt[] = []
  let saved = position

  const save = async (): Promise<void> => {
    cleared.throwIfAborted()
    writing.throwIfAborted()
    const movedAtMs = wallNow()
    if (movedAtMs - (saved.movedAtMs ?? 0) > FROZEN_MS) {
      backlog.merge((await archive.getMark(mark)) as Position | undefined)
    }
    await noteRefusal(context, refused.splice(0), name, true)
    saved = { ...backlog.position, movedAtMs }
    await archive.setMark(mark, saved, { signal: writing })
  }

  const wasDelivered = (receipt: Receipt): boolean =>
    isOnTopic(topic, receipt) &&
    receipt.isDecoded !== false &&
    backlog.isHandled(receipt.seq) &&
    !isRefusedBy(receipt, name)

  /** Passes an arrival to the handler, unless a copy of it was delivered before. */
  const deliver = async (arrival: Arrival): Promise<void> => {
    const { receipt, copies } = arrival
    const copy = toCopy(arrival, stores.secret)
    const isWanted =
      isOnTopic(topic, arrival) &&
      copy.timestamp >= position.skipBefore &&
      !copies.some((other) => wasDelivered(other) && !isOwedAgain(position, receipt, other))
    const content = isWanted ? await context.decoder.read(arrival, copy.replayId) : undefined
    signal.throwIfAborted()
    if (content !== undefined && !content.isDeleted && !feed.removed.has(receipt.id)) {
      await runHandler(context.settings.sessions, context.signal, () =>
        consumer.handler(fromCopy(copy, content))
      )
      if (receipt.isDecoded === false) {
        await reportDecoding(archive, [arrival]) // Otherwise its copies would be delivered too.
      }
    }
    const isRefused = isWanted && content === undefined
    if (isRefused && !isRefusedBy(receipt, name)) {
      refused.push(receipt)
    } else if (!isRefused && isRefusedBy(receipt, name)) {
      await noteRefusal(context, [receipt], name, false)
    }
    backlog.handle(receipt.seq)
    if (content !== undefined) {
      await save()
    }
  }

  await save()
  tabs.emit({ type: 'needs' })
  for (let before = await findHold(); ;) {
    const { arrival: known } = feed
    const { state } = tabs
    await backlog.scan()
    // A gap that has closed since the scan still counts, because its last page may not be scanned.
    const hold = await findHold()
    const arrivals = await backlog.next(earlier(before, hold))
    if (backlog.missed > 0) {
      await save()
      throw new LimitExceededError(
        `consumer ${name} missed ${backlog.missed} ${backlog.missed === 1 ? 'message' : 'messages'} because its backlog grew too large or too old; call consume() again to continue`,
        MAX_NEEDED_MESSAGES
      )
    }
    // What an earlier call could not decode is tried when there is nothing else to do, because most of it is junk.
    const retry = arrivals.length === 0 ? retries.shift() : undefined
    arrivals.push(...(retry ? await readArrival(archive, topic.contentTopic, retry) : []))
    for (const arrival of arrivals) {
      await until(feed, () => feed.arrival >= arrival.arrival, signal)
      await deliver(arrival)
    }
    if (refused.length > 0 || backlog.position.handled !== saved.handled) {
      await save() // Once for all that were skipped.
    }
    if (arrivals.length === 0 && retry === undefined && hold === before) {
      const hasNews = (): boolean =>
        feed.arrival !== known || (tabs.state !== state && !backlog.isEmpty)
      await holdsWithin(feed.changes, hasNews, backlog.isEmpty ? Infinity : HOLD_MS, signal)
    }
    before = hold
  }
}

/** Reads or creates the position of a consumer, and finds the arrivals that it could not decode so far. */
async function load<T>(
  context: ChannelContext<T>,
  { name, since: skipBefore }: Consumer<T>,
  mark: string
): Promise<{ readonly position: Position; readonly retries: number[] }> {
  const { stores, topic, now } = context
  const { archive } = stores
  const saved = (await archive.getMark(mark)) as Position | undefined
  const fetchSince = fromMilliseconds(now() - RESUME_DEFAULTS.windowMs)
  if (saved === undefined) {
    const startedAtMs = wallNow()
    let removedUntil = await archive.lastSeq(topic.contentTopic)
    const kept = await selectReceipts(
      archive,
      topic.contentTopic,
      (one) => isKept(one) || one.isRemoved
    )
    for (const numbers = new Set(kept.map(({ seq }) => seq)); numbers.has(removedUntil);) {
      removedUntil--
    }
    await oweSince(context, later(fetchSince, skipBefore))
    return {
      position: {
        ...topic,
        afterArrival: 0,
        skipBefore,
        fetchSince,
        removedUntil,
        startedAtMs
      },
      retries: []
    }
  }
  // Earlier releases did not note which consumer had skipped a message.
  const isOld = saved.handled === undefined
  const refused = await selectReceipts(archive, topic.contentTopic, (receipt) =>
    isOld
      ? receipt.seq <= saved.afterArrival && wasUndecodable(receipt)
      : isKept(receipt) && isRefusedBy(receipt, name) && !isAwaited(saved, receipt.seq)
  )
  if (isOld) {
    await noteRefusal(context, refused, name, true)
  }
  return {
    position: { fetchSince, ...saved },
    retries: refused.sort(compareMessages).map(({ seq }) => seq)
  }
}

function isRefusedBy({ refusedBy = [] }: Receipt, name: string): boolean {
  return refusedBy.includes(name)
}

async function noteRefusal(
  { stores }: ChannelContext<unknown>,
  receipts: readonly Receipt[],
  name: string,
  isRefused: boolean
): Promise<void> {
  if (receipts.length > 0) {
    await stores.archive.updateReceipts(receipts, ({ refusedBy = [], ...receipt }) => ({
      ...receipt,
      refusedBy: [...refusedBy.filter((other) => other !== name), ...(isRefused ? [name] : [])]
    }))
  }
}
