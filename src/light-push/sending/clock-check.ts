import { MAX_AGE_MS } from '../../base/lib/time.ts'
import { isWorking } from '../../base/peers/patience.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { isStored, readLeadMs } from '../node-texts.ts'
import type { Sender } from '../options.ts'
import type { ClockReport, NodeClock, Times } from '../queues/node-clock.ts'
import type { PushAttempt } from '../result.ts'
import { findReached } from './attempt.ts'
import type { AttemptLog } from './attempt-log.ts'

/** Finds out whose clock is wrong after a node has found a timestamp too far off: the device's, or that node's. */
export class ClockCheck {
  readonly #clock: NodeClock
  readonly #own: Times & Pick<Sender, 'trustsOneNode'>
  readonly #log: AttemptLog
  /** The reports about the current timestamp. */
  readonly #reports = new Map<ServicePeer, ClockReport>()

  /** @param own - the clock that the push uses unless it is corrected */
  constructor(clock: NodeClock, own: Times, log: AttemptLog) {
    this.#clock = clock
    this.#own = own
    this.#log = log
  }

  get isOpen(): boolean {
    return this.#reports.size > 0
  }

  hear(peer: ServicePeer, attempt: PushAttempt, timestamp: bigint): void {
    const report = this.#clock.hear(attempt, timestamp)
    if (report !== undefined) {
      this.#reports.set(peer, report)
    }
  }

  /** Returns the nodes to ask for another opinion. Once that is settled, only those that may have got the message still matter. */
  findWitnesses(candidates: readonly ServicePeer[]): readonly ServicePeer[] {
    const isSettled = this.#isClockRight || this.#own.trustsOneNode || this.#shared
    const mayAnswer = (peer: ServicePeer): boolean => {
      const last = this.#log.at(peer).at(-1)
      const mayRetry = last ? last.reason !== 'not-sent' : isWorking(peer)
      return isSettled ? last?.reason === 'no-answer' : mayRetry
    }
    return this.#isTaken ? [] : candidates.filter(mayAnswer)
  }

  /** Corrects the clock, unless a node disagrees or could still be asked. Returns true if a new timestamp would now be right. */
  conclude(candidates: readonly ServicePeer[]): boolean {
    if (!this.isOpen) {
      return false
    }
    const log = this.#log
    const [first, second] = this.#reports.values()
    const isAlone = !second && !log.next(this.findWitnesses(candidates), true)
    const isRight = this.#isClockRight
    const report = isRight || this.#isTaken ? undefined : (this.#shared ?? (isAlone && first))
    if (report) {
      this.#clock.adopt(report.offsetMs)
    } else if (!isRight && log.ended.some(isStored)) {
      this.#reports.forEach((_, peer) => peer.demote('lacking'))
    }
    this.#reports.clear()
    return isRight || Boolean(report)
  }

  /** A report that another one agrees with. */
  get #shared(): ClockReport | undefined {
    const reports = [...this.#reports.values()]
    return reports.find((one) =>
      reports.some((other) => other !== one && Math.abs(other.offsetMs - one.offsetMs) < MAX_AGE_MS)
    )
  }

  /** True if a node has taken the message without a word about its timestamp, and so may have stored it. */
  get #isTaken(): boolean {
    return findReached(this.#log.ended.filter((one) => readLeadMs(one) === undefined)).length > 0
  }

  /** True if the message was only late, or another push has corrected the clock by now. */
  get #isClockRight(): boolean {
    const { now } = this.#clock.or(this.#own)
    return [...this.#reports.values()].some((report) => this.#clock.agrees(report, now))
  }
}
