import { parseArgs } from 'node:util'
import { UsageError } from './failures.ts'

/** The commands, with their arguments and what they do. */
export const COMMANDS = {
  check: ['[ADDRESS...]', 'diagnose a service node and suggest fixes'],
  pub: ['TOPIC [PAYLOAD]', 'publish a message (from stdin if PAYLOAD is omitted or "-")'],
  sub: ['TOPIC...', 'print new messages, catching up after a disconnection'],
  history: ['[TOPIC...]', 'print stored messages, oldest first']
} as const

export type CommandName = keyof typeof COMMANDS

/** A flag. Without `value` it is a switch, and without `of` all commands have it. */
export interface Flag {
  readonly help: string
  readonly value?: string
  readonly short?: string
  readonly of?: readonly CommandName[]
}

/** A topic starts with a slash. A mistyped one may lack it but has three more, and an unset variable leaves an empty word. */
const FLAG_OR_TOPIC = /^--|^-[a-z]|^\/|(?:\/[^/]*){3}|^$/i

const READERS = ['sub', 'history'] as const
const KEYED = ['pub', ...READERS] as const

/** All flags, in the order of the help. */
export const FLAGS = {
  node: {
    value: 'ADDRESS',
    short: 'n',
    help: 'wss:// URL or multiaddr; repeatable (env: WAKU_LIGHT_NODE)'
  },
  since: { value: 'TIME', of: ['history'], help: 'start time, such as 2h, 7d or 2026-05-01 14:30' },
  until: { value: 'TIME', of: ['history'], help: 'end time (exclusive)' },
  limit: { value: 'N', of: ['history'], help: 'print only the oldest N messages' },
  last: { value: 'N', of: ['history'], help: 'print only the newest N messages' },
  count: { value: 'N', short: 'c', of: ['sub'], help: 'exit after N messages' },
  lines: { of: ['pub'], help: 'publish each line of standard input as it arrives' },
  ephemeral: { of: ['pub'], help: 'tell nodes not to store the message' },
  publish: { of: ['check'], help: 'publish a test message, receive it, and find it in the store' },
  topic: { value: 'TOPIC', of: ['check'], help: 'content topic to test' },
  origin: { value: 'URL', of: ['check'], help: 'Origin header to send when opening the WebSocket' },
  json: { help: 'print one JSON object per line' },
  verbose: { short: 'v', of: READERS, help: 'print time, topic and signer before each payload' },
  quiet: { short: 'q', help: 'suppress progress messages' },
  timeout: { value: 'DURATION', help: 'exit after this long, such as 30s' },
  'key-file': { value: 'FILE', of: KEYED, help: 'shared room key (env: WAKU_LIGHT_KEY)' },
  'passphrase-file': {
    value: 'FILE',
    of: KEYED,
    help: 'shared room passphrase (env: WAKU_LIGHT_PASSPHRASE)'
  },
  'private-key-file': {
    value: 'FILE',
    of: KEYED,
    help: 'your private key (env: WAKU_LIGHT_PRIVATE_KEY)'
  },
  'public-key-file': {
    value: 'FILE',
    of: KEYED,
    help: "the other party's public key (env: WAKU_LIGHT_PUBLIC_KEY)"
  },
  'peer-key-file': {
    value: 'FILE',
    help: 'key for a fixed peer id; created if absent (env: WAKU_LIGHT_PEER_KEY)'
  },
  'cluster-id': { value: 'N', help: 'cluster id (default: the one the node reports)' },
  'shard-count': {
    value: 'N',
    help: 'total number of shards, if the node serves only some of them'
  },
  shard: { value: 'N', help: 'shard to use, for static sharding' },
  'pubsub-topic': {
    value: 'TOPIC',
    help: 'shard to use, as a pubsub topic such as /waku/2/rs/42/0'
  },
  network: { value: 'NAME', help: 'public network to use, such as waku-network or logos-test' },
  help: { short: 'h', help: 'print this help' },
  version: { help: 'print the version' }
} as const satisfies Record<string, Flag>

export type FlagName = keyof typeof FLAGS

/** A parsed command line. */
export interface CommandLine {
  readonly command: CommandName | undefined
  readonly operands: readonly string[]
  /** Switches that were given have an empty text. */
  readonly flags: Readonly<Partial<Record<FlagName, string>>>
  /** The values of all `--node` flags. */
  readonly nodes: readonly string[]
}

/** Returns the flags of a command. */
export function listFlags(command: CommandName | undefined): [string, Flag][] {
  return Object.entries<Flag>(FLAGS).filter(
    ([, { of }]) => of === undefined || (command !== undefined && of.includes(command))
  )
}

/**
 * @throws a {@link UsageError} that names the wrong flag, but never the value of an unknown one,
 * which may be a key
 */
