import type { Logger } from '../../../options.ts'
import { type Cancel, every, monotonicNow } from '../../lib/async/clock.ts'
import { METADATA_PROTOCOL } from '../../wire/metadata.ts'
import type { BaseNodeEvent, NodeEvent, NodeResult } from '../model/node-event.ts'
import type { Peer } from '../model/peer.ts'

/** A request is slow after this long, plus the time for its bytes. A dial has more round trips. In milliseconds. */
const SLOW_REQUEST_MS = 2_000
const SLOW_DIAL_MS = 5_000
const SLOW_BYTES_PER_MS = 50

/**
 * How long a node must go without a failure until it works again, by the number of its recent recoveries. Under a rate limit,
 * successes and failures alternate for hours. In milliseconds.
 */
const CALM_MS = [0, 0, 60_000]
const MAX_CALM_MS = 600_000

/** Recoveries are forgotten after this long without a failure, in milliseconds. */
const FORGET_MS = 3_600_000

/** The most warnings about one outage. */
const MAX_CAUSES = 8

/** A network may list hundreds of dead nodes. Only this many that were found, but have never answered, get warnings. */
const MAX_STRANGERS = 5

/** The part of a node that all of its services need. */
const CONNECTION = 'connection'

/** The failures of one service of a node, or of its connection. */
interface Trouble {
  /** The causes that were logged since it last worked. Empty while it works. */
  readonly causes: Set<string>
  failures: number
  sinceMs: number
  failedAtMs: number
  recoveries: number
  /** The content topics of the last request with status 403, until the node accepts them. Others may have worked all along. */
  forbidden?: readonly string[] | undefined
}

/** What the log knows of an event, but does not write. */
export interface EventContext {
  readonly peer: Peer
  readonly isConnected: boolean
  readonly contentTopics?: readonly string[] | undefined
}

/** Writes each event to `debug`, a warning when a node starts to fail or fails in a new way, and a line when it works again. */
export class EventLog {
  readonly #logger: Logger
  readonly #troubles = new WeakMap<Peer, Map<string, Trouble>>()
  /** The troubles that have had a success, and end unless they fail again. */
  readonly #calming = new Map<Trouble, Cancel>()
  readonly #closing: AbortSignal
  #strangers = 0

  constructor(logger: Logger, closing: AbortSignal) {
    this.#logger = logger
    this.#closing = closing
    closing.addEventListener('abort', () => this.#calming.forEach((cancel) => cancel()))
  }

  read(event: NodeEvent, context: EventContext): void {
    const { peer, isConnected, contentTopics } = context
    this.#logger.debug(event.type, { ...event })
    if (isExpected(event)) {
      return
    }
    const { type, outcome, statusCode, reason = '' } = event
    const isAnswered = outcome === 'ok' || outcome === 'refused'
    const isService = type === 'request' && event.protocol !== METADATA_PROTOCOL
    const part = isService && (isAnswered || isConnected) ? event.service : CONNECTION
    if (isAnswered && !isSlow(event)) {
      this.#succeed(event, context, CONNECTION)
    }
    if (outcome === 'refused' || outcome === 'failed') {
      const cause = `${statusCode} ${reason.replace(/\d+ (ms|bytes)/g, '')}`
      if (this.#fail(peer, part, cause, statusCode === 403 ? contentTopics : undefined)) {
        this.#logger.warn('service node fails', { ...event })
      }
    } else if (isSlow(event)) {
      if (this.#fail(peer, part, 'slow')) {
        const waited = `the ${type} took ${event.durationMs} ms`
        this.#logger.warn('service node is slow', { ...event, reason: reason || waited })
      }
    } else if (outcome === 'ok') {
      this.#succeed(event, context, part)
    }
  }

  /** Warns while requests are still waiting, since a dead connection can look like a slow one for a minute. */
  readSilence(peer: Peer, silence: Omit<BaseNodeEvent, keyof NodeResult>): void {
    if (!this.#closing.aborted && this.#fail(peer, CONNECTION, 'silent')) {
      const reason = `nothing has arrived for ${silence.durationMs} ms; the connection is very slow or dead`
      this.#logger.warn('service node is silent', { ...silence, reason })
    }
  }

  /** Counts a failure. Returns true if it is news. */
  #fail(peer: Peer, part: string, cause: string, forbidden?: readonly string[]): boolean {
    const isStranger = peer.source !== undefined && !peer.hasAnswered
    if (isStranger && !this.#troubles.has(peer) && this.#strangers++ >= MAX_STRANGERS) {
      return false
    }
    const nowMs = monotonicNow()
    const troubles = this.#troubles.get(peer) ?? new Map<string, Trouble>()
    let trouble = troubles.get(part)
    if (trouble === undefined || trouble.causes.size === 0) {
      const recoveries = trouble && nowMs - trouble.failedAtMs < FORGET_MS ? trouble.recoveries : 0
      trouble = { causes: new Set(), failures: 0, sinceMs: nowMs, failedAtMs: nowMs, recoveries }
      this.#troubles.set(peer, troubles.set(part, trouble))
    }
    for (const affected of part === CONNECTION ? troubles.values() : [trouble]) {
      this.#stopCalming(affected)
    }
    trouble.forbidden = forbidden?.length ? forbidden : trouble.forbidden
    trouble.failures++
    trouble.failedAtMs = nowMs
    const isNews = !trouble.causes.has(cause) && trouble.causes.size < MAX_CAUSES
    if (isNews) {
      trouble.causes.add(cause)
    }
    return isNews
  }

