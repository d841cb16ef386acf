import { rawPipe } from 'it-pipe'
import type { NetworkConfig } from '../../base/message/topics.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import { isLongRange, type SubQuery } from '../model/criteria.ts'
import { type RequestPosition, toLastDelivered } from '../model/position.ts'
import type { PageQuery } from '../model/protocol-version.ts'
import { endWithRange } from '../session/range-end.ts'
import type { FetchedPage, StoreSession } from '../session/session.ts'
import { type Delivered, type VerifiedPage, verifyPages } from '../session/verification.ts'
import type { WalkInit } from './strategy.ts'

/** Largest time on the wire. */
export const MAX_TIME = 2n ** 63n - 1n

/** One of the requests that the criteria of a walk are split into. */
export interface RequestInit {
  readonly subQuery: SubQuery
  readonly network: NetworkConfig
  readonly start: RequestPosition
  readonly delivered: Delivered
}

/**
 * Reads the pages of one request at one node. A cursor is valid with the page size that it came from only, so pages of a new size start
 * without one, at the time of the last message.
 */
export async function* readRequest(
  walk: WalkInit,
  session: StoreSession,
  { subQuery, network, start, delivered }: RequestInit
): AsyncGenerator<VerifiedPage> {
  const { criteria, onMet, onSkipped, mayWaitForHash } = walk
  let { last } = delivered
  let pagesBeforeGrowth = 1
  for (;;) {
    const { cursor, limit, bound } = start
    const query = { ...toRange(walk, bound), ...subQuery, cursor }
    const expected = { ...criteria, query, network, onMet, onSkipped, mayWaitForHash }
    const known = { ...delivered, last }
    let pageCount = 0
    // Among equal timestamps, a restart goes back to the first of them. Each one doubles the wait for growth, which bounds their total cost.
    const mayGrow = (): boolean => last?.time !== bound || pageCount >= pagesBeforeGrowth
    const pages = rawPipe(
      () => session.pages(query, limit, mayGrow),
      (fetched: AsyncIterable<FetchedPage>) =>
        !query.includeData && !walk.mayOvershoot && isLongRange(query)
          ? endWithRange(fetched, session, query)
          : fetched,
      (fetched: AsyncIterable<FetchedPage>) => verifyPages(fetched, session, expected, known)
    ) as AsyncGenerator<VerifiedPage>
    for await (const page of pages) {
      if (pageCount++ === 0 && cursor !== undefined && session.version.strictOrder) {
        walk.onMet?.(last?.time ?? 0n) // Such a cursor is a hash, which a node accepts only if it has the message.
      }
      last = toLastDelivered(page.messages, session.version, last, walk.forward)
      yield { ...page, start: { ...page.start, bound }, end: { ...page.end, bound } }
      if (page.completeness !== 'more') {
        return
      }
    }
    pagesBeforeGrowth = last?.time === bound ? pagesBeforeGrowth * 2 : 1
    start = { bound: last?.time }
  }
}

/** Builds the query for the time range of the criteria, or for the rest of it from `bound` on. */
function toRange(
  { criteria, forward, pageLimit, includeData, position }: WalkInit,
  bound: bigint | undefined
): Omit<PageQuery, 'cursor' | keyof SubQuery> {
  const { timeStart, timeEnd } = criteria
  // A position that looks back makes the node send its recent messages again. One request can fetch several whole pages of them.
  const extra = Math.min(position.recent?.size ?? 0, STORE_DEFAULTS.pageLimit - pageLimit)
  return {
    timeStart: forward ? (bound ?? timeStart) : timeStart,
    timeEnd: forward || bound === undefined || bound === MAX_TIME ? timeEnd : bound + 1n,
    forward,
    limit: pageLimit * (1 + Math.trunc(extra / pageLimit)),
    includeData,
    messageHashes: []
  }
}
