import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { type Channel, type ChannelOptions, openChannel, text } from 'waku-light/channel'
import { createLightNode, type LightNode } from 'waku-light/node'
import { sqliteStorage } from 'waku-light/sqlite'
import { type ServiceNodes, startServiceNodes } from '../../browser/start-service-nodes.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { Link } from './simulated-network.ts'
import { MINUTE, SECOND, World } from './simulated-world.ts'

describe('closing a channel', () => {
  let nodes: ServiceNodes
  let folder: string
  const channels: Channel<string>[] = []
  let count = 0

  before(async () => {
    nodes = await startServiceNodes()
    folder = await mkdtemp(join(tmpdir(), 'waku-light-'))
  })
  after(async () => {
    await nodes.close()
    await rm(folder, { recursive: true })
  })
  afterEach(async () => {
    await Promise.all(channels.splice(0).map((channel) => channel.close()))
    count++
  })

  const connect = (): Promise<LightNode> =>
    createLightNode({ serviceNodes: nodes.addresses.flat() })

  async function open(options: Partial<ChannelOptions<string>>): Promise<Channel<string>> {
    const topic = `/closing/1/${count}/text`
    const channel = await openChannel(topic, { codec: text(), connect, ...options })
    channels.push(channel)
    return channel
  }

  const isLive = (channel: Channel<string>): Promise<unknown> =>
    waitFor('the channel is live', () => channel.status.connection === 'live')

  it('leaves the node and the subscription to another channel, which closes them', async () => {
    const node = await connect()
    const shared = { connect: async () => node }
    const [first, second] = await Promise.all([open(shared), open(shared)])
    await Promise.all([isLive(first), isLive(second)])
    await first.close()
    expect(node.state.status).to.equal('ready')
    const heard: string[] = []
    second.onEphemeral(({ data }) => heard.push(data))
    await second.send('still here', { ephemeral: true })
    await waitFor('it is pushed', () => heard.length === 1)
    await second.close()
    expect(node.state.status).to.equal('closed')
  })

  it('closes a node that was kept for a channel which closes without having connected', async () => {
    const world = new World()
    try {
      const tab = world.browser.openTab()
      let isClosed = false
      const link = async (): Promise<LightNode> => ({
        ...Link.connect(tab, world.network),
        close: async () => {
          isClosed = true
        }
      })
      const first = await world.open({ connect: link }, tab)
      const second = await world.open(
        { storage: 'other', connect: () => new Promise(() => {}) },
        tab
      )
      await world.finish(first.synced())
      await world.finish(first.close().then(() => second.close()))
      await world.pass(SECOND / 2)
      expect(isClosed).to.equal(true)
    } finally {
      world.end()
    }
  })

  it('shows an error in a channel that gets the closed node', async () => {
    const node = await connect()
    await node.close()
    const chat = await open({ connect: async () => node })
    await waitFor('there is an error', () => chat.status.error)
    expect(chat.status.error?.message).to.match(/connect.* closed node/)
  })

  it('lets others open its file meanwhile', async () => {
    const storage = sqliteStorage(join(folder, 'bot.db'))
    const stopping = Promise.withResolvers<void>()
    const stopped = Promise.withResolvers<void>()
    const node = await connect()
    const close = node.close.bind(node)
    node.close = async () => {
      stopping.resolve()
      await Promise.all([close(), stopped.promise])
    }
    const first = await open({ storage, connect: async () => node })
    await first.send('kept')
    await isLive(first)
    const closing = first.close()
    await stopping.promise
    const opening = Promise.all([open({ storage }), open({ storage })])
    setTimeout(stopped.resolve, 100)
    for (const { messages } of await opening) {
      expect(messages.map(({ data }) => data)).to.deep.equal(['kept'])
    }
    await closing
  })
})

describe('a node that several channels get', () => {
  let world: World
  beforeEach(() => {
    world = new World()
  })
  afterEach(() => world.end())

  function share() {
    const tab = world.browser.openTab()
    const node = Link.connect(tab, world.network)
    const seen = { closes: 0 }
    node.close = async () => {
      seen.closes++
    }
    const open = (afterMs: number, storage?: string): Promise<Channel<string>> => {
      const connect = (): Promise<LightNode> =>
        new Promise((resolve) => setTimeout(() => resolve(node), afterMs))
      return world.open({ storage, connect }, tab)
    }
    return { tab, seen, open }
  }

  async function expectLastToClose(last: Channel<string>, seen: { closes: number }): Promise<void> {
    await world.pass(2 * MINUTE)
    expect([seen.closes, last.status.connection]).to.deep.equal([0, 'live'])
    await world.finish(last.close())
    await world.pass(10 * SECOND)
    expect(seen.closes).to.equal(1)
  }

  it('stays open if it reaches one of them after that has closed', async () => {
    const { seen, open } = share()
    const [late, chat] = [await open(10 * SECOND), await open(0)]
    await world.finish(late.close())
    await expectLastToClose(chat, seen)
  })

  it('stays open for one that opens while the other closes', async () => {
    const { seen, open } = share()
    const first = await open(0)
    await world.pass(5 * SECOND)
    const [, chat] = await Promise.all([first.close(), open(SECOND)])
    await expectLastToClose(chat, seen)
  })

  for (const afterMs of [0, MINUTE]) {
    it(`stays open if one of them gets it after ${afterMs} ms, and loses the lead`, async () => {
      const { tab, seen, open } = share()
      await open(afterMs, world.browser.name)
      const chat = await open(0)
      await world.open()
      tab.freeze(20 * SECOND)
      await expectLastToClose(chat, seen)
    })
  }

  it('is closed soon if the channel that waits for one gets none', async () => {
    const { tab, seen, open } = share()
    const chat = await open(0)
    await world.open({ connect: () => new Promise(() => {}) }, tab)
    await world.finish(chat.close())
    await world.pass(10 * SECOND)
    expect(seen.closes).to.equal(1)
  })
})
