import { expect } from 'chai'
import type { Service } from '../../src/base/peers/model/peer.ts'
import type { ConnectedPeer } from '../../src/base/peers/service-peers.ts'
import { ClusterMismatchError, ConnectionError, type PeerFailure } from '../../src/errors.ts'
import { Reconnector, type ReconnectorOptions } from '../../src/node/reconnect.ts'
import { FakeClock } from '../helpers/fake-clock.ts'
import { caught, countedSignal } from './helpers/caught.ts'

type Connect = (signal: AbortSignal) => Promise<void>
type Find = (
  signal: AbortSignal,
  onFailure: (failure: PeerFailure) => void
) => Promise<ConnectedPeer>

const hang = (): Promise<never> => new Promise(() => undefined)
const fail = async (): Promise<never> => {
  throw new ConnectionError('no route')
}

const clock = new FakeClock({ startMs: 1000 })

/** Runs a reconnector with scripted dials. The test ends its pauses. */
function setUp(...connects: Connect[]) {
  const listeners = new Set<() => void>()
  const peers: ReconnectorOptions['peers'] & {
    isSettled: boolean
    services: Service[]
    refusals: undefined | []
  } = {
    isSettled: false,
    services: [],
    refusals: undefined,
    find: async (service, signal, onFailure) => {
      finds.push(service)
      return await (found.shift() ?? hang)(signal, onFailure)
    },
    connect: async (signal) => {
      dials++
      await Promise.resolve() // runs after setUp() has returned
      await (connects.shift() ?? hang)(signal)
    },
    onChange: (listener) => {
      listeners.add(listener)
      return () => listeners.delete(listener)
    }
  }
  let dials = 0
  const finds: Service[] = []
  const found: Find[] = []
  const pauses: number[] = []
  let paused = Promise.withResolvers<() => void>()
  const reconnector: Reconnector = new Reconnector({
    peers,
    onChange: () => states.push([reconnector.lastError?.message, reconnector.nextRetryAtMs]),
    minBackoffMs: 100,
    maxBackoffMs: 1000,
    random: () => 1,
    sleep: async (ms, signal) => {
      pauses.push(ms)
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      signal.addEventListener('abort', () => reject(signal.reason as Error))
      paused.resolve(resolve)
      await promise
    }
  })
  const states: [string | undefined, number | undefined][] = []
  const closing = new AbortController()
  const running = caught(reconnector.run(closing.signal))
  return {
    reconnector,
    states,
    pauses,
    dials: () => dials,
    finds,
    /** Scripts the results of `find`. */
    found,
    /** Waits for a pause; returns what ends it. */
    async pause(): Promise<() => void> {
      const end = await paused.promise
      paused = Promise.withResolvers()
      return end
    },
    offer(...services: Service[]): void {
      peers.services = services
      this.changed()
    },
    connected(isSettled: boolean): void {
      peers.isSettled = isSettled
      this.changed()
    },
    refuse(refusals: [] | undefined): void {
      peers.refusals = refusals
      this.changed()
    },
    changed(): void {
      for (const listener of listeners) {
        listener()
      }
    },
    pass(ms: number): void {
      clock.jump(ms)
    },
    listeners: () => listeners.size,
    async close(): Promise<void> {
      const reason = new Error('closed')
      closing.abort(reason)
      expect(await running).to.equal(reason)
      expect(listeners.size).to.equal(0)
    }
  }
}

async function turn(): Promise<void> {
  await clock.pass(0)
}

