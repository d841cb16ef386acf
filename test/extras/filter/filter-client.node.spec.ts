import { expect } from 'chai'
import type { StoredMessage } from 'waku-light'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import { toHex } from 'waku-light/message'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { waitUntilJoined } from '../../helpers/joined.ts'
import { waitFor } from '../../helpers/wait-for.ts'

const CONTENT_TOPIC = '/filter-test/1/lobby/proto'
const NETWORK = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }

describe('FilterClient, with service nodes', () => {
  let nodes: ServiceNode[]
  let reader: LightNode
  let writer: LightNode

  before(async () => {
    const options = { clusterId: 66, shardCount: 8, listen: ['/ip4/127.0.0.1/tcp/0/ws'] }
    const first = await createServiceNode(options)
    const second = await createServiceNode({ ...options, peers: first.multiaddrs })
    nodes = [first, second]
    await waitUntilJoined(nodes)
    const serviceNodes = nodes.map(({ multiaddrs }) => String(multiaddrs[0]))
    reader = await createLightNode({ network: NETWORK, serviceNodes })
    writer = await createLightNode({ network: NETWORK, serviceNodes: serviceNodes.slice(0, 1) })
  })

  after(async () => {
    await Promise.all([reader.close(), writer.close()])
    await Promise.all(nodes.map((node) => node.close()))
  })

  it('delivers each message once, though two nodes push it', async () => {
    const received: StoredMessage[] = []
    const subscription = await new FilterClient(reader).subscribe(
      { contentTopics: [CONTENT_TOPIC] },
      (message) => received.push(message)
    )
    await waitFor('two nodes push', () => subscription.state.peerIds.length === 2)
    const lightPush = new LightPushClient(writer)
    const sent: string[] = []
    for (let index = 0; index < 20; index++) {
      const payload = Uint8Array.of(index)
      const { messageHash } = await lightPush.push({ contentTopic: CONTENT_TOPIC, payload })
      sent.push(toHex(messageHash ?? new Uint8Array()))
    }
    await waitFor('all messages are received', () => received.length >= sent.length)
    expect(received.map(({ messageHash }) => toHex(messageHash)).sort()).to.deep.equal(sent.sort())
    await subscription.close()
  })
})
