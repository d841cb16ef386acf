import { SECOND } from '../simulated-world.ts'
import type { Events } from './events.ts'
import type { Written } from './ledger.ts'
import type { Room } from './room.ts'
import type { User } from './user.ts'
import type { WithdrawalRules } from './withdrawal-rules.ts'
import type { WritingRules } from './writing-rules.ts'

type Verb = 'likes' | 'edits' | 'deletes' | 'cancel' | 'remove' | 'retry'
/** A step is about the post, or with `last` about the message that was sent last. */
type Step = Verb | `${Verb} last`

/** What an author does after she has sent a post. */
const SECOND_THOUGHTS: readonly (readonly Step[])[] = [
  ['deletes'],
  ['edits', 'deletes'],
  ['edits', 'deletes', 'retry'],
  ['likes', 'deletes'],
  ['edits', 'deletes', 'cancel last'],
  ['deletes', 'cancel last'],
  ['deletes', 'deletes', 'cancel last'],
  ['deletes', 'cancel'],
  ['edits', 'cancel'],
  ['edits', 'likes', 'cancel'],
  ['edits', 'likes', 'remove'],
  ['edits', 'cancel last'],
  ['likes', 'deletes last']
]

/** What users do in a room with reactions, edits and deletions. */
export class RelatedEvents {
  readonly #room: Room
  readonly #events: Events
  readonly #writing: WritingRules
  readonly #withdrawals: WithdrawalRules

  constructor(room: Room, events: Events, writing: WritingRules, withdrawals: WithdrawalRules) {
    this.#room = room
    this.#events = events
    this.#writing = writing
    this.#withdrawals = withdrawals
  }

  /** Sends a post and changes her mind, mostly while it cannot leave. Later, she may retry what has failed. */
  reconsider(user: User): void {
    const { random } = this.#room
    const events = this.#events
    const write = (): void => {
      const visit = random.pick(user.visits)
      if (visit !== undefined) {
        const post = this.#writing.send(visit)
        this.#follow(user, random.pick(SECOND_THOUGHTS), post, post)
      }
    }
    const offline = (): void => events.goOffline(user, write)
    random.pick([write, offline, offline, () => events.spoilPushes(user, write)])()
    const upset = random.pick([
      () => {},
      () => events.reload(user),
      () => events.fillDisk(user),
      () => this.leadElsewhere(user),
      () => this.#crashSoon(user)
    ])
    events.after(random.int(6 * SECOND), upset)
    events.after(random.pick([8, 25, 130]) * SECOND, () => {
      const visit = random.pick(user.visits)
      if (visit !== undefined && random.chance(0.7)) {
        this.#withdrawals.retry(visit)
      }
    })
  }

  /** Does something with a listed post. Edits and deletions of other people's posts must have no effect. */
  comment(user: User): void {
    const { random, ledger } = this.#room
    const post = ledger.get(random.pick(user.visits[0]?.channel.messages ?? [])?.data ?? '')
    if (post !== undefined && post.kind === undefined) {
      this.#act(user, random.pick(['likes', 'edits', 'deletes', 'remove'] as const), post)
    }
  }

  /** Opens the room once more, in any tab and with any options. */
  openAgain(user: User): void {
    const { random } = this.#room
    const visit = random.pick(user.visits)
    if (visit !== undefined) {
      user.open(random.pick([visit.tab, undefined]), random.pick(['all', 'about', 'none'] as const))
    }
  }

  /** Restarts the browser with a tab that has only another topic open, and that sends for the room from then on. */
  leadElsewhere(user: User): void {
    if (!user.account.isDeleted) {
      user.leave()
      user.keepSession({ tab: user.browser.openTab() })
      this.#events.after(this.#room.random.pick([200, 45 * SECOND]), () => user.arrive())
    }
  }

  /** Reloads in the middle of whatever a tab does next. */
  #crashSoon(user: User): void {
    const { random } = this.#room
    random.pick(user.visits)?.tab.afterTasks(random.int(40), () => {
      if (!user.account.isDeleted) {
        this.#events.reload(user)
      }
    })
  }

  #follow(user: User, [step, ...rest]: readonly Step[], post: Written, last: Written): void {
    if (step !== undefined) {
      this.#events.after(this.#room.random.pick([1, 30, 300, 2 * SECOND]), () => {
        const [verb, isLast] = step.split(' ') as [Verb, string?]
        this.#follow(user, rest, post, this.#act(user, verb, isLast ? last : post) ?? last)
      })
    }
  }

  /** Returns the message that it has sent. Only a channel with all options writes related ones. */
  #act(user: User, verb: Verb, target: Written): Written | undefined {
    const isCall = verb === 'cancel' || verb === 'remove' || verb === 'retry'
    const visit = this.#room.random.pick(
      user.visits.filter(({ features }) => isCall || features === 'all')
    )
    const editsDeleted = verb === 'edits' && this.#room.ledger.deletionsOf(target.text).length > 0
    if (visit === undefined || target.id === undefined || editsDeleted) {
      return undefined
    }
    if (!isCall) {
      return this.#writing.send(visit, ` ${verb} ${target.id}`)
    }
    if (verb === 'retry') {
      this.#withdrawals.retry(visit, target)
    } else {
      this.#withdrawals.stop(visit, verb, target)
    }
    return undefined
  }
}