describe('Reconnector', () => {
  beforeEach(() => {
    clock.reset()
    clock.install()
  })
  afterEach(() => clock.uninstall())

  it('dials again after growing pauses, and reports when', async () => {
    const test = setUp(...Array.from({ length: 6 }, () => fail))
    for (let count = 0; count < 6; count++) {
      const end = await test.pause()
      expect(test.reconnector.nextRetryAtMs).to.equal(1000 + (test.pauses.at(-1) ?? 0))
      end()
    }
    await turn()
    expect(test.pauses).to.deep.equal([100, 200, 400, 800, 1000, 1000])
    expect(test.dials()).to.equal(7)
    expect(test.reconnector.lastError?.message).to.equal('no route')
    expect(test.reconnector.nextRetryAtMs).to.equal(undefined)
    await test.close()
  })

  it('does nothing while a node is connected, and dials after a short pause when it is lost', async () => {
    const test = setUp(fail, fail, async () => test.connected(true))
    ;(await test.pause())()
    ;(await test.pause())()
    await turn()
    expect(test.reconnector.lastError).to.equal(undefined)
    expect(test.dials()).to.equal(3)
    test.changed()
    await turn()
    expect(test.dials()).to.equal(3)
    test.pass(60_000)
    test.connected(false)
    ;(await test.pause())()
    await turn()
    expect(test.pauses).to.deep.equal([100, 200, 100])
    expect(test.dials()).to.equal(4)
    await test.close()
  })

  it('pauses longer each time if a node accepts connections and ends them at once [RE-2]', async () => {
    const flap: Connect = async () => undefined
    const test = setUp(flap, flap, flap, flap)
    for (let count = 0; count < 4; count++) {
      ;(await test.pause())()
    }
    expect(test.pauses).to.deep.equal([100, 200, 400, 800])
    await test.close()
  })

  it('starts with short pauses again after a stable connection', async () => {
    const test = setUp(fail, fail, fail, async () => test.connected(true))
    for (let count = 0; count < 3; count++) {
      ;(await test.pause())()
    }
    await turn()
    test.pass(3_000)
    test.connected(false)
    ;(await test.pause())()
    expect(test.pauses).to.deep.equal([100, 200, 400, 100])
    await test.close()
  })

  it('ends its pause if a request has connected to a node', async () => {
    const test = setUp(fail, async () => undefined)
    await test.pause()
    test.connected(true)
    await turn()
    expect(test.reconnector.lastError).to.equal(undefined)
    expect(test.reconnector.nextRetryAtMs).to.equal(undefined)
    test.pass(3_000)
    test.connected(false)
    ;(await test.pause())()
    expect(test.pauses).to.deep.equal([100, 100])
    await test.close()
  })

  it('pauses after a failure even if a node is connected', async () => {
    const test = setUp(fail, fail, fail)
    test.connected(true)
    for (let count = 0; count < 3; count++) {
      const end = await test.pause()
      expect(test.dials()).to.equal(count + 1)
      end()
    }
    await turn()
    expect(test.pauses).to.deep.equal([100, 200, 400])
    await test.close()
  })

  it('retryNow() ends a pause or an attempt, and makes the next pauses short [RE-2]', async () => {
    const test = setUp(fail, fail, fail, fail, hang, fail)
    for (let count = 0; count < 3; count++) {
      ;(await test.pause())()
    }
    await test.pause()
    test.reconnector.retryNow() // during a pause
    await turn()
    expect(test.dials()).to.equal(5)
    test.reconnector.retryNow() // during a dial that hangs
    ;(await test.pause())()
    expect(test.dials()).to.equal(6)
    expect(test.pauses).to.deep.equal([100, 200, 400, 800, 100])
    await test.close()
  })

  it('retryNow() during an attempt makes the next pauses short', async () => {
    const test = setUp(fail, fail, hang, fail)
    ;(await test.pause())()
    ;(await test.pause())()
    await turn()
    test.reconnector.retryNow()
    await test.pause()
    expect(test.pauses).to.deep.equal([100, 200, 100])
    await test.close()
  })

  it('counts a connection as stable after three seconds', async () => {
    for (const [lastedMs, pauseMs] of [
      [2_999, 200],
      [3_000, 100]
    ] as const) {
      const test = setUp(
        async () => undefined,
        async () => test.connected(true)
      )
      ;(await test.pause())()
      await turn()
      test.pass(lastedMs)
      test.connected(false)
      await test.pause()
      expect(test.pauses).to.deep.equal([100, pauseMs])
      await test.close()
    }
  })

  it('tries the next node at once if one belongs to another cluster', async () => {
    const test = setUp(
      async () => {
        throw new ClusterMismatchError(1, 2, 'peer')
      },
      async () => test.connected(true)
    )
    await turn()
    expect(test.dials()).to.equal(2)
    expect(test.pauses).to.deep.equal([])
    await test.close()
  })

  it('does nothing while none of the nodes can be used, and dials at once when one can', async () => {
    const test = setUp(async () => {
      test.refuse([])
      throw new ConnectionError('no')
    })
    await turn()
    test.reconnector.retryNow()
    await turn()
    expect(test.dials()).to.equal(1)
    expect(test.pauses).to.deep.equal([])
    test.refuse(undefined)
    await turn()
    expect(test.dials()).to.equal(2)
    await test.close()
  })

  describe('find', () => {
    const STORE = { peerId: 'store' }
    const { signal } = new AbortController()
    const ignore = (): void => undefined

    it('connects to a node that offers the service, though another one is connected', async () => {
      const test = setUp(async () => test.connected(true))
      await turn()
      test.found.push(async () => STORE)
      expect(await test.reconnector.find('store', signal, ignore)).to.equal(STORE)
      await turn()
      expect(test.finds).to.deep.equal(['store'])
      expect(test.pauses).to.deep.equal([])
      await test.close()
    })

    it('waits for an attempt that is running instead of starting another one', async () => {
      const connected = Promise.withResolvers<void>()
      const test = setUp(async () => await connected.promise)
      await turn()
      test.found.push(async () => STORE)
      const finding = test.reconnector.find('store', signal, ignore)
      await turn()
      expect([test.dials(), test.finds]).to.deep.equal([1, []])
      test.connected(true)
      connected.resolve()
      expect(await finding).to.equal(STORE)
      await test.close()
    })

    it('tries again after pauses, and as soon as a request has connected to such a node', async () => {
      const test = setUp(async () => test.connected(true))
      await turn()
      const failures: string[] = []
      const lacking: Find = async (_signal, onFailure) => {
        onFailure({ peerId: 'push', error: new Error('no store') })
        throw new ConnectionError('no store')
      }
      test.found.push(lacking, lacking, async () => STORE)
      const finding = test.reconnector.find('store', signal, ({ peerId }) => failures.push(peerId))
      ;(await test.pause())()
      await test.pause()
      test.offer('store')
      expect(await finding).to.equal(STORE)
      expect(test.pauses).to.deep.equal([100, 200])
      expect(failures).to.deep.equal(['push', 'push'])
      await test.close()
    })

    it('does not delay the next attempt when the connected node is lost', async () => {
      const test = setUp(async () => test.connected(true))
      await turn()
      test.found.push(fail)
      const aborted = countedSignal()
      const finding = caught(test.reconnector.find('store', aborted.signal, ignore))
      await test.pause()
      const dials = test.dials()
      test.connected(false)
      await turn()
      expect(test.dials()).to.equal(dials + 1)
      aborted.abort(new Error('mine'))
      expect(await finding).to.include({ message: 'mine' })
      expect(aborted.listeners()).to.equal(0)
      await test.close()
    })

    it('rejects if none of the nodes can ever be used', async () => {
      const test = setUp(async () => {
        test.refuse([])
        throw new ConnectionError('no')
      })
      const finding = caught(test.reconnector.find('store', signal, ignore))
      expect(await finding).to.include({ code: 'ERR_NO_USABLE_PEER' })
      const later = caught(test.reconnector.find('store', signal, ignore))
      expect(await later).to.include({ code: 'ERR_NO_USABLE_PEER' })
      await test.close()
    })
  })
})
