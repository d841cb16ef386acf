import { relative, resolve } from 'node:path'

/** What a worker of mocha reports. `text` is a file, or the title and error of a test that has failed. */
export interface SpecEvent {
  readonly type: 'start' | 'end' | 'failure'
  readonly text: string
}

const MARK = '@progress '

export function formatEvent(event: SpecEvent): string {
  return `\n${MARK}${JSON.stringify(event)}\n`
}

export function parseEvent(line: string): SpecEvent | undefined {
  return line.startsWith(MARK) && line.endsWith('"}')
    ? (JSON.parse(line.slice(MARK.length)) as SpecEvent)
    : undefined
}

/** How far mocha is. It starts files in their order, and says nothing about a file without a selected test. */
export class SpecProgress {
  readonly #files: readonly string[]
  readonly #running = new Set<string>()
  #started = 0

  constructor(files: readonly string[]) {
    this.#files = files.map((file) => resolve(file))
  }

  add({ type, text }: SpecEvent): void {
    if (type === 'start') {
      this.#running.add(text)
      this.#started = Math.max(this.#started, this.#files.indexOf(text) + 1)
    } else {
      this.#running.delete(text)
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
