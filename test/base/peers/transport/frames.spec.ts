import { yamux } from '@chainsafe/libp2p-yamux'
import { type Stream, StreamMessageEvent } from '@libp2p/interface'
import { lpStream, multiaddrConnectionPair, streamPair } from '@libp2p/utils'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { Uint8ArrayList } from 'uint8arraylist'
import { compareBytes } from '../../../../src/base/lib/bytes.ts'
import { createFrames, PacedWriter } from '../../../../src/base/peers/transport/frames.ts'
import { toVarints } from '../../../../src/base/wire/protobuf.ts'
import { runs, seed } from '../../../helpers/property.ts'
import { countedSignal, caught as rejection } from '../../../node/helpers/caught.ts'

const { signal } = new AbortController()

async function caught(promise: Promise<unknown>): Promise<unknown> {
  return await promise.catch((error: unknown) => error)
}

describe('createFrames', () => {
  it('exchanges frames with lpStream', async () => {
    const [a, b] = await streamPair()
    const [ours, theirs] = [createFrames(a, 1_000_000), lpStream(b, { maxDataLength: 1_000_000 })]
    for (const size of [0, 1, 127, 128, 16_384, 500_000]) {
      const body = new Uint8Array(size).fill(size & 0xff)
      const [read] = await Promise.all([theirs.read(), ours.write(body, signal)])
      expect(read.byteLength).to.equal(size)
      const [back] = await Promise.all([ours.read(signal), theirs.write(body)])
      expect(back).to.deep.equal(body)
    }
    expect(ours.sentBytes).to.equal(ours.receivedBytes)
  })

  it(`returns each frame in a buffer of its own size, however the bytes are cut (seed ${seed}) [long]`, async () => {
    const lengths = fc.array(fc.oneof(fc.nat(3), fc.nat(400)))
    const cuts = fc.iterator(fc.integer({ min: 1, max: 300 }), { minLength: Infinity })
    const property = fc.property(lengths, cuts, async (sizes, pieces) => {
      const [a, b] = await streamPair()
      const frames = createFrames(a, 400)
      const sent = sizes.map((size) => Uint8Array.from({ length: size }, (_, at) => size + at))
      // The last frame has only its prefix.
      const wire = [...sent.flatMap((body) => [...toVarints([body.length]), ...body]), 5]
      const cut = () => Uint8Array.from(wire.splice(0, pieces.next().value))
      const received: (Uint8Array | undefined)[] = []
      const reading = (async () => {
        while (received.length < sent.length) received.push(await frames.read(signal))
      })()
      while (wire.length > 0) {
        a.dispatchEvent(new StreamMessageEvent(new Uint8ArrayList(cut(), cut())))
        for (let turns = pieces.next().value!; turns > 0; turns--) await Promise.resolve()
      }
      await reading
      await b.close()
      expect(await caught(frames.read(signal))).to.have.property('code', 'ERR_CONNECTION')
      expect(frames.nextBytes).to.equal(5)
      expect(received).to.deep.equal(sent)
      expect(received.map((frame) => frame?.buffer.byteLength)).to.deep.equal(sizes)
      frames.abort()
    })
    await fc.assert(property, { seed, numRuns: runs(100) })
  })

  it('reads a frame that the negotiation has put back after the end of the stream', async () => {
    const [a, b] = await streamPair()
    const ended = new Promise((resolve) => a.addEventListener('end', resolve))
    await Promise.all([b.close(), ended])
    a.unshift(Uint8Array.of(1, 7))
    const frames = createFrames(a, 10)
    expect(await frames.read(signal)).to.deep.equal(Uint8Array.of(7))
    expect(await frames.read(signal)).to.equal(undefined)
  })

  it('finds the end of a stream of libp2p 3.3.4, which does not announce it', async () => {
    const [a, b] = await streamPair()
    Object.defineProperty(a, 'readableEnded', { value: undefined })
    a.addEventListener('end', (event) => event.stopImmediatePropagation())
    const frames = createFrames(a, 10)
    b.send(Uint8Array.of(1, 7))
    expect(await frames.read(signal)).to.deep.equal(Uint8Array.of(7))
    const [last] = await Promise.all([frames.read(AbortSignal.timeout(30_000)), b.close()])
    expect(last).to.equal(undefined)
  })

  it('reads a frame that arrived before a reset', async () => {
    const [a, b] = await streamPair()
    const closed = new Promise((resolve) => a.addEventListener('close', resolve))
    a.push(Uint8Array.of(1, 7))
    b.abort(new Error('too many requests'))
    await closed
    const frames = createFrames(a, 10)
    expect(await frames.read(signal)).to.deep.equal(Uint8Array.of(7))
    expect(await caught(frames.read(signal))).to.have.property('code', 'ERR_CONNECTION')
  })

  it('writes at most 32 kB in one turn of the event loop', async () => {
    const [a] = await streamPair()
    const sizes: number[] = []
    const turns = new Set<number>()
    let turn = 0
    const timer = setInterval(() => turn++, 0)
    const send = a.send.bind(a)
    a.send = (data) => {
      sizes.push(data.byteLength)
      turns.add(turn)
      return send(data)
    }
    const frames = createFrames(a, 10)
    for (let count = 0; count < 5; count++) {
      await frames.write(new Uint8Array(50_000), signal)
    }
    clearInterval(timer)
    expect(Math.max(...sizes)).to.equal(32 * 1024)
    expect(sizes.reduce((sum, size) => sum + size, 0)).to.equal(frames.sentBytes)
    // at most one piece per turn
    expect(sizes.length).to.be.at.least(8)
  })

  it('rejects with ERR_CONNECTION if writing throws', async () => {
    const [a] = await streamPair()
    const frames = createFrames(a, 10)
    a.send = () => {
      throw new Error('go away')
    }
    expect(await caught(frames.write(new Uint8Array(1), signal))).to.have.property(
      'code',
      'ERR_CONNECTION'
    )
  })

  it('distinguishes a closed stream, a reset one, and one that ends within a frame', async () => {
    for (const [end, bytes, expected] of [
      ['close', [1, 7], undefined],
      ['close', [1, 7, 5, 1], 'ERR_CONNECTION'],
      ['abort', [1, 7], 'ERR_CONNECTION']
    ] as const) {
      const [a, b] = await streamPair()
      const frames = createFrames(a, 10)
      b.send(Uint8Array.from(bytes))
      expect(await frames.read(signal)).to.deep.equal(Uint8Array.of(7))
      await (end === 'close' ? b.close() : b.abort(new Error('reset')))
      const result = await caught(frames.read(signal))
      expect((result as { code?: string } | undefined)?.code).to.equal(expected)
    }
  })

  it('reads what arrived before it was created', async () => {
    const [a, b] = await streamPair()
    b.send(Uint8Array.of(2, 1, 2))
    await b.close()
    const closed = Promise.withResolvers<void>()
    a.addEventListener('remoteCloseWrite', () => closed.resolve())
    await closed.promise
    const frames = createFrames(a, 10)
    expect(await frames.read(signal)).to.deep.equal(Uint8Array.of(1, 2))
    expect(await frames.read(signal)).to.equal(undefined)
  })

  for (const [what, bytes, code] of [
    ['too long', [11], 'ERR_LIMIT_EXCEEDED'],
    ['of more than four bytes', [0x80, 0x80, 0x80, 0x80], 'ERR_LIMIT_EXCEEDED'],
    ['encoded with needless bytes', [0x81, 0], 'ERR_PROTOCOL_VIOLATION']
  ] as const) {
    it(`rejects a length that is ${what}`, async () => {
      const [a, b] = await streamPair()
      const frames = createFrames(a, 10)
      b.send(Uint8Array.from(bytes))
      expect(await caught(frames.read(signal))).to.have.property('code', code)
    })
  }

  it('pauses a stream that arrives faster than it is read', async () => {
    const [a, b] = await streamPair()
    const frames = createFrames(a, 1_000)
    let pauses = 0
    const pause = a.pause.bind(a)
    a.pause = () => {
      pauses++
      pause()
    }
    const writer = lpStream(b)
    for (let count = 0; count < 300; count++) {
      await writer.write(new Uint8Array(1_000).fill(count & 0xff))
    }
    for (let count = 0; count < 300; count++) {
      expect((await frames.read(signal))?.[0]).to.equal(count & 0xff)
    }
    expect(pauses).to.be.greaterThan(0)
  })

  it('buffers little if it is read slowly', async () => {
    const { stream, opened, close } = await yamuxPair()
    const writer = new PacedWriter(stream)
    const writing = (async () => {
      for (let count = 0; count < 80; count++) {
        await writer.write(new Uint8Array(100_000).fill(count))
      }
      await stream.close()
    })()
    const frames = createFrames(await opened, 150_000)
    const read: (number | undefined)[] = []
    let maxUnread = 0
    for (let frame = await frames.read(signal); frame !== undefined;) {
      read.push(frame[0])
      maxUnread = Math.max(maxUnread, writer.sentBytes - frames.receivedBytes)
      await new Promise((resolve) => setTimeout(resolve, 10))
      frame = await frames.read(signal)
    }
    await writing
    expect(read).to.deep.equal(Array.from({ length: 80 }, (_, count) => count))
    expect(maxUnread).to.be.at.most(1_000_000)
    close()
  })

  it('reads a frame that arrives byte by byte, in linear time', async () => {
    const [a] = await streamPair()
    const frames = createFrames(a, 4_000_000)
    const body = Uint8Array.from({ length: 100_000 }, (_, index) => index * 7)
    for (const byte of [0xa0, 0x8d, 0x06, ...body]) {
      a.dispatchEvent(new StreamMessageEvent(Uint8Array.of(byte)))
    }
    // a byte of the next frame
    a.dispatchEvent(new StreamMessageEvent(Uint8Array.of(1)))
    expect(compareBytes(frames.take() ?? new Uint8Array(), body)).to.equal(0)
    expect(frames.take()).to.equal(undefined)
    a.dispatchEvent(new StreamMessageEvent(Uint8Array.of(9)))
    expect(frames.take()).to.deep.equal(Uint8Array.of(9))
  })

  it("rejects with the signal's own reason and leaves no listener on the stream", async () => {
    const [a] = await streamPair()
    const frames = createFrames(a, 1_000)
    const controller = new AbortController()
    const reading = caught(frames.read(controller.signal))
    const reason = new Error('enough')
    controller.abort(reason)
    expect(await reading).to.equal(reason)
    await frames.close(signal)
    expect(a.listenerCount('message')).to.equal(0)
    const [b] = await streamPair()
    createFrames(b, 1_000).abort()
    expect(b.listenerCount('message')).to.equal(0)
  })
})

