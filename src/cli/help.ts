import { COMMANDS, type CommandName, listFlags } from './flags.ts'

const EXAMPLES: Readonly<Record<CommandName, string>> = {
  check: 'check wss://node.example',
  pub: `pub /app/1/lobby/json '{"text":"hi"}' --node wss://node.example`,
  sub: 'sub /app/1/lobby/json --node wss://node.example',
  history: 'history /app/1/lobby/json --since 2h --json --node wss://node.example'
}

const KEY_NOTES = [
  'Keys can be in hex, base64 or base64url.',
  'With a room key or passphrase, your private key signs the messages you send.',
  'On its own, a private key decrypts messages sent to you, and a public key encrypts messages',
  "that only the key's owner can read."
]

const READER_NOTES = [
  ...KEY_NOTES,
  'Messages that cannot be decrypted are reported on standard error.',
  'If a sender resends a message (as waku-light channels do), it is printed again.',
  '',
  'Fields in --json output:',
  '  hash, contentTopic, pubsubTopic, version, ephemeral  message metadata (the hash is in hex)',
  '  timestamp, time                Unix nanoseconds as a string, and the same time in ISO 8601',
  '  payload, meta, rateLimitProof  the bytes as transmitted, in base64',
  '  text                           the content, if it is UTF-8',
  "  decrypted, signer, writtenAt   if decrypted: base64 plaintext, signer's public key, creation time",
  '  error                          why the message could not be decrypted, if you passed a key'
]

const NOTES: Readonly<Record<CommandName, readonly string[]>> = {
  check: ['The default topic is /waku-light/1/check/plain.'],
  pub: [
    'A message can be up to 149 KiB, unless the network allows more.',
    '--lines skips empty lines and strips line endings and byte order marks (BOMs). It stops at a',
    'line that is not UTF-8. With --json, each result includes its line number.',
    'Without --lines, standard input is published byte for byte.',
    ...KEY_NOTES
  ],
  sub: [
    'If the program reading the output falls 100 MB behind, sub stops listening, prints the',
    'messages it has buffered, and exits with code 1.',
    'If the output is closed, for example by `head`, sub exits when the next message arrives.',
    'Messages that cannot be decrypted do not count towards --count.',
    ...READER_NOTES
  ],
  history: [
    'TIME is a duration (2h means 2 hours ago), a Unix timestamp, or a date such as 2026-05-01.',
    'Dates are in local time unless they end with a time zone such as Z, UTC or +02:00.',
    'history queries every node you specify. With --network alone, it queries only one node.',
    'It fails if it cannot fetch all the results, or if none of the messages can be decrypted.',
    ...READER_NOTES
  ]
}

/** Returns the lines of the help for a command, or for all. */
export function formatHelp(command: CommandName | undefined): string[] {
  const names = command === undefined ? (Object.keys(COMMANDS) as CommandName[]) : [command]
  const flags = listFlags(command).map(([name, { short, value, help }]) => [
    `${short ? `-${short},` : '   '} --${name} ${value ?? ''}`,
    help
  ])
  return [
    'Usage:',
    ...formatTable(
      names.map((name) => [`waku-light ${name} ${COMMANDS[name][0]}`, COMMANDS[name][1]])
    ),
    '',
    command === undefined ? 'Flags (run "waku-light COMMAND --help" for more):' : 'Flags:',
    ...formatTable(flags),
    ...(command === undefined ? [] : ['', ...NOTES[command]]),
    '',
    'Examples:',
    ...names.map((name) => `  waku-light ${EXAMPLES[name]}`),
    '',
    'Exit codes: 0 success, 1 failure, 2 usage error, 3 outcome unknown, 130 Ctrl-C'
  ]
}

function formatTable(rows: readonly string[][]): string[] {
  const width = Math.max(...rows.map(([left = '']) => left.length))
  return rows.map(([left = '', right]) => `  ${left.padEnd(width)}  ${right}`)
}