  #succeed(
    { peerId, address }: NodeEvent,
    { peer, contentTopics }: EventContext,
    service: string
  ): void {
    const trouble = this.#troubles.get(peer)?.get(service)
    if (trouble === undefined || trouble.causes.size === 0 || this.#closing.aborted) {
      return
    }
    if (trouble.forbidden?.every((topic) => contentTopics?.includes(topic))) {
      trouble.forbidden = undefined
    }
    const { failures, sinceMs, failedAtMs, recoveries, forbidden } = trouble
    const recover = (): void => {
      this.#stopCalming(trouble)
      trouble.causes.clear()
      trouble.recoveries++
      const afterMs = Math.round(monotonicNow() - sinceMs)
      this.#logger.info('service node works again', { peerId, address, service, failures, afterMs })
    }
    const calmMs = forbidden ? MAX_CALM_MS : (CALM_MS[recoveries] ?? MAX_CALM_MS)
    const leftMs = failedAtMs + calmMs - monotonicNow()
    if (leftMs > 0) {
      this.#stopCalming(trouble)
      this.#calming.set(trouble, every(leftMs, recover)) // Unlike `after`, it lets a process exit.
    } else {
      recover()
    }
  }

  #stopCalming(trouble: Trouble): void {
    this.#calming.get(trouble)?.()
    this.#calming.delete(trouble)
  }
}

/** True if an event says nothing new about the node's health. */
function isExpected(event: NodeEvent): boolean {
  if (event.errorCode === 'ERR_CLUSTER_MISMATCH') {
    return true // The cluster has warned, and the node is not used again.
  }
  if (event.type !== 'request') {
    return event.type === 'disconnect' && event.outcome === 'ok'
  }
  // Nodes need not tell their cluster, and some forget their subscriptions every minute.
  return event.protocol === METADATA_PROTOCOL
    ? event.errorCode === 'ERR_UNSUPPORTED'
    : event.service === 'filter' && event.statusCode === 404
}

function isSlow(event: NodeEvent): boolean {
  if (event.outcome === 'overtaken') {
    return true
  }
  if (event.type !== 'request') {
    return event.durationMs > SLOW_DIAL_MS
  }
  const transferMs = (event.sentBytes + event.receivedBytes) / SLOW_BYTES_PER_MS
  // A session of sync has any number of round trips.
  return event.service !== 'sync' && event.durationMs > SLOW_REQUEST_MS + transferMs
}
