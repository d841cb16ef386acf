import type { PauseSettings } from '../../base/lib/async/backoff.ts'
import { wallNow } from '../../base/lib/async/clock.ts'
import {
  assertKnownKeys,
  assertMethod,
  assertPositive,
  definedOnly
} from '../../base/lib/checks.ts'
import { warnOnce } from '../../base/lib/input.ts'
import { DEFAULT_MAX_MESSAGE_BYTES } from '../../base/message/message.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { LightPushClient } from '../../light-push/light-push-client.ts'
import { assertProver, type RateLimitProver } from '../../light-push/proof.ts'
import type { SPREAD, Spread } from '../../light-push/sending/spread.ts'
import type { LightNode } from '../../node/light-node.ts'
import type { StoreClient } from '../../store/store-client.ts'
import type { Archive } from '../archive/archive.ts'
import { requestBroadcastLock } from '../lib/broadcast-lock.ts'
import type { Locks } from '../lib/locks.ts'
import { onClockChange } from './clock-changes.ts'
import type { DeprecatedOutboxOptions } from './deprecated-types.ts'
import type { OutboxConfirmation, OutboxEntry } from './entry.ts'
import type { OutboxStorage } from './storage.ts'

/** Dependencies of {@link createOutbox}. */
export interface OutboxComponents {
  readonly lightPush: Pick<LightPushClient, 'push'> & {
    readonly maxMessageBytes?: number | undefined
    /** @internal */
    readonly pushWithSender?: unknown
    /** @internal */
    readonly [SPREAD]?: Spread
  }
  /**
   * Where entries are kept: {@link indexedDbStorage}, {@link memoryStorage}, or an adapter of your own. Do not share one between
   * Node.js processes, because two outboxes could then send the same message.
   */
  readonly storage: OutboxStorage
  /** Finds out whether a message without an answer was sent. Required for `confirm: 'stored'` and `restamp`. */
  readonly store?: Pick<StoreClient, 'has'> | undefined
  /** Gets each published message, exactly as it was sent, before the outbox deletes its content. */
  readonly archive?: Pick<Archive, 'putMany'> | undefined
  /** Makes the outbox retry as soon as the node is ready. */
  readonly node?: Pick<LightNode, 'onStateChange'> | undefined
}

/** Default options of {@link createOutbox}. */
export const OUTBOX_DEFAULTS = {
  maxEntries: 1_000,
  maxBytes: 16 * 1024 * 1024,
  maxMessageBytes: DEFAULT_MAX_MESSAGE_BYTES,
  maxAgeMs: 24 * 60 * 60 * 1_000,
  maxFinished: 1_000,
  maxConcurrent: 4,
  minBackoffMs: 1_000,
  maxBackoffMs: 60_000
} as const

const MAX_UNORDERED = 64

/** Options of {@link createOutbox}. */
export interface OutboxOptions extends DeprecatedOutboxOptions {
  /** When an entry counts as delivered. {@link EnqueueOptions} can override it. @default 'published' */
  readonly confirm?: OutboxConfirmation | undefined
  /**
   * Sends a message again with a new timestamp if no node accepted it, or if a store node should have it and does not: at most
   * five times, with growing pauses, and when the clock is set. Recipients may see it twice, and need an id in `meta` or the payload to notice.
   * A message that a node accepted but no store node ever gets stays `published`, with the reason `absent`.
   * @default false
   */
  readonly restamp?: boolean | undefined
  /**
   * Returns the time in milliseconds since the Unix epoch. Store nodes drop messages whose timestamp is more than 20 s off their
   * own clock, so pass a corrected one if you can. @default Date.now
   */
  readonly clock?: (() => number) | undefined
  /**
   * Creates the rate limit proof of each message. Its `prepare` may take ten minutes.
   *
   * - If the prover throws, the entry waits with `needsProof`, and has the message of the error in `detail`.
   * - If two proofs are late or refused, the entry fails, unless the prover has `prepare`. Then it waits with `needsProof`, and is tried
   *   again when the clock is set, and after pauses that grow from 15 s to ten minutes.
   */
  readonly proof?: RateLimitProver | undefined
  /**
   * Limit of entries that wait to be published.
   *
   * Beyond it, {@link Outbox.enqueue} rejects with `ERR_LIMIT_EXCEEDED`. As many again may wait for
   * a store node that does not answer; further ones end as `published` with the reason
   * `unconfirmed`.
   *
   * @default 1000
   */
  readonly maxEntries?: number | undefined
  /** Like `maxEntries` and `maxFinished`, for the size of the messages that are kept, in bytes. @default 16777216, 16 MiB */
  readonly maxBytes?: number | undefined
  /** Limit of one encoded message, in bytes. @default the limit of the light push client, which follows the network */
  readonly maxMessageBytes?: number | undefined
  /** How long an entry is retried, in milliseconds. @default 86400000, one day */
  readonly maxAgeMs?: number | undefined
  /**
   * How many finished entries to remember of each kind: delivered, unconfirmed, and those that need
   * a retry.
   *
   * Their ids are still recognised by {@link Outbox.enqueue}. Beyond the limit, the outbox forgets
   * the oldest ones. It prints a warning if it forgets an entry that needs a retry.
   *
   * @default 1000
   */
  readonly maxFinished?: number | undefined
  /** Limit of concurrent requests. @default 4, and 64 more for entries with `ordered: false` */
  readonly maxConcurrent?: number | undefined
  /** First pause after a failure, in milliseconds. Doubles with each further one. @default 1000 */
  readonly minBackoffMs?: number | undefined
  /** Longest pause after a failure, in milliseconds. @default 60000 */
  readonly maxBackoffMs?: number | undefined
  /** @internal */
  readonly platform?: Partial<OutboxPlatform> | undefined
  /** @deprecated The outbox uses `BroadcastChannel`. */
  readonly createChannel?: ((name: string) => TabChannel) | null | undefined
}

