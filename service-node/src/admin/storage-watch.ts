import type { WakuMessage } from 'waku-light/message'
import type { Archive } from '../archive/archive.ts'
import { isArchivable, isStorable } from '../archive/archived-message.ts'
import { toCode } from '../archive/database-errors.ts'
import type { Clock } from '../clock.ts'
import type { FaultLog } from './fault-log.ts'

/** This many messages in a row are more than one client's slip. */
const MANY_UNTIMELY = 3

const SET_CLOCK = "If your users' clocks are right, correct the server's clock"

/** Tells the operator why messages are not stored: the archive fails, or they are too far from the node's clock. */
export class StorageWatch {
  readonly #archive: Pick<Archive, 'lastError'>
  readonly #log: FaultLog
  readonly #now: Clock
  /** Whether the log's last word is that the archive fails. */
  #isReported = false
  #untimely = 0

  constructor(archive: Pick<Archive, 'lastError'>, log: FaultLog, now: Clock) {
    this.#archive = archive
    this.#log = log
    this.#now = now
  }

  /** Only a warning, because any client can send wrong timestamps. */
  get warning(): string | undefined {
    return this.#untimely >= MANY_UNTIMELY
      ? `recent messages were not stored because their timestamps were too far from the node's clock. ${SET_CLOCK}`
      : undefined
  }

  /** Logs a failure of the archive for as long as it lasts, and its end. */
  checkArchive(): void {
    const { lastError } = this.#archive
    if (lastError !== undefined) {
      const data = { reason: lastError.message }
      const isWritten = this.#log.state(
        'error',
        data,
        'the node cannot store messages',
        toCode(lastError.cause)
      )
      this.#isReported ||= isWritten
    } else if (this.#isReported) {
      this.#isReported = !this.#log.state('info', {}, 'the node can store messages again')
    }
  }

  /** Compares the timestamp of a pushed message with the node's clock. */
  checkTimestamp(message: WakuMessage): void {
    const now = this.#now()
    if (isArchivable(message, now)) {
      this.#untimely = 0
    } else if (isStorable(message)) {
      this.#untimely++
      const secondsAhead = Number(((message.timestamp ?? 0n) - now) / 1_000_000_000n)
      const text = `a message was not stored because its timestamp is too far from the node's clock. ${SET_CLOCK}`
      this.#log.warn({ secondsAhead }, text)
    }
  }
}
