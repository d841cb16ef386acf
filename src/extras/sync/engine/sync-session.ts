import { formatPubsubTopic, parsePubsubTopic } from '../../../base/message/topics.ts'
import { decodeSyncPayload, encodeSyncPayload } from '../../../base/wire/sync.ts'
import { assertLimit } from '../../../base/wire/sync-bytes.ts'
import {
  type EmptySyncPayload,
  SYNC_PAYLOAD_LIMITS,
  type SyncId,
  type SyncPayload
} from '../../../base/wire/sync-payload.ts'
import { InvalidArgumentError, ProtocolViolationError } from '../../../errors.ts'
import { isSettled, MIN_FINGERPRINT_SPAN, Reply, type ReplyOptions } from './reply.ts'
import { type SyncFilter, type SyncIndex, topicMatcher } from './sync-index.ts'

/** A time range from `timeStart` (inclusive) to `timeEnd` (exclusive), in nanoseconds. */
export interface SyncWindow {
  readonly timeStart: bigint
  readonly timeEnd: bigint
}

/**
 * The wire format of a sync session's payloads. This library can respond in all three layouts, but
 * each release of logos-delivery supports only one:
 *
 * - `shards`: before v0.37.
 * - `topics`: v0.37 to v0.39.
 * - `spec`: v0.40 and later.
 */
export type SyncLayout = SyncPayload['scope']['layout']

/** The most payloads that the peer may send in a session, and their total size. */
const MAX_PAYLOADS = 100
const MAX_RECEIVED_BYTES = 64 * 1024 * 1024

/** Options for creating a {@link SyncSession}. */
export interface SyncSessionInit {
  /**
   * The index of local messages. The session may not notice messages that are added or pruned while
   * it is running.
   */
  readonly index: SyncIndex
  /** The topic filter that selects which messages to reconcile. */
  readonly filter: SyncFilter
  /**
   * The time range to reconcile.
   *
   * If the peer started the session, the peer chooses the ranges to compare, and this window only
   * determines which of them are checked:
   *
   * - A range that lies entirely outside the window is reported as having no differences.
   * - Any other range is compared in full against the local messages in `index`, including any part
   *   of the range that extends beyond the window.
   */
  readonly window: SyncWindow
  /**
   * The payload format to use when initiating a session (see {@link SyncLayout}). If the peer
   * initiates the session, the peer's format is used instead.
   *
   * @default 'topics'
   */
  readonly layout?: SyncLayout
  readonly options?: ReplyOptions | undefined
}

/**
 * The outcome of a sync session.
 *
 * - `in-sync`: there were no differences.
 * - `reconciled`: all differences were found, and each was reported in the `toSend` or `toFetch`
 *   list of a {@link SyncStep}.
 * - `mismatch`: nothing was compared, because the peers have no topic in common. If the session
 *   uses the `shards` or `spec` wire format (see {@link SyncLayout}), this is also the outcome when
 *   the peers don't sync the same set of shards, or when this side filters by content topic.
 */
export type SyncOutcome = 'in-sync' | 'reconciled' | 'mismatch'

/** The result of processing one payload. */
export interface SyncStep {
  /**
   * The pubsub topics that the peer is willing to sync. Present if the outcome is `mismatch` and
   * the session uses the `spec` payload layout (see {@link SyncLayout}), which requires both sides
   * to sync the same set of shards.
   */
  readonly peerTopics?: readonly string[]
  /** The next frame to send to the peer, which may be empty. If this is absent, send nothing. */
  readonly reply?: Uint8Array<ArrayBuffer>
  /**
   * The ids of the messages that the peer is missing, based on the payload processed in this step.
   */
  readonly toSend: readonly SyncId[]
  /**
   * The ids of the messages that are missing locally, according to the peer. These messages might
   * not match the session's topic filter, or might not exist at all.
   */
  readonly toFetch: readonly SyncId[]
  /**
   * The outcome of the session, present only once the session has ended. In that case, send `reply`
   * to the peer, if there is one, and then close the stream.
   */
  readonly outcome?: SyncOutcome
}

/**
 * A single Waku Sync reconciliation session, as either initiator or responder. It performs no I/O:
 * you pass it the peer's payloads and send its replies.
 *
 * A session ends after at most `MAX_PAYLOADS` payloads. If the peer follows the protocol, the number
 * of payloads grows logarithmically with the number of messages.
 *
 * The two sides compare sets of messages by their fingerprint, which is the XOR of the message
 * hashes. A peer that can choose hashes can therefore make different sets look equal. This means
 * that a session finds lost messages, but offers no guarantees against a malicious peer.
 *
 * @see WAKU-STORE-SYNC
 */
