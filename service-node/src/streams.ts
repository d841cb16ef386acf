import { once } from 'node:events'
import type { Stream } from '@libp2p/interface'

// Before v0.39, the reference node has a smaller receive window than js-libp2p's yamux assumes, and closes the connection if it
// gets more at once.
const PIECE_BYTES = 64 * 1024

const MAX_PREFIX_BYTES = 5

/** How long to wait for the peer to close its side of a stream. */
const LINGER_MS = 5000

/** Adds the length of the body as a varint prefix. */
export function toFrame(body: Uint8Array): Uint8Array {
  return addPrefix(body, body.length)
}

/** Returns the frame of a body in two parts, so that a large body is not copied. */
export function toFrameParts(body: Uint8Array): Uint8Array[] {
  const head = body.subarray(0, PIECE_BYTES - MAX_PREFIX_BYTES)
  return [addPrefix(head, body.length), body.subarray(head.length)]
}

function addPrefix(body: Uint8Array, frameBytes: number): Uint8Array {
  const length: number[] = []
  let rest = frameBytes
  for (; rest > 0x7f; rest = Math.floor(rest / 128)) {
    length.push((rest % 128) | 0x80)
  }
  length.push(rest)
  const frame = new Uint8Array(length.length + body.length)
  frame.set(length)
  frame.set(body, length.length)
  return frame
}

/**
 * Writes a frame in chunks. Resolves when the stream can accept more data.
 *
 * @param drain - calls {@link waitForDrain} with a time limit; only called if the write has to wait
 * @param onWrite - gets the size of each chunk
 * @throws the error of the stream or of `drain`
 */
export async function writeFrame(
  stream: Stream,
  frame: Uint8Array,
  drain: () => Promise<void>,
  onWrite?: (bytes: number) => void
): Promise<void> {
  for (let offset = 0; offset < frame.length; offset += PIECE_BYTES) {
    const piece = frame.subarray(offset, offset + PIECE_BYTES)
    onWrite?.(piece.length)
    if (!stream.send(piece)) {
      await drain()
    }
  }
}

/**
 * Waits until a stream can accept more data. `stream.onDrain()` of @libp2p/utils 7.4.6 only works once per stream, and an app's lock
 * file may hold the muxers at that version.
 */
export async function waitForDrain(stream: Stream, signal: AbortSignal): Promise<void> {
  const done = new AbortController()
  const options = { signal: AbortSignal.any([signal, done.signal]) }
  try {
    while (stream.writableNeedsDrain && stream.status === 'open') {
      await Promise.race([once(stream, 'drain', options), once(stream, 'close', options)])
    }
  } catch (error) {
    signal.throwIfAborted()
    throw error
  } finally {
    done.abort()
  }
  if (stream.status !== 'open') {
    throw new Error('the stream was closed')
  }
}

/** Closes our side of a stream. Resets the stream if the peer does not close its side in time. */
export function closeGracefully(stream: Stream): void {
  const signal = AbortSignal.timeout(LINGER_MS)
  stream.addEventListener('message', discard)
  stream
    .close({ signal })
    .then(() => waitForClose(stream, signal))
    .catch((error: Error) => stream.abort(error))
}

/** A listener that discards unread data. Without a listener, libp2p buffers the data and finally resets the stream. */
export function discard(): void {}

/** Resolves when both sides of a stream are closed or the stream is reset. */
export function waitForClose(stream: Stream, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (stream.status === 'closed' || stream.status === 'reset' || stream.status === 'aborted') {
      resolve()
      return
    }
    signal.throwIfAborted()
    function onAbort(): void {
      stream.removeEventListener('close', onClose)
      reject(signal.reason)
    }
    function onClose(): void {
      signal.removeEventListener('abort', onAbort)
      resolve()
    }
    stream.addEventListener('close', onClose, { once: true })
    signal.addEventListener('abort', onAbort, { once: true })
  })
}
