import { type ChildProcessByStdio, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { promisify } from 'node:util'
import type { Verify } from '../../../service-node/test/reference-node/rln-validator.ts'

const PROJECT = join(import.meta.dirname, '../rln-native')
/** Shared by all clones, like the caches of npm and Go, because the first build takes minutes. */
const TARGET = join(homedir(), '.cache/waku-light/rln-native')

/** The crate that logos-delivery uses, in a process of its own. */
export class Native {
  readonly #process: ChildProcessByStdio<Writable, Readable, null> = spawn(
    join(TARGET, 'release/rln-native'),
    { stdio: ['pipe', 'pipe', 'inherit'] }
  )
  readonly #lines: AsyncIterator<string, undefined> = createInterface(this.#process.stdout)[
    Symbol.asyncIterator
  ]()

  static async start(): Promise<Native> {
    await promisify(execFile)(
      'cargo',
      ['build', '--release', '--locked', '--quiet', '--target-dir', TARGET],
      { cwd: PROJECT }
    )
    return new Native()
  }

  get pid(): number {
    return this.#process.pid!
  }

  readonly verify: Verify = async (values) =>
    (await this.ask(`verify ${values.join(' ')}`)) === 'true'

  /** See main.rs for the commands. */
  async ask(line: string): Promise<string> {
    this.#process.stdin.write(`${line}\n`)
    const { value } = await this.#lines.next()
    if (value === undefined) {
      throw new Error('the native verifier has ended')
    }
    return value
  }

  async close(): Promise<void> {
    this.#process.stdin.end()
    await once(this.#process, 'close')
  }
}
