import { MAX_AGE_MS } from '../../base/lib/time.ts'
import { isWorking } from '../../base/peers/patience.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import type { Sender } from '../options.ts'
import type { ClockReport, NodeClock, Times } from '../queues/node-clock.ts'
import type { PushAttempt } from '../result.ts'
import { findReached } from './attempt.ts'
import type { AttemptLog } from './attempt-log.ts'
import { isStored } from './node-texts.ts'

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

  /** Returns the nodes that could give a second opinion, if one is needed and no other node has got the message yet. */
  findWitnesses(candidates: readonly ServicePeer[]): readonly ServicePeer[] {
    const log = this.#log
    const reached = log.ended.filter(
      ({ reason }) => reason !== 'not-sent' && reason !== 'rate-limited'
    )
    const hasOpinion = new Set(reached.map(({ peerId }) => peerId)).size > 1
    return hasOpinion || this.#isClockRight || this.#own.trustsOneNode
      ? []
      : candidates.filter((peer) => isWorking(peer) && !log.needsPause(peer))
  }

  /** Corrects the clock, unless a node disagrees or could still be asked. Returns true if a new timestamp would now be right. */
  conclude(candidates: readonly ServicePeer[]): boolean {
    const reports = [...this.#reports.values()]
    const [first] = reports
    if (first === undefined) {
      return false
    }
    const { ended } = this.#log
    const isRight = this.#isClockRight
    // A node that takes the message without a word may have stored it.
    const isDisputed =
      reports.some(({ offsetMs }) => Math.abs(offsetMs - first.offsetMs) > MAX_AGE_MS) ||
      findReached(ended).some((peerId) => !reports.some((report) => report.peerId === peerId))
    const isWrong = !isRight && !isDisputed && this.findWitnesses(candidates).length === 0
    if (isWrong) {
      this.#clock.adopt(first.offsetMs)
    } else if (!isRight && ended.some(isStored)) {
      this.#reports.forEach((_, peer) => peer.demote?.('lacking'))
    }
    this.#reports.clear()
    return isRight || isWrong
  }

  /** True if the message was only late, or another push has corrected the clock by now. */
  get #isClockRight(): boolean {
    const { now } = this.#clock.or(this.#own)
    return [...this.#reports.values()].some((report) => this.#clock.agrees(report, now))
  }
}
