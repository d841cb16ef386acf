import type { PreparedMessage, PushReason } from '../../light-push/result.ts'

/**
 * The delivery state of an entry.
 *
 * - `queued`: waits to be sent. No node can have it.
 * - `sending`: may have been sent. The outbox is finding out, and sends it again if necessary.
 * - `published`: a service node accepted it. With `confirm: 'stored'`, the outbox still waits for a store node.
 * - `stored`: a store node has it. If many entries are waiting, they are looked up in batches, so this can come up to 4 s later.
 * - `unknown`: given up. It may have been sent.
 * - `failed`: given up. It was not sent.
 *
 * {@link isFinished} tells whether the outbox still works on it.
 */
export type OutboxState = 'queued' | 'sending' | 'published' | 'stored' | 'unknown' | 'failed'

/** Why an entry is in its state. */
export type OutboxReason =
  /** The result of the last push. */
  | PushReason
  /** The light push client refused the message as invalid or too large. */
  | 'invalid'
  /** A store node does not have the message, although it should by now; or a node has said that it will not store it. */
  | 'absent'
  /** No store node could confirm the message. */
  | 'unconfirmed'
  /**
   * The link took longer to send the message than the 20 s that stores allow. It is not sent again by itself. One late upload decides this
   * for an ordered message of over 60 kB. Other messages of 16 kB or more need two, because an outage may have held up the first.
   */
  | 'too-slow'
  /** The quota of rate limit proofs is used up until {@link OutboxEntry.waitingUntilMs}. Later ordered entries of the topic wait too. */
  | 'no-quota'
  /** The entry is older than `maxAgeMs`. */
  | 'too-old'
  /** The storage has lost the content of the entry. */
  | 'lost'

/** When an entry counts as delivered: once a node relayed it, or once a store node has it. */
export type OutboxConfirmation = 'published' | 'stored'

/** A message that may have been sent. Sending its content with a different timestamp or pubsub topic creates a second message. */
export interface SentMessage extends PreparedMessage {
  /** The rate limit proof; empty if there is none. */
  readonly proof: Uint8Array
  /**
   * What was subtracted from the device's clock for the timestamp, in milliseconds.
   *
   * @internal
   */
  readonly skewMs?: number | undefined
  /** Peer ids of the nodes that accepted the message. */
  readonly acceptedBy?: readonly string[] | undefined
  /** True if a store node has the message. */
  readonly isStored?: boolean | undefined
}

/**
 * What a message of a channel does to another one.
 *
 * @internal
 */
export interface Relation {
  readonly kind: 'edit' | 'deletion' | 'other'
  /** The id of the other message. */
  readonly target: string
  /** If that was cancelled before this one was written, the revision of its entry. */
  readonly afterRevision?: number
}

/** An entry of the outbox, without the content of its message. Immutable and structured-cloneable. */
export interface OutboxEntry {
  /** The id given to {@link Outbox.enqueue}, or a random one. */
  readonly id: string
  /** Position in the outbox, assigned by the storage. */
  readonly seq: number
  /** Increases with each change. */
  readonly revision: number
  readonly state: OutboxState
  readonly contentTopic: string
  /** As given by the caller. Without it, the topic is derived from the content topic on sending. */
  readonly pubsubTopic?: string | undefined
  readonly ephemeral: boolean
  readonly confirm: OutboxConfirmation
  readonly restamp: boolean
  /** False if it neither waits for other entries nor makes them wait. */
  readonly ordered?: boolean | undefined
  /** The {@link OutboxKey.name} of its key, if it has one. */
  readonly key?: string | undefined
  /** Size of the encoded message in bytes. */
  readonly sizeBytes: number
  /** Hash of the message without its timestamp, in hexadecimal. Detects another message under the same id. */
  readonly fingerprint: string
  /** When the entry was added or last retried by the app. Milliseconds since the Unix epoch, like every `…AtMs`. */
  readonly enqueuedAtMs: number
  /** True from a call of {@link Outbox.retry} until the message is sent again. */
  readonly isRetried?: boolean | undefined
  /** Number of pushes that may have left the page. */
  readonly attempts: number
  /** Every message that may have been sent for this entry, newest last. More than one only with `restamp` or after a retry. */
  readonly sent: readonly SentMessage[]
  readonly reason?: OutboxReason | undefined
  /** Status code of the service node, if it gave one. */
  readonly statusCode?: number | undefined
  /** Explanation of the service node, or the message of an error. */
  readonly detail?: string | undefined
  readonly nextAttemptAtMs?: number | undefined
  /** Set while the quota of rate limit proofs is used up: when there is a new one. */
  readonly waitingUntilMs?: number | undefined
  /** Set while the entry waits because the prover fails, or nodes refuse its proofs. `detail` says more. */
  readonly needsProof?: true | undefined
  /**
   * A channel has stopped the entry.
   *
   * @internal
   */
  readonly isCancelled?: true | undefined
  /** @internal */
  readonly relation?: Relation | undefined
  /**
   * The id of the last deletion that has held this entry back. It tells a sending tab that has not heard of that deletion yet.
   *
   * @internal
   */
  readonly heldBy?: string | undefined
  /** Set when the state is final. */
  readonly finishedAtMs?: number | undefined
}

/** A message to publish. The outbox sets its timestamp when it sends it. */
export interface OutboxMessage {
  /** `/{application}/{version}/{name}/{encoding}` */
  readonly contentTopic: string
  /** May be empty. */
  readonly payload: Uint8Array
  /** At most 64 bytes. Part of the message hash. */
  readonly meta?: Uint8Array | undefined
  /** Encryption of the payload; 0 means that Waku does not encrypt it. @default 0 */
  readonly version?: number | undefined
  /** Relays the message without storing it, so that it cannot be confirmed as stored. @default false */
  readonly ephemeral?: boolean | undefined
}

/** A change of an entry. */
export interface OutboxChange {
  readonly entry: OutboxEntry
  /** Undefined for a new entry. */
  readonly previousState: OutboxState | undefined
}

/** Tells whether the outbox has stopped working on an entry. */
export function isFinished(entry: OutboxEntry): boolean {
  return entry.finishedAtMs !== undefined
}

/** Tells whether the content of a finished entry is kept, because an app may want to send it again. */
export function isRetryable(entry: OutboxEntry): boolean {
  return isFinished(entry) && entry.state !== 'stored' && entry.reason !== undefined
}
