/**
 * What is known about a message after a push.
 *
 * - `published`: a node accepted it and relayed it to at least one peer, or already had it.
 * - `failed`: it was not sent, or every node refused it. It can be sent again as a new message.
 * - `unknown`: it may have been sent. Only identical bytes may be sent again.
 */
export type PushStatus = 'published' | 'unknown' | 'failed'

/** Why an attempt ended as it did. */
export type PushReason =
  /** The node accepted the message. */
  | 'accepted'
  /** The node already had the message, probably from an earlier attempt. */
  | 'already-seen'
  /** The node has no relay peers, or relayed to none. It may hold the message itself. */
  | 'not-relayed'
  /** The node refused the message. */
  | 'refused'
  /** The node has too many requests. */
  | 'rate-limited'
  /** The request was sent, but there was no response, or none that can be understood. */
  | 'no-answer'
  /** The request was not sent. */
  | 'not-sent'

/** What the response of one node means for the message. */
export interface PushOutcome {
  readonly status: PushStatus
  readonly reason: PushReason
  /** Status code of the node. Undefined for light push 2, which has none. */
  readonly statusCode?: number | undefined
  /** The node's description of the status. */
  readonly statusDesc?: string | undefined
  /** Number of relay peers to which the node sent the message. Undefined if the node does not say. */
  readonly relayPeerCount?: number | undefined
}

/** One attempt to publish a message through one node. */
export interface PushAttempt extends PushOutcome {
  /** Peer id of the node, or its address if no peer id is known. */
  readonly peerId: string
  /** Protocol id. Undefined if nothing was sent. */
  readonly protocol?: string | undefined
  /** Start of the attempt, in milliseconds since the Unix epoch. */
  readonly startedAtMs: number
  readonly durationMs: number
  /** Why there was no response: an error of this package, or the reason of an abort. */
  readonly error?: AbortSignal['reason']
  /** Whether another attempt at this node can help. */
  readonly retryHelps: boolean
}

/** The hash, pubsub topic and timestamp of a message, which are fixed before it is sent. */
export interface PreparedMessage {
  /** 32 bytes. */
  readonly messageHash: Uint8Array<ArrayBuffer>
  readonly pubsubTopic: string
  /** Nanoseconds since the Unix epoch: the caller's timestamp, or the current time. */
  readonly timestamp: bigint
}

/**
 * The result of {@link LightPushClient.push}. The properties of {@link PreparedMessage} are missing if the push ended before it was its
 * turn at a node; in that case nothing was sent.
 */
export interface PushResult extends Partial<PreparedMessage> {
  readonly status: PushStatus
  /** With a codec: the `id` that readers see. It is missing if `messageHash` is. */
  readonly id?: string | undefined
  /** With a codec: the message's `anchor`, for linking to it. It is missing if `messageHash` is. */
  readonly anchor?: string | undefined
  /**
   * With `confirm: 'stored'`: whether a store node has the message. `false` if it was missing in every look-up, `'unknown'` if
   * one of them failed or there was no time for them.
   */
  readonly stored?: boolean | 'unknown' | undefined
  /** The largest number of relay peers that a node reported. */
  readonly relayPeerCount?: number | undefined
  /** All attempts in the order in which they ended. */
  readonly attempts: readonly PushAttempt[]
  /**
   * Why the message was not published: the push timed out, was aborted, found no usable node, its message became too old to be stored,
   * or a node's answer. A published message has one if the push ended early, if the link was so slow that stores may drop it, or if a node
   * says that it will not store the message because of its timestamp (`ERR_NOT_STORED`).
   *
   * It is an `Error`, unless you abort the push with a reason that is none.
   */
  readonly error?: AbortSignal['reason']
  /** The likely cause of a refusal, if the node's own text does not name it. */
  readonly hint?: string | undefined
  /** If the quota of rate limit proofs is used up: when there is a new one, in milliseconds since the Unix epoch. */
  readonly waitingUntilMs?: number | undefined
}
