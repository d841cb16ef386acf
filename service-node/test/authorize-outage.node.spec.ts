import { expect } from 'chai'
import type { AccessRequest } from 'waku-light-service-node'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { Outages } from '../src/access/outages.ts'
import { push2 } from './helpers/every-protocol.ts'
import { askFilter, takePushes } from './helpers/filter.ts'
import { CONTENT_TOPIC, encodeMessage, NOW } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'

const SECOND = 1_000_000_000n
const OTHER_TOPIC = '/toychat/2/other/proto'
const [TRY_AGAIN, REFUSED, ADMITTED] = [
  [500, 503, 503],
  [403, 403, 403],
  [200, 200, 200]
]

describe('a node whose authorize throws', () => {
  const resources = new Resources()
  let throwsFor: (request: AccessRequest) => boolean
  afterEach(() => resources.release())

  async function start() {
    const clock = { now: NOW }
    const node = await resources.node({
      standalone: true,
      now: () => clock.now,
      authorize: (request) => !throwsFor(request) || Promise.reject(new Error('down'))
    })
    const client = await resources.client()
    const address = node.multiaddrs.find((one) => one.includes('/ws'))!
    const make = (fields = {}) => encodeMessage({ timestamp: clock.now, ...fields })
    const askAll = async (contentTopic = CONTENT_TOPIC, from = client) => [
      (await push(from, address, make({ contentTopic }))).statusCode,
      (
        await query(from, address, {
          pubsubTopic: node.pubsubTopics[0],
          contentTopics: [contentTopic]
        })
      ).statusCode,
      (await askFilter(from, address, { contentTopics: [contentTopic] })).statusCode
    ]
    return { node, client, address, clock, make, askAll }
  }

  it('says "try again" for a minute, then refuses that peer, until authorize answers', async () => {
    const { node, client, address, clock, make, askAll } = await start()
    throwsFor = () => true
    expect(await askAll()).to.deep.equal(TRY_AGAIN)
    expect(await push2(client, address, make())).to.match(/^TOO_MANY_REQUESTS/)
    clock.now += 59n * SECOND
    expect(await askAll()).to.deep.equal(TRY_AGAIN)
    clock.now += SECOND
    expect(await askAll()).to.deep.equal(REFUSED)
    expect(await askAll(OTHER_TOPIC)).to.deep.equal(REFUSED)
    expect(await askAll(CONTENT_TOPIC, await resources.client())).to.deep.equal(TRY_AGAIN)
    clock.now += 300n * SECOND
    expect(await askAll()).to.deep.equal(REFUSED)
    expect(node.messageCount()).to.equal(0)

    throwsFor = () => false
    expect(await askAll()).to.deep.equal(ADMITTED)
    throwsFor = () => true
    expect(await askAll()).to.deep.equal(TRY_AGAIN)
  })

  it('takes a failure after a break for a new outage', async () => {
    const { clock, askAll } = await start()
    throwsFor = () => true
    await askAll()
    clock.now += 121n * SECOND
    expect(await askAll()).to.deep.equal(TRY_AGAIN)
  })

  it('refuses a room for which it always throws, and lets that hold up no other', async () => {
    const { node, client, address, clock, askAll } = await start()
    throwsFor = ({ contentTopic }) => contentTopic === OTHER_TOPIC
    const both = { pubsubTopic: node.pubsubTopics[0], contentTopics: [CONTENT_TOPIC, OTHER_TOPIC] }
    expect(await query(client, address, both)).to.include({ statusCode: 403 })
    expect(await askAll(OTHER_TOPIC)).to.deep.equal(TRY_AGAIN)
    for (const expected of [TRY_AGAIN, REFUSED]) {
      clock.now += 30n * SECOND
      expect(await askAll()).to.deep.equal(ADMITTED)
      expect(await askAll(OTHER_TOPIC)).to.deep.equal(expected)
    }
  })

  it('takes two failures of one request for two outages if the peer was admitted in between', async () => {
    const { clock, askAll } = await start()
    throwsFor = ({ contentTopic }) => contentTopic === OTHER_TOPIC
    await askAll(OTHER_TOPIC)
    clock.now += 65n * SECOND
    await askAll()
    expect(await askAll(OTHER_TOPIC)).to.deep.equal(TRY_AGAIN)
  })

  it('hangs up at once on a subscriber if it throws for only one of its rooms', async () => {
    const { client, address, clock, make } = await start()
    const reader = await resources.client()
    await takePushes(reader)
    throwsFor = () => false
    await askFilter(reader, address, { contentTopics: [CONTENT_TOPIC, OTHER_TOPIC] })
    const connection = await reader.dial(address)
    throwsFor = ({ action, contentTopic }) =>
      action === 'subscribe' && contentTopic === CONTENT_TOPIC
    clock.now += 10n * SECOND
    await push(client, address, make())
    await waitFor('the end of the connection', () => connection.status !== 'open')
  })

  it('holds the messages of a subscriber during a short outage, and hangs up in a long one', async () => {
    const { client, address, clock, make } = await start()
    let failures = 0
    const fail = ({ action }: AccessRequest) => action === 'subscribe' && ++failures > 0
    const say = (words: string) => push(client, address, make({ payload: Buffer.from(words) }))
    const reader = await resources.client()
    const { texts } = await takePushes(reader)
    throwsFor = () => false
    await askFilter(reader, address)
    const connection = await reader.dial(address)

    throwsFor = fail
    clock.now += 10n * SECOND
    await say('one')
    await askFilter(reader, address, { type: 'ping' })
    expect([texts, failures > 0]).to.deep.equal([[], true])
    throwsFor = () => false
    await waitFor('the held message', () => texts.length === 1)

    throwsFor = fail
    clock.now += 10n * SECOND
    await say('two')
    clock.now += 10n * SECOND
    await waitFor('the end of the connection', () => connection.status !== 'open')
    expect(texts).to.deep.equal(['one'])
  })

  it('remembers a limited number of peers', () => {
    let nowMs = 0
    const outages = new Outages(() => nowMs)
    const add = (peer: number) =>
      outages.add({ peerId: `${peer}`, action: 'push', contentTopic: '' })
    for (let peer = 0; peer <= 25_000; peer++) add(peer)
    nowMs = 60_000
    expect([add(25_000), add(0)]).to.deep.equal([false, true])
  })
})
