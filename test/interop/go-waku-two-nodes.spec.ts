import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { fromHex, text, type WakuMessage } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { createFeed, follow, StoreClient } from 'waku-light/store'
import { createServiceNode } from 'waku-light-service-node'
import { collect } from '../helpers/collect.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { GoWaku } from './lib/go-waku.ts'
import { freshTopic, NETWORK, now, SERVICE_NETWORK, SHARDS } from './lib/network.ts'
import { type Published, publishAll } from './lib/publish.ts'
import { Resources } from './lib/resources.ts'

const COUNT = 30

/** A third of the messages is only at go-waku, a third at both nodes, and a third only at ours. */
const isAtGo = (index: number): boolean => index % 3 !== 2
const isAtOurs = (index: number): boolean => index % 3 !== 0

describe('go-waku: its old store, listed beside our service node', () => {
  const resources = new Resources()
  const contentTopic = freshTopic()
  const criteria = { contentTopics: [contentTopic] }
  const expected = Array.from({ length: COUNT }, (_, index) => [
    index,
    isAtOurs(index) ? index : undefined
  ])
  let addresses: string[]
  let sent: Published[]

  async function publish(address: string, messages: WakuMessage[]): Promise<Published[]> {
    const node = resources.add(await createLightNode({ serviceNodes: [address] }))
    return await publishAll(new LightPushClient(node), messages)
  }

  before(async () => {
    const network = { ...NETWORK, pushRate: 0 }
    const go = resources.add(await GoWaku.start('serve', network))
    const partner = resources.add(
      await GoWaku.start('serve', { ...network, peers: [go.tcpAddress] })
    )
    await Promise.all(
      SHARDS.map((shard) => go.meshed(`/waku/2/rs/${NETWORK.clusterId}/${shard}`, partner))
    )
    const ours = resources.add(await createServiceNode({ ...SERVICE_NETWORK, standalone: true }))
    const address = ours.multiaddrs.find((one) => one.includes('/ws/')) ?? expect.fail('no ws')
    addresses = [go.wsAddress, address]

    const start = now()
    const messages = Array.from({ length: COUNT }, (_, index) => ({
      contentTopic,
      payload: Uint8Array.of(index),
      timestamp: start + BigInt(index),
      ...(isAtOurs(index) && { meta: Uint8Array.of(index) })
    }))
    const atGo = await publish(
      go.wsAddress,
      messages.filter((_, index) => isAtGo(index))
    )
    const atOurs = await publish(
      address,
      messages.filter((_, index) => isAtOurs(index))
    )
    await go.archived(atGo.map(({ hash }) => hash))
    await waitFor('all are archived', () => ours.messageCount() === atOurs.length)
    sent = [...atGo, ...atOurs]
  })

  after(() => resources.close())

  const summarize = (messages: readonly WakuMessage[]) =>
    messages.map(({ payload, meta }) => [payload[0], meta?.[0]])

  for (const place of ['first', 'second']) {
    describe(`as the ${place} node`, () => {
      let store: StoreClient

      beforeEach(async () => {
        const serviceNodes = place === 'first' ? addresses : addresses.toReversed()
        store = new StoreClient(resources.add(await createLightNode({ serviceNodes })))
      })

      it('gives each message once in pages, with the meta that our node has kept', async () => {
        let page = await store.page(criteria, { size: 7 })
        const messages = [...page.messages]
        while (page.older) {
          page = await store.page(criteria, { size: 7, before: page.older })
          messages.unshift(...page.messages)
        }
        expect(summarize(messages)).to.deep.equal(expected)
      })

      it('gives each message once in a query, with the meta that our node has kept', async () => {
        for (const pageLimit of [4, 100]) {
          const messages = await collect(store.query(criteria, { pageLimit }))
          expect(summarize(messages)).to.deep.equal(expected)
        }
      })

      it('gives each message once in follow', async () => {
        const stop = new AbortController()
        const seen: number[] = []
        let ends = 0
        const messages = follow(store, criteria, {
          after: new Date(0),
          intervalMs: 200,
          signal: stop.signal,
          onProgress({ type }) {
            ends += Number(type === 'store:caught-up' && seen.length >= COUNT)
            if (ends === 5) stop.abort('enough')
          }
        })
        const read = async () => {
          for await (const { payload } of messages) seen.push(payload[0]!)
        }
        expect(await read().catch((reason) => reason)).to.equal('enough')
        expect(seen.sort((a, b) => a - b)).to.deep.equal(expected.map(([index]) => index))
      })

      it('lists each message once in a feed', async () => {
        const feed = createFeed(store, criteria, { codec: text(), pageSize: COUNT })
        const leave = feed.subscribe(() => {})
        await waitFor('both nodes are read', () => {
          const { status, isPartial } = feed.getState()
          return status === 'ready' && !isPartial
        }).finally(leave)
        const shown = feed.getState().messages.map(({ data }) => data.charCodeAt(0))
        expect(shown).to.deep.equal(expected.map(([index]) => index))
      })

      it('counts each message once', async () => {
        expect(await store.count(criteria)).to.equal(COUNT)
      })

      it('has the messages of either node, and no others', async () => {
        const hashes = [...sent.map(({ hash }) => fromHex(hash)), new Uint8Array(32)]
        expect(await store.has(hashes, { within: criteria })).to.deep.equal([
          ...sent.map(() => true),
          false
        ])
      })
    })
  }
})
