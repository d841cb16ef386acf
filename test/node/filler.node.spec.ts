import { expect } from 'chai'
import { follow, LightPushClient, StoreClient } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import { encodeStoreQueryResponse, STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { hooksOf } from '../../src/base/peers/transport/connection-hooks.ts'
import { collect, messageAt } from '../helpers/collect.ts'

const network = { clusterId: 1, shards: [0] }
const contentTopic = '/chat/1/lobby/proto'
const criteria = { contentTopics: [contentTopic] }

describe("the filler for a node with Nagle's algorithm", () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  /** Loopback has no delay that would turn the filler on, so this counts the requests that ask for it. */
  async function setUp() {
    const server = await ReferenceNode.start(network)
    resources.add(() => server.stop())
    const node = await createLightNode({ network, serviceNodes: [server.address] })
    resources.add(() => node.close())
    const store = new StoreClient(node)
    await store.page(criteria)
    const countFillers = async (call: () => Promise<unknown>) => {
      let count = 0
      hooksOf(node.streamHost.getConnections()[0]!).onRequest = () => count++
      await call()
      return count
    }
    return { server, node, store, countFillers }
  }

  it('follows the requests that somebody waits for', async () => {
    const { node, store, countFillers } = await setUp()
    const message = { contentTopic, payload: Uint8Array.of(1) }
    expect(await countFillers(() => new LightPushClient(node).push(message))).to.equal(1)
    expect(await countFillers(() => store.page(criteria))).to.equal(1)
    expect(await countFillers(() => collect(store.query(criteria)))).to.equal(1)
    expect(await countFillers(() => store.page(criteria, { priority: 'low' }))).to.equal(0)
  })

  it('follows the requests of `follow` only while it catches up', async () => {
    const { server, store, countFillers } = await setUp()
    const start = server.timeBefore(0)
    const loop = follow(store, criteria, {
      after: new Date(0),
      intervalMs: 10,
      onProgress({ type }) {
        if (type === 'store:follow-failed') server.answer(STORE_QUERY_3_PROTOCOL, (same) => same)
      }
    })
    const receive = (...times: bigint[]) =>
      countFillers(async () => {
        for (const time of times) {
          server.archive.add(messageAt(start + time, 'a', contentTopic), '/waku/2/rs/1/0')
        }
        await Promise.all(times.map(() => loop.next()))
      })
    expect(await receive(1n), 'at the start').to.equal(1)
    expect(await receive(3n), 'a new message').to.equal(0)
    expect(await receive(2n), 'a late message').to.equal(0)
    server.archive.maxPage = 2
    expect(await receive(4n, 5n, 6n), 'a second page').to.equal(1)
    server.archive.maxPage = 100
    server.answer(STORE_QUERY_3_PROTOCOL, () =>
      encodeStoreQueryResponse({ requestId: '', statusCode: 503, messages: [] })
    )
    expect(await receive(7n), 'after a failure').to.be.above(0)
    await loop.return(undefined)
  })
})
