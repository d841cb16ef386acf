import { MINUTE, SECOND } from '../simulated-world.ts'
import { Consumer } from './consumer-rules.ts'
import type { Room } from './room.ts'
import type { User, Visit } from './user.ts'
import type { WritingRules } from './writing-rules.ts'

/** What users do, and what goes wrong for them. */
export class Events {
  readonly consumers: Consumer[] = []
  /** When the last event is over. */
  endMs = 0
  readonly #room: Room
  readonly #writing: WritingRules

  constructor(room: Room, writing: WritingRules) {
    this.#room = room
    this.#writing = writing
  }

  /** Sends some messages, at once or one after the other. */
  write(user: User): void {
    const { random, limits } = this.#room
    const pauseMs = random.pick([0, 0, 700])
    for (let index = limits.maxEntries + random.int(3); index >= 0; index--) {
      this.after(index * pauseMs, () => this.#withVisit(user, (visit) => this.#writing.send(visit)))
    }
  }

  flush(user: User): void {
    this.#withVisit(user, (visit) => {
      this.#writing.flush(visit).catch((error) => this.#room.problem('call', String(error)))
    })
  }

  loadOlder(user: User): void {
    this.#withVisit(user, (visit) => {
      this.#room.note(`${user.name} scrolls up`)
      visit.tab
        .run(() => visit.channel.loadOlder())
        .catch((error) => {
          if (!visit.isClosed && !visit.account.isDeleted) {
            this.#room.problem('call', `loadOlder: ${String(error)}`)
          }
        })
    })
  }

  /** Sends, and closes the room or deletes the storage a few tasks later. Then comes back. */
  interruptSend(user: User, how: 'close' | 'delete'): void {
    const room = this.#room
    const { random } = room
    this.#withVisit(user, (visit) => {
      if (random.chance(0.5)) {
        user.keepSession(visit)
      }
      const comeBack = (): void =>
        this.after(random.pick([1, 3 * SECOND]), () =>
          user.arrive(random.chance(0.5) && !visit.tab.isDead ? visit.tab : undefined)
        )
      const interrupt = (): void => {
        if (!user.visits.includes(visit)) {
          return
        }
        room.reached.add(`${how} after a send`)
        if (how === 'close') {
          user.close(visit)
          comeBack()
        } else {
          user.deleteStorage(visit).then(comeBack, (error) => room.problem('call', String(error)))
        }
      }
      this.after(SECOND, () => {
        for (let count = 1 + random.int(2); count > 0; count--) {
          this.#writing.send(visit)
        }
        const tasks = random.int(random.pick([3, 8, 30])) - 1
        if (tasks < 0) {
          visit.tab.run(interrupt)
        } else {
          visit.tab.afterTasks(tasks, interrupt)
        }
      })
    })
  }

  /** Closes all tabs, and opens the room again. */
  reload(user: User): void {
    user.leave()
    user.open()
  }

  startConsumer(user: User): void {
    const room = this.#room
    const name = `consumer-${this.consumers.length}`
    const agoMs = room.random.pick([undefined, undefined, 0, 2 * MINUTE])
    const since = agoMs === undefined ? undefined : new Date(room.time.nowMs - agoMs)
    room.note(
      `${user.name} starts ${name}${since ? ` since ${room.toClock(since.getTime())}` : ''}`
    )
    const consumer = new Consumer(room, user.account, name, since)
    this.consumers.push(consumer)
    user.visits.forEach((visit) => consumer.run(visit))
  }

  /** Makes a consumer stand still while more arrives than its topic keeps for it. */
  stallConsumer(): void {
    const room = this.#room
    const consumer = room.random.pick(this.consumers)
    if (consumer !== undefined) {
      room.note('a consumer is busy')
      const ms = room.chatter(room.limits.maxNeeded + 3, 300) + room.random.pick([5, 70]) * SECOND
      consumer.busyUntilMs = room.time.nowMs + ms
      this.after(ms, () => {})
    }
  }

  fillDisk(user: User): void {
    const room = this.#room
    const { browser } = user
    room.note(`the disk of ${user.name} is full for 8 s`)
    browser.isFull = true
    user.noteHindrances()
    const before = user.visits[0]?.channel.messages ?? []
    room.chatter(room.limits.maxUnsaved + 2, 500)
    this.after(8 * SECOND, () => {
      const unsaved = user.visits[0]?.channel.messages.filter(
        (one) => !before.includes(one) && !one.isOwn && !user.account.received.has(one.data)
      )
      if ((unsaved?.length ?? 0) > room.limits.maxUnsaved) {
        room.reached.add('maxUnsaved')
      }
      browser.isFull = false
    })
  }

  /** A user writes without a connection. */
  goOffline(user: User, write = (): void => this.write(user)): void {
    const ms = this.#room.random.pick([5 * SECOND, 40 * SECOND])
    this.#room.note(`${user.name} is offline for ${ms / SECOND} s`)
    user.browser.isOffline = true
    user.noteHindrances()
    write()
    this.after(ms, () => {
      user.browser.isOffline = false
    })
  }

  /** No store node answers a user for a while, or all refuse her. */
  shutOut(user: User): void {
    const { random } = this.#room
    const { browser } = user
    if (browser.storeAccess === 'open') {
      const ms = random.pick([20 * SECOND, 3 * MINUTE])
      browser.storeAccess = random.pick(['silent', 'forbidden'] as const)
      this.#room.note(`the stores are ${browser.storeAccess} to ${user.name} for ${ms / SECOND} s`)
      user.noteHindrances()
      this.after(ms, () => {
        user.noteHindrances()
        browser.storeAccess = 'open'
      })
    }
  }

  /** All nodes refuse pushes for a while, or do not store them. A user writes meanwhile. */
  spoilPushes(user: User, write = (): void => this.write(user)): void {
    const { random, network, time } = this.#room
    const fault = random.pick(['refusesUntilMs', 'refusesUntilMs', 'forgetsUntilMs'] as const)
    const ms = random.pick([2 * SECOND, 20 * SECOND, 2 * MINUTE])
    this.#room.note(
      `the nodes ${fault === 'refusesUntilMs' ? 'refuse' : 'do not store'} messages for ${ms / SECOND} s`
    )
    for (const node of network.nodes) {
      node[fault] = time.nowMs + ms
    }
    write()
    this.after(ms, () => {})
  }

  /** Takes a node down while others write. If it is the only one and otherwise faultless, it gets those messages minutes later. */
  makeHole(): void {
    const room = this.#room
    const { random, network, time } = room
    const node = random.pick(network.nodes)
    room.note(`${node.peerId} is down for 30 s`)
    network.restart(node, 30 * SECOND)
    if (network.nodes.length === 1 && network.faultRate === 0) {
      node.healsAtMs = time.nowMs + random.pick([2, 3, 5]) * MINUTE
      this.after(node.healsAtMs - time.nowMs, () => room.note(`${node.peerId} fills its hole`))
    }
    this.after(room.chatter(5, 9 * SECOND), () => {})
  }

  #withVisit(user: User, act: (visit: Visit) => void): void {
    const visit = this.#room.random.pick(user.visits)
    if (visit !== undefined) {
      act(visit)
    }
  }

  /** Plans a part of an event. The story does not end before it. */
  after(ms: number, run: () => void): void {
    const { time } = this.#room
    this.endMs = Math.max(this.endMs, time.nowMs + ms)
    time.after(ms, run)
  }
}
