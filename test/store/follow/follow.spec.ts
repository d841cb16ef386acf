import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import {
  type FollowProgress,
  follow,
  STORE_BETA4,
  StoreClient,
  type StoredMessage
} from 'waku-light/store'
import { decodeStoreQueryRequest, STORE_BETA4_PROTOCOL } from 'waku-light/wire'
import { Archive } from '../../helpers/archive.ts'
import { failure, failureOf, messageAt } from '../../helpers/collect.ts'
import { restoreWallClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers } from '../../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'

const CRITERIA = { contentTopics: [CONTENT_TOPIC] }
const MS = 1_000_000n
const NOW = 1_700_000_000_000

/** Follows one archive with a clock that the test sets. Can wait until it has caught up. */
class Tail {
  readonly archive = new Archive()
  readonly events: FollowProgress[] = []
  readonly texts: string[] = []
  readonly peers: FakePeers
  nowMs = NOW
  /** Called before a request is answered. */
  onRequest: () => void = () => undefined
  readonly #controller = new AbortController()
  readonly #messages: AsyncGenerator<StoredMessage>
  #onIdle: () => void = () => undefined
  #reading: Promise<void> | undefined

  constructor(options = {}, wrap: (peer: FakePeer) => FakePeer = (peer) => peer, init = {}) {
    const inner = archivePeer(this.archive)
    const peer = wrap({
      ...inner,
      answer: (request) => {
        this.onRequest()
        return inner.answer(request)
      }
    })
    this.peers = new FakePeers([peer])
    Date.now = () => this.nowMs
    const client = new StoreClient(this.peers, init)
    this.#messages = follow(client, CRITERIA, {
      intervalMs: 0.01,
      overlapMs: 1000,
      signal: this.#controller.signal,
      onProgress: (event) => {
        this.events.push(event)
        if (event.type === 'store:caught-up' || event.type === 'store:follow-failed') {
          this.#onIdle()
        }
      },
      ...options
    })
  }

  add(ms: number, text: string): void {
    this.archive.add(messageAt(BigInt(ms) * MS, text), PUBSUB_TOPIC, BigInt(this.nowMs) * MS)
  }

  /** Reads messages until the given number of polls have ended. */
  async settle(questions = 2): Promise<void> {
    this.#reading ??= this.#read()
    const settled = new Promise<void>((resolve) => {
      let left = questions
      this.#onIdle = () => {
        if (--left === 0) {
          resolve()
        }
      }
    })
    await Promise.race([settled, this.#reading])
  }

  /** Aborts, and returns the error that ended the loop. */
  async stop(reason: unknown = new Error('enough')): Promise<unknown> {
    this.#controller.abort(reason)
    return await failure(() => this.#reading)
  }

  async #read(): Promise<void> {
    for await (const { payload } of this.#messages) {
      this.texts.push(new TextDecoder().decode(payload))
    }
  }

  starts(): bigint[] {
    return this.peers.requests.map(
      ({ bytes }) => decodeStoreQueryRequest(bytes, 10).timeStart ?? -1n
    )
  }
}

