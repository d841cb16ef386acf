// The clients that the benchmarks compare, with a common interface: `load` imports the modules of a
// client, `start` connects it.
const CLUSTER_ID = 66
const SHARD_COUNT = 8

/** The ways to read with `StoreClient.page`. All go back in history, except `newest`, which reads one page again and again. */
const PAGE_SIZES = { older: 20, olderText: 20, newest: 20, singleOlder: 1 }

const LOADERS = {
  'waku-light': loadWakuLight,
  openChannel: loadChannel,
  'waku-light-sdk': () => loadWakuSdk(import('waku-light-sdk')),
  '@waku/sdk': () => loadWakuSdk(import('../../test/interop/js-waku/sdk.js'))
}

/**
 * Imports a client, one of {@link LOADERS}; returns `start(address, contentTopic, options)`. All but `openChannel` also take a list of
 * addresses. The SDKs push to one node and do not retry, unless `options.hasDefaults` is set.
 */
export function load(client) {
  return LOADERS[client]()
}

async function loadChannel() {
  const { createLightNode } = await import('waku-light/node')
  const { bytes, openChannel } = await import('waku-light/channel')
  const network = { clusterId: CLUSTER_ID, shards: [...Array(SHARD_COUNT).keys()] }
  return async (address, contentTopic) => {
    const channel = await openChannel(contentTopic, {
      codec: bytes(),
      connect: () =>
        createLightNode({ serviceNodes: [address], network, allowPrivateAddresses: true })
    })
    await new Promise((resolve) => {
      const remove = channel.onChange(() => {
        if (channel.status.connection === 'live') {
          remove()
          resolve()
        }
      })
    })
    return {
      push: (payload) => channel.send(payload),
      subscribe: async (onPayload) => {
        const seen = new Set()
        channel.onChange(() => {
          for (const { id, data } of channel.messages) {
            if (!seen.has(id)) {
              seen.add(id)
              onPayload(data)
            }
          }
        })
      },
      close: () => channel.close()
    }
  }
}

async function loadWakuLight() {
  const { createLightNode } = await import('waku-light/node')
  const { LightPushClient } = await import('waku-light/light-push')
  const { parallel, StoreClient } = await import('waku-light/store')
  const { FilterClient } = await import('waku-light/filter')
  const { text } = await import('waku-light/message')
  const waysToPage = {
    default: {},
    hundred: {},
    best: { strategy: parallel(8) },
    single: { pageLimit: 1 }
  }
  return async (address, contentTopic) => {
    const node = await createLightNode({
      serviceNodes: [address].flat(),
      network: {
        clusterId: CLUSTER_ID,
        shards: Array.from({ length: SHARD_COUNT }, (_, shard) => shard)
      },
      allowPrivateAddresses: true
    })
    const lightPush = new LightPushClient(node)
    const store = new StoreClient(node)
    return {
      push: async (payload) => {
        const { status, attempts } = await lightPush.push({ contentTopic, payload })
        if (status !== 'published') throw new Error(`${status}: ${attempts.at(-1)?.error}`)
      },
      /** Yields the number of messages of each page. */
      async *pages(way) {
        const criteria = { contentTopics: [contentTopic] }
        if (way in PAGE_SIZES) {
          const codec = way === 'olderText' ? text() : undefined
          let page
          do {
            const before = way === 'newest' ? undefined : page?.older
            let hasAsked = false
            const onProgress = way === 'singleOlder' ? () => (hasAsked = true) : undefined
            page = await store.page(criteria, { size: PAGE_SIZES[way], before, codec, onProgress })
            if (onProgress && !hasAsked)
              throw new Error('the page was read ahead: it times no request')
            yield page.messages.length
          } while (page.older)
          return
        }
        for await (const { messages } of store.queryPages(criteria, waysToPage[way])) {
          yield messages.length
        }
      },
      subscribe: async (onPayload) => {
        const onMessage = ({ payload }) => onPayload(payload)
        await new FilterClient(node).subscribe({ contentTopics: [contentTopic] }, onMessage)
      },
      close: () => node.close()
    }
  }
}

async function loadWakuSdk(importing) {
  const { createLightNode } = await importing
  const waysToPage = {
    default: {},
    best: { paginationLimit: 100 },
    single: { paginationLimit: 1 },
    hundred: { paginationLimit: 100 },
    older: { paginationLimit: 20, paginationForward: false },
    olderText: { paginationLimit: 20, paginationForward: false },
    newest: { paginationLimit: 20, paginationForward: false },
    singleOlder: { paginationLimit: 1, paginationForward: false }
  }
  const textDecoder = new TextDecoder()
  return async (address, contentTopic, { hasDefaults = false } = {}) => {
    const node = await createLightNode({
      networkConfig: { clusterId: CLUSTER_ID, numShardsInCluster: SHARD_COUNT },
      defaultBootstrap: false,
      discovery: { dns: false, peerExchange: false, peerCache: false },
      ...(!hasDefaults && { numPeersToUse: 1, lightPush: { autoRetry: false } }),
      libp2p: {
        filterMultiaddrs: false,
        hideWebSocketInfo: true,
        connectionGater: { denyDialMultiaddr: () => false }
      }
    })
    // bootstrapPeers would be dialed only after a second
    await Promise.all([address].flat().map((one) => node.dial(one)))
    await node.waitForPeers(['lightpush', 'store'], 20_000)
    const encoder = node.createEncoder({ contentTopic })
    const decoder = node.createDecoder({ contentTopic })
    return {
      push: async (payload) => {
        const { successes, failures } = await node.lightPush.send(encoder, { payload })
        if (successes.length === 0) throw new Error(`push failed: ${failures[0]?.error}`)
      },
      async *pages(way) {
        do {
          for await (const page of node.store.queryGenerator([decoder], waysToPage[way])) {
            const messages = (await Promise.all(page)).filter((message) => message !== undefined)
            yield way === 'olderText'
              ? messages.map(({ payload }) => textDecoder.decode(payload)).length
              : messages.length
            if (way === 'newest') break
          }
        } while (way === 'newest')
      },
      subscribe: async (onPayload) => {
        await node.waitForPeers(['filter'], 20_000)
        const isSubscribed = await node.filter.subscribe(decoder, ({ payload }) =>
          onPayload(payload)
        )
        if (!isSubscribed) throw new Error('the node refused the subscription')
      },
      close: () => node.stop()
    }
  }
}
