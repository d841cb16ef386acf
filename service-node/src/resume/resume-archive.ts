import type { Coverage } from 'waku-light/archive'
import { StorageError, StorageFullError } from 'waku-light/errors'
import { messageSizeBytes, toNanoseconds } from 'waku-light/message'
import type { ResumeComponents } from 'waku-light/resume'
import { isOfApplications } from '../access/applications.ts'
import type { Archive, Mark } from '../archive/archive.ts'
import { fromStoredMessage, isStorable, toStoredMessage } from '../archive/archived-message.ts'
import { isDiskFull } from '../archive/database-errors.ts'
import type { ArchiveKey } from '../archive/order.ts'
import { errorMessage } from '../errors.ts'
import type { ResolvedOptions } from '../options.ts'
import { decodeMark, encodeMark, fromFirstReleaseMark, toFirstReleaseKey } from './marks.ts'

const KEYS_PER_PAGE = 100

/**
 * Adapts the node's archive to resume. Leaves out messages on other shards or of other applications, those that are too old or too large, and those that are
 * ephemeral or without a timestamp. The coverage belongs to one set of shards and applications: after a change, resume starts again.
 *
 * @param onAdd - called with the number of new messages
 */
export function toResumeArchive(
  archive: Archive,
  init: Pick<
    ResolvedOptions,
    'now' | 'maxMessageBytes' | 'pubsubTopics' | 'retention' | 'applications'
  > & {
    /** How much history the archive should have. */
    readonly windowMs: number
    /** Called with the start of that history, and the time until which the archive is complete. */
    onLoad(start: bigint, until: bigint | undefined): void
  },
  onAdd: (count: number) => void
): ResumeComponents['archive'] {
  const { now, maxMessageBytes, pubsubTopics, applications } = init
  const served = new Set(pubsubTopics)
  const scope = [...[...served].sort(), ...(applications?.toSorted() ?? [])]
  const toKey = (name: string): string => JSON.stringify(['coverage', name, ...scope])
  /** Messages before this time are not wanted, or have been deleted because there were too many. */
  const findStart = async (): Promise<bigint> => {
    const start = now() - BigInt(Math.round(init.windowMs)) * 1_000_000n
    const oldest = archive.isFull ? (await archive.findOldestTimestamp()) + 1n : 0n
    return oldest > start ? oldest : start
  }
  /** The progress of the first release. It counts until today's mark is written. */
  let inherited: Coverage | undefined
  const decode = (value: Mark): Coverage | undefined =>
    value === undefined ? inherited : (decodeMark(value) as Coverage | undefined)
  return {
    async putMany(messages, { coverage = {}, signal } = {}) {
      signal?.throwIfAborted()
      const start = await findStart()
      const taken = messages.filter(
        (message) =>
          served.has(message.pubsubTopic) &&
          isOfApplications(message.contentTopic, applications) &&
          isStorable(message) &&
          (message.timestamp ?? 0n) >= start &&
          messageSizeBytes(message) <= maxMessageBytes
      )
      const rows = taken.map((message) => fromStoredMessage(message, now()))
      const changes = Object.entries(coverage).map(
        ([name, change]) =>
          [
            toKey(name),
            (value: Uint8Array | undefined) => {
              const stored = decode(value)
              const changed = change(stored && cutCoverage(stored, start))
              return changed && encodeMark(changed)
            }
          ] as const
      )
      try {
        const areNew = await archive.insertAll(rows, new Map(changes))
        const added = taken.filter((_, index) => areNew[index])
        onAdd(added.length)
        return added
      } catch (error) {
        throw toStorageError(error)
      }
    },

    has: async (hashes) =>
      await Promise.all(
        hashes.map(async (hash) => (await archive.pages.findHash(hash)) !== undefined)
      ),

    async getCoverage(name) {
      inherited = fromFirstReleaseMark(
        await archive.getMark(toFirstReleaseKey(pubsubTopics)),
        now()
      )
      const [stored, start] = [decode(await archive.getMark(toKey(name))), await findStart()]
      init.onLoad(start, stored?.compared.at(-1)?.to)
      return stored && cutCoverage(stored, start)
    },

    async *walkKeys({ timeStart, timeEnd, direction } = {}, { signal } = {}) {
      const forward = direction !== 'backward'
      let after: ArchiveKey | undefined
      do {
        signal?.throwIfAborted()
        const page = await archive.pages.readPage({
          order: 'timestamp-hash',
          contentTopics: [],
          timeFrom: timeStart && toNanoseconds(timeStart, 'timeStart'),
          timeTo: timeEnd && toNanoseconds(timeEnd, 'timeEnd') - 1n,
          after,
          forward,
          limit: KEYS_PER_PAGE,
          includeData: true,
          maxBytes: Infinity
        })
        for (const row of forward ? page.rows : page.rows.toReversed()) {
          const message = toStoredMessage(row)
          if (message !== undefined) {
            yield { ...message, timestamp: message.timestamp ?? 0n }
          }
        }
        after = page.next && page.last
      } while (after !== undefined)
    }
  }
}

function cutCoverage({ since, compared, settled, ...others }: Coverage, start: bigint): Coverage {
  const cut = (ranges: Coverage['compared']): Coverage['compared'] =>
    ranges
      .filter(({ to }) => to > start)
      .map(({ from, to }) => ({ from: from > start ? from : start, to }))
  return {
    ...others,
    since: since > start ? since : start,
    compared: cut(compared),
    settled: cut(settled)
  }
}

/** Distinguishes a full disk, after which resume tries again, from all other errors. */
function toStorageError(error: unknown): StorageError | StorageFullError {
  return isDiskFull((error as Error).cause)
    ? new StorageFullError({ cause: error })
    : new StorageError('failed', errorMessage(error), { cause: error })
}
