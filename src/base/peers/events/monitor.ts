import type { Connection, Libp2p, StreamCloseEvent } from '@libp2p/interface'
import { ConnectionError, hasErrorCode } from '../../../errors.ts'
import { monotonicNow, wallNow } from '../../lib/async/clock.ts'
import { createOvertakenError } from '../../lib/async/hedge.ts'
import { reportAsync } from '../../lib/listeners.ts'
import type { BaseNodeEvent, NodeEvent, NodeResult, ServiceHealth } from '../model/node-event.ts'
import { type Peer, serviceOf } from '../model/peer.ts'
import { hooksOf } from '../transport/connection-hooks.ts'
import { linkOf } from '../transport/link.ts'
import type { EventLog } from './event-log.ts'
import { RequestTrace } from './request-trace.ts'
import { fromError, fromFailure, hidePaths } from './results.ts'

/** A dial is overtaken by one that began at least this much later, in milliseconds. That is well within a node's head start. */
const MIN_LEAD_MS = 100

/** Options of a {@link Monitor}. */
export interface MonitorInit {
  readonly libp2p: Pick<Libp2p, 'getConnections'> & Partial<Pick<Libp2p, 'status'>>
  readonly log: EventLog | undefined
  readonly onEvent: ((event: NodeEvent) => unknown) | undefined
  /** Aborted by `close()`. */
  readonly signal: AbortSignal
}

/** Makes the events of dials, connections and requests, and keeps the health of each service. */
export class Monitor {
  readonly #init: MonitorInit
  /** When the last dial that succeeded began. */
  #goodDialAtMs = -Infinity

  constructor(init: MonitorInit) {
    this.#init = init
  }

  /** Runs a dial, and reports how it ends. */
  async watchDial<T>(peer: Peer, signal: AbortSignal, dial: () => Promise<T>): Promise<T> {
    const sinceMs = monotonicNow()
    let result: NodeResult = { outcome: 'ok' }
    try {
      const connection = await dial()
      this.#goodDialAtMs = sinceMs
      return connection
    } catch (error) {
      const isOvertaken = signal.aborted && this.#goodDialAtMs >= sinceMs + MIN_LEAD_MS
      result = fromError(isOvertaken ? createOvertakenError() : error, signal.aborted)
      throw error
    } finally {
      this.#emit(peer, () => ({ type: 'dial', ...describe(peer, sinceMs), ...result }))
    }
  }

  /** Reports the long silences of a connection, and its end. One that ends in doubt shows in its dial's event. */
  watchConnection(peer: Peer, connection: Connection): void {
    const sinceMs = monotonicNow()
    const onClose = ({ error }: StreamCloseEvent): void => {
      if (hooksOf(connection).isInDoubt !== true) {
        this.#emit(peer, () => ({
          type: 'disconnect',
          ...describe(peer, sinceMs),
          ...this.#explainClose(peer, connection, error)
        }))
      }
    }
    linkOf(connection).onSilence = (ms) =>
      this.#init.log?.readSilence(peer, describe(peer, monotonicNow() - ms))
    connection.addEventListener('close', onClose, { once: true })
  }

  /** Begins the trace of a request. */
  trace(peer: Peer, preferred: string, contentTopics?: readonly string[]): RequestTrace {
    const trace = new RequestTrace(preferred, (given) => {
      const result = (given.outcome === 'failed' && this.#explainOwnEnd(peer)) || given
      const { protocol, queuedAtMs, startedAtMs = monotonicNow(), sentBytes, receivedBytes } = trace
      if (result.outcome !== 'cancelled') {
        const service = peer.forService([protocol])
        service.health = toHealth(service.health, result, trace)
      }
      const create = (): NodeEvent => ({
        type: 'request',
        ...describe(peer, startedAtMs),
        service: serviceOf(protocol),
        protocol,
        queuedMs: Math.round(startedAtMs - queuedAtMs),
        sentBytes,
        receivedBytes,
        ...result
      })
      this.#emit(peer, create, contentTopics)
    })
    return trace
  }

  /** Tells why this side has stopped using a node, if it has. What breaks because of that is no fault of its own. */
  #explainOwnEnd({ refusal }: Peer): NodeResult | undefined {
    if (hasErrorCode(refusal, 'ERR_CLUSTER_MISMATCH')) {
      return fromFailure(refusal)
    }
    const { signal, libp2p } = this.#init
    const isStopped = signal.aborted || libp2p.status === 'stopping' || libp2p.status === 'stopped'
    return refusal !== undefined || isStopped ? { outcome: 'cancelled' } : undefined
  }

  /** libp2p does not say which side has closed a connection. */
  #explainClose(peer: Peer, connection: Connection, error: Error | undefined): NodeResult {
    const own = this.#explainOwnEnd(peer)
    if (own?.outcome === 'failed') {
      return own
    }
    const isSpare = peer.connectionIn(this.#init.libp2p) !== undefined
    if (own !== undefined || isSpare || hooksOf(connection).isReplaced === true) {
      return { outcome: 'ok' }
    }
    return fromFailure(
      hasErrorCode(error, 'ERR_TIMEOUT')
        ? error
        : (peer.drops.error ?? new ConnectionError('the connection was lost'))
    )
  }

  /** Makes an event only if somebody reads it. A node without a usable address has none: its name is the app's raw input. */
  #emit(peer: Peer, create: () => NodeEvent, contentTopics?: readonly string[]): void {
    const { libp2p, log, onEvent } = this.#init
    if ((log ?? onEvent) !== undefined && peer.multiaddrs.length > 0) {
      const event = create()
      // Later, so that a listener may call the light node.
      queueMicrotask(() => {
        const isConnected = peer.connectionIn(libp2p) !== undefined
        log?.read(event, { peer, isConnected, contentTopics })
        reportAsync(() => onEvent?.(event))
      })
    }
  }
}

function describe(peer: Peer, sinceMs: number): Omit<BaseNodeEvent, keyof NodeResult> {
  const durationMs = Math.round(monotonicNow() - sinceMs)
  return {
    peerId: hidePaths(peer.peerId),
    address: hidePaths(peer.address),
    startedAtMs: wallNow() - durationMs,
    durationMs
  }
}

/** The newest duration counts as much as all earlier ones together. */
function toHealth(
  before: ServiceHealth | undefined,
  result: NodeResult,
  { startedAtMs }: RequestTrace
): ServiceHealth {
  const earlierMs = before?.recentDurationMs
  const ms = startedAtMs === undefined ? earlierMs : monotonicNow() - startedAtMs
  return {
    ...result,
    endedAtMs: wallNow(),
    ...(ms !== undefined && { recentDurationMs: Math.round((ms + (earlierMs ?? ms)) / 2) })
  }
}
