import { yamux } from '@chainsafe/libp2p-yamux'
import {
  type MultiaddrConnection,
  type Stream,
  StreamMessageEvent,
  type StreamMuxer
} from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { adaptWindows } from '../../../../src/base/peers/transport/adapters.ts'
import { setWindow, type YamuxStream } from '../../../../src/base/peers/transport/receive-window.ts'
import { check } from '../../../helpers/property.ts'
import { waitFor } from '../../../helpers/wait-for.ts'

/** The types of yamux frames. */
const DATA = 0
const WINDOW_UPDATE = 1

/** The largest window. */
const WINDOW = 2 * 1024 * 1024

/** Returns the header of a frame for a stream that has ended. */
function toHeader(type: number, length: number): Uint8Array {
  const header = Uint8Array.of(0, type, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0)
  new DataView(header.buffer).setUint32(8, length)
  return header
}

describe('adaptWindows', () => {
  const open: MultiaddrConnection[] = []

  afterEach(() => {
    for (const connection of open.splice(0)) {
      connection.abort(new Error('the test is over'))
    }
  })

  /** Connects our muxer to an unmodified one in memory. */
  function connect(serve: (stream: Stream) => unknown): {
    readonly muxer: StreamMuxer
    readonly ours: MultiaddrConnection
    readonly theirs: MultiaddrConnection
    readonly theirMuxer: StreamMuxer
  } {
    const [ours, theirs] = multiaddrConnectionPair({ capacity: 1000 })
    open.push(ours, theirs)
    const create = yamux({ enableKeepAlive: false })
    const muxer = adaptWindows(create)(undefined).createStreamMuxer(ours)
    const theirMuxer = create().createStreamMuxer(theirs)
    theirMuxer.addEventListener('stream', ({ detail }) => serve(detail))
    return { muxer, ours, theirs, theirMuxer }
  }

  it('leaves at most 256,000 bytes unacknowledged, on outgoing and incoming streams', async () => {
    let incoming: Stream | undefined
    const { muxer, theirMuxer } = connect((stream) => stream.pause())
    muxer.addEventListener('stream', ({ detail }) => {
      incoming = detail
    })
    const outgoing = await muxer.createStream()
    const other = await theirMuxer.createStream()
    other.pause()
    other.send(Uint8Array.of(1))
    await new Promise((resolve) => setTimeout(resolve))
    for (const stream of [outgoing, incoming]) {
      expect(stream?.send(new Uint8Array(300_000))).to.equal(false)
      expect(stream?.writeBufferLength).to.equal(300_000 - 256_000)
    }
  })

  it('sends a window update only after a quarter of the window was used', async () => {
    const size = 1024 * 1024
    const { muxer, theirs } = connect((stream) => {
      const sendAll = async (): Promise<void> => {
        for (let sent = 0; sent < size; sent += 16_384) {
          if (!stream.send(new Uint8Array(16_384))) {
            await stream.onDrain()
          }
        }
      }
      stream.addEventListener('message', ({ data }) => {
        if (data.subarray()[0] === 1) {
          stream.send(Uint8Array.of(1))
        } else {
          sendAll().catch(() => stream.abort(new Error('the test could not send')))
        }
      })
    })
    let updates = 0
    theirs.addEventListener('message', ({ data }) => {
      const [, type, , flags] = data.subarray()
      updates += type === WINDOW_UPDATE && flags === 0 ? 1 : 0
    })
    const stream = await muxer.createStream()
    let received = 0
    const { promise, resolve } = Promise.withResolvers<void>()
    stream.addEventListener('message', ({ data }) => {
      received += data.byteLength
      if (received === 1) {
        expect(updates).to.equal(0)
        stream.send(Uint8Array.of(2))
      }
      if (received === 1 + size) {
        resolve()
      }
    })
    stream.send(Uint8Array.of(1))
    await promise
    expect(updates).to.be.within(3, size / (64 * 1024))
  })

  it('closes the connection at the header of a frame that no window allows, however the bytes are split [long]', async () => {
    const frames = fc.array(fc.tuple(fc.constantFrom(DATA, WINDOW_UPDATE), fc.nat(40)))
    const sizes = fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1 })
    const property = fc.property(frames, sizes, fc.boolean(), (earlier, chunks, isTooLarge) => {
      const { muxer, ours } = connect(() => {})
      // The bodies and the window updates look like huge lengths.
      const bytes = Uint8Array.from([
        ...earlier.flatMap(([type, length]) =>
          type === DATA
            ? [...toHeader(DATA, length), ...new Uint8Array(length).fill(255)]
            : [...toHeader(WINDOW_UPDATE, 2 ** 31)]
        ),
        ...toHeader(DATA, isTooLarge ? WINDOW + 1 : WINDOW)
      ])
      for (let offset = 0, index = 0; offset < bytes.length; index++) {
        expect(muxer.status).to.equal('open')
        const end = offset + chunks[index % chunks.length]!
        ours.dispatchEvent(new StreamMessageEvent(bytes.subarray(offset, end)))
        offset = end
      }
      expect(ours.status).to.equal(isTooLarge ? 'aborted' : 'open')
    })
    await check(property, 500)
  })

  it('can be aborted while its connection is closing', async () => {
    const { muxer, ours } = connect(() => {})
    const stream = await muxer.createStream()
    Object.assign(ours, { writeStatus: 'closed' })
    muxer.abort(new Error('the ping has timed out'))
    expect([muxer.status, stream.status]).to.deep.equal(['closed', 'aborted'])
  })

  describe('with a window of 2 MiB', () => {
    /** Returns how much of the window the peer lacks after it has sent 400 kB. */
    async function receive(widen: (stream: YamuxStream) => void): Promise<number> {
      const { muxer } = connect((stream) =>
        stream.addEventListener('message', () => stream.send(new Uint8Array(400_000)))
      )
      const stream = (await muxer.createStream()) as YamuxStream
      let received = 0
      stream.addEventListener('message', ({ data }) => (received += data.byteLength))
      await Promise.resolve()
      widen(stream)
      stream.send(Uint8Array.of(1))
      await waitFor('the bytes', () => received === 400_000)
      return WINDOW - stream.recvWindowCapacity
    }

    it('sends no update for less than a quarter of it', async () => {
      const lacking = await receive((stream) => {
        stream.recvWindow = WINDOW
        stream.sendWindowUpdate()
      })
      expect(lacking).to.equal(400_000)
    })

    it('keeps nearly all of it open for a burst of live messages', async () => {
      expect(await receive((stream) => setWindow(stream, 'wide'))).to.be.below(64 * 1024)
    })
  })
})
