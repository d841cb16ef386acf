// mocha loads this file before the specs.
import { subscribe } from 'node:diagnostics_channel'
import type { Server } from 'node:net'
import { inspect } from 'node:util'
import { FIRST_EPHEMERAL_PORT } from '../scripts/lib/ports.ts'
import { chooseChromium } from './helpers/browsers.ts'
import './helpers/expected-errors.ts'

const LEAK_TIMEOUT_MS = 30_000
const { NODE_ENV } = process.env

/** Resources that may stay open: the timer of the `afterAll` hook, and what an earlier file was blamed for. */
let allowedCount = 1

/** Ports that a server asked for by number, although any other test could have been given them first. */
const unsafePorts: number[] = []

subscribe('tracing:net.server.listen:asyncStart', (event) => {
  const { server, options } = event as { server: Server; options: { port?: number | string } }
  const port = Number(options.port)
  if (port >= FIRST_EPHEMERAL_PORT) {
    server.once('listening', () => unsafePorts.push(port))
  }
})

/** Installs Chromium if it is missing. That can take longer than the timeout of a test. */
export function mochaGlobalSetup(): void {
  chooseChromium()
}

/** Runs once for each file, since mocha runs files in parallel. */
export const mochaHooks = {
  beforeAll(): void {
    // Makes mocha fail the running test on an unhandled rejection, which it would ignore.
    process.on('unhandledRejection', (reason) => {
      throw reason
    })
  },

  /** A parallel run sends failures as JSON. One with a bigint would hide itself, and all results of its file. */
  afterEach(this: Mocha.Context): void {
    const error = (this.currentTest?.err ?? {}) as Record<string, unknown>
    for (const name of Object.getOwnPropertyNames(error)) {
      try {
        JSON.stringify(error[name])
      } catch {
        error[name] = inspect(error[name], { depth: 4 })
      }
    }
  },

  /** Fails if sockets, timers or child processes stay open, or if a server got its port only by luck. */
  async afterAll(this: Mocha.Context): Promise<void> {
    if (NODE_ENV === undefined) {
      delete process.env.NODE_ENV // Vite sets it when it builds, and React would then load half of another build.
    }
    const endMs = performance.now() + LEAK_TIMEOUT_MS
    await new Promise(setImmediate) // mocha starts the timer of this hook
    while (listOpen().length > allowedCount) {
      if (performance.now() > endMs) {
        allowedCount = listOpen().length
        throw new Error(`still open: ${listOpen().join(', ')}`)
      }
      await new Promise((resolve) => setTimeout(resolve, 10).unref())
    }
    if (unsafePorts.length > 0) {
      const ports = unsafePorts.splice(0).join(', ')
      const files = [...new Set(this.test?.parent?.suites.map(({ file }) => file))].join(' or ')
      throw new Error(
        `${files} listened on ${ports}, which another test may take first: use findPort()`
      )
    }
  }
}

function listOpen(): string[] {
  return process.getActiveResourcesInfo().filter((name) => /^(TCP|Process|Timeout)/.test(name))
}
