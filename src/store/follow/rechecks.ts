import type { StoredMessage } from '../../base/message/message.ts'

/** How many reviews try a message again. */
const MAX_TRIES = 3

/** Junk can make a check fail, so the waiting messages need a limit. */
const MAX_BYTES = 10_000_000
/** About what a message takes besides its payload. */
const OVERHEAD_BYTES = 1_000

/** Keeps the messages for which the app's asynchronous check has failed, for example because its server was down. */
export class Rechecks {
  /** How often each has been tried again. */
  readonly #tries = new Map<StoredMessage, number>()
  #bytes = 0
  #isRunning = false

  /** Notes how the decoding of a message has ended. */
  readonly note = (message: StoredMessage, hasCheckFailed: boolean): void => {
    const tries = (this.#tries.get(message) ?? -1) + 1
    const bytes = message.payload.length + OVERHEAD_BYTES
    this.#bytes -= this.#tries.delete(message) ? bytes : 0
    if (hasCheckFailed && tries < MAX_TRIES && this.#bytes + bytes <= MAX_BYTES) {
      this.#tries.set(message, tries)
      this.#bytes += bytes
    }
  }

  /** Tries the messages again after a review, unless a slow check is still busy with them. Those that fail during it wait for the next. */
  async run(review: Promise<void>, recheck: (one: StoredMessage) => Promise<void>): Promise<void> {
    const due = this.#isRunning ? [] : [...this.#tries.keys()]
    this.#isRunning ||= due.length > 0
    try {
      await review
      for (const message of due) {
        await recheck(message)
      }
    } finally {
      this.#isRunning &&= due.length === 0
    }
  }
}
