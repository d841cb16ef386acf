import { expect } from 'chai'
import { ClosedError, ConnectionError } from 'waku-light/errors'
import { text, toHex, type WakuMessage } from 'waku-light/message'
import { type MessagePage, parallel, StoreClient, sources } from 'waku-light/store'
import { decodeStoreQueryRequest } from 'waku-light/wire'
import { Archive, STORE_PROTOCOLS } from '../../helpers/archive.ts'
import { collect, failure, failureOf, hashesOf, messageAt } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers, never } from '../../helpers/fake-peers.ts'
import {
  archivePeer,
  CONTENT_TOPIC,
  cursorOf,
  hashOf,
  PUBSUB_TOPIC
} from '../../helpers/store-peers.ts'
import { BASE, walkToEnd } from '../random-walks.ts'
import { parsePosition } from './listed-nodes.ts'

const CRITERIA = { contentTopics: [CONTENT_TOPIC], timeStart: undefined, timeEnd: undefined }
const post = (time: number) => messageAt(BASE + BigInt(time), `${time}`)
const hashesAt = (...times: number[]) => times.map((time) => toHex(hashOf(post(time))))

/** The first node lacks post 4, and the second lacks post 3. */
function listTwo(change: (peer: FakePeer) => Partial<FakePeer> = () => ({})): FakePeers {
  return new FakePeers(
    [
      [1, 2, 3, 5],
      [1, 2, 4, 5]
    ].map((times, listIndex) => {
      const archive = new Archive()
      for (const time of times) archive.add(post(time), PUBSUB_TOPIC)
      const peer = { ...archivePeer(archive, `node-${listIndex}`), listIndex }
      return { ...peer, ...change(peer) }
    })
  )
}

/** The `old` nodes speak only beta4. */
function listOld(histories: readonly (readonly WakuMessage[])[], old = [0, 1]): StoreClient {
  const peers = histories.map((messages, listIndex) => {
    const archive = new Archive()
    for (const message of messages) archive.add(message, PUBSUB_TOPIC, BASE + 2n)
    const protocols = STORE_PROTOCOLS.slice(Number(old.includes(listIndex)))
    return { ...archivePeer(archive, `node-${listIndex}`, protocols), listIndex }
  })
  return new StoreClient(new FakePeers(peers))
}

const firstIsDown = ({ listIndex }: FakePeer): Partial<FakePeer> =>
  listIndex === 0 ? { dial: () => Promise.reject(new ConnectionError('down')) } : {}

