// Ways to make a node keep data in memory.
import { setImmediate } from 'node:timers/promises'
import type { MessageStream } from '@libp2p/interface'
import { LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import { RELAY_PROTOCOL } from '../../src/relay/relay.ts'
import { toFrame } from '../../src/streams.ts'
import type { Route, Stranger } from './stranger.ts'

/** One way. Each makes a node without limits hold at least `bytes`, up to 3 MB. */
export interface Hoarding extends Pick<Route, 'muxer'> {
  /** Only possible over a websocket. */
  readonly needsWebSocket?: true
  run(stranger: Stranger, bytes: number): Promise<void> | void
}

const BINARY = 0x02
const PING = 0x09
const PONG = 0x0a
const FINAL = 0x80

/** The header of a websocket frame, with a mask of zeros. */
export function webSocketHeader(firstByte: number, length: number): Buffer {
  if (length < 126) {
    return Buffer.of(firstByte, 0x80 | length, 0, 0, 0, 0)
  }
  const header = Buffer.alloc(14)
  header.set([firstByte, 0xff])
  header.writeUInt32BE(length, 6)
  return header
}

const webSocketFrame = (firstByte: number, length: number): Buffer =>
  Buffer.concat([webSocketHeader(firstByte, length), Buffer.alloc(length)])

function yamuxHeader(type: number, flags: number, streamId: number, length: number): Buffer {
  const header = Buffer.of(0, type, 0, flags, 0, 0, 0, 0, 0, 0, 0, 0)
  header.writeUInt32BE(streamId, 4)
  header.writeUInt32BE(length, 8)
  return header
}

const repeat = (bytes: Uint8Array, count: number): Buffer =>
  Buffer.alloc(bytes.length * Math.ceil(count), bytes)

const unfinished = (bytes: number): Uint8Array => toFrame(new Uint8Array(bytes)).subarray(0, -1)

/** Each byte costs the node an object of more than 100 bytes. */
async function trickle(stream: MessageStream, bytes: number): Promise<void> {
  for (let sent = 0; sent < bytes / 100 && stream.status === 'open'; sent++) {
    stream.send(Uint8Array.of(0))
    if (sent % 500 === 0) {
      await setImmediate()
    }
  }
}

async function startRequests({ open }: Stranger, bytes: number): Promise<void> {
  for (let sent = 0; sent < bytes; sent += 100_000) {
    const stream = await open(LIGHT_PUSH_3_PROTOCOL)
    stream.send(unfinished(100_000))
  }
}

/** More than the buffers of the system take on loopback. */
const UNREAD_BYTES = 12_000_000

/** The ways, by what the node is left with. */
export const HOARDINGS: Readonly<Record<string, Hoarding>> = {
  'an unfinished websocket frame': {
    needsWebSocket: true,
    run({ socket, mute }, bytes) {
      mute()
      socket.write(webSocketFrame(FINAL | BINARY, bytes).subarray(0, -1))
    }
  },
  'websocket fragments of one byte': {
    needsWebSocket: true,
    run({ socket, mute }) {
      mute()
      socket.write(Buffer.concat([webSocketFrame(BINARY, 1), repeat(webSocketFrame(0, 1), 16_000)]))
    }
  },
  'websocket fragments between pongs': {
    needsWebSocket: true,
    run({ socket, mute }, bytes) {
      mute()
      const padding = repeat(webSocketFrame(FINAL | PONG, 125), 200)
      const fragment = Buffer.concat([webSocketFrame(0, 1), padding])
      socket.write(webSocketFrame(BINARY, 1))
      socket.write(repeat(fragment, bytes / fragment.length))
    }
  },
  'a Noise message in websocket messages of one byte': {
    needsWebSocket: true,
    run({ socket, mute }) {
      mute()
      socket.write(Buffer.concat([webSocketHeader(FINAL | BINARY, 2), Buffer.of(0xff, 0xff)]))
      socket.write(repeat(webSocketFrame(FINAL | BINARY, 1), 30_000))
    }
  },
  'an unfinished yamux frame': {
    run({ encrypted }, bytes) {
      const length = 2 * 1024 * 1024 // The node closes the connection at a longer one.
      const body = Buffer.alloc(Math.min(bytes, length - 1))
      encrypted.send(Buffer.concat([yamuxHeader(0, 0, 1001, length), body]))
    }
  },
  'an mplex frame in Noise messages of one byte': {
    muxer: 'mplex',
    run({ encrypted }, bytes) {
      encrypted.send(Uint8Array.of(0x02, 0x80, 0x80, 0x3f))
      return trickle(encrypted, bytes)
    }
  },
  'streams that never name a protocol': {
    muxer: 'mplex',
    async run({ muxer }, bytes) {
      await Promise.all(Array.from({ length: bytes / 5000 }, () => muxer.createStream()))
    }
  },
  'streams that are reset at once': {
    run({ encrypted }, bytes) {
      const [windowUpdate, openAndReset] = [1, 0b1001]
      const frames = Array.from({ length: bytes / 1000 }, (_, index) =>
        yamuxHeader(windowUpdate, openAndReset, 1001 + 2 * index, 0)
      )
      encrypted.send(Buffer.concat(frames))
    }
  },
  'unfinished requests with yamux': { run: startRequests },
  'unfinished requests with mplex': { muxer: 'mplex', run: startRequests },
  'a request in frames of one byte': {
    async run({ open }, bytes) {
      const stream = await open(LIGHT_PUSH_3_PROTOCOL)
      stream.send(unfinished(100_000).subarray(0, 10))
      await trickle(stream, bytes)
    }
  },
  'an unfinished RPC of relay': {
    async run({ open }, bytes) {
      const stream = await open(RELAY_PROTOCOL)
      stream.send(unfinished(bytes))
    }
  },
  'unread answers to the ping protocol': {
    async run({ open }, bytes) {
      const stream = await open('/ipfs/ping/1.0.0')
      stream.pause()
      stream.send(new Uint8Array(bytes + 256 * 1024))
    }
  },
  'unread answers to yamux pings': {
    run({ encrypted, stopReading }, bytes) {
      stopReading()
      encrypted.send(repeat(yamuxHeader(2, 1, 0, 0), (UNREAD_BYTES + bytes) / 12))
    }
  }
}

/** Sends websocket pings, and reads no pong. */
export function pingWithoutReading({ socket, mute, stopReading }: Stranger, bytes: number): void {
  mute()
  stopReading()
  socket.write(repeat(webSocketFrame(FINAL | PING, 125), bytes / 125))
}
