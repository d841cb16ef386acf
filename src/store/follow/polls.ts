import { monotonicNow } from '../../base/lib/async/clock.ts'
import { earlier, later } from '../../base/lib/ranges.ts'
import type { Completeness } from '../model/protocol-version.ts'
import type { FollowNews } from './follow-news.ts'
import type { Answers, FollowNodes } from './follow-nodes.ts'
import type { Delivery, FollowReader } from './follow-reader.ts'
import type { FollowRequests } from './follow-requests.ts'
import { type FollowSchedule, type QueryKind, toRestMs } from './follow-schedule.ts'
import type { FollowWindow, Settled } from './follow-window.ts'

/** If reading the whole window takes this long, the link or the app can hardly keep up with the topic. */
const SLOW_MS = 20_000
/** Catching up in steps goes on while each step is this much shorter than the one before. */
const MIN_GAIN_MS = 1_000

interface PollsInit {
  readonly reader: FollowReader
  readonly requests: FollowRequests
  readonly window: FollowWindow
  readonly news: FollowNews
  readonly schedule: FollowSchedule
  readonly nodes: FollowNodes
}

/** Runs the queries of `follow`, each at the node whose turn it is. */
export class Polls {
  readonly #init: PollsInit
  #settled: Settled
  #wasSlow = false

  constructor(init: PollsInit) {
    this.#init = init
    this.#settled = init.window.findSettled(-Infinity)
  }

  /** How long the whole window need not be read. */
  get restMs(): number {
    return toRestMs(this.#settled)
  }

  async *read(kind: QueryKind, signal: AbortSignal): Delivery<Completeness> {
    const { reader, requests, window, news, nodes } = this.#init
    const askedAtMs = monotonicNow()
    const turn = nodes.takeTurn(kind)
    const owed = (turn && nodes.stateOf(turn).from) ?? window.start
    const from = later(window.floor, earlier(owed, window.start))
    const { next } = window
    requests.beginPoll(turn?.peerId)
    const completeness = yield* kind === 'news'
      ? this.#readNews()
      : kind === 'whole'
        ? this.#readWhole(from)
        : reader.read({ from: this.#settled.until, between: this.#between })
    if (kind !== 'news') {
      this.#settled = window.findSettled(askedAtMs)
    } else if (news.isLacking) {
      nodes.noteLack()
    }
    await nodes.connect(signal) // Only now, so that an outage has the error of a query.
    const whole = { from, start: window.start, next: later(next, window.start) }
    nodes.notePoll(turn, requests.answers as Answers, kind === 'whole' ? whole : undefined)
    return completeness
  }

  #readNews(): Delivery<Completeness> {
    return this.#init.reader.read({ from: this.#init.news.beginQuery() })
  }

  readonly #between = (): Delivery<unknown> | [] =>
    this.#init.schedule.takeNews() ? this.#readNews() : []

  /**
   * What is read before the horizon has passed it must be read again. A link that can carry the topic once, but not twice, would fall
   * further and further behind. So after a slow reading, we first catch up with the horizon in steps, and read all that only once.
   */
  async *#readWhole(from: bigint): Delivery<Completeness> {
    const { window } = this.#init
    const beganAtMs = monotonicNow()
    for (let lastMs = Infinity, isGaining = this.#wasSlow; isGaining && window.horizon > from;) {
      const [until, stepAtMs] = [window.horizon, monotonicNow()]
      yield* this.#check(from, until)
      from = until
      isGaining = monotonicNow() - stepAtMs < lastMs - MIN_GAIN_MS
      lastMs = monotonicNow() - stepAtMs
    }
    const completeness = yield* this.#check(from)
    this.#wasSlow = monotonicNow() - beganAtMs > SLOW_MS
    return completeness
  }

  /** Reads on from the start of the window, or from the end of the last step, and moves the window. */
  #check(from: bigint, until?: bigint): Delivery<Completeness> {
    const { reader, window, nodes } = this.#init
    const { horizon } = window
    const onReached = (time: bigint | undefined): void => {
      window.advance(time, until ?? horizon)
      nodes.trim(window.start)
    }
    return reader.read({ from, until, between: this.#between, onReached })
  }
}
