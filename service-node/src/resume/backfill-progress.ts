import type { TimeRange } from 'waku-light/archive'
import { cutRanges, later } from 'waku-light/internal'
import type { Archive, Mark } from '../archive/archive.ts'
import { findKeptSince } from '../archive/retention.ts'
import type { ResolvedOptions } from '../options.ts'
import { decodeMark, encodeMark } from './marks.ts'
import { findWindowStart, NO_END } from './resume-archive.ts'

/** What the archive has of one peer's history. */
export interface Progress {
  /** The ranges that have been compared. */
  readonly listed: readonly TimeRange[]
  /** The version of the peer's late arrivals that those ranges include. */
  readonly version: number
}

interface Saved {
  /** The archive's oldest timestamp when this was saved. If that has moved on, retention has deleted messages. */
  readonly oldest: bigint
  readonly peers: ReadonlyMap<string, Progress>
}

const NOTHING: Progress = { listed: [], version: 0 }
/** The store client refuses an earlier time, which is usually one in another unit. */
const EARLIEST = 10n ** 18n
/** A peer without a key file leaves an entry at each of its starts. */
const MAX_PEERS = 100

/** Keeps the {@link Progress} with all peers in one mark, and cuts from it whatever retention deletes. */
export class BackfillProgress {
  readonly #archive: Archive
  readonly #options: ResolvedOptions
  readonly #key: string

  constructor(archive: Archive, options: ResolvedOptions) {
    const { pubsubTopics, applications = [], maxMessageBytes } = options
    this.#archive = archive
    this.#options = options
    // A node that now keeps other messages has to compare everything again.
    const scope = [maxMessageBytes, ...pubsubTopics.toSorted(), ...applications.toSorted()]
    this.#key = JSON.stringify(['backfill 1', ...scope])
  }

  /** Messages before this time are not wanted, or retention would delete them at once. */
  async findStart(): Promise<bigint> {
    const [archive, options] = [this.#archive, this.#options]
    const oldest = archive.isFull ? (await archive.findOldestTimestamp()) + 1n : undefined
    const windowStart = findWindowStart(options, options.resume?.maxAgeMs ?? 0)
    return [findKeptSince(options, oldest), windowStart, EARLIEST].reduce(later)
  }

  async read(peerId: string): Promise<Progress> {
    return decode(await this.#archive.getMark(this.#key))?.peers.get(peerId) ?? NOTHING
  }

  async update(peerId: string, change: (progress: Progress) => Progress): Promise<void> {
    const oldest = (await this.#archive.findOldestTimestamp()) || NO_END
    const start = await this.findStart()
    const update = (mark: Mark): Mark => {
      const saved = decode(mark) ?? { oldest, peers: new Map<string, Progress>() }
      const from = oldest > saved.oldest ? later(start, oldest + 1n) : start
      const others = [...saved.peers].filter(([id]) => id !== peerId).slice(1 - MAX_PEERS)
      const peers = [...others, [peerId, change(saved.peers.get(peerId) ?? NOTHING)] as const].map(
        ([id, { listed, version }]) => [id, { listed: cutRanges(listed, from), version }] as const
      )
      return encodeMark({ oldest, peers: new Map(peers) } satisfies Saved)
    }
    await this.#archive.insertAll([], new Map([[this.#key, update]]))
  }
}

function decode(mark: Mark): Saved | undefined {
  return decodeMark(mark) as Saved | undefined
}
