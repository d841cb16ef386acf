import { expect } from 'chai'
import { LightPushClient, StoreClient } from 'waku-light'
import { createLightNode, type LightNode } from 'waku-light/node'
import { sources } from 'waku-light/store'
import { type ServiceNodes, startServiceNodes } from '../../../browser/start-service-nodes.ts'
import { failureOf } from '../../../helpers/collect.ts'
import { startBlackHole, stopRawServers } from '../../../node/helpers/raw-server.ts'

const PEER_ID = '12D3KooWGyCFqLm5mGxnDhCMnUxtgWTHfzLpoUq7FbqmSWXfKdmA'
const CONTENT_TOPIC = '/black-hole/1/all/proto'
const CRITERIA = { contentTopics: [CONTENT_TOPIC] }

/** Longer than the time limit of a test. */
const LONG_MS = 600_000

describe('a silent node that is listed first', () => {
  let nodes: ServiceNodes
  let node: LightNode

  before(async () => {
    nodes = await startServiceNodes()
  })

  after(async () => {
    await nodes.close()
  })

  afterEach(async () => {
    await node.close()
    await stopRawServers()
  })

  async function connect(isKnown: boolean): Promise<StoreClient> {
    const { clusterId, shards, addresses } = nodes
    const hole = await startBlackHole()
    node = await createLightNode({
      serviceNodes: [`/ip4/127.0.0.1/tcp/${hole.port}/ws/p2p/${PEER_ID}`, ...addresses.flat()],
      dialTimeoutMs: LONG_MS,
      ...(isKnown && { network: { clusterId, shards } })
    })
    return new StoreClient(node, { requestTimeoutMs: LONG_MS })
  }

  for (const isKnown of [true, false]) {
    const network = `the network is ${isKnown ? 'known' : 'not known yet'}`

    it(`does not hold up a push, a page or a read of any one node if ${network} [RE-5]`, async () => {
      const store = await connect(isKnown)
      const lightPush = new LightPushClient(node, { attemptTimeoutMs: LONG_MS })
      const options = { timeoutMs: LONG_MS }
      const ofAnyNode = { ...options, strategy: sources(1) }
      const payload = Uint8Array.of(Number(isKnown))
      const asked: string[] = []
      const [sent, page, , [isStored]] = await Promise.all([
        lightPush.push(
          { contentTopic: CONTENT_TOPIC, payload },
          {
            ...options,
            onProgress: ({ type, detail }) => {
              if (type === 'light-push:attempt') asked.push(detail.peerId)
            }
          }
        ),
        store.page(CRITERIA, options),
        store.last(CRITERIA, 1, ofAnyNode),
        store.has([new Uint8Array(32)], ofAnyNode)
      ])
      expect(sent.status).to.equal('published')
      expect(asked[0]).to.not.equal(PEER_ID)
      expect(page.missingPeerIds).to.deep.equal([PEER_ID])
      expect(isStored).to.equal(false)
    })

    it(`fails the calls that cannot show doubt before its dial ends, if ${network} [slow]`, async () => {
      const store = await connect(isKnown)
      const errors = await Promise.all([
        failureOf('ERR_INCOMPLETE_HISTORY', () => store.last(CRITERIA, 100)),
        failureOf('ERR_INCOMPLETE_HISTORY', () => store.has([new Uint8Array(32)]))
      ])
      for (const { message } of errors) expect(message).to.include(PEER_ID)
    })
  }
})
