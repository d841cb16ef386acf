import type { ErrorCode } from '../../../errors.ts'

/**
 * The outcome of a dial, a connection or a request.
 *
 * - `ok`: it succeeded. A connection counts as `ok` if it ended because the light node no longer
 *   needed it.
 * - `refused`: the service node responded with an error.
 * - `failed`: there was no valid response, or the connection broke.
 * - `overtaken`: it was abandoned because a node that was contacted later responded first.
 * - `cancelled`: it was no longer needed, for example after an abort or `close()`.
 *
 * For a request, `ok` only means that the service node accepted it. If the client then finds a
 * problem with the messages in the response, it reports that to the call's `onProgress`.
 */
export type NodeOutcome = 'ok' | 'refused' | 'failed' | 'overtaken' | 'cancelled'

/** The outcome of a dial, connection or request, along with its cause. */
export interface NodeResult {
  readonly outcome: NodeOutcome
  /** The status code of the service node's response, if the protocol has status codes. */
  readonly statusCode?: number
  /**
   * The `code` of the waku-light error that describes the failure or refusal, such as
   * `ERR_REMOTE_STATUS`.
   */
  readonly errorCode?: ErrorCode
  /**
   * A human-readable cause, whose wording may change between versions. It never includes the
   * service node's own description.
   */
  readonly reason?: string
}

/** The fields that all {@link NodeEvent} types share. */
export interface BaseNodeEvent extends NodeResult {
  /** The service node's peer id, or its address if the peer id isn't known yet. */
  readonly peerId: string
  /**
   * The service node's first address, as a multiaddr even if you passed a URL. Any path is replaced
   * with `…`, because it may contain a secret.
   */
  readonly address: string
  /**
   * When the dial, connection or request started, in milliseconds since the Unix epoch.
   * `durationMs` is measured from this time.
   */
  readonly startedAtMs: number
  /** The duration of the dial, connection or request, in milliseconds. */
  readonly durationMs: number
}

/**
 * Reports that a connection attempt has finished (`dial`), or that a connection has closed
 * (`disconnect`).
 */
export interface NodeConnectionEvent extends BaseNodeEvent {
  readonly type: 'dial' | 'disconnect'
}

/**
 * Reports that a request to a service node has finished. A single call can make many requests
 * because of paging, retries and failover. An entire sync session counts as one request.
 */
export interface NodeRequestEvent extends BaseNodeEvent {
  readonly type: 'request'
  /** The service that was requested: `light-push`, `store`, `filter`, `sync`, or a protocol id. */
  readonly service: string
  /** The id of the protocol that was used, or of the preferred protocol if nothing was sent. */
  readonly protocol: string
  /**
   * How long the request waited before `startedAtMs`, in milliseconds. A request may have to wait
   * for other requests, a rate limit or the connection.
   */
  readonly queuedMs: number
  /**
   * The size of the request, excluding framing and encryption. For a sync session, `sentBytes` and
   * `receivedBytes` count only the traffic for working out which messages each side is missing, not
   * the messages that are then transferred.
   */
  readonly sentBytes: number
  /** The number of response bytes that were received. */
  readonly receivedBytes: number
}

/**
 * An event about a dial, connection or request to a service node. Events are flat JSON objects, and
 * never contain payloads, keys, content topics or URL paths. Later versions may add new event
 * types.
 */
export type NodeEvent = NodeConnectionEvent | NodeRequestEvent

/** The outcome of the latest request to one of a node's services, ignoring cancelled requests. */
export interface ServiceHealth extends NodeResult {
  /** The time at which the request finished, in milliseconds since the Unix epoch. */
  readonly endedAtMs: number
  /**
   * The average duration of the last few requests that were sent, in milliseconds. Undefined if no
   * request has been sent.
   */
  readonly recentDurationMs?: number
}
