import { Pauses } from '../../base/lib/async/backoff.ts'
import { monotonicNow, wallNow } from '../../base/lib/async/clock.ts'
import { delay } from '../../base/lib/async/deadline.ts'
import {
  assertKnownKeys,
  assertMethod,
  assertPositive,
  assertText,
  definedOnly
} from '../../base/lib/checks.ts'
import { warnOnce } from '../../base/lib/input.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { toContentTopics } from '../../base/message/topics.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { StoreClient } from '../../store/store-client.ts'
import type { Archive } from '../archive/archive.ts'
import type { FilterClient } from '../filter/filter-client.ts'
import type { Locks } from '../lib/locks.ts'
import type { DeprecatedResumeOptions } from './deprecated/types.ts'

/** Dependencies of {@link createResume}. */
export interface ResumeComponents {
  readonly archive: Pick<Archive, 'putMany' | 'has' | 'walkKeys' | 'getCoverage'>
  /** Fetches missed messages. Without it, only live messages reach the archive, and nothing is known to be complete. */
  readonly store?: Pick<StoreClient, 'queryPages' | 'queryHashes' | 'lookup'> | undefined
  /** Receives live messages. Without it, or without `contentTopics`, or with `privacy`, the store is polled. */
  readonly filter?: Pick<FilterClient, 'subscribe'> | undefined
  /** Provides the store nodes to ask. Without it, the store client chooses one node for each request. */
  readonly node?: ResumeNode | undefined
}

/** The part of a light node that resume uses. */
export interface ResumeNode {
  readonly servicePeers: Pick<ServicePeers, 'candidates' | 'waitForConnection'> &
    Partial<Pick<ServicePeers, 'network'>>
  /** The status becomes `offline` as soon as this list is empty. */
  readonly connectedPeers?: readonly string[] | undefined
  /** Lets resume retry as soon as a node connects. */
  onConnectionChange?(
    listener: (change: { readonly connected: boolean; readonly peerId?: string }) => void
  ): () => void
}

/** Default options of {@link createResume}. */
export const RESUME_DEFAULTS = {
  windowMs: 6 * 60 * 60 * 1_000,
  lateArrivalMs: 65 * 60 * 1_000,
  intervalMs: 60_000,
  pollIntervalMs: 5_000,
  maxNodes: 3,
  /** @deprecated Use `lateArrivalMs`. */
  healingMs: 3_900_000,
  /** @deprecated Comparisons overlap by a minute. */
  overlapMs: 20_000,
  /** @deprecated It is not an option any more. */
  recheckIntervalMs: 1_800_000,
  /** @deprecated It is not an option. */
  minBackoffMs: 1_000,
  /** @deprecated It is not an option. */
  maxBackoffMs: 60_000
} as const

const NUMBERS = ['windowMs', 'lateArrivalMs', 'intervalMs', 'pollIntervalMs', 'maxNodes'] as const

/** Options of {@link createResume}. */
export interface ResumeOptions extends DeprecatedResumeOptions {
  /** @default all messages of the pubsub topics that the nodes serve */
  readonly contentTopics?: readonly string[] | undefined
  /** @default derived from each content topic */
  readonly pubsubTopic?: string | undefined
  /**
   * Name of the archive, if several tabs share it. Then only one of them compares it with the store. Without a name, or without Web
   * Locks, every tab does that, which costs traffic but loses no messages.
   */
  readonly name?: string | undefined
  /** How much history to read on the first start, in milliseconds. @default 21600000, 6 hours */
  readonly windowMs?: number | undefined
  /**
   * How late store nodes can receive a message from each other, in milliseconds. Periods that have become older than this are compared
   * once more with all store nodes in use, at the start and every 30 minutes.
   *
   * @default 3900000, 65 minutes
   */
  readonly lateArrivalMs?: number | undefined
  /** Time between two comparisons while messages are pushed, in milliseconds. @default 60000 */
  readonly intervalMs?: number | undefined
  /** Time between two comparisons while no messages are pushed, in milliseconds. @default 5000 */
  readonly pollIntervalMs?: number | undefined
  /**
   * How many store nodes to use. With three or more, further nodes are asked if some of them fail.
   *
   * @default 3
   */
  readonly maxNodes?: number | undefined
  /** `'time-range'` hides the content topics from the store nodes, at the cost of reading all messages. */
  readonly privacy?: 'time-range' | undefined
  /**
   * The current time in milliseconds since the Unix epoch. It can be wrong, and it can jump. @default Date.now
   */
  readonly clock?: (() => number) | undefined
  /** Called with each ephemeral message that a node pushes, in every tab that runs `follow`. Such messages are never stored. */
  readonly onEphemeral?: ((message: StoredMessage) => void) | undefined
  /** @internal */
  readonly platform?: Partial<ResumePlatform> | undefined
}

