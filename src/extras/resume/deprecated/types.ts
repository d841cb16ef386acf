import type { TimeRange } from '../../../base/lib/ranges.ts'
import type { TimeInput } from '../../../base/lib/time.ts'
import type { StoredMessage } from '../../../base/message/message.ts'
import type { WakuLightError } from '../../../errors.ts'
import type { CallOptions, ProgressEvent } from '../../../options.ts'
import type { StoreCriteria } from '../../../store/model/criteria.ts'
import type { MessagePage } from '../../../store/model/page.ts'
import type { FollowOptions, LookupOptions, WalkOptions } from '../../../store/options.ts'
import type { SourcesPage } from '../../../store/strategies/sources.ts'
import type { WalkStrategy } from '../../../store/walk/strategy.ts'
import type { Archive } from '../../archive/archive.ts'
import type { Locks } from '../../lib/locks.ts'

/**
 * @deprecated Use `ResumeComponents['archive']` instead, which replaces `getMark` with
 * `getCoverage`.
 */
export type ResumeArchive = Pick<Archive, 'putMany' | 'has' | 'getMark' | 'walkKeys'>

/** @deprecated Use `MessagePage` from `waku-light/store` instead. */
export type ResumePage = MessagePage & Partial<Pick<SourcesPage, 'sources'>>

/** @deprecated Use `ResumeComponents['store']`. */
export interface ResumeStore {
  /** Reads history page by page. */
  queryPages(criteria: StoreCriteria, options: WalkOptions): AsyncIterable<ResumePage>
  /** Polls for new messages. */
  follow(
    criteria: Omit<StoreCriteria, 'timeEnd'>,
    options: FollowOptions
  ): AsyncIterable<StoredMessage>
  /** Fetches messages by hash. */
  lookup(hashes: readonly Uint8Array[], options: LookupOptions): AsyncIterable<StoredMessage>
  /** Yields the hashes of the messages that match the criteria. */
  queryHashes?(
    criteria: StoreCriteria,
    options: WalkOptions
  ): AsyncIterable<{ readonly messageHash: Uint8Array }>
}

/** @deprecated Count messages with `archive.onAdd` instead. */
export interface ResumeCounts {
  /** The number of messages received from service nodes. */
  readonly fetched: number
  /** The number of new messages added to the archive. */
  readonly added: number
  /** The total size of the service nodes' responses, in bytes. */
  readonly bytes: number
  /** The number of messages that a store node listed but did not deliver. */
  readonly missing: number
}

/** @deprecated Use `resume.state`. */
export interface ResumeDone extends ResumeCounts {
  readonly status: 'done'
  readonly resumedFrom: bigint
  readonly resumedTo: bigint
  /** Never set, because `run` fills all gaps. */
  readonly gap?: TimeRange
  readonly completeness: 'complete' | 'unverifiable'
  /**
   * Whether this device's clock appears to have been set back. This is true if the archive is
   * recorded as complete up to a time that, according to the clock, is still in the future.
   */
  readonly clockSetBack: boolean
  readonly sources?: SourcesPage['sources']
}

/**
 * @deprecated {@link Resume.run} now rejects on failure. Only `fillGap` and the `resume:ended`
 * event still report this result.
 */
export interface ResumeFailed extends ResumeCounts {
  readonly status: 'failed'
  readonly error: WakuLightError
}

/** @deprecated This result is never reported, because calls can now run concurrently. */
export interface ResumeBusy {
  readonly status: 'busy'
}

/** @deprecated Use `resume.state`. */
export type ResumeResult = ResumeDone | ResumeFailed | ResumeBusy

/** @deprecated Use `resume.onStateChange`. */
export type ResumeStage = 'walk' | 'recheck' | 'gap' | 'tail'

/** @deprecated Use `resume.onStateChange` and `archive.onAdd`. */
export type ResumeProgress =
  | ProgressEvent<'resume:started', TimeRange & { readonly gap?: TimeRange }>
  | ProgressEvent<
      'resume:page',
      ResumeCounts & {
        readonly stage: ResumeStage
        readonly peerId?: string
        readonly reached?: bigint
      }
    >
  | ProgressEvent<'resume:peer-failed', { readonly peerId: string; readonly error: Error }>
  | ProgressEvent<'resume:ended', ResumeResult>

/** Options for {@link Resume.follow}. */
export interface ResumeFollowOptions {
  readonly signal?: AbortSignal | undefined
  /** @deprecated Use `resume.onStateChange`. */
  readonly onProgress?: ((event: ResumeProgress) => void) | undefined
  /** @deprecated Pass a large `pollIntervalMs` to `createResume` instead. */
  readonly tail?: boolean | undefined
  /** @deprecated Use the `pollIntervalMs` option of `createResume` instead. */
  readonly intervalMs?: number | undefined
  /**
   * @deprecated No longer needed, because {@link Resume} checks for late messages every 30 minutes.
   */
  readonly recheckIntervalMs?: number | undefined
}

/** Deprecated options for `createResume`. */
export interface DeprecatedResumeOptions {
  /** @deprecated Use `lateArrivalMs`. */
  readonly healingMs?: number | undefined
  /**
   * @deprecated Successive comparisons of the archive with the store nodes already overlap by one
   * minute, so a value below one minute has no effect.
   */
  readonly overlapMs?: number | undefined
  /** @deprecated Use `maxNodes`. */
  readonly walker?: WalkStrategy<SourcesPage> | undefined
  /**
   * @deprecated No longer needed, because the page size is reduced automatically when pages are too
   * large.
   */
  readonly pageLimit?: number | undefined
  /** @deprecated Use `clock`. */
  readonly now?: (() => number) | undefined
  /** @deprecated Mock `Math.random` in your tests instead. */
  readonly random?: (() => number) | undefined
  /** @deprecated Use fake timers in tests. */
  readonly sleep?: ((ms: number, signal: AbortSignal) => Promise<void>) | undefined
  /**
   * @deprecated No longer needed, because {@link createResume} uses the platform's Web Locks API.
   */
  readonly locks?: Locks | undefined
}

/** Deprecated methods of `Resume`. */
export interface DeprecatedResumeMethods {
  /** @deprecated Gaps are filled automatically. For older messages, use `loadOlder`. */
  fillGap(
    gap: { readonly from: TimeInput; readonly to: TimeInput },
    options?: CallOptions<ResumeProgress>
  ): Promise<ResumeResult>
  /** @deprecated Use `state.gaps`. */
  gaps(options?: { readonly signal?: AbortSignal }): Promise<TimeRange[]>
  /** @deprecated Use `state.checkedUntil`. */
  coveredUntil(options?: { readonly signal?: AbortSignal }): Promise<bigint | undefined>
}
