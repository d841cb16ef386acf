// Finds what polls miss: messages in the parts of history that were read without a node, and late or removed ones among the newest.

import { monotonicNow } from '../../base/lib/async/clock.ts'
import { toHex } from '../../base/lib/bytes.ts'
import { isWithin, later, type TimeRange } from '../../base/lib/ranges.ts'
import { isNodeError } from '../../base/lib/verdict.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { type FollowNodes, SLOW_MS } from './follow-nodes.ts'
import type { FollowRequests } from './follow-requests.ts'
import type { FollowSchedule } from './follow-schedule.ts'
import type { FollowWindow } from './follow-window.ts'
import type { Doubt, Ledger } from './ledger.ts'

/** A message that has arrived this recently stays, since the other stores may not have it yet. */
const FRESH_MS = 30_000

/** As many hashes as one request looks up. */
const BATCH = 99

/** A flapping connection causes a comparison at most this often. */
export const MIN_GAP_MS = 10_000

/** The reader that a comparison works for: a feed, or a plain call of `follow`. */
export interface Holder {
  readonly ledger: Ledger
  /** Returns the range of the newest messages, unless it needs no comparison. */
  findNewest(): TimeRange | undefined
  /**
   * Returns the time from which on the reader wants a node's messages, if a range starts at `from`.
   *
   * @param findLast - asks the node for the time of its last message before a time
   */
  findStart(from: bigint, findLast: FindLast, peer: ServicePeer): Promise<bigint>
  /** Returns false if the reader would rather read anew than fetch this many messages. */
  accepts?(count: number, range: TimeRange & Pick<Doubt, 'page'>): boolean
  /** Gets the hashes of the messages that are gone. A reader that lacks it takes nothing back. */
  drop?(keys: ReadonlySet<string>): void
}

export type FindLast = (before: bigint) => Promise<bigint | undefined>

export interface ComparisonInit {
  readonly holder: Holder
  readonly nodes: FollowNodes
  readonly requests: FollowRequests
  readonly window: FollowWindow
  readonly schedule: Pick<FollowSchedule, 'isBusy'>
  readonly onChange: () => void
}

/** What a node has listed. */
interface Listing {
  readonly range: TimeRange
  readonly keys: string[]
  /** True if the node has nothing else in the range, beyond doubt. */
  isComplete: boolean
  /** True if only a download of the range can bring the missing messages. */
  isLacking: boolean
}

type Batches<Result = void> = AsyncGenerator<readonly StoredMessage[], Result>

/** Compares a reader's messages with the nodes, by hash. It works in the background, so a slow node holds up no poll. */
export class Comparison {
  readonly #init: ComparisonInit
  readonly #batches = this.#run()
  #next: Promise<IteratorResult<readonly StoredMessage[]>> | undefined
  #waking = Promise.withResolvers<void>()

  constructor(init: ComparisonInit) {
    this.#init = init
    init.holder.ledger.onDoubt = () => this.#waking.resolve()
  }

  /** Starts what is due, and yields what is found until the pause between two polls is over. */
  async *during(pause: Promise<unknown>): Batches {
    const over = pause.then(() => undefined)
    over.catch(() => {}) // The app may be busy with a message when it rejects.
    this.#waking.resolve()
    for (;;) {
      const next = await Promise.race([(this.#next ??= this.#batches.next()), over])
      if (next === undefined) {
        return
      }
      this.#next = undefined
      yield next.value as readonly StoredMessage[]
    }
  }

  async *#run(): Batches {
    for (;;) {
      await this.#waking.promise
      this.#waking = Promise.withResolvers()
      const { holder, nodes, schedule } = this.#init
      for (const peer of nodes.findDue()) {
        yield* this.#ask(peer, this.#settle(peer))
      }
      const range = holder.ledger.takeComparison(schedule.isBusy) ? holder.findNewest() : undefined
      if (range !== undefined) {
        yield* this.#compareNewest(range)
      }
      yield [] // A promise that stays pending would keep each race in memory.
    }
  }

  /** Notes how some work at a node ends. Returns undefined if it fails. Polls report an outage, and end the call at a final error. */
  async *#ask<T>(peer: ServicePeer, work: Batches<T>): Batches<T | undefined> {
    const { holder, nodes, onChange } = this.#init
    try {
      const result = yield* work
      if (nodes.stateOf(peer).failures > 0) {
        holder.ledger.hurry(MIN_GAP_MS) // Nothing could be dropped while it was away.
      }
      nodes.noteComparison(peer)
      return result
    } catch (error) {
      if (isNodeError(error)) {
        nodes.noteComparison(peer, error)
      } else {
        holder.ledger.hurry(0) // The call has ended, and a feed's next one takes over.
      }
      return undefined
    } finally {
      nodes.update()
      onChange()
    }
  }

  /** Reads the parts of history that were read without a node. */
  async *#settle(peer: ServicePeer): Batches {
    const { holder, nodes, window } = this.#init
    const { ledger } = holder
    for (const doubt of nodes.doubtsOf(peer)) {
      const { next } = window
      const { range, isLacking } = yield* this.#compare(peer, doubt)
      if (isLacking) {
        yield* this.#download(peer, range)
      }
      ledger.hasGap ||= ledger.hasOverflowed && doubt.from < ledger.floor
      ledger.doubts = ledger.doubts.filter((one) => one !== doubt)
      if (doubt.page === undefined) {
        nodes.stateOf(peer).from = next
      }
    }
  }

