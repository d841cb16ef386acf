// What a push says and does at our service node: with wrong clocks, equal posts, and posts that the operator has removed.

import { join } from 'node:path'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { openChannel, text } from 'waku-light/channel'
import { encrypted } from 'waku-light/encryption'
import { downloadFile, uploadFile } from 'waku-light/files'
import { FilterClient } from 'waku-light/filter'
import { LIGHT_PUSH_2, LIGHT_PUSH_3, LightPushClient } from 'waku-light/light-push'
import { toHex } from 'waku-light/message'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createOutbox, isFinished, memoryStorage } from 'waku-light/outbox'
import { sqliteStorage } from 'waku-light/sqlite'
import { StoreClient } from 'waku-light/store'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { collect, unlessUnsent } from '../helpers/collect.ts'
import { check, seed } from '../helpers/property.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { warningsOf } from '../helpers/warnings.ts'

const HOUR_MS = 3_600_000
const contentTopic = '/app/1/room/plain'
const criteria = { contentTopics: [contentTopic] }
const codec = text()
const secretCodec = encrypted(codec, { key: new Uint8Array(32).fill(1) })
const message = { contentTopic, data: 'hello' }
const raw = { contentTopic, payload: new TextEncoder().encode('hello') }

describe('a push to our service node', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  function keep<T extends { close(): Promise<void> }>(opened: T): T {
    resources.add(() => opened.close().catch(unlessUnsent))
    return opened
  }

  /** @param aheadMs - how far the node's clock is ahead of the device's */
  async function serve(aheadMs: number | (() => number) = 0) {
    const readMs = typeof aheadMs === 'number' ? () => aheadMs : aheadMs
    const service = await createServiceNode({
      clusterId: 66,
      shardCount: 1,
      standalone: true,
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      now: () => BigInt(Date.now() + readMs()) * 1_000_000n
    })
    return keep(service)
  }

  async function connect(...services: ServiceNode[]) {
    const serviceNodes = services.map(({ multiaddrs }) => multiaddrs[0]!)
    return keep(await createLightNode({ serviceNodes }))
  }

  const read = async (service: ServiceNode, options = { codec }) =>
    await collect(new StoreClient(await connect(service)).query(criteria, options))
  const push = (node: LightNode, fields = {}, options = {}) =>
    new LightPushClient(node).push({ ...message, ...fields }, { codec, ...options })

  describe('from a device whose clock is wrong', () => {
    it(`stores each message once and in order, and subscribers get one copy (seed ${seed}) [long]`, async () => {
      const story = fc.record({
        aheadMs: fc.constantFrom(-24 * HOUR_MS, -60_000, 60_000, HOUR_MS),
        nodeCount: fc.integer({ min: 1, max: 3 }),
        count: fc.constantFrom(1, 3, 24),
        protocol: fc.constantFrom(LIGHT_PUSH_3, LIGHT_PUSH_2),
        isEncrypted: fc.boolean(),
        hasProof: fc.boolean()
      })
      const property = fc.property(story, async (given) => {
        const { aheadMs, nodeCount: redundancy, count, protocol, isEncrypted, hasProof } = given
        const reading = { codec: isEncrypted ? secretCodec : codec }
        const services = await Promise.all(Array.from({ length: redundancy }, () => serve(aheadMs)))
        const live: string[] = []
        const filter = new FilterClient(await connect(services[0]!))
        keep(await filter.subscribe(criteria, ({ data }) => live.push(data), reading))
        const node = await connect(...services)
        const lightPush = new LightPushClient(node, { protocols: [protocol] })
        const proved = new Set<bigint | undefined>()
        const prove = ({ timestamp }: { timestamp?: bigint | undefined }) => {
          proved.add(timestamp)
          return Uint8Array.of(1)
        }
        const options = { ...reading, redundancy, proof: hasProof ? prove : undefined }
        const texts = Array.from({ length: count }, (_, index) => `m${index}`)
        const results = await Promise.all(
          texts.map((data) => lightPush.push({ contentTopic, data }, options))
        )

        for (const { status, error, timestamp } of results) {
          expect([status, error]).to.deep.equal(['published', undefined])
          expect(proved.has(timestamp)).to.equal(hasProof)
        }
        for (const service of services) {
          const stored = await read(service, reading)
          expect(stored.map(({ data, id, anchor }) => [data, id, anchor])).to.deep.equal(
            results.map(({ id, anchor }, index) => [texts[index], id, anchor])
          )
          for (const { time, writtenAt = time } of stored) {
            expect(writtenAt, 'time of writing').to.be.closeTo(time, 30_000)
          }
        }
        await waitFor('the live messages', () => live.length >= count)
        expect(live).to.have.members(texts)
        expect((await lightPush.push(raw)).attempts, 'later attempts').to.have.length(1)
        await resources.release()
      })
      await check(property, 150)
    })

    it("believes the device if the second node does, and then prefers that node's clock", async () => {
      const [wrong, right] = [await serve(HOUR_MS), await serve()]
      const node = await connect(wrong, right)
      const results = [await push(node), await push(node)]
      expect(results.map(({ status }) => status)).to.deep.equal(['published', 'published'])
      expect(results.map(({ attempts }) => attempts.length)).to.deep.equal([2, 1])
      expect([wrong.messageCount(), right.messageCount()]).to.deep.equal([0, 2])
    })

    it('believes the only node that it can reach', async () => {
      const [first, second] = [await serve(HOUR_MS), await serve(HOUR_MS)]
      const node = await connect(first, second)
      await second.close()
      expect(await push(node)).to.include({ status: 'published' })
      expect(await read(first)).to.have.length(1)
    })

    it('fails if the nodes disagree with it and with each other', async () => {
      const node = await connect(await serve(HOUR_MS), await serve(-HOUR_MS))
      const { status, error } = await push(node)
      expect([status, error?.code]).to.deep.equal(['failed', 'ERR_NOT_STORED'])
      expect(error!.message).to.match(/s behind the node's clock.*this device's clock/)
    })

    it('believes two nodes that agree against a third', async () => {
      const services = [await serve(-HOUR_MS), await serve(HOUR_MS), await serve(HOUR_MS)]
      expect(await push(await connect(...services))).to.include({ status: 'published' })
      const [first, ...others] = services.map((service) => service.messageCount())
      expect([first, others.toSorted()]).to.deep.equal([0, [0, 1]])
    })

    it('drops the correction when the node agrees with the device again', async () => {
      let aheadMs = HOUR_MS
      const service = await serve(() => aheadMs)
      const node = await connect(service)
      await push(node)
      aheadMs = 0
      const { status, timestamp } = await push(node)
      expect([status, service.messageCount()]).to.deep.equal(['published', 2])
      expect(Number(timestamp) / 1e6).to.be.closeTo(Date.now(), 60_000)
    })

    it('is unknown with a single attempt, and corrects the next message', async () => {
      const node = await connect(await serve(HOUR_MS))
      const first = await push(node, {}, { retry: false })
      expect([first.status, first.error?.code]).to.deep.equal(['unknown', 'ERR_NOT_STORED'])
      expect(await push(node, {}, { retry: false })).to.include({ status: 'published' })
    })

    it("keeps and blames the app's own timestamp", async () => {
      const node = await connect(await serve())
      const timestamp = BigInt(Date.now() - 60_000) * 1_000_000n
      await warningsOf(async () => {
        const result = await push(node, { timestamp })
        expect(result).to.include({ status: 'unknown', timestamp })
        expect(result.error!.message).to.contain('the timestamp you passed')
      })
      expect((await push(node)).attempts).to.have.length(1)
    })

    it('works in an outbox', async () => {
      const service = await serve(-HOUR_MS)
      const lightPush = new LightPushClient(await connect(service))
      const outbox = keep(await createOutbox({ lightPush, storage: memoryStorage() }))
      await outbox.enqueue(raw)
      await waitFor('the end of the entry', () => outbox.list().every(isFinished))
      expect(outbox.list()[0]).to.include({ state: 'published' }).but.not.have.property('reason')
      expect(outbox.list()[0]!.sent).to.have.length(1)
      expect(service.messageCount()).to.equal(1)
    })

    it('works in a channel, which shares the correction and dates later messages by it', async () => {
      const service = await serve(HOUR_MS)
      const node = await connect(service)
      const options = { codec: secretCodec, connect: async () => node }
      const chat = keep(await openChannel(contentTopic, options))
      await chat.send('first')
      await waitFor('the first message', () => chat.messages[0]?.status !== 'sending')
      await waitFor('the skew', () => chat.status.clockSkewMs !== undefined)
      expect(chat.status.clockSkewMs).to.be.closeTo(-HOUR_MS, 30_000)
      await chat.send('second')
      await chat.flush()
      const stored = await read(service, { codec: secretCodec })
      expect(stored.map(({ data }) => data)).to.deep.equal(['first', 'second'])
      expect(stored[1]!.writtenAt).to.be.closeTo(stored[1]!.time, 30_000)
      expect((await push(node)).attempts).to.have.length(1)
    })

    it('works for a file', async () => {
      const node = await connect(await serve(HOUR_MS))
      const clients = { lightPush: new LightPushClient(node), store: new StoreClient(node) }
      const file = new Blob([new Uint8Array(300_000)])
      const reference = await uploadFile(clients, file, { contentTopic })
      expect((await downloadFile(clients, reference)).size).to.equal(file.size)
    })
  })

  describe('with a codec', () => {
    it("keeps two users' equal posts of one millisecond apart", async () => {
      const service = await serve()
      const timestamp = new Date()
      await push(await connect(service), { timestamp })
      await push(await connect(service), { timestamp })
      expect(new Set((await read(service)).map(({ id }) => id)).size).to.equal(2)
    })

    it('is the same message with the same timestamp, and with its meta at another light node', async () => {
      const service = await serve()
      const node = await connect(service)
      const { id, timestamp, meta } = await push(node)
      expect(timestamp! % 1_000_000n, 'digits below the millisecond').to.equal(0n)
      expect(await push(node, { timestamp })).to.include({ id })
      expect(await push(await connect(service), { timestamp, meta })).to.include({ id })
      expect(await read(service)).to.have.length(1)
    })

    it("doesn't show that two posts have one author, and leaves the app's meta alone", async () => {
      const node = await connect(await serve())
      const tails = [await push(node), await push(node)].map(({ meta }) => meta!.subarray(12))
      expect(tails[0]!.filter((byte, at) => byte === tails[1]![at]).length).to.be.below(8)
      expect(toHex((await push(node, { meta: Uint8Array.of(7) })).meta!)).to.equal('07')
      expect(await new LightPushClient(node).push(raw)).to.not.have.property('meta')
    })
  })

  describe('that an operator removes while its author is away', () => {
    /** Publishes a post at the second of two nodes, and closes the channel before that has confirmed it. */
    async function post() {
      let aheadMs = 0
      const services = [await serve(() => aheadMs), await serve(() => aheadMs)] as const
      const file = join(resources.directory(), 'author.db')
      const open = (...listed: ServiceNode[]) =>
        openChannel(contentTopic, {
          codec,
          storage: sqliteStorage(file),
          connect: () => connect(...listed),
          clock: () => Date.now() + aheadMs
        })
      const visit = await open(services[1])
      const published = Promise.withResolvers<void>()
      visit.onChange(() => visit.messages[0]?.status === 'published' && published.resolve())
      const id = await visit.send('spam')
      await published.promise
      await visit.close()
      async function comeBack() {
        aheadMs = HOUR_MS
        return keep(await open(...services))
      }
      const count = () => services.map((service) => service.messageCount())
      return { services, id, comeBack, count }
    }

    it('is not sent again by a channel, even on a retry', async () => {
      const { services, id, comeBack, count } = await post()
      expect(await services[1].remove({ contentTopic })).to.include({ count: 1 })
      const chat = await comeBack()
      for (let round = 0; round < 2; round++) {
        await chat.flush().then(() => expect.fail('flush has resolved'), unlessUnsent)
        expect(chat.messages[0]!.status).to.equal('unknown')
        expect(chat.messages[0]!.reason).to.contain('removed')
        await chat.retry(id)
      }
      expect(count()).to.deep.equal([0, 0])
    })

    it('is not sent again if only the node that got it by relay has removed it', async () => {
      const { services, comeBack, count } = await post()
      const [stored] = await new StoreClient(await connect(services[1])).last(criteria, 1)
      await new LightPushClient(await connect(services[0])).push(stored!) // in place of the relay
      expect(await services[0].remove({ contentTopic })).to.include({ count: 1 })
      await (await comeBack()).flush().catch(unlessUnsent)
      expect(count()).to.deep.equal([0, 1])
    })
  })
})
