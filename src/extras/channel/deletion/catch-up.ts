import { delay, until } from '../../../base/lib/async/deadline.ts'
import { type Arrival, readArrivals } from '../../archive/arrivals.ts'
import { isOnTopic } from '../topics.ts'
import type { Parts } from './parts.ts'
import type { Reviewer } from './reviewer.ts'

/** Prefix of the marks that say up to which arrival all deletions have been obeyed. */
const OBEYED = 'waku-light/channel/obeyed-2/'
/** The same in archive 6 and SQLite file 3. Of the arrivals up to there, only those with names are decoded again, to get new ones. */
const OBEYED_WITH_SHORT_NAMES = 'waku-light/channel/obeyed/'
/** Limits how often that mark is written. */
const PAUSE_MS = 1_000

/**
 * Gives the reviewer what it has missed: messages that arrived before the app knew deletions, and those at which a tab crashed or the
 * storage failed. Rejects when the channel is closed.
 *
 * @param onRound - called after each attempt to catch up
 */
export async function catchUp<T>(
  parts: Parts<T>,
  reviewer: Reviewer<T>,
  onRound: () => void
): Promise<never> {
  const { feed, context } = parts
  const { stores, signal } = context
  const { eraser } = reviewer
  readMark(parts, reviewer).catch(() => {}) // It answers before the first page is read. Otherwise that page costs more.
  let calls = 0
  await until(feed, () => calls++ > 0, signal) // Waits for the feed's first update.
  await feed.recount.running // Its memos make the same messages cheap to decode here.
  eraser.hasFailed = true // The last visit may have ended in the middle of a deletion.
  for (;;) {
    const { arrival } = feed
    const { hasFailed } = eraser
    const { hasMissed } = reviewer
    eraser.hasFailed = reviewer.hasMissed = false
    try {
      await (hasMissed && checkList(parts, reviewer))
      await moveMark(parts, reviewer, arrival, hasFailed)
      reviewer.hasMissed ||= hasMissed && eraser.hasFailed
    } catch {
      eraser.hasFailed = true
    }
    onRound()
    await delay(PAUSE_MS, signal)
    const hasWork = (): boolean =>
      eraser.hasFailed || reviewer.hasMissed || feed.arrival !== arrival
    await until(feed, () => stores.error === undefined && hasWork(), signal)
  }
}

/** @param mustRead - otherwise the feed has given all arrivals up to `last` to the reviewer */
async function moveMark<T>(
  parts: Parts<T>,
  reviewer: Reviewer<T>,
  last: number,
  mustRead: boolean
): Promise<void> {
  const { context, view } = parts
  const { stores, topic, decoder, signal } = context
  const { archive } = stores
  const scope = toScope(parts, reviewer)
  const named = Number((mustRead && (await archive.getMark(OBEYED_WITH_SHORT_NAMES + scope))) ?? 0)
  const isDue = (one: Arrival): boolean =>
    isOnTopic(topic, one) && (one.arrival > named || one.receipt.names !== undefined)
  for (let after = await readMark(parts, reviewer); after < last;) {
    const arrivals = mustRead ? await readArrivals(archive, topic.contentTopic, after) : []
    for (const message of arrivals.filter(isDue)) {
      signal.throwIfAborted()
      await decoder.read(message, undefined, view.list.contentOf(message.receipt.id))
    }
    await reviewer.eraser.idle
    if (reviewer.eraser.hasFailed) {
      return
    }
    after = arrivals.at(-1)?.arrival ?? last
    await archive.setMark(OBEYED + scope, after, { signal })
    reviewer.obeyedUntil = after
  }
}

async function readMark<T>(parts: Parts<T>, reviewer: Reviewer<T>): Promise<number> {
  const mark = await parts.context.stores.archive.getMark(OBEYED + toScope(parts, reviewer))
  reviewer.obeyedUntil = Number(mark ?? 0)
  return reviewer.obeyedUntil
}

function toScope<T>({ context }: Parts<T>, { rules }: Reviewer<T>): string {
  return context.key + context.decoder.reader + (rules.hasEdits ? '/edits' : '')
}

async function checkList<T>(
  { context, view: { list } }: Parts<T>,
  reviewer: Reviewer<T>
): Promise<void> {
  for (const { id } of [...list.messages, ...list.related.list()]) {
    const facts = list.factsOf(id)
    context.signal.throwIfAborted()
    if (facts?.content.signer !== undefined && !facts.content.isDeleted) {
      await reviewer.check(facts, facts.content)
    }
  }
}
