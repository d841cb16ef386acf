import type { Connection, Stream, StreamMessageEvent } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { ConnectionError, LimitExceededError, UnsupportedError } from 'waku-light/errors'
import type { Link, TimeLimit } from '../limits/link.ts'
import type { Turn } from '../limits/page-turns.ts'
import { buffersOf } from '../limits/stream-buffers.ts'
import {
  closeGracefully,
  discard,
  toFrameParts,
  waitForClose,
  waitForDrain,
  writeFrame
} from '../streams.ts'

export interface ExchangeOptions {
  /** Largest request, in bytes, not counting the length prefix. */
  readonly maxRequestBytes: number
  /** Time from the first byte of the request until the stream must be closed. After it, the stream is reset. */
  readonly timeLimit: TimeLimit
  /** The link that the stream runs on. */
  readonly link: Link
  /** Send this response without reading the request, for example because of a rate limit. */
  readonly refusal?: Uint8Array
  /** The response to a request larger than `maxRequestBytes`. If absent, the stream is reset. */
  readonly tooLarge?: Uint8Array
  /** Returns the response, or undefined to reset the stream. */
  respond(request: Uint8Array): Promise<Uint8Array | undefined> | Uint8Array | undefined
}

/** How long a stream may wait for its request. Clients open a stream ahead of their next request. */
const MAX_IDLE_MS = 300_000

/** Buffer space for data that a peer sends after the frame, in bytes. */
const SPARE_BYTES = 64 * 1024

/**
 * Reads a request from a stream, sends the response and closes the stream. Never rejects.
 *
 * @returns the error if the exchange failed and the stream was reset
 */
export async function serveExchange(
  stream: Stream,
  options: ExchangeOptions
): Promise<Error | undefined> {
  const deadline = new AbortController()
  const expire = (): void => deadline.abort(new Error('the request timed out'))
  let [readBytes, writtenBytes] = [0, 0]
  // Data after the largest request earns no time.
  const movedBytes = (): number => Math.min(readBytes, options.maxRequestBytes) + writtenBytes
  const idleTimer = setTimeout(expire, MAX_IDLE_MS)
  let endLimit: (() => void) | undefined
  const start = (): void => {
    clearTimeout(idleTimer)
    endLimit ??= options.link.limit(options.timeLimit, expire, movedBytes)
  }
  const onData = ({ data }: StreamMessageEvent): void => {
    readBytes += data.byteLength
    start()
  }
  if (options.refusal !== undefined) {
    start()
  }
  stream.addEventListener('message', onData)
  const buffers = buffersOf(stream)
  let turn: Turn | undefined
  const respond: ExchangeOptions['respond'] = async (request) => {
    turn = await buffers?.startAnswering(deadline.signal)
    return options.respond(request)
  }
  try {
    const answer =
      options.refusal ?? (await answerRequest(stream, { ...options, respond }, deadline.signal))
    turn?.resize(answer.length)
    buffers?.startDiscarding()
    // Without a listener, libp2p buffers unread data and finally resets the stream, which may lose the response.
    stream.addEventListener('message', discard)
    deadline.signal.throwIfAborted()
    for (const part of toFrameParts(answer)) {
      await writeFrame(
        stream,
        part,
        () => waitForDrain(stream, deadline.signal),
        (bytes) => (writtenBytes += bytes)
      )
    }
    await stream.close({ signal: deadline.signal })
    await waitForClose(stream, deadline.signal)
    return undefined
  } catch (cause) {
    const error = cause instanceof Error ? cause : new Error('the request failed', { cause })
    stream.abort(error)
    return error
  } finally {
    stream.removeEventListener('message', onData)
    clearTimeout(idleTimer)
    endLimit?.()
    buffers?.startDiscarding()
    turn?.end()
  }
}

export interface AskOptions {
  /** Protocol ids in order of preference. */
  readonly protocols: readonly string[]
  /** Largest response, in bytes. */
  readonly maxResponseBytes: number
  /** Encodes the request for the negotiated protocol. */
  encode(protocol: string): Uint8Array
}

/**
 * Sends a request to a peer on a new stream and returns the response. Resets the stream if an error occurs.
 *
 * @throws an {@link UnsupportedError} if the peer supports none of the protocols,
 * {@link LimitExceededError} if the response is too large, {@link ConnectionError} for other
 * errors, or the abort reason of the signal
 */
export async function ask(
  connection: Connection,
  { protocols, maxResponseBytes, encode }: AskOptions,
  signal: AbortSignal
): Promise<{ readonly protocol: string; readonly bytes: Uint8Array<ArrayBuffer> }> {
  let stream: Stream | undefined
  try {
    stream = await connection.newStream([...protocols], { signal })
    const frames = lpStream(stream, {
      maxDataLength: maxResponseBytes,
      maxBufferSize: maxResponseBytes + SPARE_BYTES
    })
    await frames.write(encode(stream.protocol), { signal })
    const answer = await frames.read({ signal })
    frames.unwrap()
    closeGracefully(stream)
    return { protocol: stream.protocol, bytes: Uint8Array.from(answer.subarray()) }
  } catch (error) {
    stream?.abort(error instanceof Error ? error : new ConnectionError('the request failed'))
    signal.throwIfAborted()
    const name = error instanceof Error ? error.name : ''
    if (name === 'UnsupportedProtocolError') {
      throw new UnsupportedError(
        `the peer does not support any of these protocols: ${protocols.join(', ')}`,
        {
          cause: error
        }
      )
    }
    if (name.startsWith('InvalidDataLength')) {
      const text = `the peer sent more than ${maxResponseBytes} bytes`
      throw new LimitExceededError(text, maxResponseBytes)
    }
    throw new ConnectionError('the request to the peer failed', { cause: error })
  }
}

async function answerRequest(
  stream: Stream,
  options: ExchangeOptions,
  signal: AbortSignal
): Promise<Uint8Array> {
  const { maxRequestBytes } = options
  // The buffer must hold the length prefix, the frame and any data that the peer sent after it.
  const frames = lpStream(stream, {
    maxDataLength: maxRequestBytes,
    maxBufferSize: 2 * maxRequestBytes + SPARE_BYTES
  })
  const request = await frames.read({ signal }).catch((error: Error) => {
    if (error.name === 'InvalidDataLengthError' && options.tooLarge !== undefined) {
      return undefined
    }
    throw error
  })
  const answer =
    request === undefined ? options.tooLarge : await options.respond(request.subarray())
  if (answer === undefined) {
    throw new Error('the request is invalid')
  }
  // Returns unread data to the stream, where a listener discards it.
  frames.unwrap()
  return answer
}
