import type { ErrorCode } from '../../../errors.ts'

/**
 * How a dial, a connection or a request has ended.
 *
 * - `ok`: it worked. For a connection, the light node no longer needed it
 * - `refused`: the node answered with an error
 * - `failed`: no valid answer came, or the connection broke
 * - `overtaken`: it was given up, because a node that was asked later answered first
 * - `cancelled`: it was no longer needed, for example after an abort or `close()`
 *
 * For a request, `ok` only means that the node accepted it. If the client then finds something
 * wrong with the messages in the answer, it reports that to the `onProgress` of the call.
 */
export type NodeOutcome = 'ok' | 'refused' | 'failed' | 'overtaken' | 'cancelled'

/** An outcome and its cause. */
export interface NodeResult {
  readonly outcome: NodeOutcome
  /** The status code of the node's answer, if its protocol has one. */
  readonly statusCode?: number
  /** The library's error code. */
  readonly errorCode?: ErrorCode
  /** The cause in words, which may change between versions. It never repeats the node's own description. */
  readonly reason?: string
}

/** What every {@link NodeEvent} has. */
export interface BaseNodeEvent extends NodeResult {
  /** The service node's peer id, or its address as long as no peer id is known. */
  readonly peerId: string
  /**
   * The service node's first address, as a multiaddr even if you gave a URL. A path is replaced by
   * `…`, since it may be a secret.
   */
  readonly address: string
  /** When `durationMs` began, in milliseconds since the Unix epoch. */
  readonly startedAtMs: number
  /** How long the dial, the connection or the request has lasted, in milliseconds. */
  readonly durationMs: number
}

/** An attempt to connect to a node has ended (`dial`), or a connection has (`disconnect`). */
export interface NodeConnectionEvent extends BaseNodeEvent {
  readonly type: 'dial' | 'disconnect'
}

/**
 * A request to a node has ended. One call may make many: for its pages, its retries, and at other
 * nodes. A whole session of sync counts as one request.
 */
export interface NodeRequestEvent extends BaseNodeEvent {
  readonly type: 'request'
  /** `light-push`, `store`, `filter`, `sync`, or a protocol id. */
  readonly service: string
  /** The protocol id that was spoken, or the preferred one if nothing was sent. */
  readonly protocol: string
  /** How long it waited before `startedAtMs`, such as for other requests, a rate limit or the connection. In milliseconds. */
  readonly queuedMs: number
  /** The size of the request, without framing and encryption. For sync, both sizes count the comparison, and not the messages. */
  readonly sentBytes: number
  /** The size of the response, as far as it has arrived. */
  readonly receivedBytes: number
}

/**
 * Something has happened at a service node. Events are flat JSON, and hold no payload, key, content topic or path of a URL.
 * Later versions may add new kinds.
 */
export type NodeEvent = NodeConnectionEvent | NodeRequestEvent

/** How the last request for one service of a node has ended. Cancelled requests do not count. */
export interface ServiceHealth extends NodeResult {
  /** When it ended, in milliseconds since the Unix epoch. */
  readonly endedAtMs: number
  /** The average duration of the last few requests that were sent, in milliseconds. Undefined if none was sent. */
  readonly recentDurationMs?: number
}
