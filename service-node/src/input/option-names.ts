import { DEFAULT_OPTIONS, type ServiceNodeOptions } from '../options.ts'
import { findSimilar, warnOnce } from './text.ts'

const RATE = { count: 0, periodMs: 0 }
const RATES = { perService: RATE, perAddress: RATE, perPeer: RATE }

/** Has every option. Only the names count. */
const SHAPE: Record<keyof ServiceNodeOptions, unknown> = {
  ...DEFAULT_OPTIONS,
  ...{ listen: 0, shards: 0, shardCount: 0, peers: 0, standalone: 0, trustedProxies: 0 },
  ...{ privateKey: 0, keyFile: 0, tls: 0, now: 0, logger: 0, metadataTimeoutMs: 0 },
  ...{ applications: 0, origins: 0, requireContentTopics: 0, authorize: 0, validate: 0 },
  budget: { messages: 0, bytes: 0, periodMs: 0 },
  retention: { ...DEFAULT_OPTIONS.retention, maxBytes: 0 },
  admin: { host: 0, port: 0 },
  sync: { intervalMs: 0, rangeMs: 0, jitterMs: 0 },
  rateLimits: { lightPush: RATES, store: RATES, filter: RATES }
}

/** The names of `@waku/sdk`, logos-delivery, the light node and the command line. */
const SYNONYMS = {
  network: 'clusterId, with shards or shardCount',
  networkConfig: 'clusterId, with shards or shardCount',
  shardInfo: 'clusterId, with shards or shardCount',
  numShardsInCluster: 'shardCount',
  numShardsInNetwork: 'shardCount',
  pubsubTopics: 'shards',
  bootstrapPeers: 'peers',
  serviceNodes: 'peers',
  staticnodes: 'peers',
  db: 'database',
  databaseUrl: 'database',
  storage: 'database',
  storeMessageDbUrl: 'database',
  nodekey: 'keyFile',
  maxMessageSize: 'maxMessageBytes',
  port: 'listen',
  adminPort: 'admin.port',
  trustedProxy: 'trustedProxies',
  retentionHours: 'retention.maxAgeMs',
  retentionCount: 'retention.maxCount',
  retentionBytes: 'retention.maxBytes',
  contentTopics: 'applications',
  allowedOrigins: 'origins'
}

/** Warns about each name that is not an option, at any depth. */
export function warnAboutUnknownOptions(options: unknown, shape: unknown = SHAPE, path = ''): void {
  if (typeof shape !== 'object' || shape === null || !options) {
    return
  }
  const known = new Map(Object.entries(shape))
  const names = [...known.keys()]
  if (typeof options !== 'object') {
    if (options !== true) {
      warnOnce(`${path.slice(0, -1)} should be an object. Valid options: ${names.join(', ')}`)
    }
    return
  }
  for (const [name, value] of Object.entries(options)) {
    if (known.has(name)) {
      warnAboutUnknownOptions(value, known.get(name), `${path}${name}.`)
    } else if (value !== undefined) {
      const meant = findSimilar(name, names, path === '' ? SYNONYMS : {})
      const advice = meant ? `Did you mean ${path}${meant}?` : `Valid options: ${names.join(', ')}`
      warnOnce(`${path}${name} is not an option of createServiceNode. ${advice}`)
    }
  }
}
