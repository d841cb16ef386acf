// An app that compiles with @waku/sdk and with ours. It uses a static shard, discovery modules and encryption, as Status and Railgun do.
import { bootstrap } from '@libp2p/bootstrap'
import { multiaddr } from '@multiformats/multiaddr'
import { wakuDnsDiscovery, wakuPeerExchangeDiscovery } from '@waku/discovery'
import { type LightNode as DeclaredNode, Protocols as DeclaredProtocols } from '@waku/interfaces'
import {
  ecies,
  generatePrivateKey,
  generateSymmetricKey,
  getPublicKey,
  symmetric
} from '@waku/message-encryption'
import {
  bytesToUtf8,
  type CreateLibp2pOptions,
  type CreateNodeOptions,
  createDecoder,
  createEncoder,
  createLightNode,
  type DecodedMessage,
  type Decoder,
  type Encoder,
  HealthStatus,
  type IWaku,
  type LightNode,
  LightPushError,
  Protocols,
  type QueryRequestParams,
  utf8ToBytes,
  utils,
  WakuEvent,
  type WakuNode,
  waitForRemotePeer
} from '@waku/sdk'

declare const serviceNodes: string[]
declare const listUrl: string
declare const seen: unknown[]

const networkConfig = { clusterId: 66 }
const libp2p: CreateLibp2pOptions = {
  hideWebSocketInfo: true,
  peerDiscovery: [
    bootstrap({ list: serviceNodes, timeout: 0 }),
    wakuDnsDiscovery([listUrl]),
    wakuPeerExchangeDiscovery()
  ]
}
const options: CreateNodeOptions = { networkConfig, libp2p }
const node: LightNode = await createLightNode(options)
const declared: DeclaredNode = node
await new Promise((resolve) => {
  node.events.addEventListener(WakuEvent.Health, ({ detail }) => {
    if (detail === HealthStatus.SufficientlyHealthy) resolve(detail)
  })
})
await waitForRemotePeer(declared, [Protocols.Store, DeclaredProtocols.Filter])
await node.dial(multiaddr(serviceNodes[0]))
for (const { remoteAddr } of node.libp2p.getConnections()) {
  await node.libp2p.services.ping.ping(remoteAddr)
}

const contentTopic = '/waku/1/0x12345678/rfc26'
const routingInfo = utils.createRoutingInfo(networkConfig, { shardId: 2 })
const [symKey, sigPrivKey] = [generateSymmetricKey(), generatePrivateKey()]
const publicKey = getPublicKey(sigPrivKey)
const secretDecoder = symmetric.createDecoder(contentTopic, routingInfo, symKey)
const plainDecoder: Decoder = createDecoder(contentTopic, routingInfo)
const plainEncoder: Encoder = createEncoder({ contentTopic, routingInfo })
await node.filter.subscribe(
  [secretDecoder, ecies.createDecoder(contentTopic, routingInfo, sigPrivKey)],
  (message) => {
    seen.push(`${bytesToUtf8(message.payload)}, signed: ${message.verifySignature(publicKey)}`)
  }
)
await node.filter.subscribe(plainDecoder, (message) => {
  seen.push(bytesToUtf8((message as DecodedMessage).payload))
})
for (const [text, encoder] of Object.entries({
  symmetric: symmetric.createEncoder({ contentTopic, routingInfo, symKey, sigPrivKey }),
  ecies: ecies.createEncoder({ contentTopic, routingInfo, publicKey }),
  plain: plainEncoder
})) {
  const { failures } = await node.lightPush.send(encoder, { payload: utf8ToBytes(text) })
  if (failures.some(({ error }) => error === LightPushError.NO_PEER_AVAILABLE))
    throw new Error(text)
}

/** Returns the first encrypted text, and the plain ones after it. */
async function readHistory(waku: IWaku | WakuNode = node): Promise<string[]> {
  const texts: string[] = []
  const query: Partial<QueryRequestParams> = {}
  await waku.store?.queryWithOrderedCallback([secretDecoder], (message) => {
    query.paginationCursor = node.store.createCursor(message)
    return texts.push(bytesToUtf8(message.payload)) > 0
  })
  for await (const page of node.store.queryGenerator([plainDecoder], query)) {
    texts.push(...(await Promise.all(page)).map((one) => (one ? bytesToUtf8(one.payload) : '?')))
  }
  return texts
}
Object.assign(globalThis, { readHistory })
