import type { CommandLine } from './flags.ts'
import type { Environment, Terminal } from './terminal.ts'

/** What a command gets. */
export interface Context {
  readonly line: CommandLine
  readonly environment: Environment
  readonly terminal: Terminal
  /** Aborted by Ctrl-C, and when the time of `--timeout` is over. */
  readonly signal: AbortSignal
}

/** Runs a command, and returns the exit code. */
export type Command = (context: Context) => Promise<number>
