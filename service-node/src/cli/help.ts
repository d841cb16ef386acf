import { DEFAULT_OPTIONS } from '../options.ts'
import { LOG_LEVELS } from './cli-options.ts'

const {
  maxMessageBytes,
  maxPageLimit,
  maxConnections,
  maxConnectionsPerAddress,
  rateLimits,
  retention,
  resume,
  filter
} = DEFAULT_OPTIONS

/** The output of `--help`. */
export const HELP = `Usage: waku-light-service-node [options]
       waku-light-service-node backup --database <file> --to <file>
       waku-light-service-node copy --database <file|url> --to <file|url>
       waku-light-service-node remove --database <file|url> <anchor|hash>...

A Waku service node (relay, light push, store, filter) for development, tests and your own app's users.
Before you put it on the internet, read waku-light-service-node/docs/deploying.md in node_modules.

Network
  --listen <multiaddr>            address to listen on; may be repeated
                                  (default: a free port on localhost for tcp, ws and, with a certificate, wss)
  --cluster-id <n>                cluster ID (default: ${DEFAULT_OPTIONS.clusterId})
  --shard <n>                     shard to relay; may be repeated (default: all shards of --shard-count, or 0)
  --shard-count <n>               number of shards in the network; turns on autosharding
  --peer <multiaddr|url>          peer to stay connected to, such as wss://node2.example/waku; may be repeated
  --standalone                    accept pushes even if there is no relay peer
  --key-file <file>               private key of the node; created if missing (default: a new key at each start)
  --tls-cert <file>               certificate for wss (PEM)
  --tls-key <file>                private key of the certificate (PEM)

Archive
  --database <file|url>           SQLite file of one node, or postgres://… to share (default: in memory)
  --retention-hours <n>           delete messages older than this, or 'unlimited' (default: ${retention.maxAgeMs / 3_600_000})
  --retention-count <n>           maximum number of messages to keep, or 'unlimited' (default: ${retention.maxCount})
  --retention-bytes <size>        maximum size of the database on disk, such as 10GB (default: unlimited)

Access (by default, anybody may do anything; peers of --peer always may)
  --application <name>            serve only content topics /<name>/…; may be repeated
  --origin <url>                  web page that may connect, such as https://app.example; may be repeated
                                  (stops only browsers)
  --require-content-topics        refuse store queries that would list all topics
  --budget-messages <n/t>         messages that each address may push, such as 5000/1h
  --budget-bytes <size/t>         bytes that each address may push, such as 50MB/1h
  With any of these but --origin, the node relays and syncs only with the peers that --peer names.

Sync and resume
  --sync                          sync the archive with those of other nodes
  --sync-interval <s>             time between sync sessions, in seconds (default: 300)
  --sync-range <s>                maximum age of the messages to sync, in seconds (default: 3600)
  --resume-hours <n>              at the start, fetch missed messages up to this many hours old; 0 turns it off
                                  (default: ${resume.windowMs / 3_600_000} with --database, otherwise 0)

Limits
  --max-message-bytes <n>         maximum size of an encoded message, in bytes or as 1MiB (default: ${maxMessageBytes})
  --max-page-limit <n>            maximum number of messages in a page of a store query (default: ${maxPageLimit})
  --max-connections <n>           maximum number of connected clients (default: ${maxConnections})
  --max-connections-per-address <n>
                                  the same for each IPv4 address or IPv6 /64 network (default: ${maxConnectionsPerAddress})
  --trusted-proxy <address>       address or subnet of a reverse proxy that sets X-Forwarded-For; may be repeated
  --light-push-rate-limit <n/t>   total rate of pushes, for example 5/1s; each address is limited to 75% of it
                                  (default: ${rateLimits.lightPush.perService.count}/1s, and ${rateLimits.lightPush.perAddress.count}/1s for each address)
  --store-rate-limit <n/t>        total rate of store queries; each address is limited to 75% of it
                                  (default: only ${rateLimits.store.perAddress.count}/1s for each address)
  --filter-rate-limit <n/t>       rate of filter requests from each peer (default: 100/1s)
                                  and ten times as many from each address
  --filter-max-subscribers <n>    maximum number of filter clients (default: ${filter.maxSubscribers})
  --filter-max-criteria <n>       maximum number of content topics per filter client (default: ${filter.maxCriteria})
  --filter-max-content-topics <n> maximum number of content topics per filter request (default: ${filter.maxContentTopics})
  --filter-subscription-timeout <s>
                                  end a subscription if the client sends no request for this many seconds
                                  (default: ${filter.subscriptionMs / 1000})

Operation
  --admin-port <n>                port for GET /health and GET /metrics (Prometheus); 0 for any free port
  --admin-host <host>             address to listen on for these (default: 127.0.0.1)
  --log-level <level>             ${LOG_LEVELS.join(', ')} (default: info)
  --version                       print the version
  -h, --help                      print this help

Prints the node's multiaddrs to standard output, one per line, and logs to standard error.
Stop it with SIGINT or SIGTERM.
`
