import { Random } from '../../../fuzz/random.ts'
import { FakeClock } from '../../../helpers/fake-clock.ts'
import { simulateGlobals } from '../simulated-browser.ts'
import { HOUR, MINUTE, SECOND } from '../simulated-world.ts'
import { Events } from './events.ts'
import { HEALING_MS, ReadingRules } from './reading-rules.ts'
import { RelatedEvents } from './related-events.ts'
import { checkErased, checkUnread } from './related-rules.ts'
import { type Kind, Room } from './room.ts'
import { User, type Visit } from './user.ts'
import { WithdrawalRules } from './withdrawal-rules.ts'
import { WritingRules } from './writing-rules.ts'

/** The lists are checked this often. */
const STEP_MS = 5 * SECOND
/** A consumer is promised no time. By then, late messages have been looked for once more. */
const SETTLING_MS = 100 * MINUTE

/** Plays a random conversation in storages with tiny limits, and checks that the channels forget nothing that they owe. */
export async function simulateTight(
  seed: number,
  kind: Kind = 'plain'
): Promise<Pick<Room, 'problems' | 'log' | 'reached'>> {
  const time = new FakeClock({ startMs: 1_700_000_000_000 })
  const random = new Random(seed)
  const restore = simulateGlobals(time, random)
  try {
    const room = new Room(time, random, kind)
    await new Story(room).play()
    return { problems: room.problems, log: room.log, reached: room.reached }
  } finally {
    restore()
  }
}

class Story {
  readonly #room: Room
  readonly #writing: WritingRules
  readonly #reading: ReadingRules
  readonly #withdrawals: WithdrawalRules
  readonly #events: Events
  readonly #related: RelatedEvents
  /** In some runs, she may never query. */
  readonly #ann: User
  /** Runs the consumers. */
  readonly #ben: User
  readonly #users: readonly User[]

