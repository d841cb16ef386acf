import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import { toHex } from 'waku-light/message'
import {
  type MessagePage,
  parallel,
  StoreClient,
  type WalkOptions,
  type WalkStrategy
} from 'waku-light/store'
import {
  decodeStoreQueryRequest,
  decodeStoreQueryResponse,
  STORE_BETA4_PROTOCOL
} from 'waku-light/wire'
import { Archive, inHashOrder } from '../../helpers/archive.ts'
import { collect, failure, failureOf, hashesOf, messageAt } from '../../helpers/collect.ts'
import { FakePeers, type FakeRequest, never } from '../../helpers/fake-peers.ts'
import { isLong } from '../../helpers/property.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'
import { countedSignal } from '../../node/helpers/caught.ts'
import { Rounds, settle } from '../round-trips.ts'
import { SHAPES } from '../time-shapes.ts'

const CRITERIA = { contentTopics: [CONTENT_TOPIC] }
const BASE = 1_700_000_000_000_000_000n
const REASON = { why: 'because' }

/** An archive with a message at each of these times. */
function archiveOf(times: readonly number[], maxPage = 20): Archive {
  const archive = new Archive({ maxPage })
  for (const [index, time] of times.entries()) {
    archive.add(messageAt(BASE + BigInt(Math.floor(time * 1e6)), `${index}`), PUBSUB_TOPIC)
  }
  return archive
}

/** The most round trips and requests for eight parallel walks. A sequential walk takes 60 round trips. */
const GOALS = {
  even: { rounds: 12, requests: 90 },
  random: { rounds: 13, requests: 90 },
  'of day and night': { rounds: 21, requests: 90 },
  clumps: { rounds: 17, requests: 100 },
  // A range that is split starts without its cursor, and reads up to 16 messages of one timestamp again.
  pushes: { rounds: 16, requests: 98 },
  bursts: { rounds: 18, requests: 130 },
  'short bursts': { rounds: 34, requests: 136 }
}

const DIRECTIONS = isLong ? (['forward', 'backward'] as const) : (['forward'] as const)
const SHAPE_NAMES = isLong
  ? (Object.keys(SHAPES) as (keyof typeof SHAPES)[])
  : (['bursts'] as const)

/** Walks to the end, and counts round trips and requests. */
async function walkAll(
  archive: Archive,
  options: WalkOptions,
  criteria = CRITERIA
): Promise<{ hashes: string[]; rounds: number; requests: number }> {
  const rounds = new Rounds()
  const peers = new FakePeers([rounds.slow(archivePeer(archive))])
  const messages = await collect(new StoreClient(peers).query(criteria, options))
  return { hashes: hashesOf(messages), rounds: rounds.count, requests: peers.requests.length }
}