  async *#compareNewest(newest: TimeRange): Batches {
    const { holder, nodes, window } = this.#init
    const { ledger } = holder
    const freshAtMs = monotonicNow() - FRESH_MS
    const unlisted = new Map([...ledger.held].filter(([, one]) => one.arrivedAtMs < freshAtMs))
    /** The range for which each node has given a list that is beyond doubt. */
    const verified = new Map<ServicePeer, TimeRange | undefined>()
    const witnesses = new Map(
      nodes.shards.map((one) => [one.pubsubTopic, nodes.findWitnesses(one)])
    )
    for (const peer of new Set([...witnesses.values()].flat())) {
      if (nodes.mayAsk(peer) && !nodes.stateOf(peer).isOld) {
        const listing = yield* this.#ask(peer, this.#compare(peer, newest))
        listing?.keys.forEach((key) => unlisted.delete(key))
        verified.set(peer, listing?.isComplete ? listing.range : undefined)
      }
    }
    const gone = [...unlisted].flatMap(([key, { timestamp, pubsubTopic }]) => {
      const peers = witnesses.get(pubsubTopic) ?? []
      const ranges = peers.map((peer) => verified.get(peer))
      const isGone = ranges.every((range) => range && isWithin(range, timestamp))
      return isGone && peers.some((peer) => nodes.isListed(peer)) ? key : []
    })
    if (holder.drop && gone.length > 0) {
      gone.forEach((key) => window.forget(key))
      holder.drop(new Set(gone))
      ledger.hurry(0) // Older messages are now among the newest.
      this.#init.onChange()
    }
  }

  async #limit(peer: ServicePeer, range: TimeRange): Promise<TimeRange> {
    const { holder, nodes, requests } = this.#init
    const findLast: FindLast = async (before) => {
      const times = nodes.split(peer).map((part) => requests.findLast(part, before, peer.peerId))
      nodes.stateOf(peer).askedAtMs = monotonicNow()
      const found = (await Promise.all(times)).flatMap(({ messages }) =>
        messages.map(({ timestamp = 0n }) => timestamp)
      )
      nodes.stateOf(peer).askedAtMs = Infinity
      return found.length > 0 ? found.reduce(later) : undefined
    }
    const from = await holder.findStart(range.from, findLast, peer)
    return { ...range, from: later(from, holder.ledger.floor) }
  }

  /** Lists a range, and fetches the messages that the reader lacks. */
  async *#compare(peer: ServicePeer, whole: TimeRange): Batches<Listing> {
    const { holder, nodes, requests, window } = this.#init
    const state = nodes.stateOf(peer)
    const range = await this.#limit(peer, whole)
    const listing: Listing = { range, keys: [], isComplete: true, isLacking: false }
    const missing: Uint8Array[] = []
    for (const part of range.from < range.to ? nodes.split(peer) : []) {
      state.askedAtMs = monotonicNow()
      for await (const page of requests.readAt(peer.peerId, 'list', part, range)) {
        if (state.askedAtMs < Infinity) {
          state.answerMs = monotonicNow() - Math.max(state.askedAtMs, peer.reachedAtMs)
          state.askedAtMs = Infinity
        }
        state.isOld = requests.isOld(page)
        if (state.isOld) {
          return { ...listing, isComplete: false, isLacking: true }
        }
        listing.isComplete &&= page.completeness !== 'unverifiable' && page.rejected.length === 0
        const hashes = page.messages.map(({ messageHash }) => messageHash)
        listing.keys.push(...hashes.map(toHex))
        missing.push(...hashes.filter((hash) => !window.has(toHex(hash))))
        if (holder.accepts?.(missing.length, range) === false) {
          return { ...listing, isComplete: false }
        }
      }
    }
    if (missing.length > 0 && state.answerMs > SLOW_MS && !('page' in range)) {
      this.#waking = Promise.withResolvers()
      await this.#waking.promise // The next poll gets the new ones sooner.
    }
    const fits = (one: StoredMessage): boolean =>
      isWithin(range, one.timestamp ?? 0n) && requests.hasTopicsOf(one)
    while (missing.length > 0) {
      const batch = missing.splice(0, BATCH).filter((hash) => !window.has(toHex(hash)))
      const found = await requests.lookUpAt(peer.peerId, batch)
      listing.isLacking ||= found.length < batch.length
      yield found.filter(fits)
    }
    return listing
  }

  async *#download(peer: ServicePeer, range: TimeRange): Batches {
    const { holder, nodes, requests, window } = this.#init
    let count = 0
    for (const part of nodes.split(peer)) {
      for await (const { messages } of requests.readAt(peer.peerId, 'download', part, range)) {
        count += messages.filter(({ messageHash }) => !window.has(toHex(messageHash))).length
        if (holder.accepts?.(count, range) === false) {
          return
        }
        yield messages
      }
    }
  }
}
