import { relative, resolve } from 'node:path'

export interface Counts {
  readonly passed: number
  readonly failed: number
  readonly skipped: number
}

/** The outcome of one spec file. */
export interface SpecResult extends Counts {
  readonly file: string
  readonly elapsedMs: number
  readonly cpuMs: number
}

/** What a worker of mocha reports. `text` is the title and the error of a test that has failed. */
export type SpecEvent =
  | { readonly type: 'start'; readonly file: string }
  | { readonly type: 'failure'; readonly text: string }
  | ({ readonly type: 'end' } & SpecResult)

const MARK = '@progress '

export function formatEvent(event: SpecEvent): string {
  return `\n${MARK}${JSON.stringify(event)}\n`
}

export function parseEvent(line: string): SpecEvent | undefined {
  return line.startsWith(MARK) && line.endsWith('}')
    ? (JSON.parse(line.slice(MARK.length)) as SpecEvent)
    : undefined
}

/** How far mocha is. It starts files in their order, and says nothing about a file without a test. */
export class SpecProgress {
  readonly results: SpecResult[] = []
  readonly #files: readonly string[]
  readonly #running = new Set<string>()
  #started = 0

  constructor(files: readonly string[]) {
    this.#files = files.map((file) => resolve(file))
  }

  add(event: SpecEvent): void {
    if (event.type === 'start') {
      this.#running.add(event.file)
      this.#started = Math.max(this.#started, this.#files.indexOf(event.file) + 1)
    } else if (event.type === 'end') {
      this.#running.delete(event.file)
      this.results.push(event)
    }
  }

  toString(): string {
    const names = [...this.#running].map((file) =>
      relative('.', file).replace(/test[/\\]|(\.node)?\.spec\.ts$/g, '')
    )
    const done = this.#started - names.length
    return `${done} of ${this.#files.length} files${names.length > 0 ? `, now ${names.join(' ')}` : ''}`
  }
}
