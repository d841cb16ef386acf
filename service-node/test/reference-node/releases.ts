/**
 * The behaviour of a release of the reference node, logos-delivery. An older behaviour is listed only if the client has code for it.
 * In all else, every release behaves as the default one.
 */
export interface Habits {
  /** Whether the store leaves out messages at the end time of a query. */
  readonly isEndExclusive: boolean
  /** Whether a repeated push gets 420 "Dropping already-seen message", and not the 505 of a node without relay peers. */
  readonly reportsSeen: boolean
  /** Whether a push that is too large gets 413, and not 420. */
  readonly reportsTooLarge: boolean
  /** The flow-control window of a stream. A peer that exceeds it is disconnected. */
  readonly windowBytes: number
  /** Whether filter keeps one push stream for each subscriber, and opens it without waiting for the negotiation. */
  readonly keepsPushStream: boolean
  /** Whether peers that do not answer a metadata request are disconnected. */
  readonly requiresMetadata: boolean
  /** Whether the size of a sync transfer follows that of a message, and not a fixed 150 KiB. */
  readonly allowsLargeTransfers: boolean
  /** Whether sync compares only the recent part of a range that starts before its own. */
  readonly splitsOldRanges: boolean
  /**
   * Whether sync finds out what it lacks and accepts nothing else. Such a node also waits for the peer's next payload before it sends
   * messages, and answers a payload for other shards with an empty one.
   */
  readonly asksForMissing: boolean
  /** Whether sync resets a stream whose payload it cannot read, instead of closing it. */
  readonly resetsUnreadable: boolean
  /** The field that sync payloads start with. */
  readonly syncLayout: 'topics' | 'shards'
}

/** Each release lists only its changes. Add a new release before `main`, which is the development branch. */
const CHANGES = {
  '0.38': {
    isEndExclusive: false,
    reportsSeen: false,
    reportsTooLarge: false,
    windowBytes: 256_000,
    keepsPushStream: false,
    requiresMetadata: true,
    allowsLargeTransfers: false,
    splitsOldRanges: false,
    asksForMissing: false,
    resetsUnreadable: false,
    syncLayout: 'topics'
  },
  '0.39': { isEndExclusive: true, windowBytes: 262_144 }, // from 0.39.1 on
  '0.40': {
    reportsSeen: true,
    reportsTooLarge: true,
    allowsLargeTransfers: true,
    splitsOldRanges: true,
    syncLayout: 'shards'
  },
  '0.41': { asksForMissing: true, keepsPushStream: true, requiresMetadata: false },
  '0.42': {},
  main: { resetsUnreadable: true }
} satisfies Record<string, Partial<Habits>> & { readonly '0.38': Habits }

export type Release = keyof typeof CHANGES

/** All releases, oldest first. */
export const RELEASES = Object.keys(CHANGES) as Release[]

const DEFAULT_RELEASE: Release = '0.42'

/** A release for each answer to a repeated push. */
export const REPEAT_ANSWERS = [
  { release: '0.39', statusCode: 505 },
  { release: DEFAULT_RELEASE, statusCode: 420 }
] as const

/** The name with which a release identifies itself. A nightly build states no version. */
export function agentOf(release: Release = DEFAULT_RELEASE): string {
  return `logos-delivery-${release === 'main' ? 'nightly' : `v${release}.0`}`
}

export function habitsOf(release: Release = DEFAULT_RELEASE): Habits {
  const until = RELEASES.slice(0, RELEASES.indexOf(release) + 1)
  return Object.assign({ ...CHANGES['0.38'] }, ...until.map((each) => CHANGES[each])) as Habits
}
