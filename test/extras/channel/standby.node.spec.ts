import { expect } from 'chai'
import type { Channel } from 'waku-light/channel'
import { StorageError } from 'waku-light/errors'
import type { LightNode } from 'waku-light/node'
import { Listeners } from '../../../src/base/lib/listeners.ts'
import { createBroadcastLocks } from '../../../src/extras/channel/tabs/broadcast-locks.ts'
import { toScope } from '../../../src/extras/channel/tabs/tab-messages.ts'
import type { NodeState, NodeStatus } from '../../../src/node/light-node.ts'
import type { FakePeers } from '../../helpers/fake-peers.ts'
import type { Tab } from './simulated-browser.ts'
import { Link } from './simulated-network.ts'
import { HOUR, MINUTE, SECOND, World } from './simulated-world.ts'

/** The longest pause of a real node between two dials. */
const REDIAL_MS = 30 * SECOND

/** An app in a tab, with its own way to the service nodes. */
class App {
  readonly tab: Tab
  readonly nodes: LightNode[] = []
  chat!: Channel<string>
  isUp = true
  dialMs = 100
  connects = 0
  redials = 0
  /** What `connect` does. */
  connect = async (): Promise<LightNode> => this.createNode()
  readonly #world: World
  readonly #outages = new Listeners<void>()

  constructor(world: World) {
    this.#world = world
    this.tab = world.browser.openTab()
  }

  get openNodes(): number {
    return this.nodes.filter(({ state }) => state.status !== 'closed').length
  }

  async open(hasWebLocks = true): Promise<void> {
    const { sessions, openStorage, browser } = this.tab
    const connect = (): Promise<LightNode> => {
      this.connects++
      return this.connect()
    }
    const locks = hasWebLocks
      ? browser.locks.of(this.tab)
      : createBroadcastLocks(toScope(browser.name))
    const platform = { sessions, openStorage, locks }
    this.chat = await this.#world.open({ connect, platform }, this.tab)
  }

  async leads(): Promise<boolean> {
    const { connection } = this.tab.sessions.get(this.tab.browser.name)!
    return await Promise.resolve()
      .then(() => connection?.clients !== undefined)
      .catch(() => false)
  }

  /** Lets `connect` return the same node each time. */
  shareNode(): void {
    const node = this.tab.run(() => this.createNode())
    this.connect = async () => node
  }

  goDown(): void {
    this.isUp = false
    this.tab.run(() => this.#outages.emit())
  }

  /** Returns a node that, like a real one, learns only from its next dial that an outage is over. */
  createNode(): LightNode {
    const { network } = this.#world
    const states = new Listeners<NodeState>()
    let status: NodeStatus = 'connecting'
    let timer: ReturnType<typeof setTimeout> | undefined
    const set = (next: NodeStatus): void => {
      clearTimeout(timer)
      status = next
      states.emit(node.state)
      for (const { peerId } of network.nodes) {
        connectionChanges.emit({ peerId, connected: next === 'ready' })
      }
    }
    const dial = (ms: number): void => {
      clearTimeout(timer)
      timer = setTimeout(() => (this.isUp ? set('ready') : dial(REDIAL_MS)), ms)
    }
    const reachable = new Proxy(network, {
      get(_, name) {
        const member = name === 'isUp' ? () => status === 'ready' : Reflect.get(network, name)
        return typeof member === 'function' ? member.bind(network) : member
      }
    })
    const link = Link.connect(this.tab, reachable)
    const { connectionChanges } = link.servicePeers as FakePeers
    const node: LightNode = {
      ...link,
      get connectedPeers() {
        return link.connectedPeers
      },
      get state() {
        return { status, services: [] }
      },
      onStateChange: (listener) => states.add(listener),
      reconnect: () => {
        this.redials++
        if (status === 'connecting') {
          dial(this.dialMs)
        }
      },
      close: async () => {
        set('closed')
        await link.close()
      }
    }
    this.#outages.add(() => {
      if (status === 'ready') {
        set('connecting')
        dial(5 * SECOND)
      }
    })
    dial(this.dialMs)
    this.nodes.push(node)
    return node
  }
}