export class SyncSession {
  readonly #init: SyncSessionInit
  #scope: SyncPayload['scope'] | undefined
  #bounds: SyncWindow | undefined
  #selected: { readonly key: string; readonly index: SyncIndex } | undefined
  #payloads = 0
  #receivedBytes = 0
  #outcome: SyncOutcome = 'in-sync'

  /** Creates a sync session. `init.window` must span at least {@link MIN_FINGERPRINT_SPAN}. */
  constructor(init: SyncSessionInit) {
    this.#init = init
  }

  /**
   * Starts the session as the initiator, and returns the first payload to send to the peer.
   *
   * @throws an {@link InvalidArgumentError} if the session's `filter` cannot be expressed in the
   * chosen {@link SyncLayout}
   */
  open(): Uint8Array<ArrayBuffer> {
    const { filter, window, layout = 'topics' } = this.#init
    const scope = toScope(filter, layout)
    if (scope === undefined) {
      throw new InvalidArgumentError('filter.pubsubTopics', 'must be shards of one cluster')
    }
    this.#scope = scope
    this.#bounds = window
    const bounds = { lower: window.timeStart, upper: window.timeEnd }
    const { fingerprint } = this.#select(intersect(filter, scope) ?? filter).summarize(bounds)
    return encodeSyncPayload({ scope, ranges: [{ type: 'fingerprint', ...bounds, fingerprint }] })
  }

