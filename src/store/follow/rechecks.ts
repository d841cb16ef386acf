import { monotonicNow } from '../../base/lib/async/clock.ts'
import type { StoredMessage } from '../../base/message/message.ts'

/** How many reviews try a message again. */
const MAX_TRIES = 3
/** A user who switches views causes a review each time, which must not use up the tries. */
const MIN_PAUSE_MS = 30_000

/** Junk can make a check fail, so the waiting messages need a limit. */
const MAX_BYTES = 10_000_000
/** About what a message takes besides its payload. */
const OVERHEAD_BYTES = 1_000

/** Keeps the messages for which the app's asynchronous check has failed, for example because its server was down. */
export class Rechecks {
  /** How often each has been tried again, and when it may be next. */
  readonly #waiting = new Map<StoredMessage, { tries: number; dueAtMs: number }>()
  #bytes = 0
  #isRunning = false

  /** Notes how the decoding of a message has ended. */
  readonly note = (message: StoredMessage, hasCheckFailed: boolean): void => {
    const tries = (this.#waiting.get(message)?.tries ?? -1) + 1
    const bytes = message.payload.length + OVERHEAD_BYTES
    this.#bytes -= this.#waiting.delete(message) ? bytes : 0
    if (hasCheckFailed && tries < MAX_TRIES && this.#bytes + bytes <= MAX_BYTES) {
      this.#waiting.set(message, { tries, dueAtMs: monotonicNow() + MIN_PAUSE_MS })
      this.#bytes += bytes
    }
  }

  /** Tries the messages again, unless a slow check is still busy with them. */
  async run(recheck: (message: StoredMessage) => Promise<void>): Promise<void> {
    if (!this.#isRunning) {
      const due = [...this.#waiting].filter(([, { dueAtMs }]) => dueAtMs <= monotonicNow())
      this.#isRunning = true
      try {
        for (const [message] of due) {
          await recheck(message)
        }
      } finally {
        this.#isRunning = false
      }
    }
  }
}
