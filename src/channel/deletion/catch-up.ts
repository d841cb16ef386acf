import { type Arrival, readArrivals } from '../../archive/arrivals.ts'
import { delay, until } from '../../lib/deadline.ts'
import { isOnTopic } from '../topics.ts'
import type { Eraser } from './eraser.ts'
import type { Parts } from './parts.ts'

/** Prefix of the marks that say up to which arrival all deletions have been obeyed. */
const OBEYED = 'waku-light/channel/obeyed-2/'
/** The same in archive 6 and SQLite file 3. Of the arrivals up to there, only those with names are decoded again, to get new ones. */
const OBEYED_WITH_SHORT_NAMES = 'waku-light/channel/obeyed/'
/** Limits how often that mark is written. */
const PAUSE_MS = 2_000

/**
 * Gives the eraser what it has missed: messages that arrived before the app knew deletions, and those at which a tab crashed or the
 * storage failed. Rejects when the channel is closed.
 *
 * @param onRound - called after each attempt to catch up
 */
export async function catchUp<T>(
  parts: Parts<T>,
  eraser: Eraser<T>,
  onRound: () => void
): Promise<never> {
  const { feed, context } = parts
  const { stores, signal } = context
  let calls = 0
  await until(feed, () => calls++ > 0, signal) // Waits for the feed's first update.
  eraser.hasFailed = true // The last visit may have ended in the middle of a deletion.
  for (;;) {
    const { arrival } = feed
    const { hasFailed, hasMissed } = eraser
    eraser.hasFailed = eraser.hasMissed = false
    try {
      await (hasMissed && checkList(parts, eraser))
      await moveMark(parts, eraser, arrival, hasFailed)
      eraser.hasMissed ||= hasMissed && eraser.hasFailed
    } catch {
      eraser.hasFailed = true
    }
    onRound()
    await delay(PAUSE_MS, signal)
    const hasWork = (): boolean => eraser.hasFailed || eraser.hasMissed || feed.arrival !== arrival
    await until(feed, () => stores.error === undefined && hasWork(), signal)
  }
}

/** @param mustRead - otherwise the feed has given all arrivals up to `last` to the eraser */
async function moveMark<T>(
  { context, view }: Parts<T>,
  eraser: Eraser<T>,
  last: number,
  mustRead: boolean
): Promise<void> {
  const { stores, topic, decoder, signal } = context
  const { archive } = stores
  const scope = context.key + decoder.reader + (eraser.rules.hasEdits ? '/edits' : '')
  const key = OBEYED + scope
  const named = Number((mustRead && (await archive.getMark(OBEYED_WITH_SHORT_NAMES + scope))) ?? 0)
  const isDue = (one: Arrival): boolean =>
    isOnTopic(topic, one) && (one.arrival > named || one.receipt.names !== undefined)
  for (let after = Number((await archive.getMark(key)) ?? 0); after < last; ) {
    const arrivals = mustRead ? await readArrivals(archive, topic.contentTopic, after) : []
    for (const message of arrivals.filter(isDue)) {
      signal.throwIfAborted()
      await decoder.read(message, undefined, view.list.contentOf(message.receipt.id))
    }
    if (eraser.hasFailed) {
      return
    }
    after = arrivals.at(-1)?.arrival ?? last
    await archive.setMark(key, after, { signal })
  }
}

async function checkList<T>(
  { context, view: { list } }: Parts<T>,
  eraser: Eraser<T>
): Promise<void> {
  for (const { id } of [...list.messages, ...list.related.list()]) {
    const facts = list.factsOf(id)
    context.signal.throwIfAborted()
    if (facts?.content.signer !== undefined && !facts.content.isDeleted) {
      await eraser.check(facts, facts.content)
    }
  }
}
