import { expect } from 'chai'
import { type PushResult } from 'waku-light/light-push'
import { toHex } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import {
  STORE_BETA4,
  STORE_QUERY_3,
  StoreClient,
  type StoredMessage,
  type StoreProtocol,
  type WalkOptions
} from 'waku-light/store'
import { STORE_BETA2 } from 'waku-light/store/beta2'
import { compareBytes } from '../../src/base/lib/bytes.ts'
import { type Context, freshTopic, openContext, publish, speaks } from './context.ts'

const COUNT = 25

describe('conformance: store', () => {
  const topic = freshTopic()
  const otherTopic = freshTopic()
  /**
   * Timestamp of the oldest message. Set just before the messages are pushed, because nodes reject
   * messages older than 20 s.
   */
  let base: bigint
  let context: Context
  let results: PushResult[]

  before(async () => {
    context = await openContext()
    base = BigInt(Date.now()) * 1_000_000n
    // Groups of five messages share a timestamp, so that sorting by time alone is not enough.
    results = await publish(
      context,
      Array.from({ length: COUNT }, (_, index) => ({
        contentTopic: topic,
        payload: Uint8Array.of(index),
        meta: Uint8Array.of(index, 1),
        timestamp: base + BigInt(Math.floor(index / 5))
      }))
    )
    await publish(context, [
      { contentTopic: otherTopic, payload: Uint8Array.of(200), timestamp: base }
    ])
  })

  after(async () => {
    await context.close()
  })

  for (const version of [STORE_QUERY_3, STORE_BETA4, STORE_BETA2]) {
    describe(version.protocol, () => {
      let store: StoreClient

      before(async function () {
        if (!(await speaks(context.reader, version))) {
          this.skip()
        }
        store = new StoreClient(context.reader, { protocols: [version] })
      })

      for (const direction of ['forward', 'backward'] as const) {
        it(`delivers each match once and in order, ${direction} [ST-3] [ST-8] [RE-3] [meta]`, async () => {
          const pages = await collect(store, [topic], { direction, pageLimit: 10 })
          expect(pages.map(({ messages }) => messages.length)).to.include.ordered.members([
            10, 10, 5
          ])
          expect(pages.flatMap(({ rejected }) => rejected)).to.deep.equal([])
          for (const { messages } of pages) {
            expectAscending(messages, version)
          }
          const walked = direction === 'forward' ? pages : [...pages].reverse()
          const all = walked.flatMap(({ messages }) => messages)
          expectAscending(all, version)
          expect(all.map(({ messageHash }) => toHex(messageHash))).to.have.members(hashes(results))
        })

        it(`continues from a saved position, ${direction} [meta]`, async () => {
          const criteria = { contentTopics: [topic] }
          const pages = store.queryPages(criteria, { direction, pageLimit: 7 })
          const first = await pages.next()
          await pages.return(undefined)
          const { position, messages } = first.value ?? expect.fail('no first page')
          const rest: StoredMessage[] = []
          for await (const message of store.query(criteria, { direction, position })) {
            rest.push(message)
          }
          expect(
            [...messages, ...rest].map(({ messageHash }) => toHex(messageHash))
          ).to.have.members(hashes(results))
          expect(rest.length).to.equal(COUNT - messages.length)
        })
      }

      it('filters by content topic [ST-1]', async () => {
        const pages = await collect(store, [otherTopic])
        expect(
          pages.flatMap(({ messages }) => messages.map(({ payload }) => payload[0]))
        ).to.deep.equal([200])
      })

      it('accepts more than ten content topics', async () => {
        const topics = [topic, otherTopic, ...Array.from({ length: 12 }, () => freshTopic())]
        const pages = await collect(store, topics, { pageLimit: 20 })
        expect(pages.flatMap(({ messages }) => messages)).to.have.lengthOf(COUNT + 1)
      })

      it('ends at once if nothing matches', async () => {
        const pages = await collect(store, [freshTopic()])
        expect(pages.map(({ messages }) => messages.length)).to.deep.equal([0])
      })

      it('includes the start of a time range but not its end', async () => {
        const criteria = { contentTopics: [topic], timeStart: base + 1n, timeEnd: base + 3n }
        const found: (bigint | undefined)[] = []
        for await (const { timestamp } of store.query(criteria)) {
          found.push(timestamp)
        }
        expect(found.sort()).to.deep.equal([
          ...Array(5).fill(base + 1n),
          ...Array(5).fill(base + 2n)
        ])
      })

      it('returns the content topic and timestamp of a message', async () => {
        const [message] = await store.last({ contentTopics: [otherTopic] }, 1)
        expect(message).to.include({ contentTopic: otherTopic, timestamp: base })
      })

      it('reports the last page as complete, or as unverifiable if the version cannot tell', async () => {
        const pages = await collect(store, [topic])
        const expected = version === STORE_BETA2 ? 'unverifiable' : 'complete'
        expect(pages.at(-1)?.completeness).to.equal(expected)
      })
    })
  }

  describe('lookup by hash', () => {
    let store: StoreClient

    before(async function () {
      if (!(await speaks(context.reader, STORE_QUERY_3))) {
        this.skip()
      }
      store = new StoreClient(context.reader, { protocols: [STORE_QUERY_3] })
    })

    it('finds messages by their hashes [ST-5]', async () => {
      const found: StoredMessage[] = []
      for await (const message of store.lookup(known(results))) {
        found.push(message)
      }
      expect(found.map(({ messageHash }) => toHex(messageHash))).to.have.members(hashes(results))
      expect(found.every(({ meta, payload }) => meta?.[0] === payload[0])).to.equal(true)
    })

    it('reports which messages exist, for more hashes than fit in one request', async () => {
      const absent = Array.from({ length: 150 }, () => crypto.getRandomValues(new Uint8Array(32)))
      const present = await store.has([...absent, ...known(results)])
      expect(present).to.deep.equal([...absent.map(() => false), ...results.map(() => true)])
    })

    it('rejects an unknown cursor', async () => {
      const query = {
        contentTopics: [],
        messageHashes: [],
        forward: true,
        limit: 10,
        includeData: true,
        cursor: crypto.getRandomValues(new Uint8Array(32))
      }
      const [peer] = context.reader.servicePeers.candidates()
      const reply = await context.reader.servicePeers.request(
        peer ?? expect.fail('no peer'),
        {
          protocols: [STORE_QUERY_3.protocol],
          encode: () => STORE_QUERY_3.encode(query, 'id'),
          maxResponseBytes: 10_000
        },
        AbortSignal.timeout(50_000)
      )
      expect(() =>
        STORE_QUERY_3.decode(reply.bytes, { query, requestId: 'id', peerId: reply.peerId })
      )
        .to.throw()
        .with.property('code', 'ERR_REMOTE_STATUS')
    })
  })

  it('finds a node by its address, even after its peer id is known', async () => {
    const [first = ''] = context.target.addresses.at(-1) ?? []
    const address = first.replace(/\/p2p\/.*/, '')
    const node = await createLightNode({ serviceNodes: [address], allowPrivateAddresses: true })
    const store = new StoreClient(node)
    try {
      for (const attempt of ['first', 'second']) {
        const messages = await store.last({ contentTopics: [topic] }, COUNT, { peerId: address })
        expect(messages, attempt).to.have.length(COUNT)
      }
    } finally {
      await node.close()
    }
  })

  it('does not archive ephemeral messages', async () => {
    const contentTopic = freshTopic()
    await publish(context, [{ contentTopic, payload: Uint8Array.of(1), ephemeral: true }])
    // A message that is pushed later also arrives later.
    await publish(context, [{ contentTopic, payload: Uint8Array.of(2) }])
    const [message, ...others] = await new StoreClient(context.reader).last(
      { contentTopics: [contentTopic] },
      5
    )
    expect(message?.payload).to.deep.equal(Uint8Array.of(2))
    expect(others).to.deep.equal([])
  })
})

/** Collects all pages, without the empty ones before the last. */
async function collect(store: StoreClient, contentTopics: string[], options: WalkOptions = {}) {
  const pages = []
  for await (const page of store.queryPages({ contentTopics }, options)) {
    pages.push(page)
  }
  return pages
}

function known(results: readonly PushResult[]): Uint8Array[] {
  return results.map(({ messageHash }) => messageHash ?? expect.fail('no hash'))
}

function hashes(results: readonly PushResult[]): string[] {
  return known(results).map(toHex)
}

function expectAscending(messages: readonly StoredMessage[], version: StoreProtocol): void {
  if (version === STORE_BETA2) {
    return // this version sorts by the time at which the node received the message
  }
  for (const [index, message] of messages.slice(1).entries()) {
    const previous = messages[index] ?? expect.fail('no previous message')
    const { timestamp: before = 0n, messageHash: tie } = version.sortKey(previous)
    const { timestamp: after = 0n, messageHash } = version.sortKey(message)
    expect(before < after || (before === after && compareBytes(tie, messageHash) < 0)).to.equal(
      true
    )
  }
}