  constructor(room: Room) {
    this.#room = room
    this.#writing = new WritingRules(room)
    this.#reading = new ReadingRules(room)
    this.#events = new Events(room, this.#writing)
    this.#withdrawals = new WithdrawalRules(room)
    this.#related = new RelatedEvents(room, this.#events, this.#writing, this.#withdrawals)
    this.#ann = new User('ann', room)
    this.#ben = new User('ben', room)
    this.#users = [this.#ann, this.#ben]
    this.#ben.onOpen = (visit) => {
      for (const consumer of this.#events.consumers) {
        if (consumer.account === visit.account) {
          consumer.run(visit)
        }
      }
    }
  }

  async play(): Promise<void> {
    const room = this.#room
    const { random } = room
    if (random.chance(0.2)) {
      this.#ann.browser.storeAccess = random.pick(['silent', 'forbidden'] as const)
      room.note(`the stores are always ${this.#ann.browser.storeAccess} to ann`)
    }
    await this.#visitFirst()
    for (let phase = 0; phase < 2; phase++) {
      if (phase === 0 || random.chance(0.5)) {
        await this.#stayAway()
      }
      await this.#playPhase(random.pick([30 * SECOND, 90 * SECOND]), phase)
    }
    await this.#calmDown()
    await this.#checkErasing()
    await this.#checkWriters()
    await this.#checkConsumers()
  }

  /** Most rooms are empty at the first visit. Some visits end before a store has answered. */
  async #visitFirst(): Promise<void> {
    const room = this.#room
    const { random } = room
    if (random.chance(0.3)) {
      await this.#pass(room.chatter(10, SECOND) + random.pick([5 * SECOND, 7 * HOUR]))
    } else {
      room.reached.add('an empty room')
    }
    for (const user of this.#users) {
      user.open()
      await this.#pass(random.pick([1, 1, 3 * SECOND]))
    }
    for (const visit of this.#visits().filter(() => random.chance(0.5))) {
      this.#writing.send(visit)
    }
    await this.#pass(random.pick([50, 400, 5 * SECOND, 5 * SECOND]))
    if (this.#users.some(({ account }) => account.firstCheckMs === undefined)) {
      room.reached.add('a first visit without an answer')
    }
  }

  async #stayAway(): Promise<void> {
    const room = this.#room
    const { random, limits } = room
    this.#users.forEach((user) => user.leave())
    await this.#pass(random.pick([SECOND, 2 * MINUTE]))
    const ms = room.chatter(limits.firstCount + 2 + random.int(12), random.pick([200, 20 * SECOND]))
    await this.#pass(ms + random.pick([5 * SECOND, 2 * MINUTE, 2 * HOUR, 7 * HOUR]))
  }

  async #playPhase(durationMs: number, phase: number): Promise<void> {
    const { random, time } = this.#room
    const events = this.#events
    const plan: { readonly atMs: number; readonly run: () => void }[] = []
    const add = (chance: number, run: (user: User) => void): void => {
      if (random.chance(chance)) {
        const user = random.pick(this.#users)
        plan.push({ atMs: time.nowMs + random.int(durationMs), run: () => run(user) })
      }
    }
    add(0.4, (user) => events.write(user))
    add(0.5, (user) => events.spoilPushes(user))
    add(0.5, (user) => events.flush(user))
    add(0.3, (user) => events.loadOlder(user))
    add(0.6, (user) => events.interruptSend(user, 'close'))
    add(0.25, (user) => events.interruptSend(user, 'delete'))
    add(0.2, (user) => events.reload(user))
    add(0.15, (user) => user.account.isDeleted || user.open())
    add(0.6, (user) => events.fillDisk(user))
    add(0.55, (user) => events.goOffline(user))
    add(0.2, (user) => events.shutOut(user))
    add(0.35, () => events.makeHole())
    add(0.7, () => events.startConsumer(this.#ben))
    add(phase === 0 ? 0.2 : 0.7, () => events.stallConsumer())
    if (this.#room.kind === 'related') {
      for (let count = 0; count < 3; count++) {
        add(0.8, (user) => this.#related.reconsider(user))
        add(0.6, (user) => this.#related.comment(user))
        add(0.6, (user) => this.#related.openAgain(user))
      }
    }
    const endMs = time.nowMs + durationMs
    this.#users.forEach((user) => user.arrive())
    for (const { atMs, run } of plan.sort((a, b) => a.atMs - b.atMs)) {
      await this.#pass(atMs - time.nowMs)
      run()
    }
    await this.#pass(endMs - time.nowMs)
  }

  /** Lets all faults end, and waits until everything has been sent and found. */
  async #calmDown(): Promise<void> {
    const room = this.#room
    const { time, network, random } = room
    await this.#pass(Math.max(this.#events.endMs - time.nowMs, STEP_MS))
    while (room.kind === 'related' && this.#events.endMs > time.nowMs) {
      await this.#pass(STEP_MS)
    }
    room.note('calms down')
    network.faultRate = 0
    for (const user of this.#users) {
      if (random.chance(0.3)) {
        user.leave()
      }
      user.arrive()
    }
    const hasHealed = room.posts.some(({ isHealed }) => isHealed)
    await this.#pass(hasHealed ? HEALING_MS + STEP_MS : 4 * MINUTE)
  }

  async #checkErasing(): Promise<void> {
    for (const visit of this.#visits().filter(({ features }) => features === 'all')) {
      await checkErased(this.#room, visit)
      await this.#withdrawals.checkOutcomes(visit)
    }
  }

  async #checkConsumers(): Promise<void> {
    const consumers = this.#events.consumers.filter(({ account }) => !account.isDeleted)
    this.#ann.leave()
    for (let ms = 0; ms < SETTLING_MS && !consumers.every((one) => one.isServed); ms += MINUTE) {
      this.#room.reached.add('a consumer that is minutes late')
      await this.#pass(MINUTE)
    }
    consumers.forEach((consumer) => consumer.check())
  }

  async #checkWriters(): Promise<void> {
    const room = this.#room
    for (const user of this.#users) {
      const [visit] = user.visits
      if (visit === undefined) {
        room.problem('call', `${user.name} has no open channel`)
        continue
      }
      if ((await visit.account.archive.count()) < visit.account.received.size) {
        room.reached.add('maxMessages')
      }
      await this.#writing.checkOutcomes(visit)
      await this.#finish('flush', this.#writing.flush(visit))
    }
    this.#writing.checkCalls()
    this.#withdrawals.checkCalls()
  }

  async #finish(name: string, call: Promise<void>): Promise<void> {
    let hasEnded = false
    const ended = call.finally(() => {
      hasEnded = true
    })
    for (let seconds = 0; !hasEnded && seconds < 600; seconds++) {
      await this.#pass(SECOND)
    }
    await (hasEnded ? ended : this.#room.problem('call', `${name} hangs`))
  }

  #visits(): Visit[] {
    return this.#users.flatMap(({ visits }) => visits)
  }

  /** Lets time pass, and checks the lists on the way. */
  async #pass(ms: number): Promise<void> {
    const { time } = this.#room
    const endMs = time.nowMs + ms
    do {
      const isEmpty = this.#users.every(({ browser }) => browser.tabs.size === 0)
      await time.runUntil(Math.min(endMs, time.nowMs + (isEmpty ? 10 * MINUTE : STEP_MS)))
      this.#users.forEach((user) => user.noteHindrances())
      for (const visit of this.#visits()) {
        this.#reading.check(visit)
        checkUnread(this.#room, visit)
      }
      for (const consumer of this.#events.consumers.filter(({ account }) => !account.isDeleted)) {
        await consumer.watch()
      }
    } while (time.nowMs < endMs)
  }
}
