import { once } from 'node:events'
import { expect } from 'chai'
import { UnsupportedError } from 'waku-light/errors'
import { LightPushClient, type OutgoingMessage } from 'waku-light/light-push'
import { fromHex, text, toHex } from 'waku-light/message'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createOutbox, isFinished, memoryStorage } from 'waku-light/outbox'
import { createPoster } from 'waku-light/post'
import { createFeed, type MessagePage, StoreClient, type WalkOptions } from 'waku-light/store'
import {
  decodeHistoryResponse,
  encodeHistoryQuery,
  type HistoryQuery,
  type HistoryResponse,
  STORE_BETA4_PROTOCOL
} from 'waku-light/wire'
import { HOST_NAMES, HOSTS } from '../helpers/hosts.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { GoWaku } from './lib/go-waku.ts'
import { CLUSTER_ID, freshTopic, LARGE_PAYLOAD_BYTES, now, SHARDS } from './lib/network.ts'
import { delimited } from './lib/protobuf.ts'
import { hashesOf, makeMessages, type Published, publishAll } from './lib/publish.ts'
import { RawClient } from './lib/raw-client.ts'
import { recordedExchanges } from './lib/recorded.ts'
import { Resources } from './lib/resources.ts'

const COUNT = 120

/** Recorded responses that do not depend on the contents of the archive. */
const STATELESS =
  /^store2\.(cursor-(wrong|unknown|empty)|empty-result|filters-11|undecodable|zero-length|query-missing|request-id)/