describe('parallel', () => {
  for (const shape of SHAPE_NAMES) {
    it(`needs far fewer round trips than a sequential walk if times are ${shape} [long]`, async () => {
      const archive = archiveOf(SHAPES[shape], 50)
      for (const direction of DIRECTIONS) {
        const plain = await walkAll(archive, { direction })
        expect(plain).to.deep.include({ rounds: 60, requests: 60 })
        const { hashes, rounds, requests } = await walkAll(archive, {
          direction,
          strategy: parallel(8)
        })
        expect(hashes).to.deep.equal(plain.hashes)
        expect(rounds).to.be.at.most(GOALS[shape].rounds)
        expect(requests).to.be.at.most(GOALS[shape].requests)
      }
    })
  }

  it('walks sequentially with one walk, for a short history, and at nodes that only speak an older version', async () => {
    const archive = archiveOf(SHAPES.even.slice(0, 100))
    expect(await walkAll(archive, { strategy: parallel(1) })).to.deep.include({ requests: 5 })
    const short = archiveOf(SHAPES.even.slice(0, 20))
    expect(await walkAll(short, { strategy: parallel(8) })).to.deep.include({ requests: 1 })
    const peers = new FakePeers([archivePeer(archive, 'old', [STORE_BETA4_PROTOCOL])])
    const pages = await collect(
      new StoreClient(peers).queryPages(CRITERIA, { strategy: parallel(8) })
    )
    expect(pages.map(({ messages }) => messages.length)).to.deep.equal([20, 20, 20, 20, 20])
    expect(peers.requests).to.have.length(5)
  })

  it('returns the same positions as a sequential walk until it splits the range, also in an error', async () => {
    const archive = archiveOf(SHAPES.even.slice(0, 100))
    const positionsOf = async (strategy?: WalkStrategy): Promise<string[]> => {
      const inner = archivePeer(archive)
      const peers = new FakePeers([
        {
          ...inner,
          answer: (request) => {
            if (request.index > 2) {
              throw new ConnectionError('broken')
            }
            return inner.answer(request)
          }
        }
      ])
      const positions: string[] = []
      const error = await failureOf('ERR_INCOMPLETE_HISTORY', async () => {
        for await (const { position } of new StoreClient(peers).queryPages(CRITERIA, {
          strategy
        })) {
          positions.push(position)
        }
      })
      return [...positions, error.position]
    }
    const plain = await positionsOf()
    expect(plain).to.have.length(4)
    expect(await positionsOf(parallel(1))).to.deep.equal(plain)
  })

  it('does not fail over to a node whose protocol version sorts differently', async () => {
    const archive = archiveOf(SHAPES.even.slice(0, 400))
    const inner = archivePeer(archive, 'new')
    let isGone = false
    const peers = new FakePeers([
      {
        ...inner,
        answer: (request) => {
          if (isGone) {
            throw new ConnectionError('gone')
          }
          return inner.answer(request)
        }
      },
      archivePeer(archive, 'old', [STORE_BETA4_PROTOCOL])
    ])
    await failureOf('ERR_INCOMPLETE_HISTORY', async () => {
      for await (const { peerId } of new StoreClient(peers).queryPages(CRITERIA, {
        strategy: parallel(4)
      })) {
        expect(peerId).to.equal('new')
        isGone = true
      }
    })
  })

  it('follows the cursor through many pages of messages with the same timestamp', async () => {
    const archive = archiveOf([...Array<number>(200).fill(1), ...SHAPES.even.slice(0, 100)])
    const plain = await walkAll(archive, {})
    const { hashes, requests } = await walkAll(archive, { strategy: parallel(8) })
    expect(hashes).to.deep.equal(plain.hashes)
    expect(requests).to.be.at.most(30)
  })

  it('does not split a range below one nanosecond', async () => {
    const archive = archiveOf(Array.from({ length: 400 }, (_, index) => (index >> 5) / 1e6))
    const plain = await walkAll(archive, {})
    expect((await walkAll(archive, { strategy: parallel(8) })).hashes).to.deep.equal(plain.hashes)
  })

  it('buffers at most one page per walk, and sends no request while nobody pulls [long]', async () => {
    for (const shape of isLong ? (['random', 'clumps', 'bursts'] as const) : SHAPE_NAMES) {
      const rounds = new Rounds()
      const archive = archiveOf(SHAPES[shape].slice(0, 200))
      // The first request after a split repeats a message.
      const received = new Set<string>()
      const answer = ({ protocol, bytes }: FakeRequest): Uint8Array => {
        const response = archive.answer(protocol, bytes)
        decodeStoreQueryResponse(response, 100).messages.forEach((one) => received.add(toHex(one)))
        return response
      }
      const peers = new FakePeers([rounds.slow({ ...archivePeer(archive), answer })])
      let delivered = 0
      let most = 0
      const options = { strategy: parallel(5) }
      for await (const { messages } of new StoreClient(peers).queryPages(CRITERIA, options)) {
        delivered += messages.length
        await settle(4)
        expect(peers.pending).to.equal(0)
        most = Math.max(most, received.size - delivered)
        const asked = peers.requests.length
        await settle(4)
        expect(peers.requests).to.have.length(asked)
      }
      expect(delivered).to.equal(received.size)
      expect(most).to.be.within(60, 100)
    }
  })

  it('respects the time range, and returns positions that every strategy can resume from [long]', async () => {
    const count = isLong ? 1650 : 450
    const archive = archiveOf(SHAPES.random.slice(0, count + 350))
    const times = archive.rows.map(({ message }) => message.timestamp ?? 0n)
    const criteria = { ...CRITERIA, timeStart: times[150], timeEnd: times[150 + count] }
    for (const direction of ['forward', 'backward'] as const) {
      const plain = await walkAll(archive, { direction }, criteria)
      expect(plain.hashes).to.have.length(count)
      const client = new StoreClient(new FakePeers([archivePeer(archive)]))
      const found: string[] = []
      let position: string | undefined
      for (let round = 0; found.length < count; round++) {
        const options = { direction, position, strategy: round % 2 ? undefined : parallel(4) }
        let count = 0
        for await (const page of client.queryPages(criteria, options)) {
          const hashes = hashesOf(page.messages)
          found.push(...(direction === 'forward' ? hashes : hashes.reverse()))
          position = page.position
          if (++count === 7) {
            break
          }
        }
      }
      expect(found).to.deep.equal(plain.hashes)
    }
  })

  it('returns a final position that resumes with new messages', async () => {
    const archive = archiveOf(SHAPES.even.slice(0, 200))
    const client = new StoreClient(new FakePeers([archivePeer(archive)]))
    const strategy = parallel(4)
    const position = (await collect(client.queryPages(CRITERIA, { strategy }))).at(-1)?.position
    archive.add(messageAt(BASE * 2n, 'new'), PUBSUB_TOPIC)
    expect(await collect(client.query(CRITERIA, { strategy, position }))).to.have.length(1)
  })

  it('stays with the node that sent the first page', async () => {
    const archive = archiveOf(SHAPES.even.slice(0, 400))
    let isBroken = true
    const first = archivePeer(archive, 'first')
    const peers = new FakePeers([
      {
        ...first,
        answer: (request) => {
          if (isBroken) {
            throw new ConnectionError('broken')
          }
          return first.answer(request)
        }
      },
      archivePeer(archive, 'second')
    ])
    const pages = new StoreClient(peers).queryPages(CRITERIA, { strategy: parallel(4) })
    await pages.next()
    isBroken = false
    const rest = await collect(pages)
    expect(new Set(rest.map(({ peerId }) => peerId))).to.deep.equal(new Set(['second']))
  })

  it('fails with the position after the last delivered message', async () => {
    const archive = archiveOf(SHAPES.even.slice(0, 400))
    const inner = archivePeer(archive)
    const limit = BASE + 200_000_000_000n
    let broken = 0
    const peers = new FakePeers([
      {
        ...inner,
        answer: (request) => {
          const { timeStart } = decodeStoreQueryRequest(request.bytes, 1000)
          if (timeStart !== undefined && timeStart > limit) {
            broken++
            throw new ConnectionError('broken')
          }
          return inner.answer(request)
        }
      }
    ])
    const pages: MessagePage[] = []
    const error = await failureOf('ERR_INCOMPLETE_HISTORY', async () => {
      for await (const page of new StoreClient(peers).queryPages(CRITERIA, {
        strategy: parallel(4)
      })) {
        pages.push(page)
      }
    })
    expect(error.position).to.equal(pages.at(-1)?.position)
    expect(error.cause).to.deep.include({ code: 'ERR_NO_USABLE_PEER' })
    // each of four pieces, twice
    expect(broken).to.be.at.most(8)
    const rest = await collect(
      new StoreClient(new FakePeers([inner])).query(CRITERIA, { position: error.position })
    )
    const all = [...archive.rows].sort(inHashOrder).map(({ hash }) => hash)
    expect([
      ...pages.flatMap(({ messages }) => hashesOf(messages)),
      ...hashesOf(rest)
    ]).to.deep.equal(all)
  })

  it('aborts its requests if the loop ends early or the signal aborts, and removes its listeners', async () => {
    for (const leave of ['return', 'abort'] as const) {
      const inner = archivePeer(archiveOf(SHAPES.even.slice(0, 400)))
      const peers = new FakePeers([
        {
          ...inner,
          answer: (request) => (request.index < 2 ? inner.answer(request) : never(request.signal))
        }
      ])
      const controller = countedSignal()
      const { signal, listeners } = controller
      const pages = new StoreClient(peers).queryPages(CRITERIA, { signal, strategy: parallel(4) })
      await pages.next()
      await settle()
      expect(peers.pending).to.equal(3)
      if (leave === 'return') {
        await pages.return(undefined)
      } else {
        controller.abort(REASON)
        expect(await failure(() => pages.next())).to.equal(REASON)
      }
      await settle()
      expect(peers.pending).to.equal(0)
      expect(peers.requests).to.have.length(5)
      expect(listeners()).to.equal(0)
    }
  })

  it('removes its listeners at the end', async () => {
    const peers = new FakePeers([archivePeer(archiveOf(SHAPES.even.slice(0, 400)))])
    const { signal, listeners } = countedSignal()
    await collect(new StoreClient(peers).query(CRITERIA, { signal, strategy: parallel(4) }))
    expect(listeners()).to.equal(0)
  })

  it('rejects an invalid number of walks', async () => {
    for (const walks of [0, 33, 1.5, Number.NaN, undefined as unknown as number]) {
      const error = await failureOf('ERR_INVALID_ARGUMENT', () => parallel(walks))
      expect(error.parameter).to.equal('walks')
    }
  })
})

/** Peers that need a connection before a node can be chosen. */
class RemotePeers extends FakePeers {
  /** How often a walk has waited for a connection. */
  reached = 0
  override async waitForConnection(): Promise<void> {
    this.reached++
    await Promise.resolve()
  }
}

describe('parallel, over service peers that must connect first', () => {
  it('waits for a connection in every walk before it chooses a node', async () => {
    const archive = new Archive({ maxPage: 10 })
    for (let index = 0; index < 400; index++) {
      archive.add(messageAt(BigInt(1_000 + index * 10), `${index}`), PUBSUB_TOPIC)
    }
    const peers = new RemotePeers([archivePeer(archive)])
    const criteria = { contentTopics: [CONTENT_TOPIC], timeStart: 0n, timeEnd: 6_000n }
    const options = { pageLimit: 10, strategy: parallel(4) }
    expect(await collect(new StoreClient(peers).query(criteria, options))).to.have.length(400)
    expect(peers.reached).to.be.above(10)
    // every response is reported to the service peers
    expect(peers.notes).to.have.length(peers.requests.length)
  })
})
