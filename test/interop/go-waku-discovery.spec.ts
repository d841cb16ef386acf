import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { dnsList, dnsOverHttps } from 'waku-light/networks'
import { createLightNode } from 'waku-light/node'
import { createServiceNode } from 'waku-light-service-node'
import { decodeNodeRecord } from '../../src/extras/networks/node-record.ts'
import { startDnsServer } from '../helpers/dns-server.ts'
import { createRecord } from '../helpers/node-tree.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { GoWaku } from './lib/go-waku.ts'
import { freshTopic, NETWORK, SERVICE_NETWORK } from './lib/network.ts'
import { Resources } from './lib/resources.ts'

/** A list with a node of each implementation, signed by go-ethereum and served by DNS over HTTPS. */
describe('go-waku: discovery', () => {
  const resources = new Resources()
  let go: GoWaku
  let url: string
  let server: string
  let oursId: string

  before(async () => {
    go = resources.add(await GoWaku.start('serve', { ...NETWORK, pushRate: 0 }))
    const privateKey = await generateKeyPair('secp256k1')
    const peers = [go.wsAddress]
    const ours = resources.add(await createServiceNode({ ...SERVICE_NETWORK, privateKey, peers }))
    oursId = ours.peerId
    await waitFor('the relay', () =>
      ours.pubsubTopics.every((topic) => ours.relayPeerCount(topic) > 0)
    )
    const multiaddrs = ours.multiaddrs.filter((address) => address.includes('/ws'))
    let record = ''
    await waitFor('go-waku lists its addresses', async () => {
      record = (await go.call<{ record: string }>('record')).record
      return decodeNodeRecord(record).multiaddrs.some((address) => address.includes('/ws'))
    })
    const ourRecord = createRecord({ secretKey: privateKey.raw, ...NETWORK, multiaddrs })
    const domain = 'nodes.example'
    const list = await go.call<{ url: string; texts: Record<string, string> }>('signList', {
      domain,
      records: [record, ourRecord]
    })
    url = list.url
    const texts = new Map(Object.entries(list.texts))
    server = resources.add(await startDnsServer({ texts })).url
  })

  after(() => resources.close())

  it('the client finds both nodes by the name of the list, and publishes', async () => {
    const discovery = [dnsList(url, { resolvers: [dnsOverHttps(server)] })]
    const node = resources.add(await createLightNode({ network: { ...NETWORK, discovery } }))
    const payload = Uint8Array.of(1)
    const lightPush = new LightPushClient(node)
    const { status } = await lightPush.push({ contentTopic: freshTopic(), payload })
    expect(status).to.equal('published')
    expect(node.peers.map(({ peerId }) => peerId)).to.have.members([oursId, go.peerId])
    expect(node.peers.map(({ error }) => error)).to.deep.equal([undefined, undefined])
  })

  it('go-waku reads the same list', async () => {
    const found = await go.call<{ nodes: { peerId: string; multiaddrs: string[] }[] }>(
      'findNodes',
      {
        url,
        server
      }
    )
    expect(found.nodes.map(({ peerId }) => peerId)).to.have.members([oursId, go.peerId])
  })
})
