import type { Connection, StreamCloseEvent } from '@libp2p/interface'
import { byteStream, streamPair } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { Deadline, delay } from '../../src/base/lib/async/deadline.ts'
import { linkOf, type Transfer } from '../../src/base/peers/transport/link.ts'
import { answerPing, KeepAlive, PING_PROTOCOL } from '../../src/node/keep-alive.ts'
import { useFakeClock } from '../helpers/fake-clock.ts'
import { withCountedTimers } from './helpers/caught.ts'
import { closeMemoryConnections, connectInMemory } from './helpers/memory-connection.ts'

/** Monitors a connection whose traffic and answers to pings are controlled by the test. */
function setUp(
  intervalMs: number,
  timeoutMs = 60_000,
  keepAlive = new KeepAlive({ intervalMs, timeoutMs })
) {
  let pings = 0
  let asked = Promise.withResolvers<PromiseWithResolvers<void>>()
  const aborted = Promise.withResolvers<Error>()
  const target = new EventTarget()
  const connection = Object.assign(target, {
    remoteAddr: multiaddr('/ip4/127.0.0.1/tcp/1/ws'),
    abort: (error: Error) => {
      aborted.resolve(error)
      target.dispatchEvent(new Event('close'))
    }
  }) as unknown as Connection
  const ping = async () => {
    pings++
    const answer = Promise.withResolvers<void>()
    asked.resolve(answer)
    await answer.promise
  }
  Object.assign(connection, { muxer: { ping } })
  const link = linkOf(connection)
  const closed = new Promise((resolve) => target.addEventListener('close', resolve))
  keepAlive.watch(connection)
  return {
    keepAlive,
    connection,
    aborted: aborted.promise,
    pings: () => pings,
    hear: () => link.hear(100),
    hearAlways: (value: boolean) => {
      const get = () => (value ? performance.now() : 0)
      Object.defineProperty(link, 'heardAtMs', { get, configurable: true })
    },
    /** Sends a request that is never answered. */
    request(bytes: number) {
      const run = async (transfer: Transfer) => {
        transfer.send(bytes)
        await closed
      }
      link.carry(new Deadline(), run, {}).catch(expect.fail)
    },
    /** Waits for a ping; returns the promise that answers it. */
    async asked(): Promise<PromiseWithResolvers<void>> {
      const answer = await asked.promise
      asked = Promise.withResolvers()
      return answer
    }
  }
}

async function turn(): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve))
}

