// Runs programs as the user's shell would, and ends them on Ctrl-C.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { delimiter, resolve, sep } from 'node:path'
import { setImmediate } from 'node:timers/promises'

export const CLONE = resolve(import.meta.dirname, '../..')

/** What `npm run` says about our clone, and what would leave out an app's devDependencies. */
const NOT_INHERITED =
  /^(npm_(package_|lifecycle_|command$|execpath$|node_execpath$)|npm_config_(local_prefix|loglevel|user_agent)$|INIT_CWD$|NODE$|NODE_ENV$)/

const interruption = new AbortController()

/** From now on, a signal makes `run` and `assertNotInterrupted` throw, instead of ending the process. */
export function catchSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => interruption.abort(new Error('Interrupted.')))
  }
}

export async function assertNotInterrupted(): Promise<void> {
  await setImmediate() // lets a pending signal arrive
  interruption.signal.throwIfAborted()
}

/** Returns what a program prints. If it fails, the error contains the end of its output. */
export async function run(
  program: string,
  args: readonly string[],
  cwd: string,
  env: NodeJS.ProcessEnv = userEnvironment()
): Promise<string> {
  await assertNotInterrupted()
  // In a process group of its own, so that no install script outlives it and writes into the restored app.
  const child = spawn(program, args, {
    cwd,
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe']
  })
  const kill = (): void => {
    try {
      process.kill(-Number(child.pid), 'SIGKILL')
    } catch {
      // It has ended already.
    }
  }
  const output = { stdout: '', stderr: '' }
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream].setEncoding('utf8').on('data', (text: string) => {
      output[stream] += text
    })
  }
  interruption.signal.addEventListener('abort', kill)
  try {
    await once(child, 'close')
  } catch (cause) {
    throw new Error(`Cannot start ${program}. Install it, or add it to the PATH.`, { cause })
  } finally {
    interruption.signal.removeEventListener('abort', kill)
  }
  await assertNotInterrupted()
  if (child.exitCode !== 0) {
    const lines = (output.stdout + output.stderr).trim().split('\n').slice(-30)
    throw new Error(`\`${program} ${args.join(' ')}\` failed:\n  ${lines.join('\n  ')}`)
  }
  return output.stdout
}

/** Undoes what `npm run` added. Otherwise the app's install scripts could find our tools instead of the user's. */
function userEnvironment(): NodeJS.ProcessEnv {
  const isOurs = (folder: string): boolean =>
    folder.endsWith(`node_modules${sep}.bin`) &&
    (CLONE + sep).startsWith(folder.slice(0, -'node_modules/.bin'.length))
  const path = (process.env.PATH ?? '').split(delimiter).filter((folder) => !isOurs(folder))
  const inherited = Object.entries(process.env).filter(([name]) => !NOT_INHERITED.test(name))
  return { ...Object.fromEntries(inherited), PATH: path.join(delimiter) }
}
