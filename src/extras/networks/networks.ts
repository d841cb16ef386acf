import { DEFAULT_MAX_MESSAGE_BYTES } from '../../base/message/message.ts'
import type { Network, NodeSource } from '../../base/peers/model/network.ts'
import { dnsList } from './dns-list.ts'
import { nodeSource } from './node-source.ts'

// These values come from the networks' own documents and software, as of December 2026. This package has never been tested on a
// public network.

const EIGHT_SHARDS = [0, 1, 2, 3, 4, 5, 6, 7] as const

/** 1 KiB below the limit of 1 MiB at the nodes, as with `DEFAULT_MAX_MESSAGE_BYTES`. */
const STATUS_MAX_MESSAGE_BYTES = 1023 * 1024

/**
 * The Waku Network (cluster 1), with the waku.test and waku.sandbox fleets. Its service nodes only
 * relay messages that have a rate limit proof (RLN), which you can generate with `waku-light-rln`.
 * See {@link PushOptions.proof}.
 *
 * These settings are current as of December 2026, but have not been tested from a browser.
 */
export const WAKU_NETWORK: Network = {
  clusterId: 1,
  shards: EIGHT_SHARDS,
  maxMessageBytes: DEFAULT_MAX_MESSAGE_BYTES,
  discovery: [
    /* @__PURE__ */ dnsList(
      'enrtree://AOGYWMBYOUIMOENHXCHILPKY3ZRFEULMFI4DOM442QSZ73TT2A7VI@test.waku.nodes.status.im'
    ),
    /* @__PURE__ */ dnsList(
      'enrtree://AIRVQ5DDA4FFWLRBCHJWUWOO6X6S4ZTZ5B667LQ6AJU6PEYDLRD5O@sandbox.waku.nodes.status.im'
    )
  ]
}

/**
 * The logos.test network (cluster 2). Pass the addresses of its service nodes as `serviceNodes`.
 * They don't accept WebSocket connections, so web pages have to connect through your own service
 * node.
 *
 * These settings are current as of December 2026.
 */
export const LOGOS_TEST: Network = {
  clusterId: 2,
  shards: EIGHT_SHARDS,
  maxMessageBytes: DEFAULT_MAX_MESSAGE_BYTES
}

/**
 * The logos.dev network (cluster 3). Pass the addresses of its service nodes as `serviceNodes`.
 * They don't accept WebSocket connections, so web pages have to connect through your own service
 * node.
 *
 * These settings are current as of December 2026.
 */
export const LOGOS_DEV: Network = {
  clusterId: 3,
  shards: EIGHT_SHARDS,
  maxMessageBytes: DEFAULT_MAX_MESSAGE_BYTES
}

/**
 * The Status app's network (cluster 16, shard 32).
 *
 * These settings are current as of December 2026, but have not been tested from a browser.
 */
export const STATUS_PROD: Network = {
  clusterId: 16,
  shards: [32],
  maxMessageBytes: STATUS_MAX_MESSAGE_BYTES,
  discovery: [
    /* @__PURE__ */ dnsList(
      'enrtree://AMOJVZX4V6EXP7NTJPMAYJYST2QP6AJXYW76IU6VGJS7UVSNDYZG4@boot.prod.status.nodes.status.im'
    ),
    /* @__PURE__ */ dnsList(
      'enrtree://AMOJVZX4V6EXP7NTJPMAYJYST2QP6AJXYW76IU6VGJS7UVSNDYZG4@store.prod.status.nodes.status.im'
    )
  ]
}

/**
 * The Status app's test network (cluster 16, shard 32).
 *
 * These settings are current as of December 2026, but have not been tested from a browser.
 */
export const STATUS_STAGING: Network = {
  clusterId: 16,
  shards: [32],
  maxMessageBytes: STATUS_MAX_MESSAGE_BYTES,
  discovery: [
    /* @__PURE__ */ dnsList(
      'enrtree://AI4W5N5IFEUIHF5LESUAOSMV6TKWF2MB6GU2YK7PU4TYUGUNOCEPW@boot.staging.status.nodes.status.im'
    ),
    /* @__PURE__ */ dnsList(
      'enrtree://AI4W5N5IFEUIHF5LESUAOSMV6TKWF2MB6GU2YK7PU4TYUGUNOCEPW@store.staging.status.nodes.status.im'
    )
  ]
}

/** Railgun's signed list has only TCP addresses, which a browser cannot dial. */
const RAILGUN_WEBSOCKET_NODES: NodeSource = {
  name: 'railgun',
  async *find() {
    for (const [host, peerId] of [
      ['relay-a', '16Uiu2HAmFbD2ZvAFi2j9jjDo6g4HFbQAhfjDfnTTrbyRGQRmtG7x'],
      ['relay-b', '16Uiu2HAmPtEAoPPok7VLrpNNC6t92ZQFqLndHvkdx6Fk3CxA4MaG'],
      ['client-edge', '16Uiu2HAmQdCGG5qREQCq96kucmpUVupmvLwrTRjMazPAaMTNP97A']
    ] as const) {
      yield { peerId, multiaddrs: [`/dns4/${host}.rootedinprivacy.com/tcp/8000/wss/p2p/${peerId}`] }
    }
  }
}

/**
 * The Railgun network (cluster 5), which has a single pubsub topic.
 *
 * These settings are current as of December 2026, but have not been tested from a browser.
 */
export const RAILGUN: Network = {
  clusterId: 5,
  pubsubTopics: ['/waku/2/rs/5/1'],
  maxMessageBytes: DEFAULT_MAX_MESSAGE_BYTES,
  discovery: [
    /* @__PURE__ */ dnsList(
      'enrtree://APMYHUVNQWHJNPI5L2KQ765EMCKUAMRWPUH3U2QIKPK6XEV3OW442@discovery.rootedinprivacy.com'
    ),
    /* @__PURE__ */ nodeSource(RAILGUN_WEBSOCKET_NODES)
  ]
}
