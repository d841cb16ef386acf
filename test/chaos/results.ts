import type { PushStatus } from 'waku-light/light-push'
import type { OutboxState } from 'waku-light/outbox'

/** Message hashes in hexadecimal. */
export type Hashes = ReadonlySet<string>

/** Hashes in each archive, by peer id of its node. */
export type Archives = ReadonlyMap<string, Hashes>

/** A message that a client tried to publish, whether it succeeded or not. */
export interface KnownMessage {
  /** Unique name of the message. */
  readonly name: string
  readonly contentTopic: string
  /** In nanoseconds. */
  readonly timestamp: bigint
  /** In hexadecimal. Store 2.0.0-beta4 orders messages with the same timestamp by it. */
  readonly digest: string
  readonly isEphemeral: boolean
}

/** Result of a push; `thrown` if it rejected, which it may only do if nothing was sent. */
export interface PushRecord {
  readonly name: string
  /** Undefined if the push failed before the message was hashed. */
  readonly hash?: string
  readonly status: PushStatus | 'thrown'
  readonly relayPeerCount?: number
  readonly stored?: boolean | 'unknown'
  /** The only node that was asked to confirm the message. */
  readonly storedAt?: string
}

/**
 * How a read of the history ended. `threw`: it failed, and was not resumed from its last position.
 */
export type WalkEnd = 'complete' | 'unverifiable' | 'threw' | 'left' | 'aborted'

/** A read of the history, including the parts after it was resumed. */
export interface WalkRecord {
  readonly name: string
  readonly contentTopics?: readonly string[]
  readonly timeStart?: bigint
  readonly timeEnd?: bigint
  readonly isForward: boolean
  /**
   * Expected order: by time, then by hash or digest if timestamps are equal. Undefined if late
   * messages may arrive out of order.
   */
  readonly order?: 'hash' | 'digest' | 'time'
  /** In order of delivery. */
  readonly delivered: readonly string[]
  /** What it delivered without a listed node before it was resumed. These may come again, and are not in `delivered`. */
  readonly repeatable?: readonly string[]
  readonly end: WalkEnd
  /** Contents of the archives before it started. */
  readonly held: Archives
  /** Nodes that delivered the whole range themselves, if known. */
  readonly completeSources: readonly string[]
  /** Limit on the number of messages. */
  readonly count?: number
  /** Number of times that it failed and was resumed. */
  readonly resumed: number
}

/** A lookup by hash: the hashes requested and found. */
export interface LookupRecord {
  readonly name: string
  /** The only node that was asked; undefined if any node could answer. */
  readonly peerId?: string
  readonly asked: readonly string[]
  readonly found: readonly string[]
  readonly held: Archives
}

/** Final state of an outbox entry. */
export interface EntryRecord {
  readonly name: string
  readonly state: OutboxState
  readonly isRestamped: boolean
  /** Every hash under which it may have been sent, with any timestamp. */
  readonly hashes: readonly string[]
  /** The hashes that the entry lists at the end. */
  readonly sent: readonly string[]
}

/** Counts events by name. */
export class Counts {
  readonly #counts = new Map<string, number>()

  add(name: string, count = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + count)
  }

  addAll(other: Counts): void {
    for (const [name, count] of other.#counts) {
      this.add(name, count)
    }
  }

  /** Returns the counts whose names start with a prefix. */
  list(prefix: string): [string, number][] {
    return [...this.#counts].filter(([name]) => name.startsWith(prefix))
  }
}

/** Records every result of a run, to compare with the archives at the end. */
export class Results {
  /** By hash. */
  readonly messages = new Map<string, KnownMessage>()
  readonly pushes: PushRecord[] = []
  readonly walks: WalkRecord[] = []
  readonly lookups: LookupRecord[] = []
  readonly entries: EntryRecord[] = []
  /**
   * Failures that need no comparison with the archives: a call that hangs, an unexpected error, a
   * socket left open.
   */
  readonly violations: string[] = []
  /** Other events, for the summary. */
  readonly counts = new Counts()
  /** True if a node was restarted. It misses the messages that were relayed while it was down. */
  hasRestarts = false
}
