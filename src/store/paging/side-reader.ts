import type { StoredMessage } from '../../base/message/message.ts'
import { compareMessages } from '../../base/message/order.ts'
import type { MissingNode } from '../../base/peers/read-policy.ts'
import type { Criteria } from '../model/criteria.ts'
import type { MessagePage, RejectedEntry } from '../model/page.ts'
import { type Place, placeAt } from '../model/place.ts'
import type { StoreProtocol } from '../model/protocol-version.ts'
import { findVersion } from '../session/session.ts'
import { MAX_TIME } from '../walk/request.ts'
import type { Run } from './kept-messages.ts'
import type { Scroll } from './scroll.ts'

export interface SideReaderInit {
  /** Undefined for the end of history. */
  readonly target: { readonly place: Place } | undefined
  readonly criteria: Criteria
  readonly protocols: readonly StoreProtocol[]
  readonly scroll: Scroll
  /** Whether a request may also ask for the pages before this one. */
  readonly readsAhead: boolean
  readonly walk: (
    criteria: Criteria,
    forward: boolean,
    pageLimit: number
  ) => AsyncIterable<MessagePage>
}

/** Reads the messages on each side of a place, and notes what the answers lack. */
export class SideReader {
  readonly rejected: RejectedEntry[] = []
  readonly missing: MissingNode[]
  isUnverifiable = false
  /** True if a node that was missing has answered later. */
  isNodeBack = false
  /** True while all answers have had a strict order. */
  isStrict = true
  /** True if there is a message on the side that hasn't been read. */
  knowsOtherSide: boolean
  readonly #init: SideReaderInit
  readonly #kept: readonly StoredMessage[]

  /** @param run - the messages that directly precede the place */
  constructor(init: SideReaderInit, run: Run | undefined) {
    this.#init = init
    this.#kept = run?.messages ?? []
    this.missing = [...(run?.missing ?? [])]
    this.knowsOtherSide = this.#kept.length > 0
  }

  /** Returns the nearest messages on one side, nearest first: `count` of them, and more if history goes on. */
  async read(forward: boolean, count: number): Promise<StoredMessage[]> {
    const { target, criteria, protocols, scroll, readsAhead, walk } = this.#init
    const sign = forward ? 1 : -1
    const found = forward ? [] : [...this.#kept]
    if (found.length > count) {
      return found
    }
    const oldestKept = found.at(-1)
    const from = oldestKept ? placeAt(oldestKept, 0) : target?.place
    const range = from ? toRange(criteria, from, forward) : criteria
    const pageLimit = scroll.chooseLimit({ from, forward, count, readsAhead })
    for await (const page of range ? walk(range, forward, pageLimit) : []) {
      const version = findVersion(protocols, page.protocol)
      this.#note(page, version)
      const added = this.#select(page, version, from, forward)
      found.push(...added)
      found.sort((a, b) => compareMessages(a, b) * sign).splice(count + pageLimit)
      if (found.length > count && hasPassed(found[count - 1], added.at(-1), version, sign)) {
        break
      }
      this.isUnverifiable ||= page.completeness === 'unverifiable'
    }
    return found
  }

  #note(page: MessagePage, version: StoreProtocol | undefined): void {
    this.isStrict &&= version?.strictOrder === true
    this.isUnverifiable ||= page.isUnverifiable === true
    this.isNodeBack ||= this.missing.length > 0 && page.missing === undefined
    this.rejected.push(...page.rejected)
    this.missing.push(...(page.missing ?? []))
  }

  /** Returns the messages of an answer that lie on the wanted side of `from`, in the direction of the walk. */
  #select(
    { messages }: MessagePage,
    version: StoreProtocol | undefined,
    from: Place | undefined,
    forward: boolean
  ): StoredMessage[] {
    const selected: StoredMessage[] = []
    for (const message of forward ? messages : messages.toReversed()) {
      if (!message.timestamp && version?.filtersByTime && !version.strictOrder) {
        // Such a node files it under its time of arrival, which it does not send.
        const { messageHash } = message
        this.rejected.push({ reason: 'foreign', messageHash, detail: 'it has no timestamp' })
      } else if (from && compareMessages(message, from) >= 0 !== forward) {
        this.knowsOtherSide = true
      } else {
        selected.push(message)
      }
    }
    return selected
  }
}

/** True if a node that has sent `latest` can't send a message nearer than `farthest`. Older versions order equal timestamps in another way. */
function hasPassed(
  farthest: StoredMessage | undefined,
  latest: StoredMessage | undefined,
  version: StoreProtocol | undefined,
  sign: number
): boolean {
  if (farthest === undefined || latest === undefined) {
    return farthest === undefined
  }
  return version?.strictOrder
    ? compareMessages(latest, farthest) * sign > 0
    : version?.filtersByTime === true && latest.timestamp !== farthest.timestamp
}

/**
 * Narrows criteria to one side of a place, including its timestamp. Undefined if nothing is left. Adds no bound before 1970, since older
 * nodes ignore those.
 */
function toRange(criteria: Criteria, { timestamp }: Place, forward: boolean): Criteria | undefined {
  let { timeStart, timeEnd } = criteria
  if (forward) {
    timeStart = timestamp > (timeStart ?? 0n) ? timestamp : timeStart
  } else {
    const end = timestamp > 0n ? timestamp + 1n : 2n
    timeEnd = end <= (timeEnd ?? MAX_TIME) ? end : timeEnd
  }
  return timeEnd === undefined || (timeStart ?? -MAX_TIME) < timeEnd
    ? { ...criteria, timeStart, timeEnd }
    : undefined
}
