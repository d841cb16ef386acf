/// <reference types="node" />

import { fstatSync } from 'node:fs'
import { constants } from 'node:os'
import { after } from '../base/lib/async/clock.ts'
import { delay } from '../base/lib/async/deadline.ts'
import { Interrupt, UsageError } from './failures.ts'
import { run } from './run.ts'

/** How long the command may take to report and flush after Ctrl-C, in milliseconds. */
const GRACE_MS = 3_000

/** Runs the command in this process, and ends the process. */
export async function main(args: readonly string[]): Promise<never> {
  const interrupted = new AbortController()
  let received: NodeJS.Signals | undefined
  const exit = (exitCode: number): never => {
    // A shell ends its loop or script only if the command dies of the signal. Windows has no such death.
    if (received !== undefined && process.platform !== 'win32') {
      process.removeAllListeners(received).kill(process.pid, received)
    }
    process.exit(exitCode)
  }
  // npx passes on a signal that the terminal has sent to both, so a second one does not mean "at once".
  for (const name of ['SIGINT', 'SIGTERM'] as const) {
    process.on(name, () => {
      const interrupt = new Interrupt(128 + constants.signals[name])
      received ??= name
      interrupted.abort(interrupt)
      after(GRACE_MS, () => exit(interrupt.exitCode))
    })
  }
  const { stdout, stderr, env } = process
  const { signal } = interrupted
  const exitCode = await run(args, { openStdin, stdout, stderr, env, signal })
  const flushed = Promise.all(
    [stdout, stderr].map((stream) => new Promise((resolve) => stream.write('', resolve)))
  )
  await (signal.aborted ? Promise.race([flushed, delay(GRACE_MS / 3)]) : flushed)
  return exit(exitCode)
}

function openStdin(): NodeJS.ReadStream {
  // Node would read it as empty.
  if (fstatSync(0).isDirectory()) {
    throw new UsageError('standard input is a directory')
  }
  return process.stdin
}
