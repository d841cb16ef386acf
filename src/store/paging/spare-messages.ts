import type { StoredMessage } from '../../base/message/message.ts'
import type { Criteria } from '../model/criteria.ts'
import type { Place } from '../model/place.ts'

/** For each end of a page, while nothing is known about its neighbours. */
const SPARE_MESSAGES = 5

/** At a node with a strict order, one message shows that history goes on. The other makes up for an entry that is rejected. */
const STRICT_SPARE_MESSAGES = 2

/**
 * Decides how many messages a request asks for beside its page. Some lie at the far end, to show that history goes on. Others lie at the
 * anchor: nodes are asked by time, so their answer starts with the anchor's own message and those that share its timestamp. The last page
 * shows how many of those there are. A wrong guess only costs another request.
 */
export class SpareMessages {
  /** Undefined if the pages say too little about their neighbours. */
  #topics: string | undefined
  #times: readonly bigint[] = []
  #isRegular = true

  /** Returns what a call starts with: this object if the call goes on with the same topics, and otherwise a new one. */
  forCall({ pubsubTopic, contentTopics, timeEnd }: Criteria, hasStrategy: boolean): SpareMessages {
    // Messages at `timeEnd` can use up the spare ones, and a strategy makes requests of its own.
    const isPlain = timeEnd === undefined && !hasStrategy
    const topics = isPlain ? JSON.stringify([pubsubTopic, contentTopics]) : undefined
    const spare = topics === this.#topics ? this : new SpareMessages()
    spare.#topics = topics
    return spare
  }

  /** @param isRegular - whether the node has a strict order, and no entry was rejected. If not, the guessing ends */
  remember(messages: readonly StoredMessage[], isRegular: boolean): void {
    this.#isRegular &&= isRegular && this.#topics !== undefined
    this.#times = this.#isRegular ? messages.map(({ timestamp = 0n }) => timestamp) : []
  }

  countAt(place: Place | undefined, forward: boolean): number {
    if (place === undefined) {
      return SPARE_MESSAGES
    }
    const { timestamp } = place
    const distances = this.#times.map((time) => (forward ? timestamp - time : time - timestamp))
    // Some nodes include the end of a time range, which is one nanosecond behind the place.
    const repeated = distances.filter((distance) => distance === 0n || distance === 1n).length
    const isKnown = distances.includes(0n) && distances.some((distance) => distance > 1n)
    return Math.min(isKnown ? repeated + STRICT_SPARE_MESSAGES : Infinity, 2 * SPARE_MESSAGES)
  }
}