describe('follow', () => {
  restoreWallClock()

  it('delivers each new message once', async () => {
    const tail = new Tail()
    tail.add(NOW - 1, 'before')
    tail.add(NOW, 'first')
    await tail.settle()
    tail.add(NOW + 10, 'second')
    tail.add(NOW + 11, 'third')
    tail.nowMs += 100
    await tail.settle()
    await tail.settle(5)
    await tail.stop()
    expect(tail.texts).to.deep.equal(['first', 'second', 'third'])
  })

  it('delivers messages that reach the node late, if they are within the overlap', async () => {
    const tail = new Tail({}, undefined, {})
    tail.nowMs += 10_000
    tail.add(NOW + 5000, 'newest')
    await tail.settle()
    tail.add(NOW + 4500, 'late')
    tail.add(NOW + 100, 'too late')
    await tail.settle()
    await tail.settle(5)
    await tail.stop()
    expect(tail.texts).to.deep.equal(['newest', 'late'])
  })

  it('starts each poll one overlap before the newest message, even if the clock is set back', async () => {
    const tail = new Tail({ overlapMs: 2 })
    tail.nowMs += 10_000
    tail.add(NOW + 10, 'a')
    await tail.settle()
    // The poll that has brought the message began before it, and so has not moved the start that far.
    await tail.settle(2)
    const { length } = tail.starts()
    tail.nowMs = NOW - 100_000 // the clock is set back
    await tail.settle(3)
    await tail.stop()
    expect(tail.texts).to.deep.equal(['a'])
    // The first request asks for the newest message.
    expect(tail.starts().slice(0, 2)).to.deep.equal([-1n, BigInt(NOW) * MS])
    expect(new Set(tail.starts().slice(length))).to.deep.equal(new Set([BigInt(NOW + 8) * MS]))
  })

  it('misses nothing after a message with a timestamp in the future [RE-9]', async () => {
    const tail = new Tail({ overlapMs: 50 })
    tail.add(NOW + 3_600_000, 'future')
    await tail.settle()
    tail.nowMs += 10_000
    tail.add(tail.nowMs, 'present')
    await tail.settle()
    tail.nowMs += 10_000
    await tail.settle(3)
    await tail.stop()
    expect(tail.texts).to.deep.equal(['future', 'present'])
    expect(tail.starts().at(-1)).to.equal(BigInt(tail.nowMs - 50) * MS)
  })

  it('delivers a message without a timestamp once over beta4', async () => {
    const tail = new Tail(
      { overlapMs: 1 },
      (peer) => ({ ...peer, protocols: [STORE_BETA4_PROTOCOL] }),
      { protocols: [STORE_BETA4] }
    )
    tail.nowMs = NOW + 500
    tail.archive.add(messageAt(0n, 'untimed'), PUBSUB_TOPIC, BigInt(NOW + 500) * MS)
    tail.add(NOW + 490, 'timed')
    await tail.settle(6)
    await tail.stop()
    expect(tail.texts.sort()).to.deep.equal(['timed', 'untimed'])
  })

  it('reports failures, backs off, and resumes where it stopped [RE-7]', async () => {
    let failing = 0
    const tail = new Tail({ pageLimit: 1 }, (peer) => ({
      ...peer,
      answer: (request) => {
        if (failing > 0) {
          failing--
          throw new ConnectionError('broken')
        }
        return peer.answer(request)
      }
    }))
    await tail.settle()
    for (const [index, text] of ['a', 'b', 'c'].entries()) {
      tail.add(NOW + index, text)
    }
    failing = 4
    await tail.settle(6)
    await tail.stop()
    expect(tail.texts).to.deep.equal(['a', 'b', 'c'])
    const waits = tail.events.flatMap((event) =>
      event.type === 'store:follow-failed' ? [event.detail.retryInMs] : []
    )
    expect(waits).to.deep.equal([0.01, 0.02])
  })

  it('forgets delivered messages outside the overlap while it catches up', async () => {
    const tail = new Tail({ overlapMs: 1, pageLimit: 100 })
    tail.nowMs += 100_000
    for (let index = 0; index < 300; index++) {
      tail.add(NOW + index, `${index}`)
    }
    await tail.settle(4)
    await tail.stop()
    expect(tail.texts).to.have.length(300)
    expect(tail.starts().at(-1)).to.equal(BigInt(NOW + 298) * MS)
  })

  it('rejects with the abort reason, unwrapped, during a pause', async () => {
    const tail = new Tail({ intervalMs: 3_600_000 })
    await tail.settle(1)
    const reason = { enough: true }
    expect(await tail.stop(reason)).to.equal(reason)
    expect(tail.peers.pending).to.equal(0)
  })

  it('ends on errors that a retry cannot fix', async () => {
    const peers = new FakePeers([], () => {
      throw new Error('not of this package')
    })
    const error = await failureOf('ERR_INCOMPLETE_HISTORY', () =>
      follow(new StoreClient(peers), CRITERIA).next()
    )
    expect(error.cause).to.be.an('error')
  })

  it('sends no request before the first pull', () => {
    const peers = new FakePeers([])
    follow(new StoreClient(peers), CRITERIA)
    expect(peers.networkCalls).to.equal(0)
  })

  for (const [parameter, options] of [
    ['intervalMs', { intervalMs: 0 }],
    ['overlapMs', { overlapMs: -1 }],
    ['overlapMs', { overlapMs: Number.POSITIVE_INFINITY }],
    ['after', { after: 'damaged' }],
    ['after', { after: { messages: [] } as never }],
    ['filter', { filter: {} as never }],
    ['pageLimit', { pageLimit: 0 }],
    ['timeoutMs', { timeoutMs: 0 }]
  ] as const) {
    it(`rejects ${parameter} ${Object.values(options)[0]} immediately`, async () => {
      const peers = new FakePeers([])
      const error = await failureOf('ERR_INVALID_ARGUMENT', () =>
        follow(new StoreClient(peers), CRITERIA, options)
      )
      expect(error.parameter).to.equal(parameter)
      expect(peers.networkCalls).to.equal(0)
    })
  }

  it('rejects an end time', async () => {
    const client = new StoreClient(new FakePeers([]))
    const criteria = { ...CRITERIA, timeEnd: 2n ** 62n }
    const error = await failureOf('ERR_INVALID_ARGUMENT', () => follow(client, criteria))
    expect(error.parameter).to.equal('criteria.timeEnd')
  })
})

