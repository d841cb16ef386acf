import { fromMilliseconds } from '../../../base/lib/time.ts'
import { type ChannelArchive, updateMarks } from '../../archive/channel-archive.ts'
import { RESUME_DEFAULTS } from '../../resume/options.ts'
import { READ } from '../topics.ts'

/** Like {@link READ}, for a codec with keys. */
const READ_WITH_KEYS = 'waku-light/channel/read-with-keys/'
/** What has been read with any keys. Keys that are new to the topic start from there. */
const READ_WITH_ANY = 'waku-light/channel/read-with-any/'

/** How far the user has read. Arrivals are numbered for each content topic. */
export interface ReadMark {
  readonly arrival: number
  /** Earlier messages are history from before the first visit, and never unread. In nanoseconds. */
  readonly since: bigint
  /** Counts the calls of `markRead`. Two can end at the same arrival, if an earlier message was decoded in between. */
  readonly round?: number | undefined
  /** When the topic was first opened, in nanoseconds. Earlier releases did not save it. */
  readonly openedAt?: bigint | undefined
  /** The arrivals up to `arrival` that the other keys could not decode, if the mark comes from those. */
  readonly skipped?: readonly number[] | undefined
}

/** The read marks of a topic, as one reader sees them. */
export class ReadMarks {
  readonly #archive: ChannelArchive
  readonly #key: string
  readonly #own: string

  /** @param reader - differs between codecs with different keys, and is empty without keys */
  constructor(archive: ChannelArchive, key: string, reader: string) {
    this.#archive = archive
    this.#key = key
    this.#own = (reader ? READ_WITH_KEYS : READ) + key + reader
  }

  async read(key = this.#own): Promise<ReadMark | undefined> {
    return (await this.#archive.getMark(key)) as ReadMark | undefined
  }

  /**
   * Creates the mark of a new reader, without waiting for the storage.
   *
   * @returns also the mark that is saved in the end, because another channel may be faster
   */
  async create(arrival: number, nowMs: number): Promise<[ReadMark, Promise<ReadMark>]> {
    const [shared, any] = await Promise.all(
      [READ, READ_WITH_ANY].map((prefix) => this.read(prefix + this.#key))
    )
    const openedAt = fromMilliseconds(nowMs)
    const first = shared ?? {
      arrival,
      since: openedAt - fromMilliseconds(RESUME_DEFAULTS.windowMs),
      openedAt
    }
    const toOwn = (mark: ReadMark): ReadMark => ({ ...(any ?? mark), openedAt: toOpenedAt(mark) })
    let saved = first
    const saving = updateMarks(this.#archive, {
      [READ + this.#key]: (mark) => (saved = (mark as ReadMark | undefined) ?? first),
      ...(this.#own !== READ + this.#key && { [this.#own]: (mark) => mark ?? toOwn(saved) })
    })
    return [toOwn(first), saving.then(() => toOwn(saved))]
  }

  /** @param skipped - the arrivals that the reader could not decode; undefined if they are too many to know */
  async move(mark: ReadMark, skipped: readonly number[] | undefined): Promise<void> {
    const { arrival, since } = mark
    const merge = (other: ReadMark | undefined): ReadMark | undefined => {
      const before = new Set(other?.skipped)
      const isUnread = (seq: number): boolean => seq > (other?.arrival ?? 0) || before.has(seq)
      return skipped === undefined || arrival < (other?.arrival ?? 0)
        ? other
        : { arrival, since, skipped: skipped.filter(isUnread) }
    }
    await updateMarks(this.#archive, {
      [this.#own]: () => mark,
      [READ_WITH_ANY + this.#key]: (other) => merge(other as ReadMark | undefined)
    })
  }
}

export function toOpenedAt({ openedAt, since }: ReadMark): bigint {
  return openedAt ?? since + fromMilliseconds(RESUME_DEFAULTS.windowMs)
}

/** Returns when a topic was first opened, or undefined if that has not happened since it was last deleted. */
export async function readOpenedAt(
  archive: ChannelArchive,
  key: string
): Promise<bigint | undefined> {
  const mark = (await archive.getMark(READ + key)) as ReadMark | undefined
  return mark && toOpenedAt(mark)
}
