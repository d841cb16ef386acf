import type { Readable, Writable } from 'node:stream'
import { after, type Cancel } from '../base/lib/async/clock.ts'
import { withSignals } from '../base/lib/async/deadline.ts'
import { OutputClosed } from './failures.ts'

/** What the command uses of its process. */
export interface Environment {
  openStdin(): Readable & { readonly isTTY?: boolean }
  readonly stdout: Writable
  readonly stderr: Writable
  readonly env: Readonly<Record<string, string | undefined>>
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal
  /** Returns the IP addresses of a host for `check`. @default the resolver of the system */
  readonly lookUp?: ((host: string) => Promise<readonly string[]>) | undefined
  /** Time until the first report of progress, in milliseconds. @default 2000 */
  readonly progressMs?: number | undefined
  /** How much `sub` keeps for a slow reader. @default 100 MB */
  readonly maxBacklogBytes?: number | undefined
  /** How long `pub --lines` tries a line after the input has ended, in milliseconds. @default 30000 */
  readonly patienceMs?: number | undefined
}

/** C0, DEL, C1, lone surrogates, line separators, the byte order mark, and what changes the direction of text. */
const UNSAFE = /[\p{Cc}\p{Cs}\p{Bidi_Control}\u2028\u2029\u206a-\u206f\ufeff\ufff9-\ufffb]/gu
const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/** A node can send megabytes as the description of an error. */
const MAX_NOTE_CHARACTERS = 2_000
const MAX_PROGRESS_MS = 10_000

/** Replaces what a terminal would act on by the escapes of JSON. A line of JSON thus keeps its meaning. */
export function escapeControls(text: string): string {
  return text.replace(
    UNSAFE,
    (unsafe) => SHORT_ESCAPES[unsafe] ?? `\\u${unsafe.charCodeAt(0).toString(16).padStart(4, '0')}`
  )
}

/** Cuts a text that may hold a node's words to a length that a person would read. */
export function shorten(text: string): string {
  return text.length > MAX_NOTE_CHARACTERS ? `${text.slice(0, MAX_NOTE_CHARACTERS)}…` : text
}

/** Writes lines. All output passes through here, and all of it is escaped. */
export class Terminal {
  /** Leaves out notes and progress, but not warnings. */
  isQuiet = false
  readonly #environment: Environment
  #cancelProgress: Cancel | undefined

  constructor(environment: Environment) {
    this.#environment = environment
    environment.stdout.on('error', () => undefined) // `print` reports it
    environment.stderr.on('error', () => undefined) // there is nowhere to report it
  }

  /**
   * Writes lines to standard output, and waits until the system has taken them.
   *
   * @throws an {@link OutputClosed}, the reason of Ctrl-C, or an error such as for a full disk
   */
  async print(lines: readonly string[]): Promise<void> {
    const { stdout, signal } = this.#environment
    if (lines.length === 0) {
      return
    }
    const { promise, resolve } = Promise.withResolvers<NodeJS.ErrnoException | null | undefined>()
    const text = `${lines.map(escapeControls).join('\n')}\n`
    stdout.write(text, (error) => resolve(error && (stdout.errored ?? error)))
    const error = await withSignals([signal], () => promise)
    if (error) {
      const isClosed = ['EPIPE', 'ECONNRESET', 'EOF'].includes(error.code ?? '')
      throw isClosed ? new OutputClosed() : new Error(`cannot write the output: ${error.message}`)
    }
  }

  /** Like {@link Terminal.print}, for a command whose exit code must not depend on whether somebody reads. */
  async report(lines: readonly string[]): Promise<void> {
    await this.print(lines).catch((error: unknown) => {
      if (!(error instanceof OutputClosed)) {
        throw error
      }
    })
  }

  /** Writes a problem to standard error. */
  warn(text: string): void {
    this.#environment.stderr.write(`waku-light: ${escapeControls(shorten(text))}\n`)
  }

  /** Writes to standard error what the command is doing. */
  note(text: string): void {
    if (!this.isQuiet) {
      this.warn(text)
    }
  }

  /** Notes progress with growing pauses, until the next call. Without an argument, it only ends that. */
  showProgress(describe?: () => string, pauseMs = this.#environment.progressMs ?? 2_000): void {
    this.#cancelProgress?.()
    if (describe !== undefined) {
      this.#cancelProgress = after(pauseMs, () => {
        this.note(describe())
        this.showProgress(describe, Math.min(2 * pauseMs, MAX_PROGRESS_MS))
      })
    }
  }
}
