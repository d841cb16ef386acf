import type { AbortOptions, Connection } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { delay } from '../../../../src/base/lib/async/deadline.ts'
import { Dialer, dialFirst, serializeDials } from '../../../../src/base/peers/dialing/dialer.ts'
import { Peer } from '../../../../src/base/peers/model/peer.ts'
import { hooksOf } from '../../../../src/base/peers/transport/connection-hooks.ts'
import { useFakeClock } from '../../../helpers/fake-clock.ts'
import { caught, countedSignal } from '../../../node/helpers/caught.ts'

const [ONE, TWO] = ['/dns4/one.example/tcp/1/wss', '/dns4/two.example/tcp/1/wss'].map((address) =>
  multiaddr(address)
) as [Multiaddr, Multiaddr]
const PEER_ID = '12D3KooWGyCFqLm5mGxnDhCMnUxtgWTHfzLpoUq7FbqmSWXfKdmA'
const { signal: open } = new AbortController()

type Answer = (signal: AbortSignal) => Promise<Connection>

/** A libp2p whose dials have scripted results. Records them. */
function dialer(...answers: Answer[]): {
  readonly libp2p: Parameters<typeof dialFirst>[0]
  readonly dialed: string[]
} {
  const dialed: string[] = []
  const dial = async (address: Multiaddr, { signal }: AbortOptions): Promise<Connection> => {
    dialed.push(address.toString())
    return await (answers.shift() ?? hang)(signal as AbortSignal)
  }
  return { libp2p: { dial }, dialed }
}

const connection = { id: 'a connection', remotePeer: { toString: () => 'somebody' } } as Connection
/** A connection that counts how often it is aborted. */
function caughtAborts(): { readonly connection: Connection; readonly aborted: () => number } {
  let aborted = 0
  const own = {
    ...connection,
    abort: () => {
      aborted++
    }
  }
  return { connection: own, aborted: () => aborted }
}

const connect: Answer = async () => connection
/** Stays pending until it is aborted, like a dial to a node that never responds. */
const hang: Answer = (signal) =>
  new Promise((_, reject) => {
    signal.addEventListener('abort', () => reject(new Error('hidden')))
  })
const fail =
  (reason: unknown): Answer =>
  () =>
    Promise.reject(reason)

describe('Dialer', () => {
  useFakeClock({ mode: 'auto' })

  /** Creates an unreachable node, and records when it is dialed. */
  function unreachable(): {
    readonly dialer: Dialer
    readonly peer: Peer
    readonly times: number[]
  } {
    const times: number[] = []
    const dial = async (): Promise<never> => {
      times.push(performance.now())
      throw new Error('refused')
    }
    const peer = new Peer(PEER_ID)
    peer.multiaddrs.push(ONE)
    return { dialer: new Dialer({ dial }, 10_000), peer, times }
  }

  it('pauses longer after each failure, for all callers together', async () => {
    const { dialer, peer, times } = unreachable()
    for (let round = 0; round < 3; round++) {
      await Promise.all([1, 2, 3].map(() => caught(dialer.dial(peer, open))))
    }
    const [first = 0, second = 0, third = 0] = times
    expect(times).to.have.length(3)
    // timers may fire a little early
    expect(second - first).to.be.at.least(450)
    expect(third - second).to.be.at.least(950)
  })

  it('ends the pause on redial()', async () => {
    const { dialer, peer, times } = unreachable()
    for (let round = 0; round < 20; round++) {
      const dialing = caught(dialer.dial(peer, open))
      dialer.redial([peer])
      await dialing
    }
    expect(times.length).to.be.at.least(20)
  })

  it('ends all pauses when a node is back, but not when one connects that never failed', async () => {
    const [dead, restarted, healthy] = [0, 1, 2].map(() => unreachable().peer) as [Peer, Peer, Peer]
    const refuse = fail(new Error('refused'))
    const accept: Answer = async () => ({ ...connection, remoteAddr: ONE })
    const own = new Dialer(dialer(refuse, refuse, accept, accept, refuse).libp2p, 5_000)
    const isRefusing = () => dead.forService([]).dialRefusal !== undefined
    await caught(own.dial(restarted, open))
    await delay(400)
    await caught(own.dial(dead, open))
    await own.dial(healthy, open)
    expect(isRefusing()).to.equal(true)
    const startMs = performance.now()
    await Promise.all([caught(own.dial(dead, open)), own.dial(restarted, open)])
    expect(performance.now() - startMs).to.equal(100)
  })

  it('rejects with the reason of the signal if it is aborted during a pause', async () => {
    const { dialer, peer, times } = unreachable()
    await caught(dialer.dial(peer, open))
    const counted = countedSignal()
    const waiting = caught(dialer.dial(peer, counted.signal))
    const reason = new Error('mine')
    counted.abort(reason)
    expect(await waiting).to.equal(reason)
    expect([times.length, counted.listeners()]).to.deep.equal([1, 0])
  })
})

