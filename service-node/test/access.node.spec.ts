import { statSync } from 'node:fs'
import { mock } from 'node:test'
import { expect } from 'chai'
import { openChannel, text } from 'waku-light/channel'
import { LIGHT_PUSH_2, LIGHT_PUSH_3, LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import type { AccessRequest, ServiceNodeOptions } from 'waku-light-service-node'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { Authorizer } from '../src/access/authorize.ts'
import { Budgets } from '../src/access/budget.ts'
import { push2 } from './helpers/every-protocol.ts'
import { askFilter, takePushes } from './helpers/filter.ts'
import { startProxy } from './helpers/forwarding-proxy.ts'
import { recordLog } from './helpers/log.ts'
import { CONTENT_TOPIC, encodeMessage, NOW } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'

const SECOND = 1_000_000_000n

describe('a restricted node', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  async function start(options: ServiceNodeOptions) {
    const clock = { now: NOW }
    const node = await resources.node({
      standalone: true,
      admin: { port: 0 },
      now: () => clock.now,
      ...options
    })
    const client = await resources.client()
    const address = node.multiaddrs.find((one) => one.includes('/ws'))!
    const make = (fields = {}) => encodeMessage({ timestamp: clock.now, ...fields })
    const send = async (message = make(), from = client, to = address) =>
      (await push(from, to, message)).statusCode
    const refusals = (reason: string) => metric(node, `waku_refusals_total\\{reason="${reason}"\\}`)
    return { node, client, address, clock, make, send, refusals }
  }

  it('takes pushes and subscriptions only for its applications', async () => {
    const { node, client, address, make, send, refusals } = await start({
      applications: ['my-app', '7']
    })
    const others = [
      ...['/other/1/a/json', '/my-app-evil/1/a/json', '/My-App/1/a/json', '/other/my-app/a/json'],
      ...['/my-app/other/1/a/json', '/7/other/1/a/json', '/0/my-app/a/json', '/my-app/1/a/json/'],
      ...['/my-app/1/a', '/my-app//a/json', 'my-app/1/a/json', 'x\n/my-app/1/a/json', '']
    ]
    for (const contentTopic of others) {
      expect(await send(make({ contentTopic })), contentTopic).to.equal(403)
      expect(await push2(client, address, make({ contentTopic }))).to.match(/^forbidden/)
      const contentTopics = ['/my-app/1/a/json', contentTopic]
      expect(await askFilter(client, address, { contentTopics })).to.include({ statusCode: 403 })
    }
    expect(await askFilter(client, address, { type: 'ping' })).to.include({ statusCode: 404 })
    expect(await refusals('application')).to.equal(3 * others.length)
    for (const contentTopic of ['/my-app/1/a/json', '/0/my-app/2/b/bin', '/7/1/a/json']) {
      expect(await send(make({ contentTopic }))).to.equal(200)
    }
    expect(node.messageCount()).to.equal(3)
  })

  it('tells authorize who asks for what, with the address behind a proxy', async () => {
    const asked: AccessRequest[] = []
    const { client, address, make, send } = await start({
      open: true,
      trustedProxies: ['127.0.0.1'],
      authorize: (request) => asked.push(request) === 0
    })
    const proxied = await startProxy(resources, address, '203.0.113.7')
    expect(await send(make(), client, proxied)).to.equal(403)
    expect(await query(client, proxied)).to.include({ statusCode: 403 })
    expect(await askFilter(client, proxied)).to.include({ statusCode: 403 })
    const who = { peerId: client.libp2p.peerId.toString(), address: '203.0.113.7' }
    expect(asked).to.deep.equal([
      { ...who, action: 'push', contentTopic: CONTENT_TOPIC },
      { ...who, action: 'query', contentTopic: undefined },
      { ...who, action: 'subscribe', contentTopic: CONTENT_TOPIC }
    ])
  })

  it('admits only for true, and logs a broken authorize once a minute', async () => {
    const { logger, lines } = recordLog()
    let answer = (): unknown => true
    const { node, client, address, clock, make, send } = await start({
      logger,
      authorize: () => answer() as boolean
    })
    const fail = (): never => {
      throw new Error('secret reason')
    }
    const broken = [fail, async () => fail(), () => Promise.reject(Object.create(null))]
    for (answer of [...broken, () => 'true', () => 1, () => undefined]) {
      const { statusCode, statusDesc } = await push(client, address, make())
      expect(statusCode).to.equal(broken.some((one) => one === answer) ? 500 : 403)
      expect(statusDesc).to.not.include('secret')
    }
    const errors = () => lines.filter((line) => line.startsWith('error'))
    expect(errors()).to.deep.equal([
      'error the `authorize` function failed, so the request was rejected: secret reason'
    ])
    clock.now += 60n * SECOND
    answer = fail
    await send()
    expect([errors().length, node.messageCount()]).to.deep.equal([2, 0])
  })

  it('archives a message however long authorize took', async () => {
    const { node, clock, send } = await start({
      authorize: () => {
        clock.now += 30n * SECOND
        return true
      }
    })
    expect([await send(), node.messageCount()]).to.deep.equal([200, 1])
  })

  it('stops waiting for authorize after three seconds, and bounds the calls that wait', async () => {
    mock.timers.enable({ apis: ['setTimeout'] })
    resources.add(() => mock.timers.reset())
    let calls = 0
    const authorizer = new Authorizer(
      () => new Promise(() => calls++),
      () => {}
    )
    const ask = (peerId: number, address: string) =>
      authorizer.ask({ peerId: String(peerId), address, action: 'push', contentTopic: '' }, address)
    const flood = (address: string) =>
      Array.from({ length: 300 }, (_, index) => ask(index, address))
    const first = [...flood('a'), ask(0, 'a')]
    expect([calls, await first[256]]).to.deep.equal([256, 'busy'])
    const others = [...'bcdefghij'].flatMap(flood)
    expect([calls, await others.at(-1)]).to.deep.equal([2048, 'busy'])
    mock.timers.tick(3000)
    expect([await first[0], await first.at(-1)]).to.deep.equal(['authorize-down', 'authorize-down'])
    const later = ask(0, 'a')
    authorizer.close()
    expect([calls, await later]).to.deep.equal([2049, 'busy'])
  })

  it('pushes nothing to a subscriber ten seconds after its permission was withdrawn', async () => {
    let permission: boolean | Promise<boolean> = true
    const { client, address, clock, make, send } = await start({
      authorize: ({ action }) => action === 'push' || permission
    })
    const reader = await resources.client()
    const { texts } = await takePushes(reader)
    const say = (words: string) => send(make({ payload: Buffer.from(words) }), client)
    await askFilter(reader, address)

    const slow = Promise.withResolvers<boolean>()
    permission = slow.promise
    clock.now += 10n * SECOND
    await say('one')
    await say('two')
    await askFilter(reader, address, { type: 'ping' })
    expect(texts).to.deep.equal([])
    slow.resolve(true)
    await waitFor('the held messages', () => texts.length === 2)

    const connection = await reader.dial(address)
    permission = false
    clock.now += 10n * SECOND
    await say('three')
    await waitFor('the end of the connection', () => connection.status !== 'open')
    expect(await askFilter(reader, address, { type: 'ping' })).to.include({ statusCode: 404 })
    expect(await askFilter(reader, address)).to.include({ statusCode: 403 })
    expect(texts).to.deep.equal(['one', 'two'])
  })

  it('gives the place of a subscriber that has left to a new one', async () => {
    const { node, client, address } = await start({
      applications: ['toychat'],
      filter: { maxSubscribers: 1 }
    })
    const earlier = await resources.client()
    await askFilter(earlier, address)
    expect(await askFilter(client, address)).to.include({ statusCode: 503 })
    await earlier.stop()
    await waitFor('the end', async () => (await metric(node, 'waku_connections')) === 1)
    expect(await askFilter(client, address)).to.include({ statusCode: 200 })
  })

  it('serves channels, which confirm and fetch by hash', async () => {
    const users = new Set<string>()
    const contentTopic = '/my-app/1/lobby/text'
    const { address, refusals } = await start({
      now: undefined,
      applications: ['my-app'],
      requireContentTopics: true,
      budget: { messages: 100 },
      authorize: async (request) =>
        users.has(request.peerId) && request.contentTopic === contentTopic
    })
    const open = async () => {
      const channel = await openChannel(contentTopic, {
        codec: text(),
        async connect() {
          const light = await createLightNode({ serviceNodes: [address] })
          users.add(light.peerId)
          return light
        }
      })
      resources.add(() => channel.close())
      await waitFor('a live channel', () => channel.status.connection === 'live')
      return channel
    }
    const ada = await open()
    await ada.send('earlier')
    await waitFor('the confirmation', () => ada.messages[0]?.status === 'stored')
    const grace = await open()
    await grace.send('later')
    for (const channel of [ada, grace]) {
      await waitFor('both messages', () => channel.messages.length === 2)
      expect(channel.messages.map(({ data }) => data)).to.deep.equal(['earlier', 'later'])
    }
    expect(await refusals('.*')).to.be.NaN
  })

  describe('with a budget', () => {
    it('counts new messages of an address, whatever the peer id, and regains them in time', async () => {
      const { node, client, address, clock, make, send, refusals } = await start({
        applications: ['toychat'],
        budget: { messages: 3, periodMs: 30_000 }
      })
      const [kept, ephemeral] = [make(), make({ ephemeral: true })]
      await Promise.all([send(kept), send(kept)])
      expect(await send(make({ contentTopic: '/other/1/a/b' }))).to.equal(403)
      for (const message of [kept, ephemeral, ephemeral, make(), make(), kept, ephemeral]) {
        expect(await send(message)).to.equal(200)
      }
      expect(await send(make(), await resources.client())).to.equal(429)
      expect(await push2(client, address, make())).to.match(/^TOO_MANY_REQUESTS/)
      clock.now += 10n * SECOND
      expect([await send(), await send()]).to.deep.equal([200, 429])
      expect([node.messageCount(), await refusals('budget')]).to.deep.equal([4, 3])
    })

    it('says if the number of messages is the reason', async () => {
      const { client, address, make, send } = await start({
        budget: { messages: 1, bytes: 160_000 }
      })
      await send()
      expect((await push(client, address, make())).statusDesc).to.contain('too many messages')
    })

    for (const version of [LIGHT_PUSH_3, LIGHT_PUSH_2]) {
      it(`tells a client that a small message may pass large ones, in ${version.protocol}`, async () => {
        const { address } = await start({ budget: { bytes: 160_000 } })
        const node = await createLightNode({ serviceNodes: [address] })
        const client = new LightPushClient(node, { protocols: [version] })
        let ended = 0
        const say = (bytes: number) =>
          client
            .push({
              contentTopic: CONTENT_TOPIC,
              payload: new Uint8Array(bytes),
              timestamp: NOW + BigInt(bytes)
            })
            .finally(() => ended++)
        await say(100_000)
        const large = Promise.allSettled([say(100_001), say(100_002)])
        const seen = [(await say(10)).status, ended]
        await node.close()
        await large
        expect(seen).to.deep.equal(['published', 2])
      })
    }

    it('counts bytes for each IPv6 network behind a proxy', async () => {
      const { address, make, send } = await start({
        open: true,
        trustedProxies: ['127.0.0.1'],
        budget: { bytes: 160_000 }
      })
      const statuses: number[] = []
      for (const from of ['2001:db8::1', '2001:db8::2', '2001:db8:0:1::1']) {
        const message = make({ payload: Buffer.alloc(100_000, from) })
        statuses.push(
          await send(message, await resources.client(), await startProxy(resources, address, from))
        )
      }
      expect(statuses).to.deep.equal([200, 429, 200])
    })

    for (const [name, topicBytes] of Object.entries({ short: 1, long: 1100, huge: 100_000 })) {
      it(`lets an address fill no more disk than its bytes, with ${name} topics [slow]`, async () => {
        const [database, bytes] = [`${resources.directory()}/a.db`, 160_000]
        await (await start({ database })).node.close()
        const emptyBytes = statSync(database).size
        const { node, make, send } = await start({ database, budget: { bytes } })
        const contentTopic = `/a/1/${'x'.repeat(topicBytes)}/b`
        let count = 0
        while (count < 400 && (await send(make({ contentTopic }))) === 200) count++
        await node.close()
        expect(count).to.be.above(0)
        // One message always fits.
        expect(count === 1 || statSync(database).size - emptyBytes < bytes, `${count}`).to.be.true
      })
    }

    it('does not count a message that the archive could not store', async () => {
      const { node, make, send } = await start({ budget: { messages: 1 } })
      node.limitArchivePages(1)
      expect(await send(make({ payload: new Uint8Array(100_000) }))).to.equal(500)
      node.limitArchivePages(10_000)
      expect([await send(), await send()]).to.deep.equal([200, 429])
    })

    it('keeps its table small in a flood of addresses, and resets no budget', () => {
      let nowMs = 0
      const budgets = new Budgets({ messages: 1, bytes: Infinity, periodMs: 1000 }, () => nowMs, 2)
      const spends = (network: string) => budgets.spend(network, 1) !== undefined
      spends('early')
      nowMs = 900
      expect(['own', 'shared'].map(spends)).to.deep.equal([true, true])
      for (let index = 0; index < 20_000; index++) {
        spends(String(index))
      }
      expect(budgets.size).to.be.at.most(2 + 4096)
      nowMs = 1100
      budgets.prune() // makes room for one
      expect(['own', 'shared'].map(spends)).to.deep.equal([false, false])
      nowMs = 2000
      budgets.prune()
      expect(budgets.size).to.equal(0)
    })
  })
})