/** Opens a stream over real yamux, with windows that do not grow. */
async function yamuxPair() {
  const muxers = multiaddrConnectionPair().map((connection) =>
    yamux({ streamOptions: { maxStreamWindowSize: 256 * 1024 } })().createStreamMuxer(connection)
  )
  const { promise: opened, resolve } = Promise.withResolvers<Stream>()
  muxers[1]?.addEventListener('stream', ({ detail }) => resolve(detail))
  const stream = await muxers[0]!.createStream()
  const close = (): void => {
    for (const muxer of muxers) {
      muxer.abort(new Error('the test is over'))
    }
  }
  return { stream, opened, close }
}

/** A stream that records what is written in which turn of the event loop. */
function recordingStream(canSendMore: () => boolean = () => true) {
  const sent: { readonly bytes: Uint8Array; readonly turn: number }[] = []
  let turn = 0
  let drains = 0
  const next = (): void => {
    turn++
    timer = setTimeout(next)
  }
  let timer = setTimeout(next)
  const events = new EventTarget() as Pick<Stream, 'addEventListener' | 'removeEventListener'>
  const writer = Object.assign(events, {
    status: 'open' as const,
    writeBufferLength: 0,
    writableNeedsDrain: false,
    send: (data: Uint8Array | { subarray(): Uint8Array }) => {
      sent.push({ bytes: data.subarray().slice(), turn })
      writer.writableNeedsDrain = !canSendMore()
      if (writer.writableNeedsDrain) {
        setTimeout(() => {
          drains++
          writer.writableNeedsDrain = false
          ;(events as EventTarget).dispatchEvent(new Event('drain'))
        })
      }
      return !writer.writableNeedsDrain
    }
  })
  return {
    sent,
    drains: () => drains,
    end: () => clearTimeout(timer),
    bytes: () => Uint8Array.from(sent.flatMap(({ bytes }) => [...bytes])),
    writer
  }
}