export function parseCommandLine(args: readonly string[]): CommandLine {
  const options = Object.fromEntries(
    Object.entries<Flag>(FLAGS).map(([name, { value, short }]) => [
      name,
      { type: value === undefined ? 'boolean' : 'string', ...(short && { short }) } as const
    ])
  )
  // The errors of strict parsing take several lines.
  const { tokens, positionals } = parseArgs({
    args: joinTimeWords(args),
    options,
    strict: false,
    tokens: true
  })
  assertPlainDashes(args)
  const flags: Partial<Record<FlagName, string>> = {}
  const nodes: string[] = []
  for (const token of tokens.filter((each) => each.kind === 'option')) {
    const name = toFlagName(token.name, token.rawName)
    const { value: placeholder }: Flag = FLAGS[name]
    const { value = '' } = token
    if (placeholder === undefined ? token.value !== undefined : /^(--|-[a-z]$|$)/.test(value)) {
      const problem = placeholder
        ? `needs a value: --${name} ${placeholder}`
        : 'does not take a value'
      throw new UsageError(`${token.rawName} ${problem}`)
    }
    if (name === 'node') {
      nodes.push(value)
    } else if ((flags[name] ?? value) !== value) {
      throw new UsageError(`${token.rawName} was passed twice with different values`)
    }
    flags[name] = value
  }
  if (positionals[0] === 'help') {
    flags.help = ''
    positionals.shift()
  }
  const [word, ...operands] = positionals
  if (word !== undefined && !Object.hasOwn(COMMANDS, word)) {
    throw new UsageError(`unknown command "${word}"; use check, pub, sub or history`)
  }
  const command = word as CommandName | undefined
  const known = listFlags(command).map(([name]) => name)
  const foreign = Object.keys(flags).find((name) => !known.includes(name))
  if (command !== undefined && foreign !== undefined) {
    throw new UsageError(
      `${command} does not accept --${foreign}; run "waku-light ${command} --help"`
    )
  }
  return { command, operands, flags, nodes }
}

/**
 * Joins the words of each time that was given without quotes, as in `--since 2026-05-01 14:30`. A time goes on up to the next
 * command, flag or topic. If a shard is given, a topic can be any word, so nothing is joined.
 */
function joinTimeWords(args: readonly string[]): string[] {
  if (args.some((word) => /^--(shard|pubsub-topic)(=|$)/.test(word))) {
    return [...args]
  }
  const joined: string[] = []
  let isInTime = false
  for (const word of args) {
    const previous = joined.at(-1) ?? ''
    const isCommand = word === 'help' || Object.hasOwn(COMMANDS, word)
    if (isInTime && !isCommand && !FLAG_OR_TOPIC.test(word)) {
      joined[joined.length - 1] = `${previous} ${word}`
    } else {
      const isTime = /^--(since|until)$/.test(previous) || /^--(since|until)=/.test(word)
      isInTime = isTime && !joined.includes('--')
      joined.push(word)
    }
  }
  return joined
}

/** Editors turn `--` into one long dash. Such a flag would be published as the payload. */
function assertPlainDashes(args: readonly string[]): void {
  for (const argument of args.includes('--') ? args.slice(0, args.indexOf('--')) : args) {
    const [typed, name = ''] = /^[–—]-?([a-z-]+)(?==|$)/.exec(argument) ?? []
    if (Object.hasOwn(FLAGS, name)) {
      throw new UsageError(`${typed} starts with a typographic dash; did you mean --${name}?`)
    }
  }
}

function toFlagName(name: string, rawName: string): FlagName {
  if (Object.hasOwn(FLAGS, name)) {
    return name as FlagName
  }
  if (Object.hasOwn(FLAGS, `${name}-file`)) {
    throw new UsageError(
      `${rawName} is not supported, because other users can see command-line arguments; use --${name}-file`
    )
  }
  const similar = Object.keys(FLAGS).find((known) => known.startsWith(name.slice(0, 4)))
  const advice = rawName.startsWith('--')
    ? similar && `did you mean --${similar}?`
    : 'put -- before a payload that starts with a dash'
  throw new UsageError(`unknown flag ${rawName}; ${advice ?? 'see --help'}`)
}

/** Reads a flag as a whole number. Returns undefined if it was not given. */
export function readInteger(
  { flags }: CommandLine,
  name: FlagName,
  min: number,
  max = Number.MAX_SAFE_INTEGER
): number | undefined {
  const text = flags[name]
  if (text !== undefined && !(/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max)) {
    const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`
    throw new UsageError(`--${name} must be a whole number ${range}, not "${text}"`)
  }
  return text === undefined ? undefined : Number(text)
}

/** @throws a {@link UsageError} if more than one of the flags was given */
export function assertAtMostOne({ flags }: CommandLine, ...names: FlagName[]): void {
  const [first, second] = names.filter((name) => flags[name] !== undefined)
  if (second !== undefined) {
    throw new UsageError(`--${first} and --${second} cannot be used together`)
  }
}
