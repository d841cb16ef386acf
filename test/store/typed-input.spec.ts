import { expect } from 'chai'
import { assertNetworkConfig, fromHex } from 'waku-light/message'
import { StoreClient, type StoreCriteria } from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { collect, messageAt } from '../helpers/collect.ts'
import { FakePeers } from '../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../helpers/store-peers.ts'
import { warningsOf } from '../helpers/warnings.ts'

describe('StoreClient, with input as people type it', () => {
  const archive = new Archive()
  archive.add(messageAt(1n, 'one'), PUBSUB_TOPIC)
  archive.add(messageAt(2n, 'two'), PUBSUB_TOPIC)
  const store = new StoreClient(new FakePeers([archivePeer(archive)]))

  const slips: [string, StoreCriteria][] = [
    ['like seconds', { timeStart: 1_800_000_000n }],
    ['like milliseconds', { timeEnd: 1_800_000_000_000n }],
    ['like microseconds', { timeEnd: 1_800_000_000_000_000n }],
    ['line end', { contentTopics: ['/app/1/secret/proto\r'] }],
    ['white space', { contentTopics: ['/app/1/secret /proto'] }],
    ['invisible', { contentTopics: ['/app/1/secret\u200b/proto'] }],
    ['NFC', { contentTopics: ['/app/1/secrete\u0301/proto'] }],
    ['undefined', { contentTopics: ['/app/1/undefined/proto'] }],
    ['pubsubTopic', { pubsubTopic: `"${PUBSUB_TOPIC}"` }]
  ]
  for (const [words, criteria] of slips) {
    it(`warns once: ${words}`, async () => {
      const warnings = await warningsOf(() => [store.query(criteria), store.query(criteria)])
      expect(warnings).to.have.length(1)
      expect(warnings[0]).to.contain(words).and.not.contain('secret')
    })
  }

  it('does not warn about clean input', async () => {
    const criteria = {
      contentTopics: ['/app/1/café au lait/json'],
      timeStart: 0n,
      timeEnd: 1_800_000_000_000_000_000n
    }
    expect(await warningsOf(() => store.query(criteria))).to.deep.equal([])
  })

  it('names the cure', () => {
    for (const topic of ['/app/1/a/b/proto', '/app/1/a/b/c/proto', `${CONTENT_TOPIC}/`]) {
      expect(() => store.query({ contentTopics: [topic] })).to.throw('slash')
    }
    expect(() => fromHex('0xab')).to.throw('without 0x')
    expect(() => store.query({ startTime: 1n } as object)).to.throw('use timeStart')
    expect(() => store.query([CONTENT_TOPIC] as object)).to.throw('use { contentTopics }')
    expect(() => store.query({}, { paginationLimit: 5 } as object)).to.throw('pageLimit')
    expect(() => assertNetworkConfig({ clusterId: 1, numShardsInCluster: 8 } as never)).to.throw(
      /^shards/
    )
  })

  it('takes a position from a file', async () => {
    const [first] = await collect(store.queryPages({}, { pageLimit: 1 }))
    const rest = await collect(store.query({}, { position: `\ufeff"${first?.position}"\r\n` }))
    expect(rest.map(({ timestamp }) => timestamp)).to.deep.equal([2n])
  })
})
