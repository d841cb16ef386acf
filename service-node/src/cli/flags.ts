import { type ParseArgsOptionsConfig, parseArgs } from 'node:util'
import type { InvalidArgumentError } from 'waku-light/errors'
import { errorMessage } from '../errors.ts'
import { findSimilar } from './similar-flag.ts'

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
  'change-network': { type: 'boolean' },
  'ignore-peer-removals': { type: 'boolean' },
  standalone: { type: 'boolean' },
  open: { type: 'boolean' },
  application: { type: 'string', multiple: true },
  origin: { type: 'string', multiple: true },
  'require-content-topics': { type: 'boolean' },
  'budget-messages': { type: 'string' },
  'budget-bytes': { type: 'string' },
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
  'retention-bytes': { type: 'string' },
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

export type Name = keyof typeof DEFINITIONS

/** Other names for flags: those of logos-delivery, and those of `createServiceNode`. */
const OTHER_NAMES: Readonly<Record<string, Name>> = {
  'entry-node': 'peer',
  staticnode: 'peer',
  nodekey: 'key-file',
  'num-shards-in-network': 'shard-count',
  'pubsub-topic': 'shard',
  'store-message-db-url': 'database',
  'store-message-retention-policy': 'retention-hours',
  'store-sync': 'sync',
  'max-msg-size': 'max-message-bytes',
  'ip-colocation-limit': 'max-connections-per-address',
  'rate-limit': 'light-push-rate-limit',
  port: 'listen',
  'tcp-port': 'listen',
  'websocket-port': 'listen',
  'websocket-secure-cert-path': 'tls-cert',
  'websocket-secure-key-path': 'tls-key',
  'metrics-server-port': 'admin-port',
  trustedProxies: 'trusted-proxy',
  'retention.maxAgeMs': 'retention-hours',
  'retention.maxCount': 'retention-count',
  'retention.maxBytes': 'retention-bytes',
  budget: 'budget-bytes',
  'content-topic': 'application',
  'filter.subscriptionMs': 'filter-subscription-timeout'
}

/** Flags of logos-delivery for what this node always does. */
const ALWAYS_ON = ['relay', 'lightpush', 'filter', 'store', 'websocket-support']

/** @throws a {@link UsageError} for an unknown flag, or one without its value */
export function parseFlags(
  given: readonly string[]
): ReturnType<typeof parseArgs<{ options: typeof DEFINITIONS }>>['values'] {
  const args = cleanFlags(given).flatMap((word) => {
    const [, name = '', value] = /^--([a-z-]+)=(true|false)\s*$/.exec(word) ?? []
    const isSwitch =
      Object.hasOwn(DEFINITIONS, name) && DEFINITIONS[name as Name].type === 'boolean'
    return !isSwitch ? word : value === 'true' ? `--${name}` : []
  })
  try {
    return parseArgs({ args, options: DEFINITIONS, allowPositionals: false }).values
  } catch (error) {
    // Keep only the first sentence. The rest of Node's message explains how to escape arguments.
    const [problem = ''] = errorMessage(error).split(/\. |\n/)
    throw new UsageError(explain(problem, args))
  }
}

/** Parses the flags of `backup` and `copy`. */
export function parseDatabaseFlags(
  given: readonly string[],
  usage: string
): {
  database?: string
  to?: string
  help?: boolean
} {
  const text = { type: 'string' } as const
  const options = { database: text, to: text, help: { type: 'boolean', short: 'h' } } as const
  return parseCommandFlags(given, options, usage).values
}

/** Parses the arguments of a command, such as `remove`. */
export function parseCommandFlags<Options extends ParseArgsOptionsConfig>(
  given: readonly string[],
  options: Options,
  usage: string,
  allowPositionals = false
): ReturnType<typeof parseArgs<{ options: Options; allowPositionals: boolean }>> {
  try {
    return parseArgs({ args: cleanFlags(given), options, allowPositionals })
  } catch (error) {
    // A stray argument may be a part of a password.
    const [problem] = errorMessage(error).split(/\. |\.?\n|(?<=^Unexpected argument)/)
    throw new UsageError(`${problem}. Usage: ${usage}`)
  }
}

/** A script with Windows line ends adds a CR to its last word, and word processors turn two hyphens into a dash. */
function cleanFlags(args: readonly string[]): string[] {
  return args
    .filter((word) => word !== '\r')
    .map((word) => word.replace(/^(?:--|[–—]-?)([a-z-]+)(?:\s*$|(?==))/, '--$1'))
}

/** Returns the message of an error about an option, with the flag in place of the option. */
export function toFlagMessage({ parameter, message }: InvalidArgumentError): string {
  const flag = findFlag(parameter)
  return flag === undefined ? message : message.replace(parameter, `--${flag}`)
}

function explain(problem: string, args: readonly string[]): string {
  if (
    problem.startsWith('Unexpected argument') &&
    args.some((word) => /password|postgres/i.test(word))
  ) {
    // The argument may be a part of the password.
    return 'Unexpected argument. Put each value after its flag, and quote it if it contains spaces: --database "postgres://user@host/name"'
  }
  const name = /^Unknown option '--(.*)'/.exec(problem)?.[1]
  if (name === undefined) {
    return problem
  }
  if (ALWAYS_ON.includes(name)) {
    return `${problem}. This feature is always on, so remove the flag`
  }
  const flag = findFlag(name)
  return `${problem}. ${flag === undefined ? 'See --help' : `Did you mean --${flag}?`}`
}

function findFlag(name: string): string | undefined {
  return findSimilar(name, Object.keys(DEFINITIONS), OTHER_NAMES)
}
