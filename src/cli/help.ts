import { COMMANDS, type CommandName, listFlags } from './flags.ts'

const EXAMPLES: Readonly<Record<CommandName, string>> = {
  check: 'check wss://node.example',
  pub: `pub /app/1/lobby/json '{"text":"hi"}' --node wss://node.example`,
  sub: 'sub /app/1/lobby/json --node wss://node.example',
  history: 'history /app/1/lobby/json --since 2h --json --node wss://node.example'
}

const KEY_NOTES = [
  'A key is the text that formatKey writes. In a room, your private key signs what you send.',
  'Alone, a private key reads what was encrypted for you, and a public key encrypts for its owner.'
]

const READER_NOTES = [
  ...KEY_NOTES,
  'Messages that cannot be decrypted are reported on standard error.',
  'A message that a channel has sent again is printed again.',
  '',
  'Fields of --json:',
  '  hash, contentTopic, pubsubTopic, version, ephemeral  as in the message; the hash in hex',
  '  timestamp, time                nanoseconds as text, and the same in ISO 8601',
  '  payload, meta, rateLimitProof  the bytes on the network, in base64',
  '  text                           the content, if it is UTF-8',
  "  decrypted, signer, writtenAt   with a key: the content in base64, the author's key, the time",
  '  error                          with a key: why the message could not be decrypted'
]

const NOTES: Readonly<Record<CommandName, readonly string[]>> = {
  check: ['The default topic is /waku-light/1/check/plain.'],
  pub: [
    'A message can have 149 KiB, unless the network allows more.',
    '--lines skips empty lines, and removes line ends and byte order marks. It converts UTF-16 that',
    'starts with such a mark to UTF-8. With --json, each result has the number of its line.',
    ...KEY_NOTES
  ],
  sub: [
    'If the reader of the output falls 100 MB behind, sub prints what it has and fails.',
    'After the reader has gone, as with | head, sub ends at the next message.',
    '--count leaves out messages that cannot be decrypted.',
    ...READER_NOTES
  ],
  history: [
    'A TIME is a duration, Unix time, or a date that starts with the year. A date is in local time,',
    'unless it ends with a zone such as Z, UTC or +02:00.',
    "history reads all nodes that you name, but only one from a public network's list.",
    'It fails if it cannot read to the end, or can decrypt none of the messages.',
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
    command === undefined ? 'Flags (waku-light COMMAND --help lists more):' : 'Flags:',
    ...formatTable(flags),
    ...(command === undefined ? [] : ['', ...NOTES[command]]),
    '',
    'Examples:',
    ...names.map((name) => `  waku-light ${EXAMPLES[name]}`),
    '',
    'Exit codes: 0 done, 1 failed, 2 wrong usage, 3 outcome unknown, 130 Ctrl-C'
  ]
}

function formatTable(rows: readonly string[][]): string[] {
  const width = Math.max(...rows.map(([left = '']) => left.length))
  return rows.map(([left = '', right]) => `  ${left.padEnd(width)}  ${right}`)
}
