// A chat on `@waku/sdk` or `waku-light-sdk`, which stores nothing. Runs in a page of chat-site.ts, and implements `Chat` of chat.ts.
import { NETWORK, PAGE_SIZE, show, TOPIC } from './chat.ts'

const OPTIONS = {
  networkConfig: { clusterId: NETWORK.clusterId, numShardsInCluster: NETWORK.shards.length },
  defaultBootstrap: false,
  discovery: { dns: false, peerExchange: false, peerCache: false },
  libp2p: {
    filterMultiaddrs: false,
    hideWebSocketInfo: true,
    connectionGater: { denyDialMultiaddr: () => false }
  }
}
const QUERIES = {
  page: { paginationForward: false, paginationLimit: PAGE_SIZE },
  all: { paginationForward: true, paginationLimit: 100 }
}

export function createChat(createNode) {
  const texts = []
  const utf8 = new TextDecoder()
  let node

  function add(messages) {
    const added = messages.map(({ payload }) => utf8.decode(payload))
    // A backward page may be in either order.
    texts.push(...added.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10)))
    show(texts.length, texts.at(-1) ?? '')
  }

  async function read(decoder, history) {
    await node.waitForPeers(['store'], 60_000)
    for await (const page of node.store.queryGenerator([decoder], QUERIES[history])) {
      add(await Promise.all(page))
      if (history === 'page') return
    }
  }

  async function subscribe(decoder) {
    await node.waitForPeers(['filter'], 60_000)
    if (!(await node.filter.subscribe(decoder, (message) => add([message])))) {
      throw new Error('the nodes refused the subscription')
    }
  }

  return {
    async open({ serviceNodes, history }) {
      node = await createNode(OPTIONS)
      // bootstrapPeers would be dialed only after a second.
      await Promise.all(serviceNodes.map((address) => node.dial(address)))
      const decoder = node.createDecoder({ contentTopic: TOPIC })
      await Promise.all([history === 'none' || read(decoder, history), subscribe(decoder)])
    }
  }
}

/**
 * The app of first-page.bench.ts: connects, and returns the texts of the newest messages.
 *
 * @param hasStorePeers - lets the query dial the node, which is faster than `dial` and `waitForPeers`
 */
export async function readFirstPage(createNode, address, hasStorePeers) {
  const node = await createNode({
    ...OPTIONS,
    ...(hasStorePeers && { store: { peers: [address] } })
  })
  if (!hasStorePeers) {
    await node.dial(address)
    await node.waitForPeers(['store'], 60_000)
  }
  const decoder = node.createDecoder({ contentTopic: TOPIC })
  const { value: page } = await node.store.queryGenerator([decoder], QUERIES.page).next()
  const utf8 = new TextDecoder()
  return (await Promise.all(page)).map(({ payload }) => utf8.decode(payload))
}
