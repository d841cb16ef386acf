import { monotonicNow } from '../../lib/clock.ts'
import type { NodeResult } from './node-event.ts'
import { fromError, fromFailure, fromStatus, type ResponseStatus } from './results.ts'

/** Collects the facts of one request. {@link RequestTrace.end} or {@link RequestTrace.fail} turns them into its event. */
export class RequestTrace {
  protocol: string
  queuedAtMs = monotonicNow()
  /** Undefined while the request waits. */
  startedAtMs: number | undefined
  sentBytes = 0
  receivedBytes = 0
  readonly #onEnd: (result: NodeResult) => void

  constructor(protocol: string, onEnd: (result: NodeResult) => void) {
    this.protocol = protocol
    this.#onEnd = onEnd
  }

  /** Ends the wait. A request that is repeated on a new stream keeps its first time. */
  start(): void {
    this.startedAtMs ??= monotonicNow()
  }

  /** Records what has been exchanged so far. */
  count(protocol: string, sentBytes: number, receivedBytes: number): void {
    this.protocol = protocol
    this.sentBytes = sentBytes
    this.receivedBytes = receivedBytes
  }

  /** @param readStatus - decodes the response. Without a status, any response is good */
  end(readStatus?: () => ResponseStatus | undefined): void {
    let result: NodeResult
    try {
      result = fromStatus(readStatus?.() ?? { isAccepted: true })
    } catch (error) {
      result = fromFailure(error)
    }
    this.#onEnd(result)
  }

  /** See {@link fromError}. */
  fail(error: unknown, isAborted: boolean): void {
    this.#onEnd(fromError(error, isAborted))
  }
}
