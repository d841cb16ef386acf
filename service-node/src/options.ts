import type { PrivateKey } from '@libp2p/interface'
import { InvalidArgumentError } from 'waku-light/errors'
import { assertNetworkConfig, formatPubsubTopic } from 'waku-light/message'
import { FILTER_LIMITS } from 'waku-light/wire'
import type { Retention } from './archive/archive.ts'
import { type Clock, systemClock } from './clock.ts'
import type { FilterLimits, FilterOptions } from './filter/subscriptions.ts'
import type { RateLimits } from './limits/rate-limiter.ts'
import { type Logger, SILENT_LOGGER } from './logger.ts'

/** Options of {@link createServiceNode}. All are optional. */
export interface ServiceNodeOptions {
  /**
   * Multiaddrs to listen on.
   *
   * @default a free port on localhost for tcp, ws and, if there is a certificate, wss
   */
  readonly listen?: readonly string[]
  /** @default 0 */
  readonly clusterId?: number
  /** Ids of the shards to serve. @default all shards of `shardCount`, or `[0]` without it */
  readonly shards?: readonly number[]
  /** Number of shards in the network. Turns on autosharding, so that light push requests may omit the pubsub topic. */
  readonly shardCount?: number
  /**
   * Path of the SQLite file for the archive, or the URL of a PostgreSQL database that several nodes can share.
   *
   * @default in memory
   */
  readonly database?: string
  /** Multiaddrs of peers to stay connected to. */
  readonly peers?: readonly string[]
  /** @default {@link DEFAULT_OPTIONS} */
  readonly rateLimits?: {
    readonly lightPush?: RateLimits
    readonly store?: RateLimits
    readonly filter?: RateLimits
  }
  /** @default {@link DEFAULT_OPTIONS} */
  readonly retention?: Partial<Retention>
  /** Largest message in bytes, in the encoding of the reference node. */
  readonly maxMessageBytes?: number
  /** Number of messages in a page if the store query does not specify it. */
  readonly defaultPageLimit?: number
  /** Largest number of messages in a page. */
  readonly maxPageLimit?: number
  /** Largest total size of the messages in a page, in bytes. */
  readonly maxPageBytes?: number
  /** Limits of the filter service. */
  readonly filter?: FilterOptions
  /** Accept pushes even if there is no relay peer. */
  readonly standalone?: boolean
  /** The node's private key. @default the key in `keyFile`, or a new key without it */
  readonly privateKey?: PrivateKey
  /** File with the private key. Created if it does not exist. */
  readonly keyFile?: string
  /** Certificate and private key for `/tls/ws` addresses, as PEM text. */
  readonly tls?: { readonly cert: string; readonly key: string }
  /** Host and port for `GET /health` and `GET /metrics`. Without this option, they are not served. */
  readonly admin?: { readonly host?: string; readonly port: number }
  /**
   * Sync the archive with connected peers that support sync. `true` uses the defaults of {@link SyncOptions}.
   *
   * @default false
   */
  readonly sync?: boolean | SyncOptions
  /**
   * Fetch messages that were relayed while this node was down or had no peer. `true` uses the defaults of {@link ResumeOptions}.
   *
   * @default true with a `database`, otherwise false
   */
  readonly resume?: boolean | ResumeOptions
  /** Clients that may be connected at a time. */
  readonly maxConnections?: number
  /** Clients that may be connected at a time from one IPv4 address, or from one IPv6 network (/64). */
  readonly maxConnectionsPerAddress?: number
  /**
   * IP addresses or subnets of reverse proxies in front of this node. For their connections, the node reads the client's address
   * from the `X-Forwarded-For` header.
   */
  readonly trustedProxies?: readonly string[]
  /** Largest number of concurrent requests on one connection. */
  readonly maxStreams?: number
  /** Total size of the responses that clients have not read yet, in bytes. Above this limit, the oldest responses are dropped. */
  readonly maxUnreadBytes?: number
  /** Time limit for a client to read the response to a request, counted from the start of the request, in milliseconds. */
  readonly requestTimeoutMs?: number
  /** Time limit for each step of a new connection: websocket, encryption, and the exchange of metadata; in milliseconds. */
  readonly handshakeTimeoutMs?: number
  /** Connections end when the client has not answered for this long, in milliseconds. */
  readonly idleTimeoutMs?: number
  /** The node's clock, for tests. */
  readonly now?: Clock
  readonly logger?: Logger
}

/** Options of sync. */
export interface SyncOptions {
  /**
   * Time between sync sessions, in milliseconds. Each session is with a random peer.
   *
   * @default 300000
   */
  readonly intervalMs?: number
  /**
   * Maximum age of the messages to sync, in milliseconds.
   *
   * @default 3600000
   */
  readonly rangeMs?: number
  /**
   * Leave out messages newer than this, in milliseconds, because they may still arrive by relay.
   *
   * @default 20000
   */
  readonly jitterMs?: number
}

/** Options of resume. */
export interface ResumeOptions {
  /**
   * How much of the newest history to keep complete, in milliseconds; never more than `retention` keeps.
   *
   * @default 21600000 (6 hours)
   */
  readonly windowMs?: number
  /**
   * Time between two comparisons of the newest messages with a peer, in milliseconds. Relay can lose messages.
   *
   * @default 60000
   */
  readonly intervalMs?: number
}

