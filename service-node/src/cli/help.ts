import { DEFAULT_OPTIONS, MEMORY_RETENTION } from '../options.ts'
import { LOG_LEVELS } from './cli-options.ts'

const {
  maxMessageBytes,
  maxPageLimit,
  maxConnections,
  maxConnectionsPerAddress,
  rateLimits,
  filter
} = DEFAULT_OPTIONS

/** The output of `--help`. */
export const HELP = `Usage: waku-light-service-node [options]
       waku-light-service-node backup --database <file> --to <file>
       waku-light-service-node copy --database <file|url> --to <file|url>
       waku-light-service-node import --database <file|url> <file of JSON lines>
       waku-light-service-node remove --database <file|url> <message hash|message.anchor>...

A Waku service node (relay, light push, store, filter) for development, testing and serving your
own app's users. Before you expose it to the internet, read the deployment guide:
node_modules/waku-light-service-node/docs/deploying.md

Network
  --listen <multiaddr>            address to listen on; may be repeated (default: free ports on
                                  localhost for tcp, ws and, if there is a certificate, wss)
  --cluster-id <n>                cluster id (default: ${DEFAULT_OPTIONS.clusterId})
  --shard <n>                     shard to relay; may be repeated
                                  (default: all if --shard-count is set, otherwise shard 0)
  --shard-count <n>               number of shards in the network; turns on autosharding
  --peer <multiaddr|url>          peer to stay connected to, such as wss://node2.example/waku;
                                  may be repeated
  --ignore-peer-removals          keep the messages that are removed at --peer nodes
                                  (default: remove them here too)
  --standalone                    accept pushes even if there is no relay peer
  --key-file <file>               the node's private key; created if missing
                                  (default: a new key on every start)
  --tls-cert <file>               TLS certificate for wss (PEM)
  --tls-key <file>                private key for the TLS certificate (PEM)

Archive
  --database <file|url>           SQLite file for a single node, or a postgres:// URL that
                                  several nodes can share (default: in memory)
  --change-network                start once with another cluster id or shard count than the
                                  database has; clients may no longer find its messages
  --retention-hours <n>           how many hours to keep messages, or 'unlimited'
                                  (default: unlimited with --database, otherwise ${MEMORY_RETENTION.maxAgeMs / 3_600_000})
  --retention-count <n>           maximum number of messages to keep, or 'unlimited'
                                  (default: unlimited with --database, otherwise ${MEMORY_RETENTION.maxCount})
  --retention-bytes <size>        maximum database size on disk, such as 10GB (default: unlimited)

Access (a node that listens beyond localhost or trusts a proxy needs --application or --open)
  --open                          let anyone store and read anything
  --application <name>            serve only content topics that start with /<name>/;
                                  may be repeated
  --origin <url>                  allow only web pages from this origin, such as
                                  https://app.example; may be repeated (only affects browsers)
  --require-content-topics        reject store queries that specify no content topics or hashes
  --budget-messages <n/period>    number of messages each IP address may push, such as 5000/1h
  --budget-bytes <size/period>    amount of data each IP address may push, such as 50MB/1h
  If you set any of these options other than --origin, the node relays and syncs only with its
  --peer nodes. Those peers are exempt from the restrictions, except that --application still
  applies to their pushes.

Sync and resume
  --sync                          sync stored messages with other nodes
  --sync-interval <s>             time between sync sessions, in seconds (default: 300)
  --sync-range <s>                maximum age of the messages to sync, in seconds (default: 3600)
  --resume-hours <n>              fetch missed messages up to this many hours old; 0 turns this off
                                  (default: the whole history of --peer nodes that run this
                                  software, and with --database, 6 hours from other peers)

Limits
  --max-message-bytes <n>         maximum size of an encoded message, in bytes or with a unit,
                                  such as 1MiB (default: ${maxMessageBytes})
  --max-page-limit <n>            maximum number of messages per store query page (default: ${maxPageLimit})
  --max-connections <n>           maximum number of connected clients (default: ${maxConnections})
  --max-connections-per-address <n>
                                  maximum number of connected clients per IPv4 address or
                                  IPv6 /64 network (default: ${maxConnectionsPerAddress})
  --trusted-proxy <address>       IP address or subnet of a reverse proxy that sets
                                  X-Forwarded-For; may be repeated
  --light-push-rate-limit <n/period>
                                  total rate limit for pushes, such as 5/1s; each IP address may
                                  use up to 75% of it (default: ${rateLimits.lightPush.perService.count}/1s total, ${rateLimits.lightPush.perAddress.count}/1s per address)
  --store-rate-limit <n/period>   total rate limit for store queries; each IP address may use up
                                  to 75% of it (default: no total limit, ${rateLimits.store.perAddress.count}/1s per address)
  --filter-rate-limit <n/period>  rate limit for filter requests per peer; the limit per IP address
                                  is ten times this (default: 100/1s per peer)
  --filter-max-subscribers <n>    maximum number of filter clients (default: ${filter.maxSubscribers})
  --filter-max-criteria <n>       maximum content topics per filter client (default: ${filter.maxCriteria})
  --filter-max-content-topics <n> maximum content topics per filter request (default: ${filter.maxContentTopics})
  --filter-subscription-timeout <s>
                                  end a subscription if the client sends no requests for this many
                                  seconds (default: ${filter.subscriptionMs / 1000})

Operation
  --admin-port <n>                port for GET /health and GET /metrics (Prometheus);
                                  0 picks a free port
  --admin-host <host>             address to serve /health and /metrics on (default: 127.0.0.1)
  --log-level <level>             ${LOG_LEVELS.join(', ')} (default: info)
  --version                       print the version
  -h, --help                      print this help

The node prints its multiaddrs to standard output, one per line, and logs to standard error.
Stop the node with SIGINT or SIGTERM.
`
