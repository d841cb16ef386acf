import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { multiaddr } from '@multiformats/multiaddr'
import { errorMessage } from '../errors.ts'
import type { RateLimit } from '../limits/rate-limiter.ts'
import type { ServiceNodeOptions } from '../options.ts'

export const LOG_LEVELS = ['silent', 'error', 'warn', 'info', 'debug'] as const

export interface RunCommand {
  readonly kind: 'run'
  readonly options: ServiceNodeOptions
  readonly logLevel: string
  /** The files of `options.tls`. */
  readonly tlsFiles?: { readonly certFile: string; readonly keyFile: string }
}

/** A parsed command line. */
export type Command = RunCommand | { readonly kind: 'help' | 'version' }

/** The command line is invalid. The message says why. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

const DEFINITIONS = {
  listen: { type: 'string', multiple: true },
  'cluster-id': { type: 'string' },
  shard: { type: 'string', multiple: true },
  'shard-count': { type: 'string' },
  database: { type: 'string' },
  peer: { type: 'string', multiple: true },
  standalone: { type: 'boolean' },
  'max-message-bytes': { type: 'string' },
  'max-page-limit': { type: 'string' },
  'max-connections': { type: 'string' },
  'max-connections-per-address': { type: 'string' },
  'trusted-proxy': { type: 'string', multiple: true },
  'light-push-rate-limit': { type: 'string' },
  'store-rate-limit': { type: 'string' },
  'filter-rate-limit': { type: 'string' },
  'filter-max-subscribers': { type: 'string' },
  'filter-max-criteria': { type: 'string' },
  'filter-max-content-topics': { type: 'string' },
  'filter-subscription-timeout': { type: 'string' },
  'retention-hours': { type: 'string' },
  'retention-count': { type: 'string' },
  'key-file': { type: 'string' },
  'tls-cert': { type: 'string' },
  'tls-key': { type: 'string' },
  sync: { type: 'boolean' },
  'sync-interval': { type: 'string' },
  'sync-range': { type: 'string' },
  'resume-hours': { type: 'string' },
  'admin-port': { type: 'string' },
  'admin-host': { type: 'string' },
  'log-level': { type: 'string', default: 'info' },
  help: { type: 'boolean', short: 'h' },
  version: { type: 'boolean' }
} as const

type Name = keyof typeof DEFINITIONS

const MS_PER_SECOND = 1_000
const MS_PER_HOUR = 3_600_000

/** @throws {@link UsageError} for an unknown option or an invalid value */
export function parseCommand(args: string[]): Command {
  const values = parseValues(args)
  if (values.help === true) {
    return { kind: 'help' }
  }
  if (values.version === true) {
    return { kind: 'version' }
  }
  const logLevel = values['log-level']
  if (!LOG_LEVELS.some((level) => level === logLevel)) {
    throw new UsageError(`--log-level must be one of ${LOG_LEVELS.join(', ')}`)
  }
  const integer = (name: Name, max?: number): number | undefined =>
    toInteger(name, values[name] as string | undefined, max)
  const hours = integer('retention-hours')
  const maxCount = integer('retention-count')
  const port = integer('admin-port', 0xffff)
  if (port === undefined && values['admin-host'] !== undefined) {
    throw new UsageError('--admin-host needs --admin-port')
  }
  const [intervalS, rangeS] = [integer('sync-interval'), integer('sync-range')]
  if (values.sync !== true && (intervalS ?? rangeS) !== undefined) {
    throw new UsageError('--sync-interval and --sync-range need --sync')
  }
  const resumeHours = integer('resume-hours')
  const subscriptionS = integer('filter-subscription-timeout')
  const filterLimit = toRateLimit('filter-rate-limit', values['filter-rate-limit'])
  const options: ServiceNodeOptions = {
    listen: toAddresses('listen', values.listen),
    clusterId: integer('cluster-id', 0xffff),
    shards: values.shard?.map((text) => toInteger('shard', text, 1023) ?? 0),
    shardCount: integer('shard-count', 1024),
    database: values.database,
    peers: toAddresses('peer', values.peer),
    standalone: values.standalone,
    maxMessageBytes: integer('max-message-bytes'),
    maxPageLimit: integer('max-page-limit'),
    maxConnections: integer('max-connections'),
    maxConnectionsPerAddress: integer('max-connections-per-address'),
    trustedProxies: values['trusted-proxy'],
    rateLimits: {
      ...toRateLimits(
        'lightPush',
        toRateLimit('light-push-rate-limit', values['light-push-rate-limit'])
      ),
      ...toRateLimits('store', toRateLimit('store-rate-limit', values['store-rate-limit'])),
      ...(filterLimit && {
        filter: {
          perAddress: { ...filterLimit, count: 10 * filterLimit.count },
          perPeer: filterLimit
        }
      })
    },
    filter: {
      maxSubscribers: integer('filter-max-subscribers'),
      maxCriteria: integer('filter-max-criteria'),
      maxContentTopics: integer('filter-max-content-topics'),
      subscriptionMs: subscriptionS === undefined ? undefined : subscriptionS * MS_PER_SECOND
    },
    retention: {
      ...(hours === undefined ? undefined : { maxAgeMs: hours * MS_PER_HOUR }),
      ...(maxCount === undefined ? undefined : { maxCount })
    },
    sync: values.sync && {
      ...(intervalS === undefined ? undefined : { intervalMs: intervalS * MS_PER_SECOND }),
      ...(rangeS === undefined ? undefined : { rangeMs: rangeS * MS_PER_SECOND })
    },
    resume:
      resumeHours === undefined
        ? undefined
        : resumeHours > 0 && { windowMs: resumeHours * MS_PER_HOUR },
    keyFile: values['key-file'],
    tls: readTls(values['tls-cert'], values['tls-key']),
    admin: port === undefined ? undefined : { port, host: values['admin-host'] }
  }
  const { 'tls-cert': certFile, 'tls-key': keyFile } = values
  const tlsFiles = certFile && keyFile ? { certFile, keyFile } : undefined
  return { kind: 'run', options, logLevel, ...(tlsFiles && { tlsFiles }) }
}