  /**
   * Processes a payload from the peer. If you have not called {@link SyncSession.open}, the first
   * payload starts the session in the responder role. A step with an `outcome` is the last.
   *
   * @throws an {@link InvalidMessageError} if the payload is malformed
   * @throws a {@link ProtocolViolationError} if the peer violates the protocol. Its `detail` is
   * `window` if the payload has a range outside the time window set by the initiator's first
   * payload, or `empty` if the first payload has no ranges.
   * @throws a {@link LimitExceededError} if the peer sends too much
   */
  process(bytes: Uint8Array): SyncStep {
    this.#count(bytes.length)
    const payload = decodeSyncPayload(bytes, SYNC_PAYLOAD_LIMITS, this.#scope?.layout)
    if (typeof payload === 'string' || isSettled(payload.ranges)) {
      if (this.#scope === undefined) {
        throw new ProtocolViolationError('empty', 'the first sync payload has no ranges')
      }
      if (typeof payload !== 'string' && !isSameScope(payload.scope, this.#scope)) {
        return { ...this.#end('mismatch'), ...peerTopicsOf(payload.scope) }
      }
      return this.#end(payload === 'mismatch' ? payload : this.#outcome)
    }
    const common = intersect(this.#init.filter, payload.scope)
    if (common === undefined) {
      this.#scope ??= toScope(this.#init.filter, payload.scope.layout)
      return { ...this.#end('mismatch', 'mismatch'), ...peerTopicsOf(payload.scope) }
    }
    const scope = this.#begin(payload)
    const { timeStart, timeEnd } = this.#init.window
    const reply = new Reply(this.#select(common), this.#init.options)
    for (const range of payload.ranges) {
      if (range.upper <= timeStart || range.lower >= timeEnd) {
        reply.skip(range)
      } else {
        reply.add(range)
      }
    }
    const { toSend, toFetch, ranges } = reply
    const isOver = isSettled(ranges)
    if (!isOver || toSend.length + toFetch.length > 0) {
      this.#outcome = 'reconciled'
    }
    return isOver
      ? { ...this.#end(this.#outcome, 'no-ranges'), toSend, toFetch }
      : { reply: encodeSyncPayload({ scope, ranges }), toSend, toFetch }
  }

  #count(sizeBytes: number): void {
    this.#receivedBytes += sizeBytes
    assertLimit(++this.#payloads, MAX_PAYLOADS, 'payloads')
    assertLimit(this.#receivedBytes, MAX_RECEIVED_BYTES, 'bytes')
  }

  /** Returns the scope for our replies. The first payload of the session determines the bounds for all later ones. */
  #begin({ scope, ranges }: SyncPayload): SyncPayload['scope'] {
    const span = spanOf(ranges)
    this.#bounds ??= span
    if (span.timeStart < this.#bounds.timeStart || span.timeEnd > this.#bounds.timeEnd) {
      throw new ProtocolViolationError(
        'window',
        "the peer sent a range outside the sync session's time window"
      )
    }
    this.#scope ??= toScope(this.#init.filter, scope.layout) ?? scope
    return this.#scope
  }

  /** Returns our messages on some topics. */
  #select(filter: SyncFilter): SyncIndex {
    const { timeStart: lower, timeEnd: upper } = this.#bounds ?? this.#init.window
    const key = JSON.stringify([filter.pubsubTopics, filter.contentTopics])
    if (this.#selected?.key !== key) {
      this.#selected = { key, index: this.#init.index.select(filter, { lower, upper }) }
    }
    return this.#selected.index
  }

  #end(outcome: SyncOutcome, reply?: EmptySyncPayload): SyncStep {
    const scope = this.#scope
    const payload = scope?.layout === 'spec' ? { scope, ranges: [] } : reply
    return {
      ...(reply && payload && { reply: encodeSyncPayload(payload) }),
      toSend: [],
      toFetch: [],
      outcome
    }
  }
}

/**
 * Returns the layout of a peer's first payload, and the overlap of its ranges with the served period. Without an overlap, the window
 * is the whole served period.
 *
 * @throws an {@link InvalidMessageError} or {@link LimitExceededError} if the payload does not
 * decode
 */
export function toServedWindow(
  first: Uint8Array,
  served: SyncWindow
): { readonly window: SyncWindow; readonly layout: SyncLayout } {
  const payload = decodeSyncPayload(first)
  if (typeof payload === 'string') {
    return { window: served, layout: 'topics' }
  }
  const { layout } = payload.scope
  let { timeStart, timeEnd } = spanOf(payload.ranges)
  timeStart = timeStart > served.timeStart ? timeStart : served.timeStart
  timeEnd = timeEnd < served.timeEnd ? timeEnd : served.timeEnd
  const isTooNarrow = timeEnd - timeStart < MIN_FINGERPRINT_SPAN
  return { window: isTooNarrow ? served : { timeStart, timeEnd }, layout }
}

function spanOf(ranges: SyncPayload['ranges']): SyncWindow {
  return { timeStart: ranges[0]?.lower ?? 0n, timeEnd: ranges.at(-1)?.upper ?? 0n }
}

/**
 * Expresses a filter in a layout. `shards` and `spec` have no content topics, and shards of one cluster only.
 *
 * @returns undefined if the layout cannot express it. Only `spec` can ask for all shards: a peer answers with its own
 */
export function toScope(filter: SyncFilter, layout: SyncLayout): SyncPayload['scope'] | undefined {
  if (layout === 'topics') {
    return { layout, pubsubTopics: filter.pubsubTopics, contentTopics: filter.contentTopics }
  }
  if (filter.contentTopics.length > 0) {
    return undefined
  }
  if (layout === 'spec' && filter.pubsubTopics.length === 0) {
    return { layout, clusterId: 0, shards: [] }
  }
  const parsed = filter.pubsubTopics.map(parsePubsubTopic)
  const clusterId = parsed[0]?.clusterId
  if (clusterId === undefined || parsed.some((topic) => topic?.clusterId !== clusterId)) {
    return undefined
  }
  return { layout, clusterId, shards: parsed.flatMap((topic) => topic?.shard ?? []) }
}

/**
 * Returns the filter for the messages that both peers want. Unless the layout is `topics`, both must want the same shards, as the
 * reference node demands, or we want all.
 *
 * @returns undefined if they have nothing in common
 */
export function intersect(ours: SyncFilter, theirs: SyncPayload['scope']): SyncFilter | undefined {
  if (theirs.layout !== 'topics') {
    const pubsubTopics = toPubsubTopics(theirs)
    const isSame =
      ours.contentTopics.length === 0 &&
      pubsubTopics.length > 0 &&
      pubsubTopics.every(topicMatcher(ours.pubsubTopics)) &&
      ours.pubsubTopics.every(topicMatcher(pubsubTopics))
    return isSame ? { pubsubTopics, contentTopics: [] } : undefined
  }
  const pubsubTopics = commonTopics(ours.pubsubTopics, theirs.pubsubTopics)
  const contentTopics = commonTopics(ours.contentTopics, theirs.contentTopics)
  return pubsubTopics && contentTopics && { pubsubTopics, contentTopics }
}

function toPubsubTopics(scope: SyncPayload['scope']): readonly string[] {
  if (scope.layout === 'topics') {
    return scope.pubsubTopics
  }
  const { clusterId, shards } = scope
  return shards.map((shard) => formatPubsubTopic({ clusterId, shard }))
}

function peerTopicsOf(scope: SyncPayload['scope']): Pick<SyncStep, 'peerTopics'> {
  return scope.layout === 'spec' ? { peerTopics: toPubsubTopics(scope) } : {}
}

/** True if two scopes have the same shards of the same cluster. Always true in the layout `topics`. */
function isSameScope(a: SyncPayload['scope'], b: SyncPayload['scope']): boolean {
  const [ours, theirs] = [a, b].map(toPubsubTopics) as [readonly string[], readonly string[]]
  return (
    a.layout === 'topics' ||
    (ours.length === theirs.length && ours.every((topic) => theirs.includes(topic)))
  )
}

function commonTopics(
  ours: readonly string[],
  theirs: readonly string[]
): readonly string[] | undefined {
  if (ours.length === 0) {
    return theirs
  }
  const common = ours.filter(topicMatcher(theirs))
  return common.length === 0 ? undefined : common
}