/** Passes `run` a function that returns the most message hashes that one map has held as keys. */
async function heldKeys(run: (count: () => number) => Promise<void>): Promise<void> {
  const { set } = Map.prototype
  let count = 0
  const isKey = (key: unknown): boolean => typeof key === 'string' && /^[0-9a-f]{64}$/.test(key)
  Map.prototype.set = function (this: Map<unknown, unknown>, key, value) {
    set.call(this, key, value)
    count = isKey(key) ? Math.max(count, this.size) : count
    return this
  }
  try {
    await run(() => count)
  } finally {
    Object.assign(Map.prototype, { set })
  }
}

describe('follow, after a message with a future timestamp', () => {
  restoreWallClock()

  it('forgets messages older than its time window, except those that it compares', async () => {
    const archive = new Archive()
    const controller = new AbortController()
    let nowMs = NOW
    let nth = 0
    const add = (ms: number): void => {
      archive.add(messageAt(BigInt(ms) * MS, `${nth++}`), PUBSUB_TOPIC, BigInt(nowMs) * MS)
    }
    Date.now = () => nowMs
    const client = new StoreClient(new FakePeers([archivePeer(archive)]))
    await heldKeys(async (count) => {
      let questions = 0
      let most = 0
      const messages = follow(
        client,
        { contentTopics: [CONTENT_TOPIC] },
        {
          intervalMs: 0.01,
          overlapMs: 1000,
          signal: controller.signal,
          onProgress: ({ type }) => {
            if (type === 'store:caught-up') {
              most = Math.max(most, count())
              nowMs += 1000
              add(nowMs)
              if (++questions === 600) {
                controller.abort(new Error('enough'))
              }
            }
          }
        }
      )
      add(NOW + 86_400_000)
      const texts: string[] = []
      try {
        for await (const { payload } of messages) {
          texts.push(new TextDecoder().decode(payload))
        }
      } catch (error) {
        expect(error).to.have.property('message', 'enough')
      }
      expect(texts).to.have.length(new Set(texts).size)
      expect(most).to.be.at.most(2 * 100 + 2)
    })
  })
})

describe('follow, messages without a timestamp', () => {
  restoreWallClock()

  it('delivers each one once, even after newer messages with a timestamp', async () => {
    const archive = new Archive()
    let nowMs = NOW
    const controller = new AbortController()
    Date.now = () => nowMs
    const client = new StoreClient(new FakePeers([archivePeer(archive)]), {
      protocols: [STORE_BETA4]
    })
    const texts: string[] = []
    let questions = 0
    archive.add(messageAt(undefined, 'timeless'), PUBSUB_TOPIC, BigInt(NOW) * MS)
    const messages = follow(
      client,
      { contentTopics: [CONTENT_TOPIC], timeStart: BigInt(NOW - 5_000) * MS },
      {
        intervalMs: 0.01,
        overlapMs: 1_000,
        signal: controller.signal,
        onProgress: ({ type }) => {
          if (type === 'store:caught-up') {
            nowMs += 100
            archive.add(
              messageAt(BigInt(nowMs) * MS, `${questions}`),
              PUBSUB_TOPIC,
              BigInt(nowMs) * MS
            )
            if (++questions === 8) {
              controller.abort(new Error('enough'))
            }
          }
        }
      }
    )
    await failure(async () => {
      for await (const { payload } of messages) {
        texts.push(new TextDecoder().decode(payload))
      }
    })
    expect(texts.filter((text) => text === 'timeless')).to.have.length(1)
    expect(texts).to.have.length(new Set(texts).size)
  })
})
