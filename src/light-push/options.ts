import { toMonotonic, wallNow } from '../base/lib/async/clock.ts'
import { delay } from '../base/lib/async/deadline.ts'
import { assertKnownKeys, assertNode, assertPositive, definedOnly } from '../base/lib/checks.ts'
import { distinctTimes, type TimeInput } from '../base/lib/time.ts'
import { DEFAULT_MAX_MESSAGE_BYTES, type WakuMessage } from '../base/message/message.ts'
import type { Clock } from '../base/peers/limits/rate-limit.ts'
import type { ClientComponents } from '../base/peers/service-peers.ts'
import { InvalidArgumentError } from '../errors.ts'
import type { CallOptions, ProgressEvent } from '../options.ts'
import type { DeprecatedPushOptions, DeprecatedPushProgress } from './deprecated-types.ts'
import type { RateLimitProver } from './proof.ts'
import { LIGHT_PUSH_2, LIGHT_PUSH_3, type LightPushProtocol } from './protocols.ts'
import { ProofQueue } from './queues/proof-queue.ts'
import { PushQueue, queueOf } from './queues/push-queue.ts'
import type { PreparedMessage, PushAttempt, PushResult } from './result.ts'

/** Default options of {@link LightPushClient}; times in milliseconds. */
export const LIGHT_PUSH_DEFAULTS = {
  timeoutMs: 30_000,
  attemptTimeoutMs: 10_000,
  maxAttempts: 5,
  minBackoffMs: 500,
  maxBackoffMs: 8_000,
  maxMessageBytes: DEFAULT_MAX_MESSAGE_BYTES
} as const

/** A message to publish. */
export interface OutgoingMessage {
  /** `/{application}/{version}/{name}/{encoding}` */
  readonly contentTopic: string
  /** The content in any encoding; may be empty. */
  readonly payload: Uint8Array
  /**
   * Nanoseconds since the Unix epoch, or a `Date`. A message with your own timestamp is sent at any age, and so is an ephemeral one. Any
   * other gets a new timestamp while it waits, unless it may have left; with a prover, only once. It is not sent once its timestamp is 18 s
   * old, because no store node would keep it, and the push then ends with an `error`.
   *
   * @default the current time, different for each message
   */
  readonly timestamp?: TimeInput | undefined
  /** Application data that is part of the message hash, at most 64 bytes. It is never encrypted. */
  readonly meta?: Uint8Array | undefined
  /** The version of 26/WAKU2-PAYLOAD with which the payload is encrypted. @default 0, not encrypted by Waku */
  readonly version?: number | undefined
  /** True if store nodes must not store the message. @default false */
  readonly ephemeral?: boolean | undefined
}

/** A message to publish with a codec, which makes its `payload` and `version`. */
export interface OutgoingData<Input> extends Omit<OutgoingMessage, 'payload' | 'version'> {
  /** It is read at the call, so you may change it afterwards. */
  readonly data: Input
}

/** Checks whether messages are stored. {@link StoreClient} implements this interface. */
export interface PresenceStore {
  /** Returns for each hash whether a store node has the message. Rejects if no node answers. */
  has(
    hashes: readonly Uint8Array[],
    options: {
      /** Where to search if no node can look up hashes. */
      readonly within: {
        readonly contentTopics: readonly string[]
        readonly pubsubTopic?: string | undefined
        readonly timeStart: bigint
        readonly timeEnd: bigint
      }
      /** Nodes not to ask. */
      readonly exceptPeerIds: readonly string[]
      readonly signal: AbortSignal
      readonly timeoutMs: number
    }
  ): Promise<readonly boolean[]>
}

/** The dependencies of a {@link LightPushClient}. A light node is enough. */
export interface LightPushComponents extends ClientComponents {
  /** For `confirm: 'stored'`. It takes the place of {@link LightPushClientInit.store}. */
  readonly store?: PresenceStore | undefined
}

