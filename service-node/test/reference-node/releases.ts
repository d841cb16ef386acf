/** The behaviour of a release of the reference node, logos-delivery. */
export interface Habits {
  /** Whether the store refuses an empty request id, and hashes together with a topic or a time. */
  readonly checksQueries: boolean
  /** Whether answers leave out fields that have their default value (proto3). */
  readonly omitsDefaults: boolean
  /** Whether the store accepts time ranges of more than 24 hours. */
  readonly acceptsLongRanges: boolean
  /** Whether peers that do not answer a metadata request are disconnected. */
  readonly requiresMetadata: boolean
  /** Whether sync refuses transfers that are too large, or that no session asked for. */
  readonly checksTransfers: boolean
  /** Whether `--shard` limits the shards that the node relays with automatic sharding. */
  readonly limitsAutomaticShards: boolean
  /** The field that sync payloads start with. */
  readonly syncLayout: 'topics' | 'shards'
}

/** Each release lists only its changes. Add a new release at the end. */
const CHANGES = {
  '0.38': {
    checksQueries: false,
    checksTransfers: false,
    omitsDefaults: false,
    acceptsLongRanges: true,
    requiresMetadata: true,
    limitsAutomaticShards: false,
    syncLayout: 'topics'
  },
  '0.39': { acceptsLongRanges: false },
  '0.40': {
    checksQueries: true,
    checksTransfers: true,
    omitsDefaults: true,
    limitsAutomaticShards: true,
    syncLayout: 'shards'
  },
  '0.41': { requiresMetadata: false }
} satisfies Record<string, Partial<Habits>> & { readonly '0.38': Habits }

export type Release = keyof typeof CHANGES

/** All releases, oldest first. */
export const RELEASES = Object.keys(CHANGES) as Release[]

/** Returns the behaviour of a release, or of the newest one. */
export function habitsOf(release?: Release): Habits {
  const until = release === undefined ? RELEASES : RELEASES.slice(0, RELEASES.indexOf(release) + 1)
  return Object.assign({ ...CHANGES['0.38'] }, ...until.map((each) => CHANGES[each])) as Habits
}
