import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import {
  createServiceNode,
  type ServiceNode,
  type ServiceNodeOptions
} from 'waku-light-service-node'
import { Interrupt } from '../../src/cli/failures.ts'
import { run } from '../../src/cli/run.ts'
import type { Environment } from '../../src/cli/terminal.ts'
import { waitFor } from '../helpers/wait-for.ts'

export const TOPIC = '/app/1/lobby/json'

export interface Outcome {
  /** The exit code, or the signal of which the process died. */
  readonly code: number | string
  readonly stdout: string
  readonly stderr: string
}

export interface Running {
  readonly output: { stdout: string; stderr: string }
  readonly ended: Promise<Outcome>
  /** Waits for a text on standard error. */
  says(text: string): Promise<void>
  interrupt(): void
}

const cleanups: (() => unknown)[] = []

/** Has {@link cleanUp} call a function. */
export function onCleanUp(cleanup: () => unknown): void {
  cleanups.push(cleanup)
}

/** For `afterEach`. */
export async function cleanUp(): Promise<void> {
  for (const cleanup of cleanups.splice(0).reverse()) {
    await cleanup()
  }
}

export function createFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'waku-light-command-'))
  onCleanUp(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

/** Starts a service node of cluster 66. `url` is its websocket, without the peer id. */
export async function startNode(
  options: ServiceNodeOptions = {}
): Promise<{ service: ServiceNode; url: string; port: number }> {
  const service = await createServiceNode({
    clusterId: 66,
    shardCount: 8,
    standalone: true,
    ...options
  })
  onCleanUp(() => service.close())
  const port = Number(service.multiaddrs.find((address) => /\d\/ws\//.test(address))?.split('/')[4])
  return { service, url: `ws://127.0.0.1:${port}`, port }
}

function toRunning(
  output: Running['output'],
  code: Promise<Outcome['code']>,
  interrupt: () => void
): Running {
  let hasEnded = false
  const ended = code.then((value) => {
    hasEnded = true
    return { code: value, ...output }
  })
  onCleanUp(() => {
    interrupt()
    return ended
  })
  const says = async (text: string): Promise<void> => {
    await waitFor(`the command says "${text}"`, () => output.stderr.includes(text) || hasEnded)
    if (!output.stderr.includes(text)) {
      throw new Error(`the command ended without "${text}": ${output.stderr}`)
    }
  }
  return { output, ended, says, interrupt }
}

/** Starts the command in this process, which saves the second that a new one takes. */
export function start(args: readonly string[], environment: Partial<Environment> = {}): Running {
  const output = { stdout: '', stderr: '' }
  const collect = (name: keyof typeof output): Writable =>
    new Writable({
      write(chunk, _encoding, done) {
        output[name] += String(chunk)
        done()
      }
    })
  const interrupted = new AbortController()
  const code = run(args, {
    openStdin: () => Readable.from([]),
    stdout: collect('stdout'),
    stderr: collect('stderr'),
    env: {},
    signal: interrupted.signal,
    progressMs: 3_600_000,
    ...environment
  })
  return toRunning(output, code, () => interrupted.abort(new Interrupt(130)))
}

/** Runs the command in this process. */
export async function command(
  args: readonly string[],
  environment?: Partial<Environment>
): Promise<Outcome> {
  return await start(args, environment).ended
}

const NODE_ARGS = [
  '--expose-gc',
  `--import=${new URL('../../scripts/use-sources.js', import.meta.url).href}`,
  fileURLToPath(new URL('process.ts', import.meta.url))
]

/** Runs a line of bash, in which `waku` is the command as a process. */
export function startShell(line: string, env: NodeJS.ProcessEnv = {}): Running {
  const script = `set -o pipefail; ARGS=("$@"); waku() { exec "\${ARGS[@]}" "$@"; }; ${line}`
  const child = spawn('bash', ['-c', script, 'bash', process.execPath, ...NODE_ARGS], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe']
  })
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].setEncoding('utf8').on('data', (text: string) => {
      output[name] += text
    })
  }
  const code = once(child, 'close').then(([value, signal]) => (value ?? signal) as Outcome['code'])
  return toRunning(output, code, () => child.kill('SIGINT'))
}

export function parseLines(stdout: string): Record<string, string>[] {
  return stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line))
}
