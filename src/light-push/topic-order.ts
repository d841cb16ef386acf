import { MAX_AGE_MS, toDate } from '../lib/time.ts'
import type { Pace } from '../peers/pace.ts'

/** A timestamp that was reserved for a push is used only if this much time is left for the request, and for a proof. In milliseconds. */
const REQUEST_MS = 3_000
const PROOF_MS = 10_000

/** How many earlier pushes of its topic a small one may pass. If weak evidence is wrong, a few can still use their reserved timestamps. */
const MAX_PASSED = { strong: Infinity, weak: 4, none: 0 }

/** A push that no node has accepted yet. */
export interface PendingPush {
  readonly contentTopic: string
  readonly bytes: number
  readonly needsProof: boolean
  /** Makes the push choose a node again if it waits for one. */
  readonly wake: () => void
}

interface Stamp {
  readonly timestamp: bigint
  /** False while it is only reserved. */
  readonly isUsed: boolean
}

/**
 * Gives the pushes of each content topic their timestamps in the order of the calls, since history is sorted by timestamp.
 *
 * - A push that gets its turn before an earlier one reserves a timestamp for that one first.
 * - If a push needs a new timestamp, the pushes after it lose theirs.
 * - A reserved timestamp expires like any other. So a push passes an earlier one only if a node refuses that one for its size, and under a
 *   rate limit they start in order, each at the node that is ready first.
 */
export class TopicOrder {
  /** In the order of the calls. The pushes that have a timestamp come first. */
  readonly #topics = new Map<string, Map<PendingPush, Stamp | undefined>>()
  /** The node at which each push waits or is being sent. */
  readonly #nodes = new Map<PendingPush, { readonly pace: Pace; readonly isWaiting: boolean }>()

  add(push: PendingPush): void {
    this.#topics.set(push.contentTopic, this.#topicOf(push).set(push, undefined))
  }

  delete(push: PendingPush): void {
    const topic = this.#topicOf(push)
    if (topic.delete(push) && topic.size === 0) {
      this.#topics.delete(push.contentTopic)
    }
    this.moveTo(push, undefined)
  }

  /** Records that a push waits at a node, has got its turn there, or is at no node. */
  moveTo(push: PendingPush, pace: Pace | undefined, isWaiting = false): void {
    const topic = this.#topicOf(push)
    const before = this.#nodes.get(push)
    if (pace !== undefined && topic.has(push)) {
      this.#nodes.set(push, { pace, isWaiting })
    } else {
      this.#nodes.delete(push)
    }
    if (pace?.isLimited && !isWaiting) {
      // Another node may now be ready sooner.
      this.#nodes.forEach((at, other) => at.isWaiting && topic.has(other) && other.wake())
    }
    if (before !== undefined) {
      new Set(Array.from(this.#nodes.values(), (at) => at.pace)).forEach((one) => one.admit())
    }
  }

  /** True while an earlier push of the topic waits for a rate limit, or is on its way to a node that is likely to refuse it. */
  isHeld(push: PendingPush, pace: Pace): boolean {
    const topic = this.#topicOf(push)
    for (const earlier of topic.has(push) ? topic.keys() : []) {
      if (earlier === push) {
        break
      }
      const at = this.#nodes.get(earlier)
      if (at === undefined) {
        continue
      }
      const isDelayed = at.isWaiting ? at.pace.isLimited || pace.isLimited : at.pace.isPausing
      // Size is no reason to overtake one that is small too. At one node, the queue sees to that.
      const isSmallElsewhere = at.pace !== pace && at.pace.sizeLimit.letsPass(earlier.bytes)
      if (isDelayed && (isSmallElsewhere || !this.mayPass(push, at.pace))) {
        return true
      }
    }
    return false
  }

  /** True if a push need not wait while a node refuses larger ones. */
  mayPass(push: PendingPush, { sizeLimit }: Pace): boolean {
    if (!sizeLimit.letsPass(push.bytes)) {
      return false
    }
    let left = MAX_PASSED[sizeLimit.evidence]
    const topic = this.#topicOf(push)
    if (!topic.has(push) || (left === Infinity && !push.needsProof)) {
      return true
    }
    for (const [earlier, stamp] of topic) {
      if (earlier === push) {
        // After a refusal it waits for its turn, since a message with a proof gets a new timestamp only once.
        return !push.needsProof || stamp?.isUsed !== true
      }
      // Proofs take too long for reserved timestamps to keep the order.
      const isProvedLater = push.needsProof && stamp?.isUsed !== true
      if (isProvedLater || (!sizeLimit.letsPass(earlier.bytes) && --left < 0)) {
        return false
      }
    }
    return true
  }

  /** True if the timestamp that a push has used may now sort before that of an earlier push. */
  isOutdated(push: PendingPush): boolean {
    const topic = this.#topicOf(push)
    return topic.has(push) && topic.get(push)?.isUsed !== true
  }

  /** Returns a timestamp for a push that is about to be sent, and another one each time. */
  stamp(
    push: PendingPush,
    { bytesPerMs }: Pace,
    { now, createTimestamp }: { readonly now: () => number; readonly createTimestamp: () => bigint }
  ): bigint {
    const topic = this.#topicOf(push)
    const isGood = ({ bytes, needsProof }: PendingPush, { timestamp, isUsed }: Stamp): boolean => {
      const neededMs = isUsed ? 0 : REQUEST_MS + bytes / bytesPerMs + (needsProof ? PROOF_MS : 0)
      return Math.abs(now() - toDate(timestamp).getTime()) + neededMs <= MAX_AGE_MS
    }
    let own: bigint | undefined
    let isRenewing = false
    for (const [other, stamp] of topic.has(push) ? topic : []) {
      if (own === undefined) {
        isRenewing ||= !stamp || !isGood(other, stamp) || (other === push && stamp.isUsed)
        const next = stamp && !isRenewing ? stamp : { timestamp: createTimestamp(), isUsed: false }
        topic.set(other, other === push ? { ...next, isUsed: true } : next)
        own = other === push ? next.timestamp : undefined
      } else if (isRenewing && stamp !== undefined) {
        topic.set(other, undefined)
      } else {
        break
      }
    }
    return own ?? createTimestamp()
  }

  #topicOf({ contentTopic }: PendingPush): Map<PendingPush, Stamp | undefined> {
    return this.#topics.get(contentTopic) ?? new Map<PendingPush, Stamp | undefined>()
  }
}
