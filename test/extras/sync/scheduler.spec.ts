import { expect } from 'chai'
import { ConnectionError, UnsupportedError } from 'waku-light/errors'
import { RECONCILIATION_PROTOCOL } from 'waku-light/wire'
import { encodeSyncPayload } from '../../../src/base/wire/sync.ts'
import type { SyncProgress } from '../../../src/extras/sync/index.ts'
import type { SyncPlatform } from '../../../src/extras/sync/options.ts'
import { PeerBackoff } from '../../../src/extras/sync/scheduler.ts'
import { FakeClock, useFakeClock } from '../../helpers/fake-clock.ts'
import { closeSyncs, makeMessages, NOW_MS, type StartOptions, startSync } from './fixtures.ts'
import { MemoryNode } from './memory-network.ts'

const MINUTE = 60_000

describe('automatic sync', () => {
  const { random } = Math
  afterEach(closeSyncs)
  afterEach(() => {
    Math.random = random
    Reflect.deleteProperty(performance, 'now')
  })

  /** Starts automatic sync on a node with `peerCount` peers that answer sessions, and records its events. */
  async function started({ platform, ...options }: StartOptions = {}, peerCount = 1) {
    const clock = new FakeClock({ startMs: NOW_MS })
    performance.now = clock.monotonicNow // The streams in memory need the real timers.
    const node = new MemoryNode('ours')
    const peers = Array.from({ length: peerCount }, (_, index) => new MemoryNode(`peer${index}`))
    for (const peer of peers) {
      await startSync(peer, makeMessages(1), { serve: true })
      node.connect(peer)
    }
    const events: SyncProgress[] = []
    const ends = (): string[] =>
      events.flatMap(({ type, detail }) => (type === 'sync:end' ? [detail.peerId] : []))
    const ours = await startSync(node, [], {
      automatic: true,
      platform: { now: clock.now, sleep: clock.sleep, ...platform },
      ...options
    })
    ours.sync.onEvent((event) => events.push(event))
    return { ...ours, clock, node, peers, events, ends }
  }

  /**
   * Returns how often the only peer was asked to sync after 0, 5, 10… minutes.
   *
   * @param answers - the peer's answer in each session; if undefined, or after the last one, it
   * closes the stream without an answer
   */
  async function askedBy(
    answers: readonly ('mismatch' | 'no-ranges' | undefined)[]
  ): Promise<number[]> {
    const { clock, peers } = await started()
    let asked = 0
    peers[0]?.script(RECONCILIATION_PROTOCOL, async (frames) => {
      const answer = answers[asked++]
      if (answer !== undefined) {
        await frames.read()
        await frames.write(encodeSyncPayload(answer))
      }
    })
    const rounds: number[] = []
    for (let round = 0; round < 8; round++) {
      await clock.untilTimerIn(5 * MINUTE)
      rounds.push(asked)
      clock.jump(5 * MINUTE)
    }
    return rounds
  }

  it('syncs at once, then every five minutes [SY-3]', async () => {
    const { clock, ends, archive } = await started()
    await clock.untilTimerIn(5 * MINUTE)
    expect(ends()).to.deep.equal(['peer0'])
    expect(await archive.count()).to.equal(1)
    for (let session = 2; session < 5; session++) {
      clock.jump(5 * MINUTE)
      await clock.untilTimerIn(5 * MINUTE)
      expect(ends()).to.have.lengthOf(session)
    }
  })

  it('compares the last hour without the newest 20 seconds [SY-3]', async () => {
    const { clock, events } = await started()
    await clock.untilTimerIn(5 * MINUTE)
    const start = events.find(({ type }) => type === 'sync:start')
    expect(start)
      .to.have.nested.property('detail.window')
      .that.deep.equals({
        timeStart: BigInt(NOW_MS - 20_000 - 60 * MINUTE) * 1_000_000n,
        timeEnd: BigInt(NOW_MS - 20_000) * 1_000_000n
      })
  })

  it('uses the configured interval and range', async () => {
    const { clock, events } = await started({ intervalMs: 7_000, rangeMs: 9_000, jitterMs: 0 })
    await clock.untilTimerIn(7_000)
    const start = events.find(({ type }) => type === 'sync:start')
    expect(start)
      .to.have.nested.property('detail.window')
      .that.deep.equals({
        timeStart: BigInt(NOW_MS - 9_000) * 1_000_000n,
        timeEnd: BigInt(NOW_MS) * 1_000_000n
      })
  })

  it('chooses peers at random', async () => {
    const values = [0.4, 0.99, 0] // One for each session.
    const { clock, ends } = await started({}, 3)
    Math.random = () => values[ends().length] ?? 0
    for (let session = 1; session < 4; session++) {
      await clock.untilTimerIn(5 * MINUTE)
      expect(ends()).to.have.lengthOf(session)
      clock.jump(5 * MINUTE)
    }
    expect(ends().slice(0, 3)).to.deep.equal(['peer1', 'peer0', 'peer2'])
  })

  it('syncs at once with a peer that connects', async () => {
    const { clock, node, ends } = await started({}, 2)
    await clock.untilTimerIn(5 * MINUTE)
    const late = new MemoryNode('late')
    await startSync(late, makeMessages(1), { serve: true })
    clock.jump(1)
    node.connect(late)
    await clock.untilTimerIn(5 * MINUTE)
    expect(ends().at(-1)).to.equal('late')
  })

  it('waits without peers, and syncs when one connects', async () => {
    const { clock, node, events, ends } = await started({}, 0)
    await clock.untilTimerIn(5 * MINUTE)
    expect(events).to.have.nested.property('[0].detail.error.code', 'ERR_NO_USABLE_PEER')
    const peer = new MemoryNode('late')
    await startSync(peer, makeMessages(1), { serve: true })
    clock.jump(1)
    node.connect(peer)
    await clock.untilTimerIn(5 * MINUTE)
    expect(ends()).to.deep.equal(['late'])
  })

  it('avoids a peer for a while if they have no topic in common', async () => {
    const asked = await askedBy(['mismatch', 'mismatch', 'mismatch'])
    // after 5, 10 and 20 minutes
    expect(asked).to.deep.equal([1, 2, 2, 3, 3, 3, 3, 4])
  })

  it('resets the backoff of a peer after a successful session', async () => {
    const asked = await askedBy([undefined, undefined, 'no-ranges', undefined])
    // after 5 and 10 minutes; at once; after 5 and 10 minutes
    expect(asked).to.deep.equal([1, 2, 2, 3, 4, 5, 5, 6])
  })

  it('tries another peer if one fails, and avoids that one for longer each time [SY-9]', async () => {
    Math.random = () => 0.99
    const { clock, node, ends } = await started()
    const bad = new MemoryNode('bad')
    let asked = 0
    bad.script(RECONCILIATION_PROTOCOL, async () => {
      asked++
    })
    // tried first, because it is first in the list and the random values are equal; closes without
    // an answer
    await clock.untilTimerIn(5 * MINUTE)
    clock.jump(1)
    node.connect(bad)
    await clock.untilTimerIn(5 * MINUTE)
    expect([asked, ends().length]).to.deep.equal([1, 2])
    const rounds: number[] = []
    for (let round = 0; round < 8; round++) {
      node.prefer(bad)
      clock.jump(5 * MINUTE)
      await clock.untilTimerIn(5 * MINUTE)
      rounds.push(asked)
    }
    // after 5, 10 and 20 minutes
    expect(rounds).to.deep.equal([2, 2, 3, 3, 3, 3, 4, 4])
    expect(ends()).to.have.lengthOf(10)
  })

  it('syncs in one tab at a time, and lets the next one take over on close', async () => {
    let holder = Promise.resolve()
    const names: string[] = []
    const locks: SyncPlatform['locks'] = {
      request: async (name, { signal }, callback) => {
        names.push(name)
        const turn = holder
        const { promise, resolve } = Promise.withResolvers<void>()
        holder = promise
        await turn
        signal?.throwIfAborted()
        try {
          return await callback(name)
        } finally {
          resolve()
        }
      }
    }
    const first = await started({ lockName: 'mine', platform: { locks } })
    await first.clock.untilTimerIn(5 * MINUTE)
    const second = await started({ lockName: 'mine', platform: { locks } })
    expect(second.ends()).to.be.empty
    await first.sync.close()
    await second.clock.untilTimerIn(5 * MINUTE)
    expect(second.ends()).to.deep.equal(['peer0'])
    expect(names).to.deep.equal(['mine', 'mine'])
  })

  it('syncs in a sandboxed iframe, which has no locks', async () => {
    const refusal = Object.assign(new Error('no locks for an opaque origin'), {
      name: 'SecurityError'
    })
    const locks: SyncPlatform['locks'] = { request: () => Promise.reject(refusal) }
    const { clock, ends } = await started({ platform: { locks } })
    await clock.untilTimerIn(5 * MINUTE)
    expect(ends()).to.deep.equal(['peer0'])
  })

  it('prunes old messages from the index, not from the archive', async () => {
    const { clock, sync, archive } = await started()
    await clock.untilTimerIn(5 * MINUTE)
    await archive.putMany(makeMessages(10, {}, 0))
    expect(sync.indexSize).to.equal(11)
    clock.jump(80 * MINUTE)
    await clock.untilTimerIn(5 * MINUTE)
    expect(sync.indexSize).to.equal(0)
    expect(await archive.count()).to.equal(11)
  })

  it('removes its listeners and handlers on close', async () => {
    const { clock, node, sync } = await started()
    await clock.untilTimerIn(5 * MINUTE)
    await sync.close()
    expect([node.listenerCount, node.handlers.size]).to.deep.equal([0, 0])
  })
})

