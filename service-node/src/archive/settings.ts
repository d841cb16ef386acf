// What a node records about itself in its database, for its next start and for the command `import`. Each is a mark in JSON.
import type { Retention, Tables } from './archive.ts'

export const NETWORK_KEY = 'network 1'
export const LIMITS_KEY = 'limits 1'

export interface Network {
  readonly clusterId: number
  /** All shards, among which clients divide the content topics. */
  readonly shards: readonly number[]
  /** Whether the operator has given shards but no count. They may be a part of a larger network. */
  readonly isListed?: boolean
  /** Whether the database had messages before this was recorded. They may fit other networks too. */
  readonly isGuess?: boolean
}

/** The options of the node that has started last. JSON has null for a limit that is `Infinity`. */
export interface Limits {
  readonly network: Network
  readonly shards: readonly number[]
  readonly applications?: readonly string[] | undefined
  readonly maxMessageBytes: number
  readonly retention: { readonly [Name in keyof Retention]: number | null }
}

export function isSameNetwork(a: Network, b: Network): boolean {
  return a.clusterId === b.clusterId && String(a.shards) === String(b.shards)
}

/** Whether a node only lists shards, and all are of a network. */
export function isPartOf({ isListed, clusterId, shards }: Network, whole: Network): boolean {
  return (
    !!isListed && clusterId === whole.clusterId && shards.every((one) => whole.shards.includes(one))
  )
}

/** Whether the shards are those of a shard count. */
export function isCounted({ shards }: Network): boolean {
  return shards.every((shard, index) => shard === index)
}

/** Returns the flags of a network. */
export function formatNetwork(network: Network): string {
  const { clusterId, shards } = network
  return `--cluster-id ${clusterId} ${isCounted(network) ? `--shard-count ${shards.length}` : `--shard ${shards.join()}`}`
}

/** Leaves out the other options, which may have a password. */
export function toLimits(options: Limits): Limits {
  const { network, shards, applications, maxMessageBytes, retention } = options
  return { network, shards, applications, maxMessageBytes, retention }
}

export function encodeSetting(value: Network | Limits): Buffer {
  return Buffer.from(JSON.stringify(value))
}

export async function readSetting<T>(tables: Tables, key: string): Promise<T | undefined> {
  const sql = 'SELECT value FROM marks WHERE key = ?'
  const [row] = await tables.select<{ value: Uint8Array }>(sql, [key])
  return row && (JSON.parse(Buffer.from(row.value).toString()) as T)
}
