import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { parallel, StoreClient } from 'waku-light/store'
import { serviceNodes } from '../browser/service-nodes.ts'
import { Archive } from '../helpers/archive.ts'
import { collect, failure, messageAt } from '../helpers/collect.ts'
import { FakePeers } from '../helpers/fake-peers.ts'
import {
  archivePeer,
  CONTENT_TOPIC,
  entryOf,
  hashOf,
  PUBSUB_TOPIC,
  query3Peer
} from '../helpers/store-peers.ts'

describe('StoreClient with large messages, which the platform hashes', () => {
  const undo: (() => unknown)[] = []
  afterEach(async () => {
    for (const step of undo.splice(0).reverse()) await step()
  })

  function replace(owner: object, name: string, value: unknown) {
    const own = Object.getOwnPropertyDescriptor(owner, name)
    Object.defineProperty(owner, name, { value, configurable: true })
    undo.push(() =>
      own ? Object.defineProperty(owner, name, own) : Reflect.deleteProperty(owner, name)
    )
  }

  /** In Node.js, this also hides `node:crypto`. */
  function useWebCrypto(subtle: object | undefined) {
    replace(globalThis.process ?? {}, 'getBuiltinModule', undefined)
    replace(crypto, 'subtle', subtle)
  }

  for (const [platform, prepare] of Object.entries({
    'on this platform': () => {},
    "if `process.getBuiltinModule` throws, as in Next's edge runtime": () =>
      replace(globalThis.process ?? {}, 'getBuiltinModule', () => {
        throw new Error('not supported')
      }),
    'without WebCrypto': () => useWebCrypto(undefined),
    'if WebCrypto fails': () => useWebCrypto({ digest: () => Promise.reject(new Error('no')) })
  })) {
    it(`catches a changed byte at any size, ${platform}`, async () => {
      prepare()
      const messages = [150_000, 1, 4_095, 4_096, 65_536, 200].map((length, index) => ({
        ...messageAt(BigInt(index + 1), ''),
        payload: new Uint8Array(length).fill(index),
        meta: Uint8Array.of(index)
      }))
      const changed = messages.flatMap((message) =>
        [
          { payload: message.payload.with(0, 9) },
          { payload: message.payload.with(-1, 9) },
          { meta: Uint8Array.of(9) },
          { timestamp: 9n }
        ].map((change) => entryOf({ ...message, ...change }, { messageHash: hashOf(message) }))
      )
      const entries = [...changed, ...messages.map((message) => entryOf(message))]
      const store = new StoreClient(new FakePeers([query3Peer(() => ({ messages: entries }))]))

      const page = await store.page({ contentTopics: [CONTENT_TOPIC] })
      expect(page.rejected.map(({ reason }) => reason)).to.deep.equal(
        changed.map(() => 'hash-mismatch')
      )
      const hashes = messages.map((message) => hashOf(message))
      expect(page.messages.map(({ messageHash }) => messageHash)).to.deep.equal(hashes)
      expect(page.messages.map((message) => hashOf(message))).to.deep.equal(hashes)
      expect(page.messages.map(({ payload }) => payload.buffer.byteLength)).to.deep.equal(
        messages.map(({ payload }) => payload.length)
      )
      // A look-up takes the first entry of each hash, which is a changed one here.
      expect(await collect(store.lookup(hashes))).to.deep.equal([])
    })
  }

  it('delivers an answer if the app closes the node when it hears of that answer', async () => {
    useWebCrypto(crypto.subtle)
    const message = messageAt(1n, 'x'.repeat(10_000))
    const closing = new AbortController()
    const peers = new FakePeers([query3Peer(() => ({ messages: [entryOf(message)] }))])
    const store = new StoreClient(Object.assign(peers, { closing: closing.signal }))
    const { messages } = await store.page(
      { contentTopics: [CONTENT_TOPIC] },
      { onProgress: ({ type }) => type === 'store:page' && closing.abort() }
    )
    expect([messages.length, closing.signal.aborted]).to.deep.equal([1, true])
  })

  it('lets only the first page of parallel wait for WebCrypto, since later ones could be overtaken', async () => {
    const archive = new Archive()
    for (let index = 1; index <= 30; index++) {
      archive.add(messageAt(BigInt(index * 1e6), 'x'.repeat(5_000)), PUBSUB_TOPIC)
    }
    const { subtle } = crypto
    let calls = 0
    useWebCrypto({
      digest(name: string, bytes: BufferSource) {
        calls++
        return subtle.digest(name, bytes)
      }
    })
    const store = new StoreClient(new FakePeers([archivePeer(archive)]))
    const options = { strategy: parallel(3), pageLimit: 5 }
    const messages = await collect(store.query({ contentTopics: [CONTENT_TOPIC] }, options))
    expect([messages.length, calls]).to.deep.equal([30, 5])
  })

  for (const end of ['an abort', 'close()']) {
    it(`ends each call at ${end}, without waiting for a hash`, async () => {
      const { addresses, clusterId, shards, close } = await serviceNodes()
      undo.push(close)
      const network = { clusterId, shards }
      const node = await createLightNode({ serviceNodes: addresses[0] ?? [], network })
      undo.push(() => node.close())
      const contentTopic = `/large/1/${crypto.randomUUID()}/bytes`
      const criteria = { contentTopics: [contentTopic] }
      const store = new StoreClient(node)
      const { messageHash } = await new LightPushClient(node, { store }).push(
        { contentTopic, payload: new Uint8Array(10_000) },
        { confirm: 'stored' }
      )
      const leaving = new AbortController()
      const { signal } = leaving
      const calls: (() => Promise<unknown>)[] = [
        () => store.page(criteria, { signal }),
        () => collect(store.query(criteria, { signal })),
        () => collect(store.query(criteria, { signal, strategy: parallel(2) })),
        () => collect(store.lookup([messageHash!], { signal, exceptPeerIds: [] }))
      ]
      const { promise: allHashing, resolve } = Promise.withResolvers<void>()
      let count = 0
      useWebCrypto({ digest: () => new Promise(() => ++count === calls.length && resolve()) })
      const callAll = async () => (await Promise.all(calls.map(failure))).map(String)

      const errors = callAll()
      await allHashing
      await (end === 'close()' ? node.close() : leaving.abort('enough'))
      expect(await errors).to.deep.equal(await callAll())
      expect((await errors)[0]).to.match(/^(enough|ClosedError)/)
    })
  }
})