/**
 * Progress events of a push. Later versions may add new kinds.
 *
 * `light-push:prepared` comes before anything is sent, and again if the message gets a new timestamp, which changes its hash.
 * With a codec, it has the `id` that readers see, which can change along with the hash.
 * `light-push:pause` comes before another attempt.
 */
export type PushProgress =
  | ProgressEvent<'light-push:prepared', PreparedMessage & { readonly id?: string | undefined }>
  | ProgressEvent<'light-push:attempt', { readonly peerId: string }>
  | ProgressEvent<'light-push:attempted', PushAttempt>
  | ProgressEvent<'light-push:pause', { readonly pauseMs: number }>
  | DeprecatedPushProgress

/** Options of {@link LightPushClient.push}. */
export interface PushOptions extends CallOptions<PushProgress> {
  /** @default derived from the content topic, or the only one in use */
  readonly pubsubTopic?: string | undefined
  /**
   * Creates the rate limit proof, once a node is connected and the timestamp is set.
   *
   * - If a node refuses the proof, the prover is called once more. If that does not help, {@link PushResult.hint} names the likely cause.
   * - If a node without relay peers takes the proof and refuses it the next time, the push makes no further proof, and has no `hint`.
   * - A slow prover gets one message at a time. A push that has too little time left for a proof gets none.
   * - If the quota is used up, the push waits if its timeout allows. Otherwise it ends with {@link PushResult.waitingUntilMs}.
   * - If the prover throws any other error before something was sent, the push rejects with it.
   */
  readonly proof?: RateLimitProver | undefined
  /**
   * Maximum number of attempts across all nodes.
   *
   * By default, asking a service node of other shards does not use up an attempt, as long as
   * another node may serve the shard. It does count if you have set `maxAttempts` or
   * `retry: false`.
   *
   * @default the client's `maxAttempts`
   */
  readonly maxAttempts?: number | undefined
  /** `false`: one attempt, or one for each node of `redundancy`. @default true */
  readonly retry?: boolean | undefined
  /**
   * Number of nodes that should accept the message. They are asked at the same time. Once one has, the push gives up on a node that
   * is silent for about three seconds. Even with 1, further nodes are asked if the first makes no progress for a second, and attempts
   * are left.
   *
   * @default 1
   */
  readonly redundancy?: number | undefined
  /**
   * `'stored'`: looks the message up in the store afterwards, several times before it counts as missing. If other nodes lack it, they
   * are sent the same bytes. See {@link PushResult.stored}. Requires `new LightPushClient(node, { store })`. @default 'published'
   */
  readonly confirm?: 'published' | 'stored' | undefined
  /** @internal */
  readonly sender?: Sender | undefined
}

/**
 * A caller that repeats pushes by itself. Its timestamp replaces the message's, and the push neither sets a new one nor waits for a new
 * quota of proofs. Useful work renews its `timeoutMs`, like the default.
 *
 * @internal
 */
export interface Sender extends Pick<PushSettings, 'now' | 'createTimestamp'> {
  /** Gets each form of the message before it is sent. If it rejects, that form is not sent. */
  readonly beforeSend?: ((message: WakuMessage, pubsubTopic: string) => Promise<void>) | undefined
  /** A channel calls this if no node has taken that form, before it waits for a light node that is admitted. */
  readonly afterRefusal?: ((result: PushResult) => Promise<void>) | undefined
  /** True if a push with only one attempt still asks further nodes, once the first is silent for longer than a slow link explains. */
  readonly hedgesLate?: boolean | undefined
}

