import { expect } from 'chai'
import { IncompleteHistoryError } from '../../../src/errors.ts'
import { Link } from './simulated-network.ts'
import { DAY, HOUR, MINUTE, numbered, type Options, SECOND, World } from './simulated-world.ts'

describe('a channel with a listed node that is down', () => {
  let world: World
  beforeEach(() => (world = new World()))
  afterEach(() => {
    world.crash()
    world.end()
  })

  async function open(options: Options = { history: 'all' }) {
    const tab = world.browser.openTab()
    const connect = async () => {
      const node = Link.connect(tab, world.network)
      const peers = node.servicePeers.candidates([])
      node.servicePeers.candidates = () => peers.map((peer, listIndex) => ({ ...peer, listIndex }))
      return node
    }
    return await world.open({ ...options, connect }, tab)
  }

  it('lets synced reject with the same error in every tab', async () => {
    const first = world.network.nodes[0]!
    world.store(['old'], 3 * HOUR, [first])
    world.store(['new'], 2 * HOUR)
    first.downUntilMs = world.time.nowMs + 30 * SECOND
    const channels = [await open(), await open()]
    for (const channel of channels) {
      const error = (await world.failure(channel.synced())) as Error
      expect(error).to.be.instanceOf(IncompleteHistoryError)
      expect(error.message).to.include(`${first.peerId}, is down (the node cannot be reached)`)
      expect(channel.messages.map(({ data }) => data)).to.deep.equal(['new'])
    }
    await world.pass(30 * SECOND)
    await world.finish(channels[1]!.synced())
    expect(channels[1]!.messages.map(({ data }) => data)).to.deep.equal(['old', 'new'])
  })

  it("gives a consumer the second node's messages on a later visit, and fetches none twice [slow]", async () => {
    const second = world.network.nodes[1]!
    const texts: string[] = []
    const visit = async (ms: number): Promise<void> => {
      const channel = await open({ maxMessages: 20, pageSize: 5 })
      channel.consume('bot', ({ data }) => void texts.push(data)).catch(() => {})
      await world.pass(ms)
    }
    await visit(MINUTE)
    world.crash()
    await world.pass(DAY)
    const [missed, live] = [numbered('missed', 15), numbered('live', 30)]
    world.store(['on the second'], 6 * HOUR, [second])
    world.store(missed, 5 * HOUR)
    world.store(['new'], MINUTE)
    second.downUntilMs = Infinity
    await visit(15 * MINUTE)
    for (const data of live) {
      await world.publish(data)
    }
    await world.pass(5 * MINUTE)
    world.crash()
    second.downUntilMs = 0
    const fetched: unknown[] = []
    world.browser.archive.onArrival((_, receipts) => fetched.push(...receipts))
    await visit(MINUTE)
    expect(texts).to.deep.equal([...missed, 'new', ...live, 'on the second'])
    expect(fetched).to.have.length(1)
  })
})
