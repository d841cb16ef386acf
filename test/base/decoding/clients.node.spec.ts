import { setImmediate as nextTask, setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import {
  type Codec,
  type DecodedMessage,
  type DecodeProgress,
  follow,
  json,
  LightPushClient,
  StoreClient,
  text,
  toHex
} from 'waku-light'
import { openChannel } from 'waku-light/channel'
import { createKey, createKeyPair, encrypted } from 'waku-light/encryption'
import { FilterClient } from 'waku-light/filter'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createReceiver } from 'waku-light/resume'
import { sources } from 'waku-light/store'
import { z } from 'zod'
import { toDecodingListener } from '../../../src/base/decoding/decoding-listener.ts'
import { collect, failureOf } from '../../helpers/collect.ts'
import { startHistoryNode } from '../../helpers/history-node.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { dataOf, put } from '../../store/follow/feed.ts'
import { parsePosition } from '../../store/merge/listed-nodes.ts'

describe('the clients with a codec, at a service node', () => {
  const cleanups: (() => unknown)[] = []
  const [key, ada, grace] = [createKey(), createKeyPair(), createKeyPair()]
  const connect = () => createLightNode({ serviceNodes: [server.address] })
  let server: Awaited<ReturnType<typeof startHistoryNode>>
  let node: LightNode
  let store: StoreClient
  let lightPush: LightPushClient
  let contentTopic: string
  let criteria: { contentTopics: string[] }
  let count = 0

  before(async () => {
    server = await startHistoryNode(0)
  })
  after(() => server.close())
  beforeEach(async () => {
    node = await connect()
    store = new StoreClient(node)
    lightPush = new LightPushClient(node)
    contentTopic = `/app/1/${count++}/json`
    criteria = { contentTopics: [contentTopic] }
  })
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0)) await cleanup()
    await node.close()
  })

  const readPage = <T>(codec: Codec<T, never>, total: number) =>
    waitFor('the stored messages', async () => {
      const page = await store.page(criteria, { codec })
      return page.messages.length + page.undecodable >= total && page
    })

  const numbers = json(z.string().transform(async (digits) => Number(digits)))
  for (const [name, codec] of Object.entries({
    plain: numbers,
    'encrypted and signed': encrypted(numbers, { key, signingKey: ada.privateKey }),
    private: encrypted(numbers, { privateKey: ada.privateKey, publicKey: grace.publicKey })
  })) {
    it(`read the same ids, data and signers as a channel, and do not merge copies: ${name}`, async () => {
      const channel = await openChannel(contentTopic, { codec, connect })
      cleanups.push(() => channel.close())
      const pushed = await lightPush.push({ contentTopic, data: '1' }, { codec })
      const sent = await channel.send('2')
      await channel.flush()
      await waitFor('both messages', () => channel.messages.length === 2)
      const page = await readPage(codec, 2)
      expect(JSON.parse(JSON.stringify(page))).to.deep.equal(page)
      const author = name === 'plain' ? undefined : toHex(ada.publicKey)
      const wanted = [
        [pushed.id, 1, author],
        [sent, 2, author]
      ]
      expect(page.messages.map(({ id, data, signer }) => [id, data, signer])).to.deep.equal(wanted)
      expect(
        channel.messages.map(({ id, data, signer }) => [id, data, signer && toHex(signer)])
      ).to.deep.equal(wanted)
      expect(page.messages.map(({ time, writtenAt = time }) => new Date(writtenAt))).to.deep.equal(
        channel.messages.map(({ sentAt }) => sentAt)
      )

      const [original] = await store.last(criteria, 1)
      await lightPush.push({ ...original!, timestamp: undefined })
      const [, first, copy] = (await readPage(codec, 3)).messages
      expect([copy?.id, copy?.writtenAt]).to.deep.equal([sent, first?.writtenAt])
      expect(copy?.anchor).not.to.equal(first?.anchor)
    })
  }

  it('export pages that count their own junk, and continue at a position', async () => {
    for (const data of ['1', 'junk', '2', '3', 'junk', 'junk']) {
      await lightPush.push({ contentTopic, data }, { codec: text() })
    }
    const codec = json<number>()
    await readPage(codec, 6)
    const skipped: number[] = []
    const read = (position?: string) =>
      collect(
        store.queryPages(criteria, {
          codec,
          position,
          pageLimit: 2,
          onProgress: ({ type, detail }) =>
            type === 'codec:undecodable' && skipped.push(detail.undecodable)
        })
      )
    const pages = await read()
    expect(
      pages.map(({ messages, undecodable, error }) => [dataOf(messages), undecodable, error?.code])
    ).to.deep.equal([
      [[1], 1, 'ERR_INVALID_MESSAGE'],
      [[2, 3], 0, undefined],
      [[], 2, 'ERR_INVALID_MESSAGE']
    ])
    expect(skipped).to.deep.equal([1, 2, 3])
    expect(JSON.parse(JSON.stringify(pages))).to.deep.equal(pages)
    const rest = await read(pages[0]!.position)
    expect(rest.flatMap(({ messages }) => dataOf(messages))).to.deep.equal([2, 3])
    expect(rest.at(-1)).to.include({ completeness: 'complete' })
  })

  describe('resume at a position with other keys', () => {
    const right = encrypted(text(), { key })
    const wrong = encrypted(text(), { key: createKey() })
    let position: string | undefined
    let total: number
    beforeEach(() => {
      position = undefined
      total = 0
    })

    async function post(codec: Codec<string>, data: string): Promise<void> {
      await lightPush.push({ contentTopic, data }, { codec })
      await readPage(codec, ++total)
    }

    /** Starts a query for each page, which must still get past skipped messages. */
    async function run(codec: Codec<string>): Promise<string> {
      for (let found = ''; ;) {
        for await (const page of store.queryPages(criteria, { codec, position, pageLimit: 1 })) {
          found += dataOf(page.messages).join('')
          position = page.position
          if (page.completeness !== 'more') return found
          break
        }
      }
    }

    for (const [name, codec] of Object.entries({ 'a wrong key': wrong, 'no key': text() })) {
      it(`and get what ${name} has skipped, once`, async () => {
        await post(right, 'a')
        expect([await run(codec), await run(right)]).to.deep.equal(['', 'a'])
        await post(right, 'b')
        await post(right, 'c')
        expect([await run(codec), await run(codec)]).to.deep.equal(['', ''])
        expect(await collect(store.query(criteria, { position }))).to.have.length(2)
        const found = await collect(store.query(criteria, { codec: right, position }))
        expect(dataOf(found)).to.deep.equal(['b', 'c'])
        expect([await run(right), await run(right)]).to.deep.equal(['bc', ''])
      })
    }

    it('and go back for an added key, but not for a signing key', async () => {
      const both: Codec<string> = {
        ...right,
        keyId: `${right.keyId} ${wrong.keyId}`,
        decode: async (message) => {
          try {
            return await right.decode(message)
          } catch {
            return await wrong.decode(message)
          }
        }
      }
      await post(right, 'a')
      expect(await run(right)).to.equal('a')
      await post(wrong, 'b')
      await post(right, 'c')
      expect(await run(right)).to.equal('c')
      expect(await run(encrypted(text(), { key, signingKey: ada.privateKey }))).to.equal('')
      expect([await run(both), await run(both)]).to.deep.equal(['bc', ''])
    })

    it('and keep format 2 unless a key may be missing', async () => {
      await post(text(), 'a')
      await run(json())
      expect(parsePosition(position!)[0]).to.equal(2)
      await post(right, 'b')
      expect(await run(right)).to.equal('b')
      expect(parsePosition(position!)[0]).to.equal(2)
      await post(right, 'c')
      await run({ ...wrong, keyId: 'secret' })
      expect(parsePosition(position!)[0]).to.equal(4)
      expect(JSON.stringify(parsePosition(position!))).not.to.contain('secret')
      await failureOf('ERR_INVALID_ARGUMENT', () =>
        collect(store.query({ contentTopics: ['/app/1/other/json'] }, { codec: right, position }))
      )
    })
  })

  it('export plain JSON from nodes whose histories differ', async () => {
    const empty = await startHistoryNode(0)
    cleanups.push(() => empty.close())
    const codec = json<number>()
    await lightPush.push({ contentTopic, data: 1 }, { codec })
    await readPage(codec, 1)
    const both = await createLightNode({ serviceNodes: [server.address, empty.address] })
    cleanups.push(() => both.close())
    const options = { codec, strategy: sources(2) }
    const pages = await collect(new StoreClient(both).queryPages(criteria, options))
    expect(pages.flatMap(({ messages }) => dataOf(messages))).to.deep.equal([1])
    expect(JSON.parse(JSON.stringify(pages))).to.deep.equal(pages)
  })

  it('look up the hash of a decoded message, and skip junk', async () => {
    const junk = await lightPush.push({ contentTopic, data: 'junk' }, { codec: text() })
    const codec = json<number>()
    await lightPush.push({ contentTopic, data: 1 }, { codec })
    const { messages } = await readPage(codec, 2)
    const { messageHash } = messages[0]!
    const hashes = [messageHash, '00'.repeat(32), junk.messageHash!, messageHash.toUpperCase()]
    expect(await store.has(hashes)).to.deep.equal([true, false, true, true])
    expect(await collect(store.lookup(hashes, { codec }))).to.deep.equal(messages)
    for (const wrong of [messageHash.slice(0, 32), messages[0]!.anchor, `0x${messageHash}`]) {
      const error = await failureOf('ERR_INVALID_ARGUMENT', () => store.has([wrong]))
      expect(error.message).to.contain('messageHash')
    }
  })

  it('name the cure for a schema in place of a codec, and for a codec in place of the options', async () => {
    const codec = z.string() as unknown as Codec<string>
    const receiver = createReceiver({ node, store, filter: new FilterClient(node) })
    cleanups.push(() => receiver.close())
    for (const [call, cure] of [
      [() => store.page(criteria, { codec }), 'json(schema)'],
      [() => lightPush.push({ contentTopic, data: 'a' }, { codec }), 'json(schema)'],
      [() => receiver.subscribe({ contentTopic }, () => {}, text() as never), '{ codec }']
    ] as const) {
      expect((await failureOf('ERR_INVALID_ARGUMENT', call)).message).to.contain(cure)
    }
  })

  it('read what a channel has sent with a codec that reuses its buffer', async () => {
    const payload = new Uint8Array(1)
    const codec: Codec<string> = {
      ...text(),
      encode: (data) => ({ payload: payload.fill(data.charCodeAt(0)) })
    }
    const channel = await openChannel(contentTopic, { codec, connect })
    cleanups.push(() => channel.close())
    await Promise.all([channel.send('a'), channel.send('b')])
    expect(dataOf((await readPage(codec, 2)).messages)).to.deep.equal(['a', 'b'])
  })

  it('tell a wrong key from a message for somebody else', async () => {
    await lightPush.push({ contentTopic, data: 'a' }, { codec: encrypted(text(), { key }) })
    expect(await readPage(encrypted(text(), { key: createKey() }), 1)).to.nested.include({
      undecodable: 1,
      'error.code': 'ERR_DECRYPTION'
    })
    expect(
      await readPage(encrypted(text(), { privateKey: ada.privateKey }), 1)
    ).not.to.have.property('error')
  })

  it('follow a page through a filter, and end with the node even if a codec is stuck', async () => {
    const codec = text()
    let isLive = false
    const messages = follow(store, criteria, {
      codec,
      after: await store.page(criteria, { codec }),
      filter: new FilterClient(node),
      intervalMs: Infinity,
      onProgress: ({ type, detail }) => (isLive ||= type === 'store:caught-up' && !!detail.isLive)
    })
    const next = messages.next()
    await waitFor('the subscription', () => isLive)
    const { id } = await lightPush.push({ contentTopic, data: 'a' }, { codec })
    expect((await next).value).to.include({ id, data: 'a' })

    let waiting = 0
    const hang = () => new Promise<never>(() => waiting++)
    const stuck: Codec<string> = { encode: hang, decode: hang }
    const endings = [
      messages.next(),
      store.page(criteria, { codec: stuck }),
      lightPush.push({ contentTopic, data: 'a' }, { codec: stuck })
    ].map((call) => call.catch((error) => (error.cause ?? error).code))
    await waitFor('the codec', () => waiting === 2)
    await node.close()
    expect(await Promise.all(endings)).to.deep.equal(Array(3).fill('ERR_CLOSED'))
  })

  for (const kind of ['filter', 'receiver']) {
    async function subscribe(codec: Codec<string>) {
      const [messages, skipped] = [[] as DecodedMessage<string>[], [] as unknown[]]
      const onMessage = (message: DecodedMessage<string>) => messages.push(message)
      const onProgress = ({ type, detail }: { type: string; detail: unknown }) =>
        type === 'codec:undecodable' && skipped.push(detail)
      const filter = new FilterClient(node)
      if (kind === 'filter') {
        return {
          messages,
          skipped,
          subscription: await filter.subscribe(criteria, onMessage, { codec, onProgress })
        }
      }
      const receiver = createReceiver({ node, store, filter })
      cleanups.push(() => receiver.close())
      const subscription = receiver.subscribe({ contentTopic }, onMessage, { codec, onProgress })
      await waitFor('the subscription', () => subscription.isLive())
      return { messages, skipped, subscription }
    }

    it(`skip a message whose ephemeral flag was changed: ${kind}`, async () => {
      await failureOf('ERR_INVALID_ARGUMENT', () => subscribe(text as never))
      const codec = encrypted(text(), { key })
      const { messages, skipped } = await subscribe(codec)
      for (const ephemeral of [true, false]) {
        const content = await codec.encode('changed', {
          contentTopic,
          writtenAt: 1n,
          ephemeral: !ephemeral
        })
        await lightPush.push({ contentTopic, ...content, ephemeral })
        await lightPush.push({ contentTopic, data: `${ephemeral}`, ephemeral }, { codec })
      }
      await waitFor('all four', () => messages.length + skipped.length === 4)
      expect(messages.map(({ data, ephemeral }) => [data, ephemeral])).to.have.deep.members([
        ['true', true],
        ['false', undefined]
      ])
      expect(skipped).to.deep.equal([{ undecodable: 1 }, { undecodable: 2 }])
      expect(dataOf((await readPage(codec, 2)).messages)).to.deep.equal(['false'])
    })

    it(`deliver nothing that a codec finishes after the subscription was closed: ${kind}`, async () => {
      let finish: ((content: { data: string }) => void) | undefined
      const { messages, subscription } = await subscribe({
        ...text(),
        decode: () => new Promise((resolve) => (finish = resolve))
      })
      await lightPush.push({ contentTopic, data: 'a' }, { codec: text() })
      await waitFor('the codec', () => finish)
      await subscription.close()
      finish?.({ data: 'a' })
      await nextTask()
      expect(messages).to.deep.equal([])
    })
  }
})

describe('a subscription with a slow codec', () => {
  it('keeps the order, and counts what comes beyond 64 MB', async () => {
    const [times, codes] = [[] as number[], [] as unknown[]]
    let pauseMs = 5
    const codec = { decode: () => sleep(Math.max(0, pauseMs--), { data: '' }) }
    const onProgress = ({ detail }: DecodeProgress) => codes.push(detail.error?.code)
    const listener = toDecodingListener(
      ({ time }: DecodedMessage) => times.push(time),
      { codec, onProgress },
      []
    )
    const payload = new Uint8Array(999_000)
    for (let time = 0; time < 65; time++) listener({ ...put(undefined, time, 1), payload })
    await waitFor('those that fit', () => times.length === 64)
    listener({ ...put(undefined, 64, 1), payload })
    await waitFor('a later one', () => times.length === 65)
    expect([times, codes]).to.deep.equal([[...Array(65).keys()], ['ERR_LIMIT_EXCEEDED']])
  })
})
