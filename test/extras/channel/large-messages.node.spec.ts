import { expect } from 'chai'
import { bytes, type Channel, type ChannelOptions, openChannel } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { openStorage } from '../../../src/extras/channel/session/stores.ts'
import { failureOf } from '../../helpers/collect.ts'
import { waitUntilJoined } from '../../helpers/joined.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { SECOND, World } from './simulated-world.ts'

const maxMessageBytes = 2 << 20
/** More than a filter client reads unless it is told so. */
const LARGE = 1_500_000

describe('a channel with a raised maxMessageBytes', () => {
  let nodes: ServiceNode[]
  const channels: Channel<Uint8Array>[] = []

  before(async () => {
    const options = { clusterId: 66, shards: [0], maxMessageBytes }
    const first = await createServiceNode(options)
    nodes = [first, await createServiceNode({ ...options, peers: first.multiaddrs.map(String) })]
    await waitUntilJoined(nodes)
  })
  after(async () => {
    await Promise.all(channels.map((channel) => channel.close()))
    await Promise.all(nodes.map((node) => node.close()))
  })

  async function open(options: Partial<ChannelOptions<Uint8Array>>): Promise<Channel<Uint8Array>> {
    const serviceNodes = nodes[0]!.multiaddrs.map(String).filter((one) => one.includes('/ws'))
    const connect = () => createLightNode({ serviceNodes })
    const channel = await openChannel('/large/1/files/raw', { codec: bytes(), connect, ...options })
    channels.push(channel)
    await waitFor('the channel is live', () => channel.status.connection === 'live')
    return channel
  }

  it('sends and receives large messages, though its storage was opened without the option [slow]', async () => {
    const storage = { name: 'alice', open: openStorage.bind(undefined, undefined) }
    await open({ storage })
    const alice = await open({ storage, maxMessageBytes })
    const other = { ...storage, name: 'bob' }
    await open({ storage: other })
    const bob = await open({ storage: other, maxMessageBytes })
    const heard: number[] = []
    bob.onEphemeral(({ data }) => heard.push(data.length))
    await alice.send(new Uint8Array(LARGE))
    await alice.flush()
    // An ephemeral message has five seconds, which a busy machine may exceed.
    await waitFor('an ephemeral one is sent', () =>
      alice.send(new Uint8Array(LARGE), { ephemeral: true }).catch(() => false)
    )
    await waitFor('Bob has both', () => heard[0] === LARGE && bob.messages.length === 1)
    const late = await open({ maxMessageBytes })
    await late.synced()
    expect(late.messages.map(({ data }) => data.length)).to.deep.equal([LARGE])
  })

  it('names the option that a larger message needs', async () => {
    const network = { clusterId: 66, shards: [0], maxMessageBytes: 200_000 }
    const serviceNodes = nodes[0]!.multiaddrs.map(String).filter((one) => one.includes('/ws'))
    const connect = () => createLightNode({ serviceNodes, network })
    for (const [options, name] of [
      [{}, 'options.maxMessageBytes'],
      [{ maxMessageBytes, connect }, 'network.maxMessageBytes']
    ] as const) {
      const chat = await open(options)
      const send = () => chat.send(new Uint8Array(LARGE))
      expect((await failureOf('ERR_MESSAGE_TOO_LARGE', send)).message).to.include(name)
    }
  })
})

describe('a tab with a raised maxMessageBytes', () => {
  it('sends and receives through a leading tab without the option [slow]', async () => {
    const world = new World()
    try {
      await world.open({}, undefined, '/app/1/other/text')
      const chat = await world.open({ maxMessageBytes })
      const heard: number[] = []
      chat.onEphemeral(({ data }) => heard.push(data.length))
      await world.pass(3 * SECOND)
      await world.finish(chat.send('x'.repeat(LARGE), { ephemeral: true }))
      await world.finish(chat.send('x'.repeat(LARGE)))
      await world.finish(chat.flush())
      await waitFor('it is pushed', () => world.pass(SECOND).then(() => heard.length > 0))
      expect(heard).to.deep.equal([LARGE])
    } finally {
      world.end()
    }
  })
})