describe('PeerBackoff', () => {
  const clock = useFakeClock()

  /** Returns for how long a peer is avoided after some errors, in minutes. */
  function pauseMinutes(...errors: readonly Error[]): number {
    const startMs = clock.nowMs
    const backoff = new PeerBackoff(10 * MINUTE)
    for (const error of errors) {
      backoff.recordFailure('peer', error)
    }
    while (!backoff.allows('peer')) {
      clock.jump(MINUTE)
    }
    return (clock.nowMs - startMs) / MINUTE
  }

  it('doubles the pause with each failure, up to the maximum', () => {
    const error = new ConnectionError('gone')
    expect(pauseMinutes()).to.equal(0)
    expect(pauseMinutes(error)).to.equal(10)
    expect(pauseMinutes(error, error, error)).to.equal(40)
    expect(pauseMinutes(error, error, error, error)).to.equal(60)
  })

  it('does not extend a pause if the clock is set back', () => {
    const backoff = new PeerBackoff(10)
    backoff.recordFailure('peer', new ConnectionError('gone'))
    clock.nowMs -= 1_000
    expect(backoff.allows('peer')).to.equal(false)
    clock.jump(10)
    expect(backoff.allows('peer')).to.equal(true)
  })

  it('uses the maximum at once for a peer that does not support the protocol', () => {
    expect(pauseMinutes(new UnsupportedError('no such thing'))).to.equal(60)
  })
})