/** Dependencies that tests replace. */
export interface OutboxPlatform extends Partial<Pick<PauseSettings, 'random' | 'sleep'>> {
  /** What `clock` subtracts from the device's clock, if that is an estimate. */
  readonly skewMs: () => number
  readonly onClockChange?: typeof onClockChange | undefined
  /** Gets the undelivered entries that have passed their limit. They stay if it rejects. */
  readonly beforeForget?: (entries: readonly OutboxEntry[]) => Promise<void>
  /** Lets only one tab send. Undefined if no other tab can share the storage. */
  readonly locks: Locks | undefined
  /** Opens a channel to the other tabs. */
  readonly createChannel: ((name: string) => TabChannel) | undefined
}

/** The part of `BroadcastChannel` that the outbox uses. */
export interface TabChannel {
  onmessage: ((event: MessageEvent) => void) | null
  postMessage(ids: readonly string[]): void
  close(): void
}

/** {@link OutboxOptions} with defaults. */
export type OutboxSettings = OutboxPlatform & {
  readonly [Name in keyof typeof OUTBOX_DEFAULTS]: number
} & {
  readonly confirm: OutboxConfirmation
  readonly restamp: boolean
  readonly clock: () => number
  /** A separate limit of concurrent pushes for unordered entries, unless the app has set one for all. */
  readonly maxUnordered: number | undefined
} & Pick<OutboxOptions, 'proof'>

/** Checks the arguments of {@link createOutbox}, and fills in defaults. */
export function toSettings(
  components: OutboxComponents,
  { platform, ...options }: OutboxOptions
): OutboxSettings {
  assertMethod('components.lightPush', components?.lightPush, 'push')
  assertMethod('components.storage', components.storage, 'add')
  assertKnownKeys(options, [
    ...Object.keys(OUTBOX_DEFAULTS),
    ...['confirm', 'restamp', 'proof', 'clock']
  ])
  const settings = createSettings(components, options, {
    locks:
      globalThis.navigator?.locks ??
      (components.storage.scope.startsWith('indexed-db') && globalThis.BroadcastChannel
        ? { request: requestBroadcastLock }
        : undefined),
    async beforeForget(entries) {
      if (
        options.maxFinished !== 0 &&
        entries.some(({ state, reason }) => state !== 'published' || reason !== 'unconfirmed')
      ) {
        warnOnce(
          'the outbox forgets undelivered entries, because they exceed maxFinished or maxBytes'
        )
      }
    },
    ...platform
  })
  const maxFinished = settings.maxFinished === 0 ? 1 : settings.maxFinished // 0 is valid here.
  assertPositive({ ...settings, maxFinished }, Object.keys(OUTBOX_DEFAULTS))
  assertConfirmation(settings, components)
  assertProver(settings.proof)
  checkClock(settings.clock)
  return settings
}

/** Fills in defaults, and checks nothing. */
export function createSettings(
  components: OutboxComponents,
  options: Omit<OutboxOptions, 'platform'>,
  platform: Partial<OutboxPlatform> & Pick<OutboxPlatform, 'locks'>
): OutboxSettings {
  return {
    ...OUTBOX_DEFAULTS,
    confirm: 'published',
    restamp: false,
    clock: wallNow,
    maxMessageBytes: components.lightPush.maxMessageBytes ?? DEFAULT_MAX_MESSAGE_BYTES,
    maxUnordered: options.maxConcurrent === undefined ? MAX_UNORDERED : undefined,
    ...definedOnly(options),
    skewMs: () => 0,
    onClockChange: platform.sleep ? undefined : onClockChange, // Simulated time jumps all the time.
    createChannel: globalThis.BroadcastChannel && openChannel,
    ...platform
  }
}

/** Rejects a clock that returns no number, and warns about one with another unit. */
export function checkClock(clock: () => number): void {
  const nowMs = typeof clock === 'function' ? clock() : undefined
  const advice = 'a function that returns milliseconds since 1970, like Date.now'
  if (typeof nowMs === 'bigint' || !Number.isFinite(Number(nowMs))) {
    throw new InvalidArgumentError('clock', `must be ${advice}`)
  }
  if (typeof nowMs !== 'number' || nowMs < 1e11 || nowMs > 1e14) {
    warnOnce(`clock should be ${advice}`)
  }
}

/** Rejects `confirm: 'stored'` and `restamp` if there is no store client. */
export function assertConfirmation(
  { confirm, restamp }: { confirm: OutboxConfirmation; restamp: boolean },
  { store }: OutboxComponents
): void {
  if (confirm !== 'published' && confirm !== 'stored') {
    throw new InvalidArgumentError('confirm', "must be 'published' or 'stored'")
  }
  if ((confirm === 'stored' || restamp) && store === undefined) {
    throw new InvalidArgumentError(confirm === 'stored' ? 'confirm' : 'restamp', 'needs a store')
  }
}

function openChannel(name: string): TabChannel {
  const channel = new BroadcastChannel(name)
  ;(channel as { unref?: () => void }).unref?.() // Otherwise it would keep a Node process running.
  return channel
}
