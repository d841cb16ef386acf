import { RESUME_DEFAULTS } from '../../../../src/extras/resume/options.ts'
import { parse } from '../related-texts.ts'
import { MINUTE } from '../simulated-world.ts'
import type { Post, Room } from './room.ts'
import type { User, Visit } from './user.ts'

/** A message may reach the nodes a little after the time that it bears, so the last minute before `checkedUntil` is open. */
const OPEN_MS = MINUTE
/** A reader has a message that reached her only node late within this time, or within {@link OPENING_MS} of an opening. */
export const HEALING_MS = 7 * MINUTE
const OPENING_MS = MINUTE

/** Whether the nodes have had a message for so long that a reader who has asked for its time must have it. */
function isDue({ time }: Room, user: User, post: Post): boolean {
  const { hinderedAtMs, arrivedAtMs } = user
  const isFreshVisit = arrivedAtMs > post.storedAtMs && hinderedAtMs <= arrivedAtMs
  const dueMs = isFreshVisit
    ? arrivedAtMs + OPENING_MS
    : Math.max(hinderedAtMs, post.storedAtMs) + HEALING_MS
  const isWatched = isFreshVisit || dueMs < post.lastMs + RESUME_DEFAULTS.lateArrivalMs
  return !post.isHealed || (isWatched && dueMs <= time.nowMs)
}

/** Whether a list has a place for a message. A related one needs its target, and only the author may edit or delete that. */
function hasPlace({ channel, features }: Visit, { text }: Post): boolean {
  const { author, kind, target } = parse(text)
  return (
    kind === undefined ||
    features === 'none' ||
    channel.messages.some(
      ({ id, data, isDeleted, mayLackRelated }) =>
        id === target &&
        !isDeleted &&
        !mayLackRelated &&
        (kind === 'likes' || features === 'about' || parse(data).author === author)
    )
  )
}

/** Compares the lists of the readers with what the nodes have. */
export class ReadingRules {
  readonly #room: Room
  /** Each rule is reported once for a user. */
  readonly #reported = new Set<string>()

  constructor(room: Room) {
    this.#room = room
  }

  /** Call it while the tab has no task to run. */
  check(visit: Visit): void {
    const { user, account, channel } = visit
    const room = this.#room
    const { messages, status } = channel
    const checkedMs = status.checkedUntil?.getTime()
    if (status.completeSince !== undefined) {
      account.firstCheckMs ??= room.time.nowMs
    }
    if (checkedMs === undefined) {
      return
    }
    const { firstCheckMs = Infinity } = account
    const listed = new Set(
      messages.flatMap((one) => [one, ...(one.related ?? [])]).map(({ data }) => data)
    )
    // A message that waits to be sent is listed last, whatever its time. A placeholder does not say whether it waits.
    const times = messages
      .filter((one) => one.status !== 'sending' && !(one.isDeleted && one.isOwn))
      .map(({ sentAt }) => sentAt.getTime())
    const [fromMs, toMs] = [Math.min(...times), Math.max(...times)]
    const isInGap = ({ firstMs, lastMs }: Post): boolean =>
      status.gaps.some(({ from, to }) => from.getTime() <= lastMs && firstMs <= to.getTime())
    const isPushedOut = ({ firstMs }: Post): boolean =>
      room.network.published.filter(
        ({ timestamp = 0n }) => timestamp >= BigInt(firstMs) * 1_000_000n
      ).length >= room.maxMessages
    const report = (rule: string, post: Post): void => {
      if (!this.#reported.has(user.name + rule)) {
        this.#reported.add(user.name + rule)
        const list = messages.map(
          ({ data, sentAt, status = '' }) => `${data}@${room.toClock(sentAt.getTime())}${status}`
        )
        const gaps = status.gaps.map(
          ({ from, to }) => `${room.toClock(from.getTime())}-${room.toClock(to.getTime())}`
        )
        room.note(
          `${user.name} lists ${list.join()}; gaps: ${gaps.join()}; complete from ${room.toClock(status.completeSince?.getTime() ?? Number.NaN)} to ${room.toClock(checkedMs)}`
        )
        const how = account.received.has(post.text) ? 'does not list' : 'has never received'
        room.problem(rule, `${user.name} ${how} ${post.text} of ${room.toClock(post.firstMs)}`)
      }
    }
    for (const post of room.posts) {
      if (post.isHealed && post.firstMs > fromMs && isDue(room, user, post)) {
        room.reached.add('a healed hole')
      }
      if (
        listed.has(post.text) ||
        post.lastMs > checkedMs - OPEN_MS ||
        isInGap(post) ||
        room.ledger.mayBeGone(post.text, account) ||
        !isDue(room, user, post)
      ) {
        continue
      }
      if (post.firstMs > fromMs && (post.isHealed || post.lastMs < toMs) && hasPlace(visit, post)) {
        report(post.isHealed ? 'healed-hole' : 'silent-gap', post)
      } else if (
        post.firstMs > firstCheckMs &&
        !account.received.has(post.text) &&
        !isPushedOut(post)
      ) {
        report(post.isHealed ? 'healed-hole' : 'missed-while-away', post)
      }
    }
  }
}
