import type { Connection } from '@libp2p/interface'
import { hasErrorCode } from 'waku-light/errors'
import type { SyncProgress, SyncResult } from 'waku-light/sync'
import type { Metrics } from '../admin/metrics.ts'
import { errorMessage } from '../errors.ts'
import { afterLeavingTime } from '../leaving.ts'
import type { Logger } from '../logger.ts'
import type { RelayNode } from '../relay/relay-node.ts'

/** The node warns once this many sessions in a row with one peer have failed. */
const MAX_FAILURES = 3

/** Turns the events of sync into log lines and metrics. */
export class SyncLog {
  readonly #node: RelayNode
  readonly #logger: Logger
  readonly #metrics: Metrics
  /** How many sessions in a row have failed on each connection. */
  readonly #failures = new WeakMap<Connection, number>()

  constructor(node: RelayNode, logger: Logger, metrics: Metrics) {
    this.#node = node
    this.#logger = logger
    this.#metrics = metrics
  }

  record({ type, detail }: SyncProgress): void {
    if (type === 'sync:end') {
      const { window: _window, ...result } = detail
      this.#metrics.syncSessions.inc({ role: detail.role, outcome: detail.outcome })
      this.#logger.info(result, 'synced')
      afterLeavingTime(() => this.#recordEnd(detail)) // as late as failures, to keep their order
    } else if (type === 'sync:received') {
      this.#metrics.synced.inc(detail.count)
    } else if (type === 'sync:failed') {
      afterLeavingTime(() => this.#recordFailure(detail.peerId, detail.error))
    }
  }

  #recordEnd({ peerId, role, outcome }: SyncResult): void {
    const connection = this.#findConnection(peerId)
    if (connection !== undefined && outcome !== 'mismatch') {
      this.#failures.delete(connection)
    } else if (connection !== undefined && role === 'initiator') {
      this.#countFailure(connection, 'the peer syncs other shards')
    }
  }

  /** It is no fault to have no peer, or one that has left or does not sync. The failure of each peer has an event of its own. */
  #recordFailure(peerId: string | undefined, error: unknown): void {
    const connection = this.#findConnection(peerId)
    const hasLeft = peerId !== undefined && connection === undefined
    if (
      hasErrorCode(error, 'ERR_NO_USABLE_PEER', 'ERR_UNSUPPORTED', 'ERR_CLOSED') ||
      (hasLeft && !hasErrorCode(error, 'ERR_STORAGE', 'ERR_STORAGE_FULL'))
    ) {
      return
    }
    const reason = errorMessage(error)
    this.#logger.debug({ peerId, reason }, 'sync failed')
    if (connection !== undefined) {
      this.#countFailure(connection, reason)
    }
  }

  #countFailure(connection: Connection, reason: string): void {
    const failures = (this.#failures.get(connection) ?? 0) + 1
    this.#failures.set(connection, failures)
    if (failures === MAX_FAILURES) {
      this.#logger.warn({ peerId: connection.remotePeer.toString(), reason }, 'sync keeps failing')
    }
  }

  #findConnection(peerId: string | undefined): Connection | undefined {
    return this.#node
      .getConnections()
      .find(({ status, remotePeer }) => status === 'open' && remotePeer.toString() === peerId)
  }
}
