import type { Connection, StreamCloseEvent } from '@libp2p/interface'
import { byteStream, streamPair } from '@libp2p/utils'
import { expect } from 'chai'
import { answerPing, KeepAlive, PING_PROTOCOL, ping } from '../../src/node/keep-alive.ts'
import { reportRequest } from '../../src/peers/connection-hooks.ts'
import { useFastTime } from '../helpers/fast-time.ts'
import { caught, countedSignal, withCountedTimers } from './helpers/caught.ts'
import { closeMemoryConnections, connectInMemory } from './helpers/memory-connection.ts'

/** Monitors a connection whose traffic and answers to pings are controlled by the test. */
function setUp(intervalMs: number) {
  let heardAt = 0
  let hearsAlways = false
  let pings = 0
  let asked = Promise.withResolvers<PromiseWithResolvers<void>>()
  const aborted = Promise.withResolvers<Error>()
  const target = new EventTarget()
  const connection = Object.assign(target, {
    abort: (error: Error) => {
      aborted.resolve(error)
      target.dispatchEvent(new Event('close'))
    }
  }) as unknown as Connection
  const keepAlive = new KeepAlive({
    intervalMs,
    timeoutMs: 60_000,
    heardAtMs: () => (hearsAlways ? performance.now() : heardAt),
    ping: async () => {
      pings++
      const answer = Promise.withResolvers<void>()
      asked.resolve(answer)
      await answer.promise
    }
  })
  keepAlive.watch(connection)
  return {
    keepAlive,
    connection,
    aborted: aborted.promise,
    pings: () => pings,
    hear: () => {
      heardAt = Math.max(heardAt + 1, performance.now())
    },
    hearAlways: (value: boolean) => {
      hearsAlways = value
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
  useFastTime()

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
    const test = setUp(1)
    const answer = await test.asked()
    test.hear()
    answer.reject(new Error('it stands in line behind a large answer'))
    ;(await test.asked()).reject(new Error('no answer'))
    await test.aborted
    test.connection.dispatchEvent(new Event('close'))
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

  it('pings after a second if a request is not answered', async () => {
    const never = setUp(Infinity)
    reportRequest(never.connection, 300)
    const test = setUp(20_000)
    reportRequest(test.connection, 300)
    test.hear()
    reportRequest(test.connection, 300)
    const startedAt = performance.now()
    ;(await test.asked()).resolve()
    expect(performance.now() - startedAt).to.be.above(500)
    expect(test.pings()).to.equal(1)
    // a response arrives after each request
    test.hear()
    reportRequest(test.connection, 300)
    ;(await test.asked()).reject(new Error('no answer'))
    await test.aborted
    reportRequest(test.connection, 300)
    expect(never.pings()).to.equal(0)
  })

  it('waits longer for the answer to a large request', async () => {
    const large = setUp(20_000)
    const small = setUp(20_000)
    large.hear()
    reportRequest(large.connection, 150_000)
    reportRequest(large.connection, 300) // a small request behind the large one
    small.hear()
    reportRequest(small.connection, 300)
    ;(await small.asked()).resolve()
    expect(large.pings()).to.equal(0)
    for (const test of [small, large]) {
      test.connection.dispatchEvent(new Event('close'))
    }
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

describe('ping', () => {
  afterEach(closeMemoryConnections)

  it('resolves when the peer answers', async () => {
    const { connection } = connectInMemory(() => undefined)
    const counted = countedSignal()
    await ping(connection, counted.signal)
    await ping(connection, counted.signal)
    expect(counted.listeners()).to.equal(0)
  })

  it('keeps the connection if the answer comes after the signal was aborted', async () => {
    const { connection } = connectInMemory(() => undefined)
    const counted = countedSignal()
    const reason = new Error('mine')
    const asking = ping(connection, counted.signal)
    counted.abort(reason)
    expect(await caught(asking)).to.equal(reason)
    const { signal } = new AbortController()
    await ping(connection, signal) // gets the answer to the first one
    await ping(connection, signal)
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