describe('PacedWriter', () => {
  it('buffers little if the peer reads slowly', async () => {
    const { stream, opened, close } = await yamuxPair()
    let maxBuffered = 0
    const send = stream.send.bind(stream)
    stream.send = (data) => {
      const canSendMore = send(data)
      maxBuffered = Math.max(maxBuffered, stream.writeBufferLength)
      return canSendMore
    }
    const writing = new PacedWriter(stream).write(new Uint8Array(2_000_000))
    const peer = await opened
    peer.addEventListener('message', () => {
      // Not at once: resume() dispatches what has arrived before it tells the muxer to go on.
      queueMicrotask(() => peer.readStatus === 'readable' && peer.pause())
      setTimeout(() => peer.readStatus === 'paused' && peer.resume(), 20)
    })
    await writing
    expect(maxBuffered).to.be.at.most(32 * 1024)
    close()
  })

  it('writes a small frame and its length in one piece', async () => {
    const test = recordingStream()
    await new PacedWriter(test.writer, 1000).write(new Uint8Array(300).fill(7))
    test.end()
    expect(test.sent).to.have.length(1)
    expect(test.bytes()).to.deep.equal(Uint8Array.of(0xac, 0x02, ...new Uint8Array(300).fill(7)))
  })

  it('writes the rest of a large frame in pieces, one in a turn of the event loop [RE-8]', async () => {
    const test = recordingStream()
    const body = new Uint8Array(400_000).map((_, index) => index)
    const writer = new PacedWriter(test.writer, 192 * 1024)
    await writer.write(body)
    test.end()
    expect(test.bytes().subarray(3)).to.deep.equal(body)
    expect(test.sent[0]?.bytes.length).to.equal(192 * 1024)
    expect(Math.max(...test.sent.slice(1).map(({ bytes }) => bytes.length))).to.equal(32 * 1024)
    const turns = test.sent.map((piece) => piece.turn)
    expect(new Set(turns).size).to.equal(turns.length)
    expect(writer.sentBytes).to.equal(400_003)
  })

  it('paces many small frames like one large frame', async () => {
    const test = recordingStream()
    const writer = new PacedWriter(test.writer)
    for (let count = 0; count < 20; count++) {
      await writer.write(new Uint8Array(10_000))
    }
    test.end()
    const perTurn = new Map<number, number>()
    for (const { bytes, turn } of test.sent) {
      perTurn.set(turn, (perTurn.get(turn) ?? 0) + bytes.length)
    }
    expect(Math.max(...perTurn.values())).to.be.at.most(32 * 1024)
  })

  it("waits while the stream is full and rejects with the signal's own reason", async () => {
    let isFull = true
    const test = recordingStream(() => !isFull)
    await new PacedWriter(test.writer).write(Uint8Array.of(1))
    expect(test.drains()).to.equal(1)
    isFull = false
    const counted = countedSignal()
    const reason = new Error('mine')
    const writing = new PacedWriter(test.writer).write(new Uint8Array(100_000), counted.signal)
    counted.abort(reason)
    expect(await rejection(writing)).to.equal(reason)
    expect(counted.listeners()).to.equal(0)
    test.end()
  })
})
