import { readFileSync } from 'node:fs'
import { unwrap } from 'waku-light/internal'
import type { Budget } from '../access/budget.ts'
import { errorMessage } from '../errors.ts'
import { toMultiaddr, toPeerAddress } from '../input/addresses.ts'
import { toPath } from '../input/locations.ts'
import { decodeText, toList } from '../input/text.ts'
import type { RateLimit } from '../limits/rate-limiter.ts'
import type { ServiceNodeOptions } from '../options.ts'
import { type Name, parseFlags, UsageError } from './flags.ts'
import { parseBytes, parsePeriod } from './units.ts'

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

const MS_PER_SECOND = 1_000
const MS_PER_HOUR = 3_600_000

/** @throws a {@link UsageError} for an unknown option or an invalid value */
export function parseCommand(args: string[]): Command {
  const values = parseFlags(args)
  if (values.help === true) {
    return { kind: 'help' }
  }
  if (values.version === true) {
    return { kind: 'version' }
  }
  const logLevel = unwrap(values['log-level']).toLowerCase()
  if (!LOG_LEVELS.some((level) => level === logLevel)) {
    throw new UsageError(`--log-level must be one of ${LOG_LEVELS.join(', ')}`)
  }
  const integer = (name: Name, max?: number): number | undefined =>
    toInteger(name, values[name] as string | undefined, max)
  const hours = toRetention('retention-hours', values['retention-hours'])
  const maxCount = toRetention('retention-count', values['retention-count'])
  const maxBytes = toRetention('retention-bytes', values['retention-bytes'], toBytes)
  const port = integer('admin-port', 0xffff)
  if (port === undefined && values['admin-host'] !== undefined) {
    throw new UsageError('--admin-host requires --admin-port')
  }
  const [intervalS, rangeS] = [integer('sync-interval'), integer('sync-range')]
  if (values.sync !== true && (intervalS ?? rangeS) !== undefined) {
    throw new UsageError('--sync-interval and --sync-range require --sync')
  }
  const resumeHours = integer('resume-hours')
  const subscriptionS = integer('filter-subscription-timeout')
  const filterLimit = toRateLimit('filter-rate-limit', values['filter-rate-limit'])
  const [certFile, keyFile] = (['tls-cert', 'tls-key'] as const).map((name) =>
    values[name] === undefined ? undefined : toPath(name, values[name])
  )
  const options: ServiceNodeOptions = {
    listen: toAddresses('listen', values.listen, toMultiaddr),
    clusterId: integer('cluster-id', 0xffff),
    shards:
      values.shard &&
      toList('--shard', values.shard).map((text) => toInteger('shard', text, 1023) ?? 0),
    shardCount: integer('shard-count', 1024),
    database: values.database,
    peers: toAddresses('peer', values.peer, toPeerAddress),
    changeNetwork: values['change-network'],
    ignorePeerRemovals: values['ignore-peer-removals'],
    standalone: values.standalone,
    open: values.open,
    applications: values.application,
    origins: values.origin,
    requireContentTopics: values['require-content-topics'],
    budget: toBudget(values['budget-messages'], values['budget-bytes']),
    maxMessageBytes: toBytes('max-message-bytes', values['max-message-bytes']),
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
      ...(maxCount === undefined ? undefined : { maxCount }),
      ...(maxBytes === undefined ? undefined : { maxBytes })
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
    tls: readTls(certFile, keyFile),
    admin: port === undefined ? undefined : { port, host: values['admin-host'] }
  }
  const tlsFiles = certFile && keyFile ? { certFile, keyFile } : undefined
  return { kind: 'run', options, logLevel, ...(tlsFiles && { tlsFiles }) }
}

function toInteger(
  name: Name,
  given: string | undefined,
  max = Number.MAX_SAFE_INTEGER
): number | undefined {
  if (given === undefined) {
    return undefined
  }
  const text = unwrap(given).normalize('NFKC')
  if (!/^\d{1,16}$/.test(text) || Number(text) > max) {
    // The options check the lower limits, which differ.
    const limit = max < Number.MAX_SAFE_INTEGER ? ` up to ${max}` : ''
    const expected = /^\d+$/.test(text) ? `at most ${max}` : `a whole number${limit}`
    throw new UsageError(`--${name} must be ${expected}, not '${text}'`)
  }
  return Number(text)
}

function toAddresses(
  name: Name,
  texts: string[] | undefined,
  toAddress: typeof toPeerAddress
): string[] | undefined {
  try {
    return texts && toList(`--${name}`, texts).map((text) => toAddress(`--${name}`, text))
  } catch (error) {
    throw new UsageError(errorMessage(error))
  }
}

/** Accepts the units of logos-delivery, as in `150KiB`. */
function toBytes(name: Name, given: string | undefined): number | undefined {
  const text = unwrap(given ?? '').normalize('NFKC')
  if (given === undefined || /^\d+$/.test(text)) {
    return toInteger(name, given)
  }
  const bytes = parseBytes(text)
  if (bytes === undefined) {
    throw new UsageError(`--${name} must be a size such as 150KiB or 10GB, not '${text}'`)
  }
  return bytes
}

function toRetention(
  name: Name,
  text: string | undefined,
  toNumber: typeof toBytes = toInteger
): number | undefined {
  return /^(unlimited|infinity)$/i.test(unwrap(text ?? '')) ? Infinity : toNumber(name, text)
}

function toBudget(
  messagesText: string | undefined,
  bytesText: string | undefined
): Budget | undefined {
  const messages = toAllowance('budget-messages', messagesText, toInteger, '5000/1h')
  const bytes = toAllowance('budget-bytes', bytesText, toBytes, '50MB/1h')
  if (messages && bytes && messages.periodMs !== bytes.periodMs) {
    throw new UsageError('--budget-messages and --budget-bytes must have the same period')
  }
  const periodMs = (messages ?? bytes)?.periodMs
  return periodMs === undefined
    ? undefined
    : { messages: messages?.count, bytes: bytes?.count, periodMs }
}

function toAllowance(
  name: Name,
  text: string | undefined,
  toNumber: typeof toBytes,
  example: string
): RateLimit | undefined {
  if (text === undefined) {
    return undefined
  }
  const [amount, ...period] = unwrap(text).split('/')
  const periodMs = parsePeriod(period.join('/').trim())
  if (periodMs === undefined) {
    throw new UsageError(
      `--${name} must be an amount per period, such as ${example}, not '${unwrap(text)}'`
    )
  }
  return { count: toNumber(name, amount) ?? 0, periodMs }
}

function toRateLimit(name: Name, text: string | undefined): RateLimit | undefined {
  if (text === undefined) {
    return undefined
  }
  const match = /^(\d{1,9})\/(\d{1,9})?(ms|s|m|h)$/.exec(unwrap(text).replace(/\s/g, ''))
  const unitMs = { ms: 1, s: 1000, m: 60_000, h: MS_PER_HOUR }[match?.[3] ?? ''] ?? 0
  const limit = { count: Number(match?.[1]), periodMs: Number(match?.[2] ?? 1) * unitMs }
  if (!(limit.count > 0 && limit.periodMs > 0)) {
    throw new UsageError(
      `--${name} must be a number of requests per period, such as 5/1s, not '${text}'`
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

/** @throws a {@link UsageError} if only one file is given, or if one cannot be read */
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
  return { cert: readPem(certFile), key: readPem(keyFile) }
}

function readPem(file: string): string {
  try {
    return decodeText(readFileSync(file))
  } catch (error) {
    throw new UsageError(
      `cannot read the certificate or its key from the PEM file ${file}: ${errorMessage(error)}`
    )
  }
}
