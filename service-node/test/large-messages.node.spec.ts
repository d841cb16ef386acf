import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { messageHash } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { createSync } from 'waku-light/sync'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { CLUSTER, makeMessage, TOPIC } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'
import { ReferenceNode } from './reference-node/reference-node.ts'

const maxMessageBytes = 2 ** 20
const NETWORK = { clusterId: CLUSTER, shards: [0], maxMessageBytes }

const large = (number: number): ReturnType<typeof makeMessage> =>
  makeMessage({
    payload: new Uint8Array(900_000).fill(number),
    timestamp: BigInt(Date.now() - 120_000) * 1_000_000n
  })

describe('a service node on a network that allows 1 MiB', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('resumes from a peer whose pages are limited by count only [slow]', async () => {
    const peer = await ReferenceNode.start(NETWORK)
    resources.add(() => peer.stop())
    for (let number = 0; number < 20; number++) {
      peer.archive.add(large(number), TOPIC)
    }
    const node = await resources.node({ maxMessageBytes, resume: true, peers: [peer.address] })
    expect(await node.resumed).to.deep.equal({ status: 'done', added: 20 })
  })

  it('takes a large message by sync, and passes it on', async () => {
    const service = await resources.node({
      maxMessageBytes,
      sync: true,
      listen: ['/ip4/127.0.0.1/tcp/0/ws']
    })
    const message = large(1)
    const hash = messageHash(TOPIC, message)
    const [full, empty] = [createMemoryArchive(), createMemoryArchive()]
    await full.putMany([{ ...message, pubsubTopic: TOPIC, messageHash: hash }])
    for (const archive of [full, empty]) {
      const node = await createLightNode({ serviceNodes: service.multiaddrs, network: NETWORK })
      resources.add(() => node.close())
      const sync = await createSync({ node, archive }, { contentTopics: 'all', automatic: false })
      resources.add(() => sync.close())
      await sync.syncNow()
      await waitFor('the message at the node', () => service.messageCount() === 1)
    }
    expect(await empty.has([hash])).to.deep.equal([true])
  })
})
