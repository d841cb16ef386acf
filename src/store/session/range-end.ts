import { isSame } from '../../base/lib/bytes.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import type { PageQuery, RawEntry } from '../model/protocol-version.ts'
import type { FetchedPage, StoreSession } from './session.ts'

/**
 * Ends a list of hashes where its time range ends. Nodes take a long range only without its far bound, and a hash does not show its time.
 *
 * The list ends with the last message that the range had when the list began. The first message beyond the range would not do, since a new
 * one can arrive before it. The messages beyond the range are only needed if it is empty, or if its last message expires.
 */
export async function* endWithRange(
  pages: AsyncIterable<FetchedPage>,
  session: StoreSession,
  query: PageQuery
): AsyncGenerator<FetchedPage> {
  const { forward, timeStart = 0n, timeEnd } = query
  const ask = async (changes: Partial<PageQuery>): Promise<readonly RawEntry[]> => {
    const unbounded = { ...query, timeStart: undefined, timeEnd: undefined, cursor: undefined }
    return (await session.ask({ ...unbounded, ...changes })).entries
  }
  const nearEnd = await ask({
    ...(forward ? { timeEnd } : { timeStart }),
    forward: !forward,
    limit: 1
  })
  const last = nearEnd.at(forward ? -1 : 0)
  if (last === undefined) {
    const page = { entries: [], cursor: undefined, completeness: 'complete' } as const
    yield { page, cursor: query.cursor, limit: query.limit }
    return
  }
  let beyond: readonly RawEntry[] | undefined
  for await (const fetched of pages) {
    const entries = forward ? fetched.page.entries : fetched.page.entries.toReversed()
    let length = entries.findIndex((entry) => isSameEntry(entry, last)) + 1
    if (length === 0) {
      if (entries.length > 0) {
        // Some nodes include the end of a range.
        const range = forward ? { timeStart: timeEnd } : { timeEnd: timeStart - 1n }
        beyond ??= await ask({ ...range, limit: STORE_DEFAULTS.pageLimit })
      }
      length = entries.findIndex((entry) => beyond?.some((other) => isSameEntry(entry, other)))
    }
    if (length < 0) {
      yield fetched
    } else {
      const inside = entries.slice(0, length)
      const page = { entries: forward ? inside : inside.reverse(), cursor: undefined }
      yield { ...fetched, page: { ...page, completeness: 'complete' } }
      return
    }
  }
}

function isSameEntry(entry: RawEntry, other: RawEntry | undefined): boolean {
  return isSame(entry.messageHash, other?.messageHash)
}