describe('KeepAlive', () => {
  useFakeClock({ mode: 'auto' })

  it('pings a silent connection regularly, and aborts it if there is no answer [RE-2]', async () => {
    const test = setUp(1)
    for (let count = 0; count < 3; count++) {
      ;(await test.asked()).resolve()
    }
    ;(await test.asked()).reject(new Error('no answer'))
    expect(await test.aborted).to.include({ message: 'no answer' })
    await turn()
    expect(test.pings()).to.equal(4)
    test.connection.dispatchEvent(new Event('close'))
  })

  it('does not ping while data is received', async () => {
    const test = setUp(50)
    test.hearAlways(true)
    await new Promise((resolve) => setTimeout(resolve, 1_000))
    expect(test.pings()).to.equal(0)
    test.hearAlways(false)
    ;(await test.asked()).resolve()
    test.connection.dispatchEvent(new Event('close'))
  })

  it('keeps a connection that does not answer a ping but sends something else [RE-2]', async () => {
    const test = setUp(1, 200)
    await test.asked()
    test.hearAlways(true)
    const wait = new Promise((resolve) => setTimeout(() => resolve('open'), 2_000))
    expect(await Promise.race([test.aborted, wait])).to.equal('open')
    test.hearAlways(false)
    expect(await test.aborted).to.include({ code: 'ERR_TIMEOUT', operation: 'ping' })
  })

  it('pings at once on check(), one ping at a time, even if the interval is Infinity', async () => {
    const test = setUp(Infinity)
    await turn()
    expect(test.pings()).to.equal(0)
    test.hear()
    test.keepAlive.check()
    test.keepAlive.check()
    ;(await test.asked()).resolve()
    await turn()
    expect(test.pings()).to.equal(1)
    test.keepAlive.check()
    ;(await test.asked()).reject(new Error('no answer'))
    await test.aborted
    test.keepAlive.check()
    expect(test.pings()).to.equal(2)
    test.connection.dispatchEvent(new Event('close'))
  })

  it('uses one timer for each connection', async () => {
    await withCountedTimers(
      async (pending) => {
        const before = pending()
        const test = setUp(59_000)
        test.hear()
        expect(pending()).to.equal(before + 1)
        for (let count = 0; count < 3; count++) {
          test.keepAlive.check()
          ;(await test.asked()).resolve()
          await turn()
          expect(pending()).to.equal(before + 1)
        }
        test.connection.dispatchEvent(new Event('close'))
        expect(pending()).to.equal(before)
      },
      (ms) => ms >= 50_000
    )
  })

  it('pings if a request is not answered', async () => {
    const never = setUp(Infinity)
    never.request(300)
    const test = setUp(20_000)
    test.request(300)
    const startedAt = performance.now()
    ;(await test.asked()).resolve()
    expect(performance.now() - startedAt).to.be.above(300)
    expect(test.pings()).to.equal(1)
    ;(await test.asked()).reject(new Error('no answer'))
    await test.aborted
    expect(never.pings()).to.equal(0)
    never.connection.dispatchEvent(new Event('close'))
  })

  it('waits longer for a ping behind a large request, but not for the one before it', async () => {
    const [slow, dead] = [setUp(20_000, 5_000), setUp(20_000, 5_000)]
    const startedAt = performance.now()
    slow.request(150_000)
    dead.request(150_000)
    expect([slow.pings(), dead.pings()]).to.deep.equal([1, 1])
    ;(await slow.asked()).resolve()
    const first = await Promise.race([slow, dead].map((test) => test.aborted.then(() => test)))
    expect(first).to.equal(dead)
    await slow.aborted
    expect(performance.now() - startedAt).to.be.above(50_000)
  })

  describe('with two silent connections', () => {
    function setUpBoth() {
      const sockets: PromiseWithResolvers<void>[] = []
      const openSocket = () => sockets[sockets.push(Promise.withResolvers()) - 1]!.promise
      const keepAlive = new KeepAlive({ intervalMs: 20_000, timeoutMs: 5_000, openSocket })
      const [first, second] = [setUp(0, 0, keepAlive), setUp(0, 0, keepAlive)]
      return { keepAlive, first, second, sockets }
    }

    it('replaces only one that is still silent when its new socket opens', async () => {
      const { keepAlive, first, second, sockets } = setUpBoth()
      await delay(2_000)
      keepAlive.check()
      await delay(1_500)
      expect(sockets).to.have.length(2)
      first.hear()
      sockets.forEach(({ resolve }) => resolve())
      expect(await second.aborted).to.include({ code: 'ERR_TIMEOUT', timeoutMs: 1_500 })
      expect(await Promise.race([first.aborted, delay(1_000)])).to.equal(undefined)
      await first.aborted
    })

    it('opens no socket if one of them is a TCP connection', async () => {
      const { keepAlive, first, second, sockets } = setUpBoth()
      first.connection.remoteAddr = multiaddr('/ip4/127.0.0.1/tcp/1')
      keepAlive.check()
      await Promise.all([first.aborted, second.aborted])
      expect(sockets).to.deep.equal([])
    })

    it('opens no socket while a third connection is heard', async () => {
      const { keepAlive, first, second, sockets } = setUpBoth()
      const third = setUp(0, 0, keepAlive)
      third.hearAlways(true)
      keepAlive.check()
      await Promise.all([first.aborted, second.aborted])
      third.connection.dispatchEvent(new Event('close'))
      expect(sockets).to.deep.equal([])
    })

    it('opens no socket while an upload explains the silence', async () => {
      const { first, second, sockets } = setUpBoth()
      for (const test of [first, second]) {
        test.request(150_000)
        ;(await test.asked()).resolve()
      }
      await delay(10_000)
      expect([first.pings(), second.pings(), sockets]).to.deep.equal([2, 2, []])
      await Promise.all([first.aborted, second.aborted])
    })
  })

  it('waits for only one of many uploads on a link that was fast, long enough for 50 kbit/s', async () => {
    const test = setUp(20_000, 5_000)
    const answered = linkOf(test.connection).carry(
      new Deadline(),
      async (transfer) => {
        transfer.send(150_000)
        ;(await test.asked()).resolve()
        await delay(100)
        transfer.receive(20)
      },
      {}
    )
    await answered
    test.hear()
    for (let count = 0; count < 16; count++) {
      test.request(150_000)
    }
    ;(await test.asked()).resolve()
    await delay(1)
    test.hear()
    const diedAt = performance.now()
    await test.aborted
    expect(performance.now() - diedAt).to.be.within(25_000, 30_000)
  })

  it('stops when the connection closes', async () => {
    const test = setUp(1)
    test.connection.dispatchEvent(new Event('close'))
    await turn()
    await turn()
    expect(test.pings()).to.equal(0)
    const asked = setUp(1)
    const answer = await asked.asked()
    asked.connection.dispatchEvent(new Event('close'))
    answer.resolve()
    await turn()
    await turn()
    expect(asked.pings()).to.equal(1)
  })
})

describe('the ping of a link', () => {
  afterEach(closeMemoryConnections)

  it('is answered by a real muxer', async () => {
    const link = linkOf(connectInMemory(() => undefined).connection)
    link.ping()
    expect(link.isPinging).to.equal(true)
    const error = await new Promise((resolve) => {
      link.onPing = resolve
    })
    expect([error, link.isPinging]).to.deep.equal([undefined, false])
  })
})

describe('answerPing', () => {
  it('sends back what it receives, and closes the stream after the peer', async () => {
    const [ours, theirs] = await streamPair({ protocol: PING_PROTOCOL })
    answerPing(ours)
    const peer = byteStream(theirs)
    for (const fill of [1, 2]) {
      const ping = new Uint8Array(32).fill(fill)
      await peer.write(ping)
      const pong = await peer.read({ bytes: 32, signal: AbortSignal.timeout(50_000) })
      expect(pong.subarray()).to.deep.equal(ping)
    }
    await theirs.close()
    expect(await peer.read({ signal: AbortSignal.timeout(50_000) })).to.equal(null)
    expect(ours.status).to.equal('closed')
  })

  it('resets the stream if the peer pings faster than it reads', async () => {
    const [ours] = await streamPair({ protocol: PING_PROTOCOL })
    answerPing(ours)
    const { promise, resolve } = Promise.withResolvers<Error | undefined>()
    ours.addEventListener('close', ({ error }: StreamCloseEvent) => resolve(error))
    ours.send = () => false
    ours.push(new Uint8Array(32))
    expect(await promise).to.include({ code: 'ERR_CONNECTION' })
    expect(ours.status).to.equal('aborted')
  })
})
