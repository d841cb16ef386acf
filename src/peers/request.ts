import type { Connection, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import {
  ConnectionError,
  hasErrorCode,
  isWakuLightError,
  UnsupportedError,
  type WakuLightError
} from '../errors.ts'
import { withSignals } from '../lib/deadline.ts'
import {
  heardAtMs,
  MAX_SILENCE_MS,
  type OptimisticStreams,
  optimisticStreamsOf,
  reportRequest
} from './connection-hooks.ts'
import { createTooLongError, PacedWriter, readLength } from './frames.ts'
import type { DeliveryState, PeerRequest, PeerResponse, ServicePeer } from './service-peers.ts'

/** A connection that can take a request. */
export interface ReadyConnection {
  readonly connection: Connection
  /** Rejects if the node belongs to another cluster. */
  readonly checked: Promise<void>
}

/** Enough for the worst case: the stream breaks, the connection then opens no more streams, and a new connection works. */
const MAX_TRIES = 3

/** How many answered streams a node may keep open. Beyond that, the oldest is reset. */
export const MAX_LINGERING_STREAMS = 8

/** How much of a request leaves at once: less than the receive window of any node, more than the default size limit of a message. */
const UNPACED_BYTES = 192 * 1024

/** How many bytes may be buffered beyond one frame. */
const BUFFER_MARGIN_BYTES = 64 * 1024

/**
 * Sends a request and reads the response. Connections and streams often turn out to be dead only when they are used. A request
 * that the node cannot have read is then sent again. An idempotent request is repeated once even if the node may have read it.
 *
 * @param connect - finds or opens a connection
 * @throws as `connect` and {@link exchange}, and what `checked` rejects with
 */
export async function sendRequest(
  connect: () => Promise<ReadyConnection>,
  request: PeerRequest,
  signal: AbortSignal
): Promise<PeerResponse & ServicePeer> {
  let isRepeated = false
  for (let tries = 1; ; tries++) {
    const { connection, checked } = await connect()
    let delivery = 'not-sent' as DeliveryState
    const onDelivery = (state: DeliveryState): void => {
      delivery = state
      if (!isRepeated || state !== 'not-sent') {
        request.onDelivery?.(state)
      }
    }
    try {
      const response = await exchange(connection, { ...request, onDelivery }, signal)
      openSpareStream(connection, response.protocol).catch(() => undefined)
      await checked
      return { ...response, peerId: connection.remotePeer.toString(), isRepeated }
    } catch (error) {
      const isBroken = hasErrorCode(error, 'ERR_CONNECTION') && !signal.aborted
      const mayRepeat: boolean = delivery === 'sent' && request.isIdempotent === true && !isRepeated
      if (!isBroken || tries === MAX_TRIES || !(mayRepeat || delivery === 'not-sent')) {
        throw error
      }
      isRepeated ||= mayRepeat
    }
  }
}

/**
 * Opens a stream, writes one frame and reads one frame. A response is read even if writing failed: a node that limits its
 * rate answers before it reads.
 *
 * @throws {@link UnsupportedError} if the node speaks none of the protocols
 * @throws {@link ConnectionError} if the connection or stream breaks
 * @throws {@link LimitExceededError} if the response is longer than `maxResponseBytes`
 * @throws {@link ProtocolViolationError} if the length of the response is malformed
 * @throws the signal's own reason, or what `encode` throws
 */
export async function exchange(
  connection: Connection,
  request: PeerRequest,
  signal: AbortSignal
): Promise<PeerResponse> {
  const spare = takeSpareStream(connection, request.protocols)
  if (spare !== undefined) {
    return await exchangeOnStream(connection, spare, 'spare', request, signal)
  }
  const optimistic = optimisticStreamsOf(connection)
  if (optimistic !== undefined) {
    return await exchangeOptimistically(connection, optimistic, request, signal)
  }
  const stream = await openStream(connection, request.protocols, signal)
  return await exchangeOnStream(connection, stream, 'negotiated', request, signal)
}

/** Sends the request before the node has agreed to the protocol, and falls back to the next protocol if it refuses. */
async function exchangeOptimistically(
  connection: Connection,
  optimistic: OptimisticStreams,
  request: PeerRequest,
  signal: AbortSignal
): Promise<PeerResponse> {
  const onAgreed = (): void => request.onDelivery?.('accepted')
  for (const protocol of optimistic.sortProtocols(request.protocols)) {
    const { stream, state } = await withTypedErrors(connection, [protocol], signal, () =>
      optimistic.open(protocol, signal, onAgreed)
    )
    try {
      return await exchangeOnStream(connection, stream, 'new', request, signal)
    } catch (error) {
      const negotiation = state()
      if (negotiation === 'unsent' || negotiation === 'unread' || negotiation === 'refused') {
        request.onDelivery?.('not-sent')
      }
      const isTimeout = hasErrorCode(signal.reason, 'ERR_TIMEOUT')
      if (negotiation === 'pending' && (!signal.aborted || isTimeout)) {
        optimistic.disable() // the node may not support optimistic negotiation
      }
      if (negotiation !== 'refused' || signal.aborted) {
        throw error
      }
    }
  }
  throw createUnsupportedError(request.protocols)
}

/** A stream for a later request. It is undefined until it is negotiated. */
interface SpareStream {
  stream?: Stream
}

/** At most one for each connection and protocol. */
const SPARE_STREAMS = /* @__PURE__ */ new WeakMap<Connection, Map<string, SpareStream>>()

/**
 * Opens a stream for the next request. The reference node delays the response on a new stream until the client has acknowledged
 * the negotiation. On a stream that was negotiated before, a request takes one round trip.
 */
async function openSpareStream(connection: Connection, protocol: string): Promise<void> {
  const spares = SPARE_STREAMS.get(connection) ?? new Map<string, SpareStream>()
  SPARE_STREAMS.set(connection, spares)
  if (spares.has(protocol) || isSilent(connection)) {
    return
  }
  const spare: SpareStream = {}
  const forget = (): unknown => spares.get(protocol) === spare && spares.delete(protocol)
  const { signal } = new AbortController()
  spares.set(protocol, spare)
  try {
    const optimistic = optimisticStreamsOf(connection)
    if (optimistic === undefined) {
      spare.stream = await openStream(connection, [protocol], signal)
      spare.stream.addEventListener('close', forget)
    } else {
      const onAgreed = (): void => {
        spare.stream = stream
      }
      const { stream } = await optimistic.open(protocol, signal, onAgreed)
      stream.addEventListener('close', forget)
      stream.send(new Uint8Array(0)) // sends the negotiation
    }
  } catch {
    forget() // the next request opens its own stream
  }
}

/** Returns a spare stream. Drops one on which the node has written, for example to report a rate limit. */
function takeSpareStream(connection: Connection, protocols: readonly string[]): Stream | undefined {
  const spares = SPARE_STREAMS.get(connection)
  const protocol = protocols.find((candidate) => spares?.get(candidate)?.stream !== undefined) ?? ''
  const stream = spares?.get(protocol)?.stream
  if (stream === undefined || isSilent(connection)) {
    return undefined
  }
  spares?.delete(protocol)
  if (stream.remoteWriteStatus === 'writable' && stream.readBufferLength === 0) {
    return stream
  }
  discardStream(stream)
  return undefined
}

/** True if the connection may be dead, or if its traffic is not monitored. */
function isSilent(connection: Connection): boolean {
  const heardMs = heardAtMs(connection)
  return heardMs === 0 || performance.now() - heardMs > MAX_SILENCE_MS
}

/**
 * Writes the request on an open stream, and reads the response.
 *
 * @param state - `new`: the negotiation travels with the request; `spare`: negotiated some time ago, so the node may be about to end
 * the stream
 */
async function exchangeOnStream(
  connection: Connection,
  stream: Stream,
  state: 'new' | 'negotiated' | 'spare',
  request: PeerRequest,
  signal: AbortSignal
): Promise<PeerResponse> {
  let body: Uint8Array
  try {
    body = request.encode(stream.protocol)
    signal.throwIfAborted() // in the same turn as the first write
    request.onDelivery?.(state === 'negotiated' ? 'accepted' : 'sent')
  } catch (error) {
    discardStream(stream)
    throw error
  }
  try {
    const frames = lpStream(stream, frameLimits(request.maxResponseBytes))
    write(stream, body)
    reportRequest(connection, body.length, state === 'new')
    const bytes = await readFrame(frames, request.maxResponseBytes, signal)
    await releaseStream(connection, stream)
    return { protocol: stream.protocol, bytes }
  } catch (error) {
    throw failStream(stream, error, signal)
  }
}

/**
 * Reads one frame, writes one frame and closes the stream.
 *
 * @throws as {@link exchange}; the stream is then reset
 */
export async function answer(
  stream: Stream,
  maxRequestBytes: number,
  respond: (request: Uint8Array<ArrayBuffer>) => Uint8Array,
  signal: AbortSignal
): Promise<void> {
  try {
    const frames = lpStream(stream, frameLimits(maxRequestBytes))
    const response = respond(await readFrame(frames, maxRequestBytes, signal))
    await withSignals([signal], async () => {
      await frames.write(response)
      await stream.close()
    })
  } catch (error) {
    throw failStream(stream, error, signal)
  }
}

/**
 * Opens a stream with the first of the protocols that the node speaks. The caller must limit the number of streams.
 *
 * @throws {@link UnsupportedError}, {@link ConnectionError}, or the signal's own reason
 */
export async function openStream(
  connection: Connection,
  protocols: readonly string[],
  signal: AbortSignal
): Promise<Stream> {
  return await withTypedErrors(connection, protocols, signal, () =>
    connection.newStream([...protocols], { signal, maxOutboundStreams: Infinity })
  )
}

/** Calls `open`, and converts libp2p's errors to ours. */
async function withTypedErrors<T>(
  connection: Connection,
  protocols: readonly string[],
  signal: AbortSignal,
  open: () => Promise<T>
): Promise<T> {
  try {
    signal.throwIfAborted()
    return await open()
  } catch (error) {
    signal.throwIfAborted()
    if (nameOf(error) === 'UnsupportedProtocolError') {
      throw createUnsupportedError(protocols, error)
    }
    const failure = new ConnectionError('a stream could not be opened', { cause: error })
    if (/^(Connection|Muxer)ClosedError$/.test(nameOf(error))) {
      connection.abort(failure) // libp2p may go on listing it as open
    }
    throw failure
  }
}

function createUnsupportedError(protocols: readonly string[], cause?: unknown): UnsupportedError {
  return new UnsupportedError(`the peer speaks none of ${protocols.join(', ')}`, { cause })
}

/**
 * Writes the request and closes our side. If that fails, reading the response fails too. It takes no signal, which would
 * leave listeners behind: resetting the stream ends it.
 */
function write(stream: Stream, body: Uint8Array): void {
  new PacedWriter(stream, UNPACED_BYTES)
    .write(body)
    .then(() => stream.close())
    .catch((error: unknown) => stream.log.trace('the request broke - %e', error))
}

type Frames = ReturnType<typeof lpStream<Stream>>

async function readFrame(
  frames: Frames,
  maxBytes: number,
  signal: AbortSignal
): Promise<Uint8Array<ArrayBuffer>> {
  try {
    return (await frames.read({ signal })).subarray() as Uint8Array<ArrayBuffer>
  } catch (error) {
    if (/^InvalidDataLength|^StreamBufferError/.test(nameOf(error))) {
      throw createTooLongError(maxBytes)
    }
    throw error
  }
}

/** Buffers little more than one frame, so that a node that keeps sending is cut off. */
function frameLimits(maxBytes: number): Parameters<typeof lpStream>[1] {
  return {
    maxDataLength: maxBytes,
    maxBufferSize: maxBytes + BUFFER_MARGIN_BYTES,
    lengthDecoder: (bytes) => {
      const read = readLength(bytes.subarray(), maxBytes)
      if (read === undefined) {
        throw new RangeError('incomplete') // makes lpStream wait for more
      }
      return read.length
    }
  }
}

/** Ends an answered stream, and resets the oldest ones if the node keeps too many open. */
export async function releaseStream(connection: Connection, stream: Stream): Promise<void> {
  if (stream.writeStatus !== 'closed') {
    discardStream(stream)
    return
  }
  if (stream.readStatus === 'readable') {
    stream.pause() // otherwise the muxer keeps granting window for whatever the node sends
  }
  await stream.closeRead()
  const lingering = connection.streams.filter(
    ({ direction, readStatus, writeStatus }) =>
      direction === 'outbound' && readStatus === 'closed' && writeStatus === 'closed'
  )
  lingering.slice(0, -MAX_LINGERING_STREAMS).forEach(discardStream)
}

function discardStream(stream: Stream): void {
  stream.abort(new ConnectionError('the stream is no longer needed'))
}

/** Resets the stream and returns the error to throw. */
function failStream(stream: Stream, error: unknown, signal: AbortSignal): unknown {
  const typed = toTypedError(error)
  stream.abort(typed)
  return signal.aborted ? signal.reason : typed
}

function toTypedError(error: unknown): WakuLightError {
  if (isWakuLightError(error)) {
    return error
  }
  const isShort = nameOf(error) === 'UnexpectedEOFError'
  return new ConnectionError(
    isShort ? 'the stream ended before a whole frame' : 'the stream broke',
    { cause: error }
  )
}

/** libp2p's errors can only be told apart by name. */
function nameOf(error: unknown): string {
  return error instanceof Error ? error.name : ''
}
