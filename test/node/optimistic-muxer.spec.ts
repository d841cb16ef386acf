import { yamux } from '@chainsafe/libp2p-yamux'
import type { MultiaddrConnection, Stream } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { expect } from 'chai'
import { MAX_SILENCE_MS } from '../../src/base/peers/transport/connection-hooks.ts'
import { encodeNegotiation } from '../../src/node/multistream.ts'
import { MAX_FIRST_STREAMS, OptimisticMuxer } from '../../src/node/optimistic-muxer.ts'
import { restoreWallClock } from '../helpers/fake-clock.ts'
import { caught } from './helpers/caught.ts'

const PROTOCOL = '/waku-light/test/1.0.0'
const { signal } = new AbortController()

describe('OptimisticMuxer', () => {
  const open: MultiaddrConnection[] = []
  restoreWallClock()

  afterEach(() => {
    for (const connection of open.splice(0)) {
      connection.abort(new Error('the test is over'))
    }
  })

  /** Connects two real muxers in memory and patches ours. */
  function connect(
    serve: (stream: Stream) => unknown,
    isSilent = false
  ): {
    readonly streams: OptimisticMuxer
    readonly muxer: ReturnType<ReturnType<ReturnType<typeof yamux>>['createStreamMuxer']>
    readonly theirs: MultiaddrConnection
    readonly forgotten: string[]
    readonly served: () => number
    readonly attach: () => void
  } {
    const [secured, theirs] = multiaddrConnectionPair({ capacity: 1000 })
    open.push(secured, theirs)
    const create = yamux({ enableKeepAlive: false })
    const muxer = create().createStreamMuxer(secured)
    const forgotten: string[] = []
    const streams = new OptimisticMuxer({
      muxer,
      secured,
      forget: (protocol) => forgotten.push(protocol)
    })
    let served = 0
    const attach = (): void => {
      create()
        .createStreamMuxer(theirs)
        .addEventListener('stream', ({ detail }) => {
          served++
          serve(detail)
        })
    }
    if (!isSilent) {
      attach()
    }
    return { streams, muxer, theirs, forgotten, served: () => served, attach }
  }

  it('is not usable after a long silence until something is received', async () => {
    const { streams, muxer } = connect((stream) => stream.send(Uint8Array.of(1)))
    expect(streams.isUsable).to.equal(true)
    const { now } = Date
    Date.now = () => now() + MAX_SILENCE_MS + 1_000 // like a sleep of the device
    expect(streams.isUsable).to.equal(false)
    const stream = await muxer.createStream({ protocol: PROTOCOL })
    expect(stream.protocol).to.equal('')
    await new Promise((resolve) => stream.addEventListener('message', resolve))
    expect(streams.isUsable).to.equal(true)
  })

  it('is not usable after it was disabled', async () => {
    const { streams } = connect(() => undefined)
    streams.disable()
    expect(streams.isUsable).to.equal(false)
  })

  it('limits the streams on a new connection until something is received', async () => {
    const { streams, served, attach } = connect(() => undefined, true)
    const opening = Array.from({ length: MAX_FIRST_STREAMS }, () =>
      streams.open(PROTOCOL, signal, () => undefined)
    )
    for (const { stream } of await Promise.all(opening)) {
      stream.send(Uint8Array.of(1))
    }
    const controller = new AbortController()
    const reason = new Error('mine')
    const aborted = streams.open(PROTOCOL, controller.signal, () => undefined)
    const waiting = streams.open(PROTOCOL, signal, () => undefined)
    controller.abort(reason)
    expect(await caught(aborted)).to.equal(reason)
    let isOpen = false
    waiting.then(
      () => {
        isOpen = true
      },
      () => undefined
    )
    await new Promise((resolve) => setTimeout(resolve, 5))
    expect(isOpen).to.equal(false)
    attach()
    expect((await waiting).state()).to.equal('unsent')
    expect(served()).to.be.at.least(MAX_FIRST_STREAMS)
  })

  it('rejects waiting streams when the connection closes', async () => {
    const { streams, theirs } = connect(() => undefined, true)
    for (let count = 0; count < MAX_FIRST_STREAMS; count++) {
      await streams.open(PROTOCOL, signal, () => undefined)
    }
    const waiting = caught(streams.open(PROTOCOL, signal, () => undefined))
    theirs.abort(new Error('gone'))
    expect(await waiting).to.include({ name: 'MuxerClosedError' })
  })

  it('closes our side of a stream only after the peer has agreed', async () => {
    const statuses: string[] = []
    const { streams } = connect((stream) => {
      const answer = (): void => {
        statuses.push(stream.remoteWriteStatus)
        stream.send(encodeNegotiation(PROTOCOL))
      }
      // if the stream had been closed behind the data, that would have arrived by now
      stream.addEventListener('message', () => setTimeout(answer))
    })
    const { stream } = await streams.open(PROTOCOL, signal, () => undefined)
    stream.send(Uint8Array.of(1))
    await stream.close()
    expect(stream.writeStatus).to.equal('closed')
    expect(statuses).to.deep.equal(['writable'])
  })

  it('closes a stream at once if the peer resets it', async () => {
    const { streams } = connect((stream) => {
      stream.addEventListener('message', () => stream.abort(new Error('no')))
    })
    const { stream, state } = await streams.open(PROTOCOL, signal, () => undefined)
    stream.send(Uint8Array.of(1))
    await stream.close()
    expect(state()).to.equal('pending')
  })

  it('reports the data on its streams as unread if the peer does not support the muxer, but not after other errors', async () => {
    for (const [name, state] of [
      ['UnsupportedProtocolError', 'unread'],
      ['ProtocolViolationError', 'pending']
    ] as const) {
      const { streams } = connect(() => undefined)
      const opened = await streams.open(PROTOCOL, signal, () => undefined)
      opened.stream.send(Uint8Array.of(1))
      streams.abort(Object.assign(new Error('no'), { name }))
      expect(opened.state()).to.equal(state)
      expect(streams.isUsable).to.equal(false)
    }
  })

  it('makes libp2p forget a protocol that the peer refused', async () => {
    const { muxer, forgotten } = connect((stream) => {
      stream.addEventListener('message', () => stream.send(encodeNegotiation('na')))
    })
    const stream = await muxer.createStream({ protocol: PROTOCOL })
    expect(stream.protocol).to.equal(PROTOCOL)
    while (stream.status === 'open') {
      await new Promise((resolve) => setTimeout(resolve, 1))
    }
    expect(forgotten).to.deep.equal([PROTOCOL])
    expect(() => stream.send(Uint8Array.of(1))).to.throw(PROTOCOL)
  })
})