describe('go-waku: service node', () => {
  const resources = new Resources()
  const topic = freshTopic()
  const start = now()
  let go: GoWaku
  let node: LightNode
  let lightPush: LightPushClient
  let store: StoreClient
  let raw: RawClient
  let sent: Published[]

  before(async () => {
    const network = { clusterId: CLUSTER_ID, shards: SHARDS, pushRate: 0 }
    go = resources.add(await GoWaku.start('serve', network))
    const peers = [go.tcpAddress]
    const partner = resources.add(await GoWaku.start('serve', { ...network, peers }))
    node = resources.add(await createLightNode({ serviceNodes: [go.wsAddress] }))
    lightPush = new LightPushClient(node)
    store = new StoreClient(node)
    raw = resources.add(await RawClient.connect(go.wsAddress, CLUSTER_ID))
    await Promise.all(
      SHARDS.map((shard) => go.meshed(`/waku/2/rs/${CLUSTER_ID}/${shard}`, partner))
    )
    sent = await archive(makeMessages(topic, COUNT, start))
  })

  after(() => resources.close())

  /** Publishes messages and waits until they are archived. */
  async function archive(messages: readonly OutgoingMessage[]): Promise<Published[]> {
    const published = await publishAll(lightPush, messages)
    await go.archived(published.map(({ hash }) => hash))
    return published
  }

  async function walk(
    options: WalkOptions,
    contentTopics: readonly string[] = [topic]
  ): Promise<MessagePage[]> {
    const pages: MessagePage[] = []
    for await (const page of store.queryPages({ contentTopics }, options)) {
      expect(page.protocol).to.equal(STORE_BETA4_PROTOCOL)
      expect(page.rejected).to.deep.equal([])
      pages.push(page)
    }
    return pages
  }

  async function ask(query: Partial<HistoryQuery>): Promise<HistoryResponse> {
    return decodeHistoryResponse(await answerTo(queryBytes(query)))
  }

  function queryBytes(query: Partial<HistoryQuery>): Uint8Array {
    return encodeHistoryQuery({
      requestId: 'q',
      pubsubTopic: sent[0]?.pubsubTopic,
      contentTopics: [topic],
      pageSize: 0n,
      forward: true,
      ...query
    })
  }

  async function answerTo(body: Uint8Array): Promise<Uint8Array> {
    const answer = await raw.request(STORE_BETA4_PROTOCOL, body)
    return answer === 'reset' ? expect.fail('the stream was reset') : answer
  }

  for (const host of HOST_NAMES) {
    it(`speaks first, and still serves a socket that the app has opened, on the host ${host}`, async () => {
      const socket = new WebSocket(`ws://127.0.0.1:${/tcp\/(\d+)/.exec(go.wsAddress)![1]}`)
      await once(socket, 'message')
      const early = resources.add(await HOSTS[host]({ serviceNodes: [go.wsAddress], socket }))
      const { messages } = await new StoreClient(early).page({ contentTopics: [topic] })
      expect([messages.length, socket.readyState]).to.deep.equal([20, WebSocket.OPEN])
      await early.close()
    })
  }

  describe(STORE_BETA4_PROTOCOL, () => {
    for (const direction of ['forward', 'backward'] as const) {
      it(`delivers each message once and in order, ${direction}`, async () => {
        const pages = await walk({ direction, pageLimit: 50 })
        expect(pages.map(({ messages }) => messages.length)).to.deep.equal([50, 50, 20])
        expect(pages.map(({ completeness }) => completeness)).to.deep.equal([
          'more',
          'more',
          'complete'
        ])
        const walked = direction === 'forward' ? pages : [...pages].reverse()
        const messages = walked.flatMap((page) => page.messages)
        expect(hashesOf(messages)).to.have.members(sent.map(({ hash }) => hash))
        const times = messages.map(({ timestamp }) => timestamp)
        expect(times).to.deep.equal(sent.map(({ timestamp }) => timestamp))
      })

      it(`resumes from a saved position, ${direction}`, async () => {
        const pages = store.queryPages({ contentTopics: [topic] }, { direction, pageLimit: 7 })
        const { value: first } = await pages.next()
        await pages.return(undefined)
        const { messages, position } = (first as MessagePage | undefined) ?? expect.fail('no page')
        const rest = await walk({ direction, position })
        expect(hashesOf([...messages, ...rest.flatMap((page) => page.messages)])).to.have.members(
          sent.map(({ hash }) => hash)
        )
      })

      it(`delivers pages of one message, ${direction}`, async () => {
        const contentTopic = freshTopic()
        const few = await archive(makeMessages(contentTopic, 7, start))
        const pages = await walk({ direction, pageLimit: 1 }, [contentTopic])
        expect(pages).to.have.lengthOf(7)
        expect(hashesOf(pages.flatMap(({ messages }) => messages))).to.have.members(
          few.map(({ hash }) => hash)
        )
      })
    }

    it('limits a page to a hundred messages, and the client reads on', async () => {
      const pages = await walk({ pageLimit: 500 })
      expect(pages.map(({ messages }) => messages.length)).to.deep.equal([100, 20])
    })

    it('delivers a page of fifty large messages, 7 MiB in total', async () => {
      const contentTopic = freshTopic()
      const large = await archive(
        Array.from({ length: 50 }, (_, index) => ({
          contentTopic,
          payload: new Uint8Array(LARGE_PAYLOAD_BYTES).fill(index)
        }))
      )
      const pages = await walk({}, [contentTopic])
      expect(pages.map(({ messages }) => messages.length)).to.deep.equal([50])
      expect(hashesOf(pages.flatMap(({ messages }) => messages))).to.have.members(
        large.map(({ hash }) => hash)
      )
    })

    it('uses pages of twenty if the page size is 0', async () => {
      expect((await ask({ pageSize: 0n })).messages).to.have.lengthOf(20)
    })

    it('returns the newest messages', async () => {
      const found = await store.last({ contentTopics: [topic] }, 5)
      expect(hashesOf(found)).to.have.members(sent.slice(-5).map(({ hash }) => hash))
    })

    it('returns a time range that includes its start but not its end', async () => {
      const times: (bigint | undefined)[] = []
      const range = { timeStart: start + 1_000n, timeEnd: start + 3_000n }
      for await (const { timestamp } of store.query({ contentTopics: [topic], ...range })) {
        times.push(timestamp)
      }
      expect(times).to.deep.equal([
        ...Array<bigint>(5).fill(start + 1_000n),
        ...Array<bigint>(5).fill(start + 2_000n)
      ])
    })

    it('difference: includes both ends of a time range', async () => {
      const { messages } = await ask({ startTime: start, endTime: start + 1_000n })
      expect(messages).to.have.lengthOf(10)
    })

    it('difference: treats 0 as no limit of a time range', async () => {
      const { messages } = await ask({ startTime: 0n, endTime: 0n, pageSize: 100n })
      expect(messages).to.have.lengthOf(100)
    })

    it('the client merges more than ten content topics of several shards in order', async () => {
      const applications = ['toychat', 'toychat2', 'myapp', 'statusim', 'waku']
      const topics = Array.from({ length: 25 }, (_, index) =>
        freshTopic(applications[index % applications.length])
      )
      const several = await archive(
        topics.map((contentTopic, index) => ({
          contentTopic,
          payload: Uint8Array.of(index),
          timestamp: start + BigInt(index)
        }))
      )
      const pages = await walk({ pageLimit: 6 }, topics)
      expect(hashesOf(pages.flatMap(({ messages }) => messages))).to.deep.equal(
        several.map(({ hash }) => hash)
      )
    })

    it('difference: resets the stream if a query has eleven content topics', async () => {
      const contentTopics = Array.from({ length: 11 }, () => freshTopic())
      expect(await raw.request(STORE_BETA4_PROTOCOL, queryBytes({ contentTopics }))).to.equal(
        'reset'
      )
    })

    it('difference: an empty response may be an error, so the client does not report it as complete', async () => {
      const pages = await walk({}, [freshTopic()])
      expect(pages.map(({ messages, completeness }) => [messages, completeness])).to.deep.equal([
        [[], 'unverifiable']
      ])
    })

    it('difference: does not store meta, so a message read back has another hash', async () => {
      const contentTopic = freshTopic()
      const [pushed] = await archive([
        { contentTopic, payload: Uint8Array.of(1), meta: Uint8Array.of(9) }
      ])
      const [read] = await store.last({ contentTopics: [contentTopic] }, 1)
      expect(read?.meta).to.equal(undefined)
      expect(read?.messageHash && toHex(read.messageHash)).to.not.equal(pushed?.hash)
    })

    it('confirms a post with a codec, and one of an outbox, although it drops their meta', async () => {
      const contentTopic = freshTopic()
      const confirming = new LightPushClient(node, { store })
      const options = { codec: text(), confirm: 'stored' } as const
      const result = await confirming.push({ contentTopic, data: 'a' }, options)
      expect(result).to.include({ status: 'published', stored: true })
      const within = { contentTopics: [contentTopic] }
      expect(await store.has([result.messageHash!], { within })).to.deep.equal([true])

      const components = { lightPush, store, storage: memoryStorage() }
      const outbox = resources.add(await createOutbox(components, { confirm: 'stored' }))
      await outbox.enqueue({ contentTopic, payload: Uint8Array.of(1), meta: Uint8Array.of(9) })
      await waitFor('the end of the entry', () => outbox.list().every(isFinished))
      expect(outbox.list()[0]).to.include({ state: 'stored' })
    })

    it('lists a post without its meta, and the poster recognises it', async () => {
      const feed = createFeed(store, { contentTopics: [freshTopic()] }, { codec: text() })
      const poster = createPoster(feed, { storage: false })
      const counts = new Set<number>()
      await poster.post('a')
      const leave = feed.subscribe(({ messages }) => {
        counts.add(messages.length + poster.getState().pending.length)
      })
      await waitFor('the post is listed', () => feed.getState().messages.length).finally(leave)
      expect([...counts]).to.deep.equal([1])
    })

    it('cannot look up hashes, but the client finds them if topic and time are known', async () => {
      const wanted = sent.slice(3, 6).map(({ hash }) => fromHex(hash))
      const absent = new Uint8Array(32)
      const error = await store.has(wanted).catch((reason: unknown) => reason)
      expect(error).to.be.instanceOf(UnsupportedError)
      const within = { contentTopics: [topic], timeStart: start, timeEnd: start + 10_000n }
      expect(await store.has([...wanted, absent], { within })).to.deep.equal([
        true,
        true,
        true,
        false
      ])
      const found = []
      for await (const message of store.lookup(wanted, { within })) {
        found.push(message)
      }
      expect(hashesOf(found)).to.have.members(wanted.map(toHex))
    })

    it('difference: returns twenty messages, oldest first, without paging info', async () => {
      const { pubsubTopic = '' } = sent[0] ?? {}
      const query = [...delimited(2, pubsubTopic), ...delimited(3, delimited(1, topic))]
      const body = [...delimited(1, 'q'), ...delimited(2, Uint8Array.from(query))]
      const { messages } = decodeHistoryResponse(await answerTo(Uint8Array.from(body)))
      const { messages: forward } = await ask({ forward: true })
      expect(messages.map(toHex)).to.deep.equal(forward.map(toHex))
      expect(messages).to.have.lengthOf(20)
    })

    it('difference: sends paging info without a cursor on the last page', async () => {
      const bytes = await answerTo(queryBytes({ startTime: start + 23_000n, pageSize: 50n }))
      expect(toHex(bytes).slice(-4)).to.equal('1a00')
      expect(decodeHistoryResponse(bytes).messages).to.have.lengthOf(5)
    })

    for (const { id, note, request, response } of recordedExchanges(STATELESS)) {
      it(`responds as recorded: ${id.slice(7)} (${note})`, async () => {
        const answer = await raw.request(STORE_BETA4_PROTOCOL, request)
        expect(answer === 'reset' ? answer : toHex(answer)).to.equal(response)
      })
    }
  })
})