describe('reads of two listed nodes', () => {
  const clock = useFakeClock()

  describe('resume at a position that 0.8.0 made at the first node', () => {
    for (const [name, rest, position] of [
      [
        'forward',
        [3, 4, 5],
        'WzIsIjE1YTMxZTQ5OTAyNThjYmYiLFsibm9kZS0wIiwiL3ZhYy93YWt1L3N0b3JlLXF1ZXJ5LzMuMC4wIiwiNWM5MGNhZmVkNDVlNjViOCIsbnVsbCxbWyI2TmRFWFB1MkszbWRqeEJDa2c0T3dJdEkyaDM0ZlpJUlhVanVaY1dPR2hNIixudWxsLDIsbnVsbF1dXSxbIjE3MDAwMDAwMDAwMDAwMDAwMDIiLCI2TmRFWFB1MkszbWRqeEJDa2c0T3dJdEkyaDM0ZlpJUlhVanVaY1dPR2hNIiwiL3ZhYy93YWt1L3N0b3JlLXF1ZXJ5LzMuMC4wIixbIjZOZEVYUHUySzNtZGp4QkNrZzRPd0l0STJoMzRmWklSWFVqdVpjV09HaE0iXSxudWxsXSwiIl0'
      ],
      [
        'backward',
        [2, 1],
        'WzIsIjdhZWJmM2I0YzRiNGFjZWMiLFsibm9kZS0wIiwiL3ZhYy93YWt1L3N0b3JlLXF1ZXJ5LzMuMC4wIiwiNWM5MGNhZmVkNDVlNjViOCIsbnVsbCxbWyJKTFp6Z0t2WG5uZElUZmtVdGRYcGEteEJwT3BRYnRya1E2cG4xVEFOby13IixudWxsLDIsbnVsbF1dXSxbIjE3MDAwMDAwMDAwMDAwMDAwMDMiLCJKTFp6Z0t2WG5uZElUZmtVdGRYcGEteEJwT3BRYnRya1E2cG4xVEFOby13IiwiL3ZhYy93YWt1L3N0b3JlLXF1ZXJ5LzMuMC4wIixbIkpMWnpnS3ZYbm5kSVRma1V0ZFhwYS14QnBPcFFidHJrUTZwbjFUQU5vLXciXSxudWxsXSwiIl0'
      ],
      [
        'over beta4',
        [3, 4, 5],
        'WzIsIjE1YTMxZTQ5OTAyNThjYmYiLFsibm9kZS0wIiwiL3ZhYy93YWt1L3N0b3JlLzIuMC4wLWJldGE0IiwiNWM5MGNhZmVkNDVlNjViOCIsbnVsbCxbWyJDaUNZRVJXZjJiWGF6RDZua0RUMFlZYVFtbUVlNkJiay0wSDRMQkdxOEI2VVloQ0VnTkRpeHJfT2x5OFloSURRNHNhX3pwY3ZJZzR2ZDJGcmRTOHlMM0p6THpFdk1nIixudWxsLDIsbnVsbF1dXSxbIjE3MDAwMDAwMDAwMDAwMDAwMDIiLCJtQkVWbjltMTJzdy1wNUEwOUdHR2tKcGhIdWdXNVB0Qi1Dd1JxdkFlbEdJIiwiL3ZhYy93YWt1L3N0b3JlLzIuMC4wLWJldGE0IixbIjZOZEVYUHUySzNtZGp4QkNrZzRPd0l0STJoMzRmWklSWFVqdVpjV09HaE0iXSxudWxsXSwiIl0'
      ],
      [
        'in an empty room',
        [1, 2, 3, 4, 5],
        'WzIsIjE1YTMxZTQ5OTAyNThjYmYiLFsibm9kZS0wIiwiL3ZhYy93YWt1L3N0b3JlLXF1ZXJ5LzMuMC4wIiwiNWM5MGNhZmVkNDVlNjViOCIsbnVsbCxbW251bGwsbnVsbCwxMDAsbnVsbF1dXSxudWxsLCIiXQ'
      ],
      [
        'of queryHashes',
        [3, 5],
        'WzIsIjE1OWQxYmQ4NzMzZWFhODQiLFsibm9kZS0wIiwiL3ZhYy93YWt1L3N0b3JlLXF1ZXJ5LzMuMC4wIiwiNWM5MGNhZmVkNDVlNjViOCIsbnVsbCxbWyI2TmRFWFB1MkszbWRqeEJDa2c0T3dJdEkyaDM0ZlpJUlhVanVaY1dPR2hNIixudWxsLDIsbnVsbF1dXSxbIjAiLCI2TmRFWFB1MkszbWRqeEJDa2c0T3dJdEkyaDM0ZlpJUlhVanVaY1dPR2hNIiwiL3ZhYy93YWt1L3N0b3JlLXF1ZXJ5LzMuMC4wIixbImhJTTh6QnZjSGdkcERwdmZ3Y1dLNzhoVUlyaGNlVGJFUDVFejhFS1JlZ3ciLCI2TmRFWFB1MkszbWRqeEJDa2c0T3dJdEkyaDM0ZlpJUlhVanVaY1dPR2hNIl0sbnVsbF0sIiJd'
      ]
    ] as const) {
      it(name, async () => {
        const protocols = STORE_PROTOCOLS.slice(Number(name === 'over beta4'))
        const peers = listTwo(() => ({ protocols }))
        const method = name === 'of queryHashes' ? 'queryHashes' : 'query'
        const direction = name === 'backward' ? name : 'forward'
        const found = await collect(
          new StoreClient(peers)[method](CRITERIA, { position, direction })
        )
        expect(hashesOf(found)).to.deep.equal(hashesAt(...rest))
        // Only the node's cursor tells where a list of hashes has stopped.
        expect(peers.requests.some(({ peerId }) => peerId === 'node-1')).to.equal(
          method === 'query'
        )
      })
    }
  })

  it('resume after messages without a timestamp at old nodes', async () => {
    const history = [post(1), messageAt(undefined, 'a'), messageAt(undefined, 'b'), post(3)]
    for (const [forward, messages] of [
      [true, history],
      [false, history],
      [true, history.slice(1)],
      [false, history.slice(0, 3)]
    ] as const) {
      const given = { forward, pageLimit: 0, breaks: [true, true, true, true] }
      const walk = await walkToEnd(listOld([messages, messages]), CRITERIA, given, () => ({}))
      expect(hashesOf(walk.messages)).to.have.members(messages.map((one) => toHex(hashOf(one))))
    }
  })

  it('repeat nothing if an old node fails among many equal timestamps', async () => {
    const archive = new Archive()
    for (let index = 0; index < 80; index++) archive.add(messageAt(BASE, `${index}`), PUBSUB_TOPIC)
    const store = new StoreClient(
      listTwo(({ peerId, listIndex }) => ({
        ...archivePeer(archive, peerId, STORE_PROTOCOLS.slice(listIndex)),
        dial: () => {
          if (listIndex === 1) throw new ConnectionError('down')
        }
      }))
    )
    // The old node sorts by digest, and the new one by hash.
    const start = await listOld([archive.rows.map(({ message }) => message), []])
      .queryPages(CRITERIA, { pageLimit: 70 })
      .next()
    let page = start.value as MessagePage
    const hashes = hashesOf(page.messages)
    while (page.completeness === 'more' && hashes.length <= archive.rows.length) {
      page = (await store.queryPages(CRITERIA, { pageLimit: 2, position: page.position }).next())
        .value as MessagePage
      hashes.push(...hashesOf(page.messages))
    }
    expect(hashes).to.have.members(archive.rows.map(({ hash }) => hash))
  })

  for (const [other, isOld] of [
    ['a new', false],
    ['another old', true]
  ] as const) {
    it(`give only the copy with meta if an old node drops it, and ${other} node keeps it`, async () => {
      const bare = ['a', 'b', 'c', 'd'].map((text) => messageAt(BASE, text))
      for (const message of bare) {
        const whole = bare.map((one) =>
          one === message ? { ...one, meta: Uint8Array.of(1) } : one
        )
        const store = listOld([[message], whole], isOld ? [0, 1] : [0])
        const given = { forward: false, pageLimit: 0, breaks: [true, true, true] }
        const { messages } = await walkToEnd(store, CRITERIA, given, () => ({}))
        expect(hashesOf(messages)).to.have.members(whole.map((one) => toHex(hashOf(one))))
      }
    })
  }

  it('repeat nothing if an old node fails after its copy has overtaken that of a new node', async () => {
    const bare = ['a', 'b', 'c', 'd'].map((text) => messageAt(BASE, text))
    for (const message of bare) {
      // Among equal timestamps, the message with `meta` is delivered first.
      const whole = { ...message, meta: Uint8Array.of(1) }
      const history = bare.map((one) => (one === message ? whole : one))
      const histories = [history, [whole, post(1)]]
      let isDown = false
      const peers = listTwo(({ peerId, listIndex = 0 }) => {
        const archive = new Archive()
        for (const one of histories[listIndex]!) archive.add(one, PUBSUB_TOPIC)
        return {
          ...archivePeer(archive, peerId, STORE_PROTOCOLS.slice(listIndex)),
          dial: () => {
            if (isDown && listIndex === 1) throw new ConnectionError('down')
          }
        }
      })
      const hashes: string[] = []
      for await (const one of new StoreClient(peers).query(CRITERIA, { pageLimit: 1 })) {
        hashes.push(toHex(one.messageHash))
        isDown = true
      }
      expect(hashes).to.have.members(history.map((one) => toHex(hashOf(one))))
    }
  })

  it('fill a page although the node that sends the messages lacks one of them', async () => {
    const pages = await collect(new StoreClient(listTwo()).queryPages(CRITERIA))
    expect(pages.map(({ messages }) => hashesOf(messages))).to.deep.equal([hashesAt(1, 2, 3, 4, 5)])
  })

  it('refuse a position with a damaged gap before any request', async () => {
    const [page] = await collect(new StoreClient(listTwo(firstIsDown)).queryPages(CRITERIA))
    const content = parsePosition(page!.position)
    const [since] = content.pop() as unknown[]
    const [other] = await collect(new StoreClient(listTwo()).queryPages({}))
    const gaps = [
      7,
      [],
      ['junk', 0, 0],
      [other!.position, 0, 0],
      [since, 'soon', 0],
      [since, 0, 'a'],
      [since, 0],
      null
    ]
    for (const gap of gaps) {
      const position = btoa(JSON.stringify([...content, gap])).replaceAll('=', '')
      const peers = listTwo()
      await failureOf('ERR_INVALID_ARGUMENT', () =>
        collect(new StoreClient(peers).query(CRITERIA, { position }))
      )
      expect(peers.requests, JSON.stringify(gap)).to.have.length(0)
    }
  })

  describe('resume after an outage', () => {
    let down = ''
    const store = new StoreClient(
      listTwo(({ listIndex }) => ({
        dial: () => {
          if (down.includes(`${listIndex}`)) throw new ConnectionError('down')
        }
      }))
    )
    /** Starts a query for one post at a time, each while these nodes are down. Returns the last page. */
    const readPages = async (...outages: string[]): Promise<MessagePage> => {
      let page: MessagePage | undefined
      for (down of outages) {
        for await (page of store.queryPages(CRITERIA, { pageLimit: 1, position: page?.position }))
          break
      }
      return page!
    }
    const readRest = async (position: string, outage: string): Promise<string[]> => {
      down = outage
      return hashesOf(await collect(store.query(CRITERIA, { position })))
    }

    it('where they were, if the app reads page by page', async () => {
      const page = await readPages('', '0', '')
      expect(hashesOf(page.messages)).to.deep.equal(hashesAt(3))
      expect([page.isUnverifiable, page.missingPeerIds]).to.deep.equal([true, undefined])
    })

    it('where the first outage began, if the call is query and either node is back', async () => {
      const { position } = await readPages('', '0', '1')
      expect(await readRest(position, '1')).to.deep.equal(hashesAt(2, 3, 5))
    })

    it('where the outage began, from the error of a query that has lost both nodes', async () => {
      down = ''
      const error = await failureOf('ERR_INCOMPLETE_HISTORY', async () => {
        for await (const _ of store.query(CRITERIA, { pageLimit: 1 })) down = down ? '01' : '0'
      })
      expect(await readRest(error.position, '')).to.deep.equal(hashesAt(2, 3, 4, 5))
    })

    for (const method of ['query', 'queryPages'] as const) {
      it(`where a wrong key began to skip, from the error of ${method}`, async () => {
        const { position } = await readPages('')
        const wrong = { keyId: 'wrong', decode: () => expect.fail() }
        const onProgress = ({ type }: { type: string }) => {
          if (type === 'codec:undecodable') down = down ? '01' : '0'
        }
        const given = { codec: wrong, position, pageLimit: 1, onProgress }
        const error = await failureOf('ERR_INCOMPLETE_HISTORY', () =>
          collect<unknown>(
            method === 'query' ? store.query(CRITERIA, given) : store.queryPages(CRITERIA, given)
          )
        )
        down = ''
        const readWith = async (keyId: string) => {
          const options = { codec: { ...text(), keyId }, position: error.position }
          return (await collect(store.query(CRITERIA, options))).map(({ data }) => data).join('')
        }
        expect([await readWith('right'), await readWith('wrong')]).to.deep.equal(['2345', '345'])
      })
    }
  })

  it('stop listing hashes at the end of a long time range', async () => {
    const archive = new Archive()
    for (const time of [1, 2e14, 3e14]) archive.add(post(time), PUBSUB_TOPIC)
    const peers = listTwo(({ peerId }) => archivePeer(archive, peerId))
    const criteria = { ...CRITERIA, timeStart: BASE, timeEnd: BASE + BigInt(1e14) }
    expect(hashesOf(await collect(new StoreClient(peers).query(criteria)))).to.deep.equal(
      hashesAt(1)
    )
    expect(peers.requests).to.have.length(2)
  })

  it('accept only sources(1) as the strategy of a lookup', async () => {
    const store = new StoreClient(listTwo(firstIsDown))
    for (const strategy of [sources(2), sources('all'), parallel(2)]) {
      await failureOf('ERR_INVALID_ARGUMENT', () => store.has(hashesAt(1), { strategy }))
      await failureOf('ERR_INVALID_ARGUMENT', () => store.lookup(hashesAt(1), { strategy }))
    }
    expect(await store.has(hashesAt(3, 4), { strategy: sources(1) })).to.deep.equal([false, true])
    expect(await store.has(hashesAt(4))).to.deep.equal([true])
    await failureOf('ERR_INCOMPLETE_HISTORY', () => store.has(hashesAt(3, 4)))
  })

  it('read one node with sources(1), and report it', async () => {
    const store = new StoreClient(listTwo())
    const [page] = await collect(store.queryPages(CRITERIA, { strategy: sources(1) }))
    expect(hashesOf(page!.messages)).to.deep.equal(hashesAt(1, 2, 3, 5))
    expect(page!.sources.map(({ peerId, state }) => [peerId, state])).to.deep.equal([
      ['node-0', 'complete']
    ])
  })

  const CALLS: Record<string, (store: StoreClient, signal: AbortSignal) => Promise<unknown>> = {
    query: (store, signal) => collect(store.query({}, { signal })),
    'a query of two shards': (store, signal) =>
      collect(store.query({ contentTopics: [CONTENT_TOPIC, '/app/27/a/proto'] }, { signal })),
    page: (store, signal) => store.page(CRITERIA, { signal }),
    count: (store, signal) => store.count(CRITERIA, { signal }),
    has: (store, signal) => store.has([cursorOf(1)], { signal })
  }
  for (const [name, call] of Object.entries(CALLS)) {
    it(`leave no request or timer behind if ${name} is aborted or closed`, async () => {
      for (const [silent, isClosed] of [
        ['0', false],
        ['1', false],
        ['01', false],
        ['1', true],
        ['01', true]
      ] as const) {
        const [aborting, closing] = [new AbortController(), new AbortController()]
        // Closing a light node ends its requests.
        const answer: FakePeer['answer'] = ({ signal }) =>
          never(AbortSignal.any([signal, closing.signal]))
        const peers = listTwo(({ listIndex }) =>
          silent.includes(`${listIndex}`) ? { answer } : {}
        )
        const store = new StoreClient(Object.assign(peers, { closing: closing.signal }))
        const outcome = failure(() => call(store, aborting.signal))
        await clock.pass(100)
        expect(peers.pending).to.be.above(0)
        const reason = new ClosedError()
        ;(isClosed ? closing : aborting).abort(reason)
        const error = (await outcome) as Error
        expect(isClosed ? (error.cause ?? error) : error).to.equal(reason)
        await clock.pass(0)
        expect([peers.pending, clock.timers], `silent: ${silent}`).to.deep.equal([0, 0])
      }
    })
  }

  it('leave no request or timer behind if the nodes of one shard fail while those of another are silent', async () => {
    const peers = listTwo(() => ({
      answer: ({ bytes, signal }) =>
        decodeStoreQueryRequest(bytes, 1000).pubsubTopic === PUBSUB_TOPIC
          ? Promise.reject(new ConnectionError('down'))
          : never(signal)
    }))
    const criteria = { contentTopics: [CONTENT_TOPIC, '/app/27/a/proto'] }
    const outcome = failureOf('ERR_INCOMPLETE_HISTORY', () =>
      collect(new StoreClient(peers).query(criteria))
    )
    await clock.pass(100)
    await outcome
    expect(peers.requests).to.have.length.of.at.least(4)
    expect([peers.pending, clock.timers]).to.deep.equal([0, 0])
  })

  for (const [name, strategy] of [
    ['a default read', undefined],
    ['sources(2)', sources(2)]
  ] as const) {
    it(`abort the request to a silent node if ${name} fails for a reason that is no node's`, async () => {
      const bug = new TypeError('a bug')
      const peers = listTwo(({ listIndex }) => ({
        answer: ({ signal }) => (listIndex === 0 ? Promise.reject(bug) : never(signal))
      }))
      const error = await failureOf('ERR_INCOMPLETE_HISTORY', () =>
        collect(new StoreClient(peers).query(CRITERIA, { strategy }))
      )
      await clock.pass(0)
      expect(error.cause).to.equal(bug)
      expect([peers.requests.length, peers.pending, clock.timers]).to.deep.equal([2, 0, 0])
    })
  }

  it('leave no request or timer behind if a loop ends early', async () => {
    const peers = listTwo((peer) =>
      peer.listIndex === 0 ? { answer: ({ signal }) => never(signal) } : {}
    )
    const store = new StoreClient(peers)
    for (const items of [
      store.lookup(hashesAt(3, 4)),
      store.query(CRITERIA, { pageLimit: 1 }),
      store.queryPages(CRITERIA, { pageLimit: 1, strategy: parallel(2) })
    ]) {
      const first = items.next()
      await clock.pass(4_000)
      await first
      await items.return(undefined)
      await clock.pass(0)
      expect([peers.pending, clock.timers]).to.deep.equal([0, 0])
    }
  })
})
