import { hasErrorCode } from '../../../errors.ts'
import { monotonicNow } from '../../lib/async/clock.ts'
import type { NodeResult } from '../model/node-event.ts'
import { fromError, fromFailure, fromStatus, type ResponseStatus } from './results.ts'

/** Collects the facts of one request. {@link RequestTrace.end} or {@link RequestTrace.fail} turns them into its event. */
export class RequestTrace {
  protocol: string
  /** When it got its turn, and began to depend on the node. */
  readonly #createdAtMs = monotonicNow()
  queuedAtMs = this.#createdAtMs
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

  /** See {@link fromError}. A timeout is not the node's fault if the call has spent most of its time elsewhere. */
  fail(error: unknown, isAborted: boolean): void {
    const ownMs = monotonicNow() - this.#createdAtMs
    const isCutShort =
      isAborted && hasErrorCode(error, 'ERR_TIMEOUT') && ownMs < error.timeoutMs / 2
    this.#onEnd(isCutShort ? { outcome: 'cancelled' } : fromError(error, isAborted))
  }
}
