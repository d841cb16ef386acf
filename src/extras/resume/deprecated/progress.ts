import { toHex } from '../../../base/lib/bytes.ts'
import { report } from '../../../base/lib/listeners.ts'
import type { TimeRange } from '../../../base/lib/ranges.ts'
import type { StoredMessage } from '../../../base/message/message.ts'
import { isWakuLightError } from '../../../errors.ts'
import type { StoreProgress } from '../../../store/model/page.ts'
import type {
  ResumeCounts,
  ResumeDone,
  ResumeFailed,
  ResumePage,
  ResumeProgress,
  ResumeStage
} from './types.ts'

/** Turns what resume reads and stores during a call into the events and the result of the first release. */
export class Progress {
  readonly #listener: ((event: ResumeProgress) => void) | undefined
  readonly #counts = { fetched: 0, added: 0, bytes: 0 }
  readonly #missing = new Set<string>()
  #range: TimeRange = { from: 0n, to: 0n }
  #pages: Pick<ResumeDone, 'completeness' | 'sources'> = { completeness: 'complete' }
  /** The page that is being stored. */
  #page: { stage: ResumeStage; peerId?: string; reached?: bigint } | undefined
  #stage: ResumeStage

  constructor(stage: ResumeStage, listener: ((event: ResumeProgress) => void) | undefined) {
    this.#stage = stage
    this.#listener = listener
  }

  /** True if the last attempt has succeeded. */
  get isDone(): boolean {
    return this.#stage === 'tail'
  }

  start(range: TimeRange): void {
    this.#range = range
    report(this.#listener, { type: 'resume:started', detail: range })
  }

  onStore({ type, detail }: StoreProgress): void {
    if (type === 'store:page') {
      this.#counts.bytes += detail.bytes
    } else if (type === 'store:peer-failed') {
      report(this.#listener, { type: 'resume:peer-failed', detail })
    }
  }

  onPage({ messages, peerId, sources, completeness }: ResumePage): void {
    this.#counts.fetched += messages.length
    this.#page = { stage: this.#stage, peerId, reached: messages.at(-1)?.timestamp }
    this.#pages = {
      ...this.#pages,
      ...(sources && { sources }),
      ...(completeness === 'unverifiable' && { completeness })
    }
  }

  onLookup(hashes: readonly Uint8Array[], found: readonly StoredMessage[]): void {
    this.#counts.fetched += found.length
    this.#page = { stage: this.isDone ? 'tail' : 'recheck', reached: found.at(-1)?.timestamp }
    if (!this.isDone) {
      hashes.forEach((hash) => this.#missing.add(toHex(hash)))
      found.forEach(({ messageHash }) => this.#missing.delete(toHex(messageHash)))
    }
  }

  onStored(added: number): void {
    this.#counts.added += added
    if (this.#page !== undefined) {
      report(this.#listener, { type: 'resume:page', detail: { ...this.#total, ...this.#page } })
      this.#page = undefined
    }
  }

  succeed(): ResumeDone {
    const { from, to } = this.#range
    const times = { resumedFrom: from, resumedTo: to, clockSetBack: from > to }
    const detail = { status: 'done', ...times, ...this.#pages, ...this.#total } as const
    this.#stage = 'tail'
    report(this.#listener, { type: 'resume:ended', detail })
    return detail
  }

  /** Returns undefined for an error that the first release threw. */
  fail(error: unknown): ResumeFailed | undefined {
    if (!isWakuLightError(error) || error.code === 'ERR_INVALID_ARGUMENT') {
      return undefined
    }
    const detail = { status: 'failed', error, ...this.#total } as const
    this.#stage = 'walk'
    report(this.#listener, { type: 'resume:ended', detail })
    return detail
  }

  get #total(): ResumeCounts {
    return { ...this.#counts, missing: this.#missing.size }
  }
}