/** Defaults of {@link ServiceNodeOptions}. */
export const DEFAULT_OPTIONS = {
  clusterId: 0,
  database: ':memory:',
  maxMessageBytes: 150 * 1024,
  defaultPageLimit: 20,
  maxPageLimit: 100,
  // Other clients reject frames of more than 4 MiB.
  maxPageBytes: 4_000_000,
  retention: { maxAgeMs: 30 * 24 * 3_600_000, maxCount: 1_000_000 },
  rateLimits: {
    lightPush: {
      perService: { count: 5000, periodMs: 1000 },
      perAddress: { count: 2000, periodMs: 1000 }
    },
    store: { perAddress: { count: 2000, periodMs: 1000 } },
    filter: {
      perAddress: { count: 1000, periodMs: 1000 },
      perPeer: { count: 100, periodMs: 1000 }
    }
  },
  filter: {
    maxSubscribers: 1000,
    maxCriteria: FILTER_LIMITS.criteria,
    maxContentTopics: FILTER_LIMITS.contentTopics,
    subscriptionMs: FILTER_LIMITS.subscriptionMs,
    maxBufferBytes: 1024 * 1024
  },
  resume: { windowMs: 21_600_000, intervalMs: 60_000 },
  maxConnections: 5000,
  maxConnectionsPerAddress: 100,
  maxStreams: 256,
  maxUnreadBytes: 256 * 1024 * 1024,
  requestTimeoutMs: 30_000,
  handshakeTimeoutMs: 30_000,
  idleTimeoutMs: 80_000
} as const satisfies ServiceNodeOptions

const MAX_SHARDS = 1024

/** Options with their defaults applied. */
export interface ResolvedOptions
  extends Omit<
      Required<ServiceNodeOptions>,
      'shardCount' | 'privateKey' | 'keyFile' | 'tls' | 'admin' | 'retention' | 'resume' | 'filter'
    >,
    Pick<ServiceNodeOptions, 'shardCount' | 'privateKey' | 'keyFile' | 'tls' | 'admin'> {
  readonly retention: Retention
  readonly filter: FilterLimits
  readonly resume: Required<ResumeOptions> | undefined
  readonly pubsubTopics: readonly string[]
  /** All shards of the network. Undefined with static sharding. */
  readonly networkShards: readonly number[] | undefined
}

/** @throws {@link InvalidArgumentError} naming the invalid option */
export function resolveOptions(options: ServiceNodeOptions): ResolvedOptions {
  const resolved = {
    peers: [],
    trustedProxies: [],
    standalone: false,
    sync: false,
    now: systemClock,
    logger: SILENT_LOGGER,
    ...DEFAULT_OPTIONS,
    ...withoutUndefined(options),
    retention: { ...DEFAULT_OPTIONS.retention, ...options.retention },
    resume: toResume(options),
    rateLimits: { ...DEFAULT_OPTIONS.rateLimits, ...options.rateLimits },
    filter: { ...DEFAULT_OPTIONS.filter, ...withoutUndefined(options.filter) }
  }
  const { clusterId, shardCount } = resolved
  const networkShards = toNetworkShards(shardCount)
  const shards = resolved.shards ?? networkShards ?? [0]
  assertNetworkConfig({ clusterId, shards })
  if (networkShards !== undefined && !shards.every((shard) => networkShards.includes(shard))) {
    throw new InvalidArgumentError(
      'shards',
      `must be integers from 0 to ${networkShards.length - 1}`
    )
  }
  for (const name of [
    'maxMessageBytes',
    'maxPageLimit',
    'defaultPageLimit',
    'maxPageBytes',
    'maxConnections',
    'maxConnectionsPerAddress',
    'maxStreams',
    'maxUnreadBytes',
    'requestTimeoutMs',
    'handshakeTimeoutMs',
    'idleTimeoutMs'
  ] as const) {
    if (!Number.isInteger(resolved[name]) || resolved[name] < 1) {
      throw new InvalidArgumentError(name, 'must be a positive integer')
    }
  }
  for (const option of ['sync', 'resume', 'filter'] as const) {
    for (const [name, value] of Object.entries(resolved[option] ?? {})) {
      if (!(Number(value) > 0 || (name === 'jitterMs' && value === 0))) {
        throw new InvalidArgumentError(`${option}.${name}`, 'must be a positive number')
      }
    }
  }
  const pubsubTopics = shards.map((shard) => formatPubsubTopic({ clusterId, shard }))
  return {
    ...resolved,
    shards,
    networkShards,
    pubsubTopics,
    listen: resolved.listen ?? defaultListen(options.tls !== undefined)
  }
}

function withoutUndefined<T extends object>(
  options: T | undefined
): {
  readonly [Name in keyof T]: Exclude<T[Name], undefined>
} {
  const given = Object.entries(options ?? {}).filter(([, value]) => value !== undefined)
  return Object.fromEntries(given) as never
}

function toResume({
  resume: given,
  database
}: ServiceNodeOptions): Required<ResumeOptions> | undefined {
  return (given ?? database !== undefined) === false
    ? undefined
    : { ...DEFAULT_OPTIONS.resume, ...(typeof given === 'object' ? given : undefined) }
}

function toNetworkShards(shardCount: number | undefined): readonly number[] | undefined {
  if (shardCount === undefined) {
    return undefined
  }
  if (!Number.isInteger(shardCount) || shardCount < 1 || shardCount > MAX_SHARDS) {
    throw new InvalidArgumentError('shardCount', `must be an integer from 1 to ${MAX_SHARDS}`)
  }
  return Array.from({ length: shardCount }, (_, shard) => shard)
}

function defaultListen(hasCertificate: boolean): readonly string[] {
  return [
    '/ip4/127.0.0.1/tcp/0/ws',
    '/ip4/127.0.0.1/tcp/0',
    ...(hasCertificate ? ['/ip4/127.0.0.1/tcp/0/tls/ws'] : [])
  ]
}