/** Dependencies that tests replace. */
export interface ResumePlatform {
  /** Milliseconds since an arbitrary origin. Never jumps. */
  readonly monotonicNow: () => number
  readonly random: () => number
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>
  /** Replaces `sleep` between attempts, but not for time limits. */
  readonly pause?: ResumePlatform['sleep'] | undefined
  readonly locks: Locks | undefined
  /** Time between two searches for late messages. */
  readonly settleMs: number
  /** The least time by which comparisons overlap. */
  readonly overlapMs: number
}

/** {@link ResumeOptions} with defaults. */
export type ResumeSettings = ResumePlatform & {
  readonly [Name in (typeof NUMBERS)[number]]: number
} & Pick<ResumeOptions, 'pubsubTopic' | 'name' | 'privacy' | 'onEphemeral'> & {
    /** Gets the pushed messages whose timestamp is missing or implausible, in place of the archive. */
    readonly onMisdated?: ((message: StoredMessage) => void) | undefined
    readonly contentTopics: readonly string[]
    readonly clock: () => number
  }

/** Fills in defaults, and checks nothing. */
export function withDefaults({ platform, ...options }: ResumeOptions): ResumeSettings {
  return {
    ...RESUME_DEFAULTS,
    clock: wallNow,
    contentTopics: [],
    ...definedOnly(options),
    monotonicNow,
    random: Math.random,
    sleep: delay,
    settleMs: 1_800_000,
    locks: globalThis.navigator?.locks,
    ...platform
  }
}

/** Checks the arguments of {@link createResume}, and fills in defaults. */
export function toSettings(components: ResumeComponents, given: ResumeOptions): ResumeSettings {
  const { platform: _, ...options } = given
  assertMethod('components.archive', components?.archive, 'getCoverage')
  const { store, filter, node } = components
  if (store === undefined && filter === undefined) {
    throw new InvalidArgumentError('components', 'must have a store or a filter')
  }
  if (store !== undefined) {
    assertMethod('components.store', store, 'queryPages')
  }
  if (filter !== undefined) {
    assertMethod('components.filter', filter, 'subscribe')
  }
  if (node !== undefined) {
    assertMethod('components.node.servicePeers', node.servicePeers, 'candidates', node)
  }
  assertKnownKeys(options, [
    ...NUMBERS,
    ...['contentTopics', 'pubsubTopic', 'name', 'privacy', 'clock', 'onEphemeral']
  ])
  const { pubsubTopic, name, privacy } = options
  for (const [parameter, text] of Object.entries(definedOnly({ pubsubTopic, name }))) {
    assertText(parameter, text)
  }
  if (privacy !== undefined && privacy !== 'time-range') {
    throw new InvalidArgumentError('privacy', "must be 'time-range' or omitted")
  }
  const settings: ResumeSettings = {
    ...withDefaults(given),
    contentTopics: toContentTopics(options.contentTopics ?? [], pubsubTopic, 'contentTopics')
  }
  assertPositive(settings, NUMBERS)
  assertMethod('options', settings, 'clock')
  if (settings.onEphemeral !== undefined) {
    assertMethod('options', settings, 'onEphemeral')
  }
  if (settings.maxNodes < 1) {
    throw new InvalidArgumentError('maxNodes', 'must be at least 1')
  }
  if (store === undefined && (privacy !== undefined || settings.contentTopics.length === 0)) {
    warnOnce('resume receives nothing: with privacy, or without contentTopics, it needs a store')
  }
  return settings
}

/** Creates the pauses of a loop. */
export function createPauses({ random, sleep, pause = sleep }: ResumeSettings): Pauses {
  return new Pauses({ random, sleep: pause })
}
