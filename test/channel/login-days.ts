import { expect } from 'chai'
import type { Channel } from 'waku-light/channel'
import type { Random } from '../fuzz/random.ts'
import type { Tab } from './simulated-browser.ts'
import { ACTIONS, App, ROOMS, SECRET, type Setup, statesOf } from './simulated-login.ts'
import { MINUTE, SECOND, type World } from './simulated-world.ts'

/** Plays a user's days with some tabs: sessions end, nodes go down, and tabs come and go. Checks the promises of docs/access.md. */
export async function runDays(world: World, random: Random): Promise<void> {
  const days = new Days(world, random)
  await days.play().catch((error) => {
    throw new Error(`${days.log.join(', ')}: ${error.message}`, { cause: error })
  })
}

class Days {
  readonly log: string[] = []
  readonly #world: World
  readonly #random: Random
  readonly #setup: Setup
  readonly #app: App
  readonly #rooms = new Map<Tab, Channel<string>>()
  /** The tabs that lack the credentials even while the user is logged in. */
  readonly #guests = new Set<Tab>()
  #isLoggedIn = true
  #texts = 0

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
    this.#setup = {
      guarded: random.pick([ACTIONS, ACTIONS, ['push', 'subscribe'], ['push']]),
      replaces: random.chance(0.5),
      isCareless: random.chance(0.4),
      isShared: random.chance(0.2),
      hasFixedKey: random.chance(0.15),
      connectMs: random.pick([0, 0, 0, 1_000, 4_000, 12_000])
    }
    this.#app = new App(world, this.#setup)
    this.#app.loggedIn = (tab) => this.#isLoggedIn && !this.#guests.has(tab)
    this.log.push(JSON.stringify(this.#setup))
  }

  async play(): Promise<void> {
    const [world, random, app] = [this.#world, this.#random, this.#app]
    const count = 1 + random.int(3)
    const member = random.int(count)
    for (let index = 0; index < count; index++) {
      await this.#open(index !== member && random.chance(0.5))
    }
    const secret = random.chance(0.3) ? [await app.join(SECRET, this.#members[0]!)] : []
    this.log.push(`${secret.length} forbidden`)
    await this.#expectToWork()
    for (let day = 0; day < 3; day++) {
      const [name, run] = random.pick(Object.entries(this.#events))
      this.log.push(name)
      await run()
      await this.#expectToWork()
    }
    await this.#expectSilence()
    expect(app.unused, 'unused nodes').to.deep.equal([])
    expect(statesOf([...this.#rooms.values()]).filter((one) => one !== 'live')).to.deep.equal([])

    app.sessions.clear()
    app.startOutage(0)
    await world.pass(random.int(3 * SECOND))
    await world.finish(Promise.all([...this.#rooms.values(), ...secret].map((one) => one.close())))
    const { connects } = app
    await world.pass(MINUTE)
    const left = [...this.#rooms.keys()].flatMap((tab) => app.openIn(tab))
    expect([left.length, app.connects], 'after closing').to.deep.equal([0, connects])
  }

  readonly #events: Record<string, () => Promise<void>> = {
    'the server restarts': async () => {
      this.#app.sessions.clear()
      this.#app.startOutage(0)
    },
    'the server restarts slowly': async () => {
      this.#app.sessions.clear()
      this.#app.failsUntilMs = this.#world.time.nowMs + this.#random.int(20 * SECOND)
      this.#app.startOutage(0)
    },
    'the session ends unnoticed': async () => {
      this.#app.sessions.clear()
      await this.#expectToSend()
    },
    'the nodes are down': async () => {
      const ms = this.#random.pick([3, 11, 15, 40]) * SECOND + this.#random.int(2 * SECOND)
      if (this.#random.chance(0.5)) this.#app.sessions.clear()
      this.#app.startOutage(ms)
      await this.#world.pass(ms)
    },
    'a tab goes while the server restarts': async () => {
      await this.#open(this.#random.chance(0.5))
      const tab = this.#random.pick(
        [...this.#rooms.keys()].filter((one) => one !== this.#members[0])
      )
      this.#app.sessions.clear()
      this.#app.startOutage(0)
      await this.#world.pass(this.#random.int(3 * SECOND))
      tab.crash()
      this.#rooms.delete(tab)
    },
    'she logs out and in': async () => {
      const [world, app] = [this.#world, this.#app]
      const chat = this.#random.pick([...this.#rooms.values()])
      await world.pass(this.#connectMs) // A call that has begun would still register.
      const { connects } = app
      this.#isLoggedIn = false
      await world.pass(this.#connectMs)
      app.sessions.clear()
      app.startOutage(0)
      await world.pass(2 * SECOND)
      const id = await this.#send(chat)
      await world.pass(1.5 * SECOND)
      expect(chat.status.error, 'the error').to.include({ statusCode: 403 })
      await world.pass(10 * SECOND)
      expect(statusOf(chat, id), 'a refused message').to.equal('failed')
      await this.#expectSilence()
      expect(app.connects - connects, 'calls').to.be.at.most(6 * this.#rooms.size)

      this.#isLoggedIn = true
      const syncing = this.#random.pick([...this.#rooms.values()]).synced()
      await this.#expectLive(3 * SECOND + this.#connectMs)
      await world.finish(syncing.then(() => chat.retry()))
      await this.#expectStored(chat, id)
    }
  }

  get #members(): Tab[] {
    return [...this.#rooms.keys()].filter((tab) => !this.#guests.has(tab))
  }

  /** The time that all tabs need to call `connect` in turn, and to get the first answers for their nodes. */
  get #connectMs(): number {
    return this.#rooms.size * (500 + this.#setup.connectMs!)
  }

  async #open(isGuest: boolean): Promise<void> {
    const tab = this.#world.browser.openTab()
    if (isGuest) this.#guests.add(tab)
    this.log.push(isGuest ? 'guest' : 'member')
    this.#rooms.set(tab, await this.#app.join(this.#random.pick(ROOMS), tab))
  }

  #send(chat: Channel<string>): Promise<string> {
    return this.#world.finish(chat.send(`text ${this.#texts++}`))
  }

  async #expectToWork(): Promise<void> {
    await this.#world.pass(30 * SECOND + 3 * this.#connectMs)
    await this.#expectLive(3 * SECOND)
    await this.#expectToSend()
  }

  async #expectLive(withinMs: number): Promise<void> {
    const others = () => statesOf([...this.#rooms.values()]).filter((one) => one !== 'live')
    for (let ms = 0; ms < withinMs && others().length > 0; ms += 100) await this.#world.pass(100)
    expect(others().join(), `not live after ${withinMs} ms`).to.equal('')
  }

  async #expectToSend(): Promise<void> {
    const chat = this.#random.pick([...this.#rooms.values()])
    await this.#expectStored(chat, await this.#send(chat))
  }

  /** A message may fail only if `connect` takes longer than it waits. The next try then has a node. */
  async #expectStored(chat: Channel<string>, id: string): Promise<void> {
    const world = this.#world
    if ((await world.failure(chat.flush())) && this.#connectMs > 8 * SECOND) {
      await world.pass(this.#connectMs)
      await world.failure(chat.retry().then(() => chat.flush()))
    }
    expect(statusOf(chat, id), 'a message').to.equal('stored')
    const { data } = chat.messages.find((one) => one.id === id)!
    const copies = world.network.published.filter(
      ({ payload }) => Buffer.from(payload).toString() === data
    )
    expect(copies.length, 'copies').to.equal(1)
  }

  async #expectSilence(): Promise<void> {
    await this.#world.pass(MINUTE + 4 * this.#connectMs)
    const { connects } = this.#app
    await this.#world.pass(6 * MINUTE)
    expect(this.#app.connects - connects, 'further calls').to.equal(0)
  }
}

function statusOf({ messages }: Channel<string>, id: string): string | undefined {
  return messages.find((one) => one.id === id)?.status
}
