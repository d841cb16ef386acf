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

/** @deprecated Use `TimeRange` of `waku-light/archive`. */
export type HistoryGap = TimeRange

/** @deprecated Resume uses the platform's Web Locks. */
export type ResumeLocks = Locks

/** @deprecated Use `ResumeComponents['archive']`, which has `getCoverage` instead of `getMark`. */
export type ResumeArchive = Pick<Archive, 'putMany' | 'has' | 'getMark' | 'walkKeys'>

/** @deprecated Use `MessagePage` of `waku-light/store`. */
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
  /** Lists the hashes of messages. */
  queryHashes?(
    criteria: StoreCriteria,
    options: WalkOptions
  ): AsyncIterable<{ readonly messageHash: Uint8Array }>
}

/** @deprecated Count with `archive.onAdd`. */
export interface ResumeCounts {
  /** Messages that nodes sent. */
  readonly fetched: number
  /** Messages that are new in the archive. */
  readonly added: number
  /** Bytes of the nodes' answers. */
  readonly bytes: number
  /** Messages that a node listed, but did not deliver. */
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
  /** True if the archive is complete up to a time that the clock has not reached. */
  readonly clockSetBack: boolean
  readonly sources?: SourcesPage['sources']
}

/** @deprecated `run` rejects instead. Only `fillGap` and `resume:ended` report this. */
export interface ResumeFailed extends ResumeCounts {
  readonly status: 'failed'
  readonly error: WakuLightError
}

/** @deprecated Never reported, because calls can run at the same time. */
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

/** Options of `Resume.follow`. */
export interface ResumeFollowOptions {
  readonly signal?: AbortSignal | undefined
  /** @deprecated Use `resume.onStateChange`. */
  readonly onProgress?: ((event: ResumeProgress) => void) | undefined
  /** @deprecated Give `createResume` a long `pollIntervalMs`. */
  readonly tail?: boolean | undefined
  /** @deprecated Use `pollIntervalMs` of `createResume`. */
  readonly intervalMs?: number | undefined
  /** @deprecated Late messages are looked for every 30 minutes. */
  readonly recheckIntervalMs?: number | undefined
}

/** Earlier options of `createResume`. */
export interface DeprecatedResumeOptions {
  /** @deprecated Use `lateArrivalMs`. */
  readonly healingMs?: number | undefined
  /** @deprecated Comparisons overlap by a minute. A smaller value has no effect. */
  readonly overlapMs?: number | undefined
  /** @deprecated Use `maxNodes`. */
  readonly walker?: WalkStrategy<SourcesPage> | undefined
  /** @deprecated Pages shrink by themselves when they are too large. */
  readonly pageLimit?: number | undefined
  /** @deprecated Use `clock`. */
  readonly now?: (() => number) | undefined
  /** @deprecated Replace `Math.random` in tests. */
  readonly random?: (() => number) | undefined
  /** @deprecated Use fake timers in tests. */
  readonly sleep?: ((ms: number, signal: AbortSignal) => Promise<void>) | undefined
  /** @deprecated Resume uses the platform's Web Locks. */
  readonly locks?: Locks | undefined
}

/** Earlier methods of `Resume`. */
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