describe('tabs whose leader has no connection', () => {
  let world: World
  beforeEach(() => {
    world = new World()
  })
  afterEach(() => world.end())

  /** Opens a tab for each set-up. The first one leads. */
  async function open<const T extends readonly ((app: App) => unknown)[]>(
    ...setUps: T
  ): Promise<{ -readonly [K in keyof T]: App }> {
    const apps: App[] = []
    for (const setUp of setUps) {
      const app = new App(world)
      setUp(app)
      await app.open()
      apps.push(app)
    }
    await world.pass(2 * SECOND)
    return apps as { -readonly [K in keyof T]: App }
  }

  const up = (): void => {}
  const down = (app: App): void => app.goDown()
  const shared = (app: App): void => app.shareNode()
  const rejecting = (app: App): void => {
    app.goDown()
    app.connect = async () => (app.isUp ? app.createNode() : Promise.reject(new Error('no token')))
  }
  const hanging = (app: App): void => {
    app.connect = () => new Promise(() => {})
  }

  /** Collects the terms that are announced from now on. */
  async function watchTerms({ tab }: App): Promise<Set<string | undefined>> {
    const { tabs } = await tab.sessions.get(world.browser.name)!.opening
    const terms = new Set([tabs.leader])
    tabs.onChange(() => terms.add(tabs.leader))
    return terms
  }

  async function expectToWork(...apps: App[]): Promise<void> {
    const sent = await Promise.all(apps.map(({ chat }) => world.finish(chat.send('hello'))))
    await world.pass(10 * SECOND)
    for (const { chat } of apps) {
      expect(chat.status.connection).to.equal('live')
      const statuses = chat.messages.slice(-sent.length).map(({ status }) => status)
      expect(statuses).to.deep.equal(sent.map(() => 'stored'))
    }
  }

  for (const [fault, setUp] of Object.entries({ down, rejecting, hanging })) {
    it(`hand the lead to a tab whose node works, from a leader that is ${fault}`, async () => {
      const [first] = await open(setUp)
      const [second] = await open(up)
      await world.pass(20 * SECOND)
      expect(await second.leads()).to.equal(true)
      await expectToWork(first, second)
      expect([first.openNodes, second.openNodes, second.connects]).to.deep.equal([0, 1, 1])
    })
  }

  for (const [fault, setUp] of Object.entries({ down, rejecting })) {
    for (const index of [1, 2]) {
      it(`keep their leader while all are ${fault}, and then follow tab ${index + 1} whose node returns`, async () => {
        const apps = await open(setUp, setUp, setUp)
        const terms = await watchTerms(apps[1])
        await world.pass(index === 1 ? 5 * MINUTE : HOUR)
        expect([terms.size, apps[0].redials]).to.deep.equal([1, 0])
        apps[index]!.isUp = true
        await world.pass(REDIAL_MS + 6 * SECOND)
        expect(await apps[index]!.leads()).to.equal(true)
        await expectToWork(...apps)
        expect(terms.size).to.equal(2)
        expect(apps.map(({ openNodes }) => openNodes).sort()).to.deep.equal([0, 0, 1])
      })
    }
  }

  for (const hasWebLocks of [true, false]) {
    it(`agree on one of two tabs that connect together, ${hasWebLocks ? 'with' : 'without'} Web Locks`, async () => {
      const apps = [new App(world), new App(world), new App(world)]
      for (const app of apps) {
        await app.open(hasWebLocks)
        await world.pass(2 * SECOND)
      }
      for (const _ of [1, 2]) {
        const leading = await Promise.all(apps.map((app) => app.leads()))
        apps[leading.indexOf(true)]!.goDown()
        await world.pass(20 * SECOND)
        await expectToWork(...apps)
        expect(apps.map(({ openNodes }) => openNodes).sort()).to.deep.equal([0, 0, 1])
      }
    })
  }

  it('do nothing for a short outage', async () => {
    const [first, second] = await open(up, up)
    first.goDown()
    await world.pass(3 * SECOND)
    first.isUp = true
    await world.pass(MINUTE)
    expect([first.connects, first.redials, second.connects]).to.deep.equal([1, 0, 0])
  })

  it('do nothing while the browser is offline, or has just come back', async () => {
    const [first, second] = await open(up, up)
    Object.defineProperty(navigator, 'onLine', { value: false, configurable: true })
    try {
      first.goDown()
      await world.pass(2 * MINUTE - SECOND)
    } finally {
      Reflect.deleteProperty(navigator, 'onLine')
    }
    first.isUp = true
    await world.pass(10 * SECOND)
    expect(second.connects).to.equal(0)
  })

  it('do nothing if the nodes are connected, but serve nothing', async () => {
    for (const node of world.network.nodes) {
      node.protocols = []
    }
    const [first, second] = await open(up, up)
    await world.pass(2 * MINUTE)
    expect(second.chat.status.connection).to.equal('offline')
    expect([first.connects, second.connects]).to.deep.equal([1, 0])
  })

  it('do not interrupt a slow first connection', async () => {
    const slow = (app: App): unknown => Object.assign(app, { dialMs: 40 * SECOND })
    const [first, second] = await open(slow, slow)
    await world.pass(MINUTE)
    expect([first.connects, first.redials, second.openNodes]).to.deep.equal([1, 0, 0])
    await expectToWork(first, second)
  })

  for (const [fault, setUp] of Object.entries({ down, rejecting })) {
    it(`let a leader that was ${fault} try again before they replace it`, async () => {
      const [first] = await open(setUp)
      await world.pass(4 * MINUTE)
      const [second] = await open(up)
      const terms = await watchTerms(second)
      await world.pass(7 * SECOND)
      first.isUp = true
      await world.pass(MINUTE)
      expect([terms.size, second.connects > 0, second.openNodes]).to.deep.equal([1, true, 0])
    })
  }

  it('do not give the lead to a tab whose storage fails', async () => {
    const [, second] = await open(down, up)
    const { stores } = await second.tab.sessions.get(world.browser.name)!.opening
    const error = new StorageError('failed', 'broken')
    stores.check = () => Promise.reject(error)
    second.tab.run(() => stores.report(error))
    await world.pass(2 * MINUTE)
    expect(second.connects).to.equal(0)
  })

  it('keep the nodes that the app shares open through outages, and use them later', async () => {
    const apps = await open(shared, shared)
    const [first, second] = apps
    for (const downMs of [20 * SECOND, 50 * SECOND, 2 * MINUTE]) {
      apps.forEach(down)
      await world.pass(downMs)
      apps.forEach((app) => Object.assign(app, { isUp: true }))
      await world.pass(REDIAL_MS)
      await expectToWork(first, second)
      expect([first.openNodes, second.openNodes]).to.deep.equal([1, 1])
    }
    await world.finish(first.chat.close())
    await expectToWork(second)
    await world.finish(second.chat.close())
    expect([first.openNodes, second.openNodes]).to.deep.equal([0, 0])
  })

  it('keep a node that the app shares open when its tab loses the lead', async () => {
    const [first, second] = await open(shared, shared)
    first.goDown()
    await world.pass(20 * SECOND)
    expect([await second.leads(), first.openNodes]).to.deep.equal([true, 1])
    first.isUp = true
    second.goDown()
    await world.pass(REDIAL_MS)
    expect([await first.leads(), second.openNodes]).to.deep.equal([true, 1])
    await expectToWork(first, second)
  })

  it('keep a node open until `connect` tells whether the app shares it', async () => {
    const [first, second] = await open(down, down)
    await world.pass(20 * SECOND)
    const { connect } = second
    second.connect = () => Promise.reject(new Error('no token'))
    first.isUp = true
    await world.pass(MINUTE)
    expect(second.openNodes).to.equal(1)
    second.connect = connect
    await world.pass(MINUTE)
    expect(second.openNodes).to.equal(0)
  })

  for (const isBack of [false, true]) {
    it(`release everything whenever the channel closes, if the leader ${isBack ? 'returns' : 'stays away'}`, async () => {
      for (let ms = 7 * SECOND; ms < 21 * SECOND; ms += 1.5 * SECOND) {
        const [first, second] = await open(down, (app) => {
          app.connect = () =>
            new Promise((resolve) => setTimeout(() => resolve(app.createNode()), 2 * SECOND))
        })
        first.isUp = isBack
        await world.pass(ms)
        await world.finish(Promise.all([second.chat.close(), first.chat.close()]))
        const connects = first.connects + second.connects
        await world.pass(MINUTE)
        expect([first.openNodes, second.openNodes], `${ms} ms`).to.deep.equal([0, 0])
        expect(first.connects + second.connects).to.equal(connects)
        expect(world.browser.locks.isUsedBy(second.tab)).to.equal(false)
      }
    })
  }

  for (const [setUp, reason] of [
    [hanging, /still connecting/],
    [rejecting, /connect.*no token/]
  ] as const) {
    it(`say why a message waits: ${reason.source}`, async () => {
      const [{ chat }] = await open(setUp)
      await world.finish(chat.send('hello'))
      await world.pass(10 * MINUTE)
      const { outbox } = await [...world.browser.tabs][0]!.sessions.get(world.browser.name)!.opening
      expect(chat.messages[0]?.status).to.equal('sending')
      expect(outbox.list()[0]?.detail).to.match(reason)
    })
  }
})