/** Options of {@link LightPushClient}. */
export interface LightPushClientInit extends DeprecatedPushOptions {
  /** Versions of the protocol, preferred one first. @default 3.0.0, then 2.0.0-beta1 */
  readonly protocols?: readonly LightPushProtocol[] | undefined
  /** Maximum size of the encoded message, in bytes. @default the network's limit, or 152576 (149 KiB) */
  readonly maxMessageBytes?: number | undefined
  /** Time limit of a push, in milliseconds. @default 30000 without progress of the push or its queue */
  readonly timeoutMs?: number | undefined
  /** Maximum number of attempts across all nodes. @default 5, not counting "too many requests", or one at each node of other shards */
  readonly maxAttempts?: number | undefined
  /** Time limit of one attempt, in milliseconds. @default 10000 without progress */
  readonly attemptTimeoutMs?: number | undefined
  /** First pause before nodes are asked again, in milliseconds. Doubles after each pause. @default 500 */
  readonly minBackoffMs?: number | undefined
  /** Longest pause, in milliseconds. @default 8000 */
  readonly maxBackoffMs?: number | undefined
  /** @internal */
  readonly platform?: Partial<LightPushPlatform> | undefined
  /** A `StoreClient`, for `confirm: 'stored'`. */
  readonly store?: PresenceStore | undefined
}

/** The clock, randomness and timers, which tests replace. */
export interface LightPushPlatform {
  /** Milliseconds since the Unix epoch. */
  readonly now: () => number
  /** From 0 to 1, for jitter. */
  readonly random: () => number
  /** Resolves after a number of milliseconds; rejects when the signal is aborted. */
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>
}

/** {@link LightPushClientInit} with defaults, and what the pushes of a client share. */
export type PushSettings = LightPushPlatform & {
  readonly [Name in keyof typeof LIGHT_PUSH_DEFAULTS]: number
} & {
  readonly protocols: readonly LightPushProtocol[]
  /** Returns the current time in nanoseconds, never the same twice. */
  readonly createTimestamp: () => bigint
  /** The limits that the app has set, which are stricter than the same numbers as defaults. */
  readonly given: Pick<LightPushClientInit, 'timeoutMs' | 'attemptTimeoutMs' | 'maxAttempts'>
  /** For durations. */
  readonly clock: Clock
  readonly queue: PushQueue
  readonly proofs: ProofQueue
}

/** Checks the arguments of {@link LightPushClient}, and fills in defaults. */
export function toSettings(
  components: LightPushComponents,
  { platform, ...options }: LightPushClientInit
): PushSettings {
  assertNode(components)
  assertKnownKeys(options, [...Object.keys(LIGHT_PUSH_DEFAULTS), 'protocols'])
  const settings = createSettings(components, options, platform)
  if (settings.protocols.length === 0) {
    throw new InvalidArgumentError('protocols', 'must not be empty')
  }
  if (!settings.protocols.every?.((version) => typeof version?.encode === 'function')) {
    throw new InvalidArgumentError('protocols', 'must be a list such as [LIGHT_PUSH_3]')
  }
  assertPositive(settings, Object.keys(LIGHT_PUSH_DEFAULTS))
  return { ...settings, protocols: [...settings.protocols] }
}

/** Fills in defaults, and checks nothing. */
export function createSettings(
  components: LightPushComponents,
  options: Omit<LightPushClientInit, 'platform'>,
  platform?: Partial<LightPushPlatform>
): PushSettings {
  const now = platform?.now ?? wallNow
  const clock = { now: toMonotonic(platform?.now), sleep: platform?.sleep ?? delay }
  return {
    ...LIGHT_PUSH_DEFAULTS,
    maxMessageBytes: components.servicePeers.maxMessageBytes ?? DEFAULT_MAX_MESSAGE_BYTES,
    protocols: [LIGHT_PUSH_3, LIGHT_PUSH_2],
    ...definedOnly(options),
    now,
    random: Math.random,
    sleep: delay,
    createTimestamp: distinctTimes(now),
    given: options,
    clock,
    proofs: new ProofQueue(clock),
    queue:
      (platform?.now ?? platform?.sleep) ? new PushQueue(clock) : queueOf(components.servicePeers),
    ...platform
  }
}