describe('dialFirst', () => {
  it('resolves with the first connection and dials no further address', async () => {
    const { libp2p, dialed } = dialer(fail(new Error('no')), connect)
    expect(await dialFirst(libp2p, [ONE, TWO, ONE], 1000, open)).to.equal(connection)
    expect(dialed).to.deep.equal([ONE.toString(), TWO.toString()])
  })

  it('dials the next address while the first is silent, and aborts the slower dial [RE-5]', async () => {
    let givenUp: AbortSignal | undefined
    const silent: Answer = (signal) => {
      givenUp = signal
      return new Promise(() => undefined)
    }
    const { libp2p, dialed } = dialer(silent, connect)
    expect(await dialFirst(libp2p, [ONE, TWO], 60_000, open)).to.equal(connection)
    expect(dialed).to.deep.equal([ONE.toString(), TWO.toString()])
    expect(givenUp?.aborted).to.equal(true)
  })

  it('rejects a peer with another id than its address says', async () => {
    const stranger = caughtAborts()
    const dials = dialer(fail(new Error('no')), async () => stranger.connection)
    const named = [ONE, TWO].map((address) => multiaddr(`${address.toString()}/p2p/${PEER_ID}`))
    const error = await caught(dialFirst(dials.libp2p, named, 1000, open))
    expect(error.message).to.match(
      /the node at \/dns4\/two.example\S* has a different peer id, somebody/
    )
    expect(stranger.aborted()).to.equal(1)
    // without the peer id, because libp2p would otherwise join the dial of the first address
    expect(dials.dialed).to.deep.equal([named[0]?.toString(), TWO.toString()])
  })

  it('closes a connection that opens after another one', async () => {
    const late = caughtAborts()
    const arrived = Promise.withResolvers<Connection>()
    const { libp2p } = dialer(() => arrived.promise, connect)
    expect(await dialFirst(libp2p, [ONE, TWO], 60_000, open)).to.equal(connection)
    expect(late.aborted()).to.equal(0)
    arrived.resolve(late.connection)
    await arrived.promise
    await new Promise((resolve) => setTimeout(resolve))
    expect(late.aborted()).to.equal(1)
  })

  it('rejects with a TimeoutError if the only address does not answer', async () => {
    const error = await caught(dialFirst(dialer().libp2p, [ONE], 10, open))
    expect(error).to.include({ code: 'ERR_TIMEOUT', operation: 'dial', timeoutMs: 10 })
  })

  it('rejects with an Error even if the dial rejects with another value', async () => {
    const cases: [unknown, string][] = [
      [new Error('no route'), 'no route'],
      [new Event('error'), 'no reason given; the node may be down or at its connection limit'],
      [undefined, 'no reason given; the node may be down or at its connection limit'],
      [
        new AggregateError([new Error('one'), new Event('error')]),
        'one; no reason given; the node may be down or at its connection limit'
      ]
    ]
    for (const [reason, text] of cases) {
      const error = await caught(dialFirst(dialer(fail(reason)).libp2p, [ONE], 1000, open))
      expect(error).to.include({
        code: 'ERR_CONNECTION',
        message: `dial failed: ${text}`,
        cause: reason
      })
    }
  })

  it("rejects with the signal's own reason and dials no further address", async () => {
    const counted = countedSignal()
    const { libp2p, dialed } = dialer()
    const dialing = dialFirst(libp2p, [ONE, TWO], 1000, counted.signal)
    const reason = new Error('mine')
    counted.abort(reason)
    expect(await caught(dialing)).to.equal(reason)
    expect(dialed).to.deep.equal([ONE.toString()])
    expect(counted.listeners()).to.equal(0)
  })
})

async function turn(): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve))
}

describe('serializeDials', () => {
  it('dials an address once its previous dial has ended, and other addresses in the meantime', async () => {
    const dials: PromiseWithResolvers<Connection>[] = []
    const sole = serializeDials({
      dial: async () => {
        const dial = Promise.withResolvers<Connection>()
        dials.push(dial)
        return await dial.promise
      }
    })
    const first = caught(sole.dial(ONE))
    const second = sole.dial(ONE)
    const other = sole.dial(TWO)
    await turn()
    expect(dials).to.have.length(2)
    const connection = { id: 'one' } as Connection
    dials[1]?.resolve(connection)
    expect(await other).to.equal(connection)
    const reason = new Error('given up')
    dials[0]?.reject(reason)
    expect(await first).to.equal(reason)
    await turn()
    expect(dials).to.have.length(3)
    dials[2]?.resolve(connection)
    expect(await second).to.equal(connection)
  })

  it('does not dial for a caller that was aborted while it waited', async () => {
    let dials = 0
    const held = Promise.withResolvers<Connection>()
    const sole = serializeDials({
      dial: () => {
        dials++
        return held.promise
      }
    })
    const first = caught(sole.dial(ONE))
    const reason = new Error('mine')
    const controller = new AbortController()
    const second = caught(sole.dial(ONE, { signal: controller.signal }))
    controller.abort(reason)
    held.reject(new Error('no'))
    await first
    expect(await second).to.equal(reason)
    expect(dials).to.equal(1)
  })
})

describe('Dialer, after a dial whose socket was opened early', () => {
  const clock = useFakeClock()

  for (const [headStartMs, onTimeMs] of [
    [0, 130],
    [200, 390],
    [Infinity, 650]
  ] as const) {
    it(`expects the next one to take longer, with a head start of ${headStartMs} ms`, async () => {
      const made = {
        ...connection,
        remoteAddr: ONE,
        remotePeer: { toString: () => PEER_ID }
      } as Connection
      hooksOf(made).headStartMs = headStartMs
      const dialer = new Dialer({ dial: () => clock.sleep(100).then(() => made) }, 10_000)
      const peer = new Peer(PEER_ID)
      peer.multiaddrs.push(ONE)
      await Promise.all([dialer.dial(peer, open), clock.pass(100)])
      await clock.pass(onTimeMs - 101)
      expect(peer.isDialOnTime?.()).to.equal(true)
      await clock.pass(2)
      expect(peer.isDialOnTime?.()).to.equal(false)
    })
  }
})
