import type { PrivateKey } from '@libp2p/interface'
import { FILTER_LIMITS } from 'waku-light/wire'
import type { Authorize } from './access/authorize.ts'
import type { Budget, BudgetLimits } from './access/budget.ts'
import type { Validate } from './access/validate.ts'
import type { Retention } from './archive/archive.ts'
import type { Clock } from './clock.ts'
import {
  type DeprecatedOptions,
  type DeprecatedResumeOptions,
  withDeprecatedDefaults
} from './deprecated.ts'
import type { FilterLimits, FilterOptions } from './filter/subscriptions.ts'
import type { TimeLimit } from './limits/link.ts'
import type { RateLimits } from './limits/rate-limiter.ts'
import type { Logger } from './logger.ts'

/** Options of {@link createServiceNode}. All are optional. */
export interface ServiceNodeOptions extends DeprecatedOptions {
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
  /** Multiaddrs or websocket URLs of peers to stay connected to. `applications`, `requireContentTopics`, `authorize` and `budget` do not restrict them. */
  readonly peers?: readonly string[]
  /**
   * Serve only the content topics of these applications: `my-app` allows `/my-app/1/lobby/json` and `/0/my-app/2/files/bin`.
   * Malformed topics are refused. Messages of other applications that are already in the database stay there, but clients cannot find them.
   *
   * Named `peers` may relay other applications. The node passes those messages on to its other peers, but does not archive them.
   * Resume and sync download those that relay has missed, and drop them. The node remembers the last 250,000 until it stops, so
   * that it does not download them again.
   *
   * @default all
   */
  readonly applications?: readonly string[]
  /**
   * Web pages that may connect, such as `https://app.example`. This stops only browsers: other programs can send any origin, or none.
   *
   * @default all
   */
  readonly origins?: readonly string[]
  /**
   * Refuse store queries that name neither content topics nor message hashes, so that nobody can list all conversations.
   *
   * @default false
   */
  readonly requireContentTopics?: boolean
  /**
   * Decides whether a client may push, query or subscribe. It is called for each content topic of each request, and one refused topic
   * refuses the whole request with status 403.
   *
   * A look-up by hash names no topic, so it is called for the topic of each message found. Messages that the client may not read are
   * left out, and the look-up is refused if none remain.
   *
   * Before the node pushes to a subscriber, it asks again if the last answer is over ten seconds old. On a refusal, it ends all
   * subscriptions of that client and closes the connection.
   *
   * Up to 2048 calls can wait at a time, and 256 for one address. Further requests get status 429.
   *
   * @default everybody may
   */
  readonly authorize?: Authorize
  /**
   * Decides by a message's content whether the node accepts it, for example to refuse spam. The node
   * calls it for each push that `authorize` admits, but not for messages from other nodes.
   *
   * Return `false` to refuse the message with status 400. The client reports it as `failed`. A
   * message that the node has already stored is acknowledged, whatever the function returns.
   *
   * Up to 2048 calls can wait at a time, and 256 for one address. Further pushes get status 429.
   *
   * @default accepts all messages
   */
  readonly validate?: Validate
  /**
   * How much each address may push. Only new messages count, so a client can always repeat a push.
   *
   * Ephemeral messages have a separate budget of the same size. On top of it, an address may send one of 1 kB each second for each
   * connection that `maxConnectionsPerAddress` allows.
   *
   * @default no limit
   */
  readonly budget?: Budget
  /**
   * Requests above a limit count in `waku_requests_total{status="rate-limited"}`.
   *
   * @default each second: 5000 pushes, 2000 of them from one address; 2000 store queries from each address; 100 filter requests from each
   * peer, and 1000 from each address
   */
  readonly rateLimits?: {
    readonly lightPush?: RateLimits
    readonly store?: RateLimits
    readonly filter?: RateLimits
  }
  /** A limit of 0 is refused if the database has messages. @default {@link DEFAULT_OPTIONS} */
  readonly retention?: Partial<Retention>
  /** Largest message in bytes, in the encoding of the reference node. @default 153600 */
  readonly maxMessageBytes?: number
  /** Number of messages in a page if the store query does not specify it. @default 20 */
  readonly defaultPageLimit?: number
  /** Largest number of messages in a page. @default 100 */
  readonly maxPageLimit?: number
  /** Largest total size of the messages in a page, in bytes. @default 4000000 */
  readonly maxPageBytes?: number
  /** Limits of the filter service. */
  readonly filter?: FilterOptions
  /** Accept pushes even if there is no relay peer. */
  readonly standalone?: boolean
  /** The node's private key. @default the key in `keyFile`, or a new key without it */
  readonly privateKey?: PrivateKey
  /** File with the private key. Created if it does not exist. It may also contain the `--nodekey` of logos-delivery, in hex. */
  readonly keyFile?: string
  /** Certificate and private key for `/tls/ws` addresses, as PEM text. The key must not have a passphrase. */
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
   * The node asks only `peers` and those of `connect()`. If there are none, an unrestricted node asks all its peers.
   *
   * @default true with a `database`, otherwise false
   */
  readonly resume?: boolean | ResumeOptions
  /** Clients that may be connected at a time. @default 5000 */
  readonly maxConnections?: number
  /** Clients that may be connected at a time from one IPv4 address, or from one IPv6 network (/64). @default 100 */
  readonly maxConnectionsPerAddress?: number
  /**
   * IP addresses or subnets of reverse proxies in front of this node. For their connections, the node reads the client's address
   * from the `X-Forwarded-For` header.
   */
  readonly trustedProxies?: readonly string[]
  /**
   * Largest number of concurrent requests on one connection. Further ones count in `waku_requests_total{status="too-many-streams"}`.
   *
   * @default 256
   */
  readonly maxStreams?: number
  /**
   * Total size of the responses that clients have not read yet, in bytes. Above this limit, the oldest responses are dropped. They
   * count in `waku_requests_total{status="unread"}`, like those that exceed `requestTimeoutMs`.
   *
   * @default 256 MiB
   */
  readonly maxUnreadBytes?: number
  /**
   * What the buffers of all clients may hold together, in bytes: unfinished frames and requests, open streams, and unsent data of
   * sockets. Above it, the address that holds most loses a connection.
   *
   * @default 64 MiB, or 1.5 × `maxStreams` × `maxMessageBytes` if that is more
   */
  readonly maxIncomingBytes?: number
  /**
   * Time limit for a client to read the response to a request, counted from the start of the request, in milliseconds.
   *
   * @default 30000, and more for a client that is slow but keeps up 3 kB/s
   */
  readonly requestTimeoutMs?: number
  /**
   * Time limit for each step of a new connection: websocket, encryption, and the exchange of metadata; in milliseconds.
   * Connections that exceed it count in `waku_connections_closed_total{limit="handshake"}`.
   *
   * @default 30000, and more for metadata that waits behind other data on a slow link
   */
  readonly handshakeTimeoutMs?: number
  /**
   * Connections end when the client has not answered for this long, in milliseconds. They count in
   * `waku_connections_closed_total{limit="idle"}`.
   *
   * The default pings every 60 s and waits 20 s. If the link carried data, the node notices its death up to 90 s later. With mplex,
   * which acknowledges nothing, that can take 23 minutes. The same limit holds for relay peers.
   *
   * @default 80000, and more for an answer that waits behind other data on a slow link
   */
  readonly idleTimeoutMs?: number
  /** The node's clock, for tests. */
  readonly now?: Clock
  /**
   * Receives the node's log. Without a logger, the node logs nothing.
   *
   * The logger gets the details first and the message second, so `pino()` and `console` work as
   * they are. For a logger that expects the message first, swap the two arguments, as in
   * `warn: (details, message) => log.warn(message, details)`. A light node's logger has the
   * opposite order.
   */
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
export interface ResumeOptions extends DeprecatedResumeOptions {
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
export const DEFAULT_OPTIONS = withDeprecatedDefaults({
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
    maxBufferBytes: 2 * 1024 * 1024
  },
  resume: { windowMs: 21_600_000, intervalMs: 60_000 },
  maxConnections: 5000,
  maxConnectionsPerAddress: 100,
  maxStreams: 256,
  maxUnreadBytes: 256 * 1024 * 1024,
  maxIncomingBytes: 64 * 1024 * 1024,
  requestTimeoutMs: 30_000,
  handshakeTimeoutMs: 30_000,
  idleTimeoutMs: 80_000
} as const satisfies ServiceNodeOptions)

/** Options with their defaults applied. */
export interface ResolvedOptions
  extends Omit<
      Required<ServiceNodeOptions>,
      | 'shardCount'
      | 'privateKey'
      | 'keyFile'
      | 'tls'
      | 'admin'
      | 'retention'
      | 'resume'
      | 'filter'
      | 'databaseFile'
      | 'applications'
      | 'origins'
      | 'authorize'
      | 'validate'
      | 'budget'
    >,
    Pick<
      ServiceNodeOptions,
      | 'shardCount'
      | 'privateKey'
      | 'keyFile'
      | 'tls'
      | 'admin'
      | 'applications'
      | 'authorize'
      | 'validate'
    > {
  /** As browsers send them: in lower case, without a default port or a slash at the end. Undefined allows all. */
  readonly origins: readonly string[] | undefined
  readonly budget: BudgetLimits | undefined
  readonly retention: Retention
  /** A limit is fixed if the operator gave it. */
  readonly timeLimits: Readonly<Record<'request' | 'metadata' | 'idle', TimeLimit>>
  readonly filter: FilterLimits
  readonly resume: Required<Omit<ResumeOptions, 'markIntervalMs'>> | undefined
  readonly pubsubTopics: readonly string[]
  /** All shards of the network. Undefined with static sharding. */
  readonly networkShards: readonly number[] | undefined
}
