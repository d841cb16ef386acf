import { expect } from 'chai'
import type { Channel } from 'waku-light/channel'
import type { Random } from '../../fuzz/random.ts'
import type { Tab } from './simulated-browser.ts'
import {
  ACTIONS,
  App,
  NEWS,
  nodeInUse,
  ROOMS,
  SECRET,
  type Setup,
  shows403,
  statesOf
} from './simulated-login.ts'
import { MINUTE, SECOND, type World } from './simulated-world.ts'

/** Plays a user's days with some tabs: sessions end, nodes go down, and tabs come and go. Checks the promises of service-node/docs/access.md and behaviour.md. */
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
  #news: Channel<string> | undefined

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
    this.#setup = {
      guarded: random.pick([ACTIONS, ACTIONS, ['push', 'subscribe'], ['push']]),
      replaces: random.chance(0.5),
      isCareless: random.chance(0.4),
      isShared: random.chance(0.2),
      hasFixedKey: random.chance(0.3),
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
    await this.#expectCalm(secret.length > 0)
    expect(app.unused, 'unused nodes').to.deep.equal([])
    expect(statesOf([...this.#rooms.values()]).filter((one) => one !== 'live')).to.deep.equal([])

    app.sessions.clear()
    app.startOutage(0)
    await world.pass(random.int(3 * SECOND))
    const all = [...this.#rooms.values(), ...secret, this.#news]
    await world.finish(Promise.all(all.map(async (one) => await one?.close())))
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
    'the server is down for minutes': async () => {
      const ms = this.#random.int(10 * MINUTE)
      this.#app.sessions.clear()
      this.#app.failsUntilMs = this.#world.time.nowMs + ms
      this.#app.startOutage(0)
      await this.#world.pass(ms + this.#connectMs)
      // If `connect` hides its failures, only a message can tell that the server is back.
      if (this.#setup.isCareless || this.#random.chance(0.3)) await this.#expectToSend()
      else await this.#world.pass(Math.ceil(ms / 2))
    },
    'she writes where she may only read': async () => {
      const [world, app] = [this.#world, this.#app]
      const news = (this.#news ??= await app.join(NEWS, this.#members[0]!))
      const leader = () => [...this.#rooms.keys()].findIndex(nodeInUse)
      const before = leader()
      const pushes = () => app.requests.filter(({ action }) => action === 'push').length
      const pushesBefore = pushes()
      const stop = answerEach403(news)
      const id = await this.#send(news)
      await world.pass(MINUTE + 4 * this.#connectMs)
      const pushesAfter = pushes()
      await world.pass(MINUTE)
      stop()
      // If another tab's `connect` displaces the leader while a push is on its way, nobody hears the answer.
      const isCutShort = this.#setup.replaces && !this.#setup.hasFixedKey && this.#rooms.size > 1
      const outcomes = isCutShort ? ['failed', 'unknown'] : ['failed']
      expect(statusOf(news, id), 'a forbidden message').to.be.oneOf(outcomes)
      expect(news.status.error, 'its error').to.equal(undefined)
      expect(pushes(), 'further pushes').to.equal(pushesAfter)
      // Each push goes to two nodes. If `connect` displaces the node in use, the app sees more 403s.
      const limit = 2 * (this.#setup.replaces ? 40 : 20) * this.#rooms.size
      expect(pushesAfter - pushesBefore, 'pushes').to.be.at.most(limit)
      if (this.#setup.hasFixedKey) expect(leader(), 'the leader').to.equal(before)
      await world.finish(news.cancel(id))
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
      const { returns } = app
      this.#isLoggedIn = false
      await world.pass(this.#connectMs)
      app.sessions.clear()
      app.startOutage(0)
      await world.pass(2 * SECOND)
      const id = await this.#send(chat)
      await world.pass(1.5 * SECOND)
      if (this.#setup.guarded!.includes('subscribe')) {
        expect(chat.status.error, 'the error').to.include({ statusCode: 403 })
      }
      await world.pass(10 * SECOND)
      expect(statusOf(chat, id), 'a refused message').to.equal('failed')
      expect(chat.messages.find((one) => one.id === id)?.reason).to.include('403')
      await this.#expectCalm(true)
      expect(app.returns - returns, 'calls').to.be.at.most(6 * this.#rooms.size)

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
    await this.#expectToReceive()
    await this.#expectToSend()
  }

  async #expectLive(withinMs: number): Promise<void> {
    const others = () => statesOf([...this.#rooms.values()]).filter((one) => one !== 'live')
    for (let ms = 0; ms < withinMs && others().length > 0; ms += 100) await this.#world.pass(100)
    expect(others().join(), `not live after ${withinMs} ms`).to.equal('')
  }

  /** No store node has an ephemeral message, so only a subscription can bring it. */
  async #expectToReceive(): Promise<void> {
    const heard: string[] = []
    const stop = this.#rooms.get(this.#members[0]!)!.onEphemeral(({ data }) => heard.push(data))
    const fields = ROOMS.map((contentTopic) => ({ contentTopic, ephemeral: true }))
    for (const one of fields) await this.#world.publish('typing', one)
    stop()
    expect(heard, 'live messages').to.deep.equal(['typing'])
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

  /** Only a `connect` that throws is called again, ever more rarely, and only while reading is refused. */
  async #expectCalm(isReadingRefused: boolean): Promise<void> {
    const [world, app] = [this.#world, this.#app]
    await world.pass(MINUTE + 4 * this.#connectMs)
    const { connects, returns } = app
    await world.pass(6 * MINUTE)
    const retries = isReadingRefused ? 7 * this.#rooms.size : 0
    expect(app.returns - returns, 'further nodes').to.equal(0)
    expect(app.connects - connects, 'further calls').to.be.at.most(retries)
    await app.idle()
  }
}

/** Plays an app that loops: it answers each 403 with `synced` and `retry`. Returns a function that ends it. */
function answerEach403(chat: Channel<string>): () => void {
  let isBusy = false
  return chat.onChange(() => {
    if (shows403(chat) && !isBusy) {
      isBusy = true
      const end = () => (isBusy = false)
      chat
        .synced()
        .then(() => chat.retry())
        .then(end, end)
    }
  })
}

function statusOf({ messages }: Channel<string>, id: string): string | undefined {
  return messages.find((one) => one.id === id)?.status
}
