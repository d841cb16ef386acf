import { readFile } from 'node:fs/promises'
import { after } from '../base/lib/async/clock.ts'
import { hasErrorCode } from '../errors.ts'
import type { Command } from './context.ts'
import { describeError, EXIT, Interrupt, OutputClosed, UsageError } from './failures.ts'
import { type CommandLine, type CommandName, parseCommandLine } from './flags.ts'
import { formatHelp } from './help.ts'
import { type Environment, Terminal } from './terminal.ts'
import { parseDuration } from './times.ts'

/** Loaded on demand, so that the help and a wrong flag do not wait for libp2p. */
const LOADERS: Readonly<Record<CommandName, () => Promise<Command>>> = {
  check: async () => (await import('./check/check.ts')).check,
  pub: async () => (await import('./pub.ts')).pub,
  sub: async () => (await import('./sub.ts')).sub,
  history: async () => (await import('./history.ts')).history
}

/** Longer timers fire at once. */
const MAX_TIMEOUT_MS = 24 * 86_400_000

/** Runs a command line, and returns the exit code. Never rejects. */
export async function run(args: readonly string[], environment: Environment): Promise<number> {
  const terminal = new Terminal(environment)
  let exitCode: number
  try {
    exitCode = await dispatch(parseCommandLine(args), environment, terminal)
  } catch (error) {
    if (!(error instanceof OutputClosed || error instanceof Interrupt)) {
      terminal.warn(describeError(error))
    }
    const isUsage = error instanceof UsageError || hasErrorCode(error, 'ERR_INVALID_ARGUMENT')
    exitCode = error instanceof OutputClosed ? EXIT.ok : isUsage ? EXIT.usage : EXIT.failed
  }
  terminal.showProgress()
  const reason: unknown = environment.signal.reason
  return reason instanceof Interrupt ? reason.exitCode : exitCode
}

async function dispatch(
  line: CommandLine,
  environment: Environment,
  terminal: Terminal
): Promise<number> {
  const { command, flags } = line
  if (flags.help !== undefined || flags.version !== undefined) {
    await terminal.print(flags.help === undefined ? [await readVersion()] : formatHelp(command))
    return EXIT.ok
  }
  if (command === undefined) {
    throw new UsageError('specify a command (check, pub, sub or history); see --help')
  }
  terminal.isQuiet = flags.quiet !== undefined
  const timeoutMs = readTimeout(line)
  const start = await LOADERS[command]()
  const deadline = new AbortController()
  const cancel = after(timeoutMs ?? Infinity, () =>
    deadline.abort(new Error(`--timeout ${flags.timeout} expired`))
  )
  try {
    const signal = AbortSignal.any([environment.signal, deadline.signal])
    return await start({ line, environment, terminal, signal })
  } finally {
    cancel()
  }
}

function readTimeout({ flags: { timeout } }: CommandLine): number | undefined {
  if (timeout === undefined) {
    return undefined
  }
  const ms = parseDuration(timeout) ?? 0
  if (ms < 1 || ms > MAX_TIMEOUT_MS) {
    throw new UsageError(`--timeout must be a duration such as 30s (at most 24d), not "${timeout}"`)
  }
  return ms
}

async function readVersion(): Promise<string> {
  const manifest = await readFile(new URL('../../package.json', import.meta.url), 'utf8')
  return (JSON.parse(manifest) as { version: string }).version
}