function parseValues(args: string[]) {
  try {
    return parseArgs({ args, options: DEFINITIONS, allowPositionals: false }).values
  } catch (error) {
    // Keep only the first sentence. The rest of Node's message explains how to escape arguments.
    throw new UsageError(errorMessage(error).split(/\. |\n/)[0])
  }
}

function toInteger(
  name: Name,
  text: string | undefined,
  max = Number.MAX_SAFE_INTEGER
): number | undefined {
  if (text === undefined) {
    return undefined
  }
  if (!/^\d{1,16}$/.test(text) || Number(text) > max) {
    throw new UsageError(`--${name} must be an integer from 0 to ${max}, not '${text}'`)
  }
  return Number(text)
}

function toAddresses(name: Name, texts: string[] | undefined): string[] | undefined {
  for (const text of texts ?? []) {
    try {
      multiaddr(text)
    } catch {
      throw new UsageError(`--${name} must be a multiaddr, not '${text}'`)
    }
  }
  return texts
}

function toRateLimit(name: Name, text: string | undefined): RateLimit | undefined {
  if (text === undefined) {
    return undefined
  }
  const match = /^(\d{1,9})\/(\d{1,9})(ms|s|m)$/.exec(text)
  const unitMs = { ms: 1, s: 1000, m: 60_000 }[match?.[3] ?? ''] ?? 0
  const limit = { count: Number(match?.[1]), periodMs: Number(match?.[2]) * unitMs }
  if (!(limit.count > 0 && limit.periodMs > 0)) {
    throw new UsageError(
      `--${name} must be a number of requests and a period, for example 5/1s, not '${text}'`
    )
  }
  return limit
}

/** Limits each address to 75% of the total rate. The reference node does the same to each peer. */
function toRateLimits(service: 'lightPush' | 'store', perService: RateLimit | undefined) {
  if (perService === undefined) {
    return undefined
  }
  const count = Math.max(1, Math.floor(perService.count * 0.75))
  return { [service]: { perService, perAddress: { ...perService, count } } }
}

/** @throws {@link UsageError} if only one file is given, or if one cannot be read */
export function readTls(
  certFile: string | undefined,
  keyFile: string | undefined
): { cert: string; key: string } | undefined {
  if (certFile === undefined && keyFile === undefined) {
    return undefined
  }
  if (certFile === undefined || keyFile === undefined) {
    throw new UsageError('--tls-cert and --tls-key must be used together')
  }
  try {
    return { cert: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') }
  } catch (error) {
    throw new UsageError(`cannot read the certificate or its key: ${errorMessage(error)}`)
  }
}
