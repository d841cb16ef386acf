import { Deadline } from '../../base/lib/async/deadline.ts'
import { DERIVED } from '../../base/lib/checks.ts'
import { causeOf, judge } from '../../base/lib/verdict.ts'
import { ANY_NODE } from '../../base/peers/read-policy.ts'
import { hasErrorCode, LimitExceededError } from '../../errors.ts'
import type { StoreProgress } from '../../store/model/page.ts'
import type { LookupOptions } from '../../store/options.ts'
import { type Part, sumBytes } from './parts.ts'
import { type Place, toPartsTopic } from './reference.ts'
import type { Transfer } from './transfer.ts'

/** How many bytes of other messages a transfer reads at most. Only nodes that cannot look up hashes send any. */
const MAX_JUNK_BYTES = 8_000_000

/** Asks one store node for parts, and calls `onFound` for each that it has. */
export type Ask = (
  parts: readonly Part[],
  options: LookupOptions,
  onFound: (part: Part) => void
) => Promise<void>

/** The end of a search. */
export interface Search {
  /** The parts that no node has among those that answered. */
  readonly missing: readonly Part[]
  /** Why other nodes could not be asked, if that may change. */
  readonly error?: unknown
  /** The answer of a node that refused to look, and so may have the parts. */
  readonly refusal?: Error | undefined
}

/** Looks for the parts of one file at all store nodes. */
export class Finder {
  readonly #transfer: Transfer
  readonly #contentTopic: string
  readonly #pubsubTopic: string | undefined
  #junkBytes = 0
  /** The node that had the last parts. Left to choose, the client asks a second node if a slow link delays the first, which doubles the traffic. */
  #peerId: string | undefined

  constructor(transfer: Transfer, place: Place) {
    this.#transfer = transfer
    this.#contentTopic = toPartsTopic(place)
    this.#pubsubTopic = place.pubsubTopic
  }

  /**
   * Asks one node after the other, until all parts are found or no node is left. Waits while none answers.
   *
   * @throws a failure that waiting does not cure, unless another node has answered
   */
  async find(parts: readonly Part[], ask: Ask): Promise<Search> {
    const missing = new Set(parts)
    const lacking = new Set<string>()
    for (let failures = 0; missing.size > 0;) {
      const peerId = lacking.size === 0 && failures === 0 ? this.#peerId : undefined
      try {
        if (!(await this.#askNext(missing, lacking, peerId, ask))) {
          break
        }
      } catch (thrown) {
        this.#transfer.signal.throwIfAborted()
        const error = causeOf(thrown)
        const isFatal = judge(error) === 'final' || this.#junkBytes > MAX_JUNK_BYTES
        const isLasting = judge(error) !== 'later'
        if (lacking.size > 0 && !isFatal) {
          return {
            missing: [...missing],
            ...(isLasting ? { refusal: toRefusal(error) } : { error })
          }
        }
        if (isFatal || (isLasting && peerId === undefined)) {
          throw error
        }
        this.#peerId = undefined
        await this.#transfer.pause(failures++, error)
      }
    }
    return { missing: [...missing] }
  }

  /**
   * Removes the parts that the best remaining node has from `missing`. If it has none, adds the node to `lacking`.
   *
   * @returns false if neither has changed
   */
  async #askNext(
    missing: Set<Part>,
    lacking: Set<string>,
    peerId: string | undefined,
    ask: Ask
  ): Promise<boolean> {
    const parts = [...missing]
    const times = parts.map(({ timestamp }) => timestamp).sort((a, b) => (a < b ? -1 : 1))
    const within = {
      contentTopics: [this.#contentTopic],
      pubsubTopic: this.#pubsubTopic,
      timeStart: times[0],
      timeEnd: (times.at(-1) ?? 0n) + 1n,
      [DERIVED]: true
    }
    const answered = new Set<string>()
    const flooded = new Deadline([this.#transfer.signal])
    // Two nodes may answer at once, and each part comes with a hash and its topics.
    let expectedBytes = 3 * sumBytes(parts)
    let failure: Error | undefined
    const onProgress = (event: StoreProgress): void => {
      if (event.type === 'store:peer-failed') {
        answered.delete(event.detail.peerId)
        failure = event.detail.error
      } else if (event.type === 'store:pause') {
        this.#transfer.reportPause(failure)
      } else if (event.type === 'store:page') {
        answered.add(event.detail.peerId)
        this.#junkBytes += Math.max(0, event.detail.bytes - expectedBytes)
        expectedBytes = Math.max(0, expectedBytes - event.detail.bytes)
        if (this.#junkBytes > MAX_JUNK_BYTES) {
          const message =
            'the download was stopped because the store returned too many unrelated messages'
          flooded.abort(new LimitExceededError(message, MAX_JUNK_BYTES))
        }
      }
    }
    const options = { within, peerId, exceptPeerIds: [...lacking], onProgress, policy: ANY_NODE }
    await flooded.run(({ signal }) =>
      ask(parts, { ...options, signal }, (part) => missing.delete(part))
    )
    if (missing.size < parts.length) {
      this.#peerId = [...answered].at(-1)
      return true
    }
    const known = lacking.size
    answered.forEach((peerId) => lacking.add(peerId))
    return lacking.size > known
  }
}

function toRefusal(error: unknown): Error | undefined {
  const errors = hasErrorCode(error, 'ERR_NO_USABLE_PEER')
    ? error.failures.map((one) => one.error)
    : [error]
  return errors.find((one) => hasErrorCode(one, 'ERR_REMOTE_STATUS'))
}
