import type { Stream } from '@libp2p/interface'
import { CORPUS } from './corpus.ts'
import { concat, hugeVarint, mutate, split, toFrame } from './mutate.ts'
import type { Random } from './random.ts'

export interface ScriptContext {
  readonly random: Random
  readonly stream: Stream
  /** The response of an honest node, without its length prefix. */
  readonly body: Uint8Array<ArrayBuffer>
  /** Called when the peer will send nothing more, so that the test can abort the call. */
  readonly onSilence: () => void
  /** Breaks the connection. */
  readonly breakOff: () => void
}

/** Misbehaves on one stream; resolves to the number of bytes sent. */
type Script = (context: ScriptContext) => Promise<number>

/**
 * More than any reader buffers. The peer stops after this many bytes if the reader has not cut it
 * off.
 */
export const ENDLESS_BYTES = 1024 * 1024

/** Bytes to send before yielding to the reader. */
const TURN_BYTES = 64 * 1024

/** Scripts that never send a complete frame, so the reader has to cut them off. */
export const FRAMELESS: readonly string[] = ['endless bytes', 'endless length']

/** All scripts by name. Honest ones are listed twice, so that some requests succeed. */
export const SCRIPTS: Readonly<Record<string, Script>> = {
  honest: ({ stream, body, random }) => sendInPieces(random, stream, toFrame(body)),
  'honest, and open': ({ stream, body, random }) =>
    sendInPieces(random, stream, toFrame(body), false),
  'mutated body': ({ stream, body, random }) =>
    sendInPieces(random, stream, toFrame(mutate(random, body, random.pick(CORPUS)))),
  'mutated frame': (context) =>
    sendAndEnd(context, mutate(context.random, toFrame(context.body), context.random.pick(CORPUS))),
  'recorded frame': ({ stream, random }) =>
    sendInPieces(random, stream, toFrame(random.pick(CORPUS))),
  'frame and more': ({ stream, body, random }) =>
    sendInPieces(random, stream, concat(toFrame(body), random.pick(CORPUS))),
  'empty frame': ({ stream, random }) => sendInPieces(random, stream, Uint8Array.of(0)),
  'huge length': (context) =>
    sendAndEnd(
      context,
      concat(hugeVarint(context.random), context.random.bytes(context.random.int(99)))
    ),
  truncated: (context) => {
    const whole = toFrame(context.body)
    return sendAndEnd(context, whole.slice(0, context.random.int(whole.length)))
  },
  'endless bytes': ({ stream, random }) => flood(stream, random.bytes(10_000).fill(0xff, 0, 3)),
  'endless length': ({ stream }) => flood(stream, new Uint8Array(5000).fill(0x80)),
  'endless empty frames': ({ stream }) => flood(stream, new Uint8Array(5000)),
  'endless frames': ({ stream, body }) =>
    flood(stream, concat(...Array.from({ length: 20 }, () => toFrame(body)))),
  reset: async ({ stream }) => {
    stream.abort(new Error('reset by the peer'))
    return 0
  },
  closed: async ({ stream }) => {
    await stream.close()
    return 0
  },
  silence: async ({ onSilence }) => {
    onSilence()
    return 0
  },
  'connection lost': async ({ breakOff }) => {
    breakOff()
    return 0
  }
}

export const SCRIPT_NAMES: readonly string[] = Object.keys(SCRIPTS)

/** Sends bytes in pieces, then closes the stream. */
async function sendInPieces(
  random: Random,
  stream: Stream,
  bytes: Uint8Array<ArrayBuffer>,
  closes = true
): Promise<number> {
  const isSlow = random.chance(0.3)
  for (const chunk of split(random, bytes)) {
    await send(stream, chunk)
    for (let turns = isSlow ? random.int(20) : 0; turns > 0; turns--) {
      await Promise.resolve()
    }
  }
  if (closes) {
    await stream.close()
  }
  return bytes.length
}

/**
 * Sends a frame that may be incomplete, then closes or resets the stream, or leaves the reader
 * waiting.
 */
async function sendAndEnd(context: ScriptContext, bytes: Uint8Array<ArrayBuffer>): Promise<number> {
  const { random, stream, onSilence } = context
  const length = await sendInPieces(random, stream, bytes, false)
  switch (random.int(3)) {
    case 0:
      await stream.close()
      break
    case 1:
      stream.abort(new Error('reset by the peer'))
      break
    default:
      onSilence()
  }
  return length
}

/**
 * Sends data until the reader stops or the limit is reached. Random bytes may look like the start
 * of a valid frame, which the reader waits for.
 */
async function flood(stream: Stream, chunk: Uint8Array): Promise<number> {
  let sent = 0
  while (sent < ENDLESS_BYTES && stream.status === 'open') {
    await send(stream, chunk)
    sent += chunk.length
    if (sent % TURN_BYTES < chunk.length) {
      await new Promise((resolve) => setTimeout(resolve)) // lets the connection deliver what was sent
    }
  }
  stream.abort(new Error('reset by the peer'))
  return sent
}

async function send(stream: Stream, chunk: Uint8Array): Promise<void> {
  if (!stream.send(chunk)) {
    await stream.onDrain()
  }
}
