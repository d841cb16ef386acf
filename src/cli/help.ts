import { COMMANDS, type CommandName, listFlags } from './flags.ts'

const EXAMPLES: Readonly<Record<CommandName, string>> = {
  check: 'check wss://node.example',
  pub: `pub /app/1/lobby/json '{"text":"hi"}' --node wss://node.example`,
  sub: 'sub /app/1/lobby/json --node wss://node.example',
  history: 'history /app/1/lobby/json --since 2h --json --node wss://node.example'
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
