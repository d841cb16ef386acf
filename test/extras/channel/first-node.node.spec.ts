import { expect } from 'chai'
import { IncompleteHistoryError } from '../../../src/errors.ts'
import { Link } from './simulated-network.ts'
import { HOUR, SECOND, World } from './simulated-world.ts'

describe('a whole history whose first listed node is down', () => {
  let world: World
  beforeEach(() => (world = new World()))
  afterEach(() => {
    world.crash()
    world.end()
  })

  async function open() {
    const tab = world.browser.openTab()
    const connect = async () => {
      const node = Link.connect(tab, world.network)
      const peers = node.servicePeers.candidates([])
      node.servicePeers.candidates = () => peers.map((peer, listIndex) => ({ ...peer, listIndex }))
      return node
    }
    return await world.open({ history: 'all', connect }, tab)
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
})
