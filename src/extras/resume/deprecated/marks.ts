import { Semaphore } from '../../../base/lib/async/concurrency.ts'
import { earlier, subtractRanges, type TimeRange } from '../../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../../base/lib/time.ts'
import type { Archive, Coverage } from '../../archive/archive.ts'
import type { ResumeComponents, ResumeSettings } from '../options.ts'
import type { ResumeArchive } from './types.ts'

type CoverageArchive = ResumeComponents['archive'] & Partial<Pick<Archive, 'getMark'>>

const MINUTE = 60_000_000_000n

/** The progress that the first release saved. */
interface Mark {
  readonly coveredUntil?: bigint
  readonly settledUntil?: bigint
  readonly gaps?: readonly TimeRange[]
  /** A walk that had not ended. */
  readonly leg?: TimeRange
}

/** Lets an archive without `getCoverage` keep the coverage in a mark. Such an archive does not cut it when it is pruned. */
export function withCoverage(archive: ResumeArchive): CoverageArchive {
  const writes = new Semaphore(1, Infinity)
  const toKey = (name: string): string => `waku-light/resume/2/${name}`
  const getCoverage: Archive['getCoverage'] = async (name, options) =>
    (await archive.getMark(toKey(name), options)) as Coverage | undefined
  return {
    getCoverage,
    getMark: (key, options) => archive.getMark(key, options),
    has: (hashes, options) => archive.has(hashes, options),
    walkKeys: (criteria, options) => archive.walkKeys(criteria, options),
    putMany: (messages, { coverage = {}, signal = new AbortController().signal } = {}) =>
      writes.run(async () => {
        const marks: Record<string, unknown> = {}
        for (const [name, change] of Object.entries(coverage)) {
          marks[toKey(name)] = change(await getCoverage(name, { signal }))
        }
        return await archive.putMany(messages, { marks, signal })
      }, signal)
  }
}

/** Saves the coverage that a mark of the first release stands for, and returns it. The mark stays as it is. */
export async function migrateMark(
  archive: CoverageArchive,
  name: string,
  { contentTopics, pubsubTopic, clock }: ResumeSettings,
  signal: AbortSignal | undefined
): Promise<Coverage | undefined> {
  const read = async (suffix: string): Promise<unknown> =>
    (await archive.getMark?.(`waku-light/resume/1/${name}${suffix}`, { signal })) ?? {}
  const { leg, coveredUntil = leg?.from, settledUntil, gaps = [] } = (await read('')) as Mark
  if (coveredUntil === undefined) {
    return undefined
  }
  const { filled = [] } = (await read('/fills')) as { filled?: readonly TimeRange[] }
  // The mark went by the local clock, which may have been ahead. Only a message proves a time.
  let end = earlier(coveredUntil, fromMilliseconds(clock()))
  const criteria = { contentTopics, pubsubTopic, timeEnd: end, direction: 'backward' } as const
  for await (const { timestamp } of archive.walkKeys(criteria, { signal })) {
    end = timestamp > 0n ? timestamp : end
    break
  }
  const open = subtractRanges(gaps, filled)
  const since = [settledUntil ?? end, ...open.map(({ from }) => from)].reduce(
    earlier,
    end - 2n * MINUTE
  )
  // That release asked one node, and did not record what was pruned.
  const compared = subtractRanges([{ from: since, to: end - MINUTE }], open)
  const migrated = { since, compared, settled: [], unverified: compared }
  await archive.putMany([], { coverage: { [name]: (known) => known ?? migrated }, signal })
  return await archive.getCoverage(name, { signal })
}
