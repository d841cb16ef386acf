import type { Logger } from '../logger.ts'

const INTERVAL_MS = 60_000
const MAX_TEXT_LENGTH = 500

/** The lines with one message. */
interface Repeats {
  readonly level: keyof Logger
  readonly message: string
  data: object
  /** The lines that have not been written. */
  count: number
  writtenAtMs: number
}

/**
 * The log for everything that a client can cause, or that can repeat. It writes each message at most once a minute, with the latest data
 * and a `count` of the times since its last line. Only `debug` is not limited.
 *
 * Messages must be constants: whatever varies belongs in the data, where texts are shortened and lose their control characters.
 */
export class FaultLog implements Logger {
  readonly #logger: Logger
  readonly #nowMs: () => number
  readonly #byMessage = new Map<string, Repeats>()
  #isClosed = false

  constructor(logger: Logger, nowMs: () => number) {
    this.#logger = logger
    this.#nowMs = nowMs
  }

  debug(data: object, message: string): void {
    this.#write('debug', data, message)
  }

  info(data: object, message: string): void {
    this.#add('info', data, message)
  }

  warn(data: object, message: string): void {
    this.#add('warn', data, message)
  }

  error(data: object, message: string): void {
    this.#add('error', data, message)
  }

  /**
   * Writes a line about the present state, unless the same message is less than a minute old. It is never written later, when it may
   * be wrong.
   *
   * @param kind - one of a few codes. Each has its own minute
   * @returns whether it was written
   */
  state(level: keyof Logger, data: object, message: string, kind = ''): boolean {
    const repeats = this.#add(level, data, message, kind)
    const isWritten = repeats.count === 0
    repeats.count = 0
    return isWritten
  }

  /** Writes the repeats that have waited for a minute. */
  flush(): void {
    for (const repeats of this.#byMessage.values()) {
      this.#writeAfter(INTERVAL_MS, repeats)
    }
  }

  /** Writes all repeats, and nothing afterwards: requests that fail because the node closes are no fault. */
  close(): void {
    for (const repeats of this.#byMessage.values()) {
      this.#writeAfter(0, repeats)
    }
    this.#isClosed = true
  }

  #add(level: keyof Logger, data: object, message: string, kind = ''): Repeats {
    const repeats = this.#byMessage.get(message + kind) ?? {
      level,
      message,
      data,
      count: 0,
      writtenAtMs: -Infinity
    }
    this.#byMessage.set(message + kind, repeats)
    repeats.data = data
    repeats.count++
    this.#writeAfter(INTERVAL_MS, repeats)
    return repeats
  }

  #writeAfter(intervalMs: number, repeats: Repeats): void {
    const { level, message, data, count, writtenAtMs } = repeats
    const nowMs = this.#nowMs()
    // The clock may have been set back.
    if (count > 0 && Math.abs(nowMs - writtenAtMs) >= intervalMs) {
      repeats.count = 0
      repeats.writtenAtMs = nowMs
      this.#write(level, { ...data, count }, message)
    }
  }

  #write(level: keyof Logger, data: object, message: string): void {
    if (this.#isClosed) {
      return
    }
    const entries = Object.entries(data).map(([key, value]) => [key, toPrintable(value)])
    try {
      this.#logger[level](Object.fromEntries(entries) as object, message)
    } catch {
      // The log may be on the disk that is full.
    }
  }
}

function toPrintable(value: unknown): unknown {
  return typeof value === 'string'
    ? value.slice(0, MAX_TEXT_LENGTH).replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '?')
    : value
}
