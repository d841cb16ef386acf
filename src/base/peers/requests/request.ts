import type { Connection, Stream } from '@libp2p/interface'
import { ConnectionError, hasErrorCode } from '../../../errors.ts'
import { monotonicNow } from '../../lib/async/clock.ts'
import { Deadline, withSignals } from '../../lib/async/deadline.ts'
import type { DeliveryState, PeerRequest, PeerResponse } from '../service-peers.ts'
import {
  hooksOf,
  type OptimisticStreams,
  optimisticStreamsOf
} from '../transport/connection-hooks.ts'
import { createFrames, type Frames } from '../transport/frames.ts'
import { linkOf, type Transfer } from '../transport/link.ts'
import {
  createUnsupportedError,
  discardStream,
  failStream,
  openStream,
  releaseStream,
  withTypedErrors
} from '../transport/streams.ts'
import { openSpareStream, takeSpareStream } from './spare-streams.ts'

/** A connection that can take a request. */
export interface ReadyConnection {
  readonly connection: Connection
  /** Rejects if the node belongs to another cluster. */
  readonly checked: Promise<void>
}

type Reply = Omit<PeerResponse, 'peerId'>

/** Enough for the worst case: the stream breaks, the connection then opens no more streams, and a new connection works. */
const MAX_TRIES = 3

/** How much of a request leaves at once: less than the receive window of any node, more than the default size limit of a message. */
const UNPACED_BYTES = 192 * 1024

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
  deadline: Deadline
): Promise<PeerResponse> {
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
      const response = await exchange(connection, { ...request, onDelivery }, deadline)
      // logos-delivery counts a stream as a request as soon as it is open.
      if (request.turn?.pace.isLimited !== true) {
        openSpareStream(connection, request.protocols, response.protocol).catch(() => undefined)
      }
      await checked
      return { ...response, peerId: connection.remotePeer.toString(), isRepeated }
    } catch (error) {
      const isBroken = hasErrorCode(error, 'ERR_CONNECTION') && !deadline.aborted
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
 * @throws an {@link UnsupportedError} if the node speaks none of the protocols
 * @throws a {@link ConnectionError} if the connection or stream breaks
 * @throws a {@link LimitExceededError} if the response is longer than `maxResponseBytes`
 * @throws a {@link ProtocolViolationError} if the length of the response is malformed
 * @throws the signal's own reason, or what `encode` throws
 */
export async function exchange(
  connection: Connection,
  request: PeerRequest,
  deadline: Deadline
): Promise<Reply> {
  request.trace?.start()
  const hooks = hooksOf(connection)
  try {
    const response = await exchangeOnBestStream(connection, request, deadline)
    hooks.hasAnswered = true
    return response
  } catch (error) {
    const isBroken = hasErrorCode(error, 'ERR_CONNECTION') && !deadline.aborted
    throw (isBroken ? hooks.findRefusal?.() : undefined) ?? error
  }
}

async function exchangeOnBestStream(
  connection: Connection,
  request: PeerRequest,
  deadline: Deadline
): Promise<Reply> {
  const spare = takeSpareStream(connection, request.protocols)
  if (spare !== undefined) {
    return await exchangeOnStream(connection, spare, 'spare', request, deadline)
  }
  const optimistic = optimisticStreamsOf(connection)
  if (optimistic !== undefined) {
    return await exchangeOptimistically(connection, optimistic, request, deadline)
  }
  if (hooksOf(connection).optimisticStreams !== undefined) {
    linkOf(connection).ping() // The connection has been silent, as after a sleep, or has lost a request.
  }
  const stream = await negotiate(connection, request, deadline)
  return await exchangeOnStream(connection, stream, 'negotiated', request, deadline)
}

/**
 * Opens a stream. The node's consent can be stuck behind other transfers, like an answer. But the request has not left yet, so waiting for
 * those is worth it only while there is no other node to ask.
 */
function negotiate(
  connection: Connection,
  { protocols, isOnlyNode }: PeerRequest,
  deadline: Deadline
): Promise<Stream> {
  const open = (): Promise<Stream> => openStream(connection, protocols, deadline.signal)
  const link = linkOf(connection)
  if (!link.isCarrying || !isOnlyNode?.()) {
    return open()
  }
  const step = new Deadline([deadline])
  return link.carry(step, open, { mayWait: isOnlyNode }).finally(() => step.close())
}

/** Sends the request before the node has agreed to the protocol, and falls back to the next protocol if it refuses. */
async function exchangeOptimistically(
  connection: Connection,
  optimistic: OptimisticStreams,
  request: PeerRequest,
  deadline: Deadline
): Promise<Reply> {
  let sentAtMs = 0
  const onAgreed = (): void => {
    linkOf(connection).measureAnswer(sentAtMs)
    request.onDelivery?.('accepted')
  }
  // Protocols that the node seems to lack go last. They stay in the list, because the node may have been updated.
  const listed = request.listed?.()
  const lacks = (one: string): number =>
    Number(listed ? !listed.includes(one) : hooksOf(connection).passedOver.has(one))
  for (const protocol of request.protocols.toSorted((a, b) => lacks(a) - lacks(b))) {
    const { stream, state } = await withTypedErrors(connection, [protocol], deadline.signal, () =>
      optimistic.open(protocol, deadline.signal, onAgreed)
    )
    sentAtMs = monotonicNow()
    try {
      return await exchangeOnStream(connection, stream, 'new', request, deadline)
    } catch (error) {
      const negotiation = state()
      if (negotiation === 'unsent' || negotiation === 'unread' || negotiation === 'refused') {
        request.onDelivery?.('not-sent')
      }
      const isTimeout = hasErrorCode(deadline.reason, 'ERR_TIMEOUT')
      if (negotiation === 'pending' && (!deadline.aborted || isTimeout)) {
        optimistic.disable() // the node may not support optimistic negotiation
      }
      if (negotiation !== 'refused' || deadline.aborted) {
        throw error
      }
    }
  }
  throw createUnsupportedError(request.protocols)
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
  deadline: Deadline
): Promise<Reply> {
  let body: Uint8Array
  try {
    body = request.encode(stream.protocol)
    deadline.throwIfAborted() // in the same turn as the first write
    request.onDelivery?.(state === 'negotiated' ? 'accepted' : 'sent')
  } catch (error) {
    discardStream(stream)
    throw error
  }
  const { maxResponseBytes, onReceive, turn, trace } = request
  const count = (receivedBytes: number): void =>
    trace?.count(stream.protocol, body.length, receivedBytes)
  count(0)
  const startedAtMs = monotonicNow()
  const link = linkOf(connection)
  const isLarge = request.isResponseLarge === true
  // Only a sign of life earns the long wait for a large response. The negotiation gives one, and a spare stream needs a ping. At a node
  // with Nagle's algorithm, that delays the answer by 12 ms, so within a query the page that has just arrived has to do.
  const { onRequest } = hooksOf(connection)
  const skipsPing = request.isContinued === true && link.isFlowing && onRequest !== undefined
  const isAlive = state === 'negotiated' || skipsPing
  if (state === 'negotiated') {
    link.markAlive()
  }
  const needsPing = isLarge && state === 'spare' && !isAlive
  const run = async (transfer: Transfer): Promise<Uint8Array<ArrayBuffer>> => {
    const frames = createFrames(stream, maxResponseBytes, UNPACED_BYTES)
    stream.addEventListener('message', ({ data }) => {
      transfer.receive(data.byteLength)
      count(transfer.receivedBytes)
      try {
        onReceive?.(transfer.receivedBytes, frames.nextBytes, transfer.receivingMs)
      } catch (error) {
        deadline.abort(error)
      }
    })
    if (needsPing) {
      link.ping()
    }
    // If writing fails, reading fails too.
    frames
      .write(body, deadline.signal, transfer)
      .then(() => stream.close())
      .catch(() => undefined)
    if (request.savesBytes !== true) {
      onRequest?.(state === 'new' || needsPing)
    }
    const bytes = await readFrame(frames, deadline.signal)
    turn?.measure(body.length + bytes.length, monotonicNow() - startedAtMs, transfer.isSlow)
    return bytes
  }
  try {
    const bytes = await link.carry(deadline, run, { isLarge, isAlive })
    await releaseStream(connection, stream)
    count(bytes.length)
    return { protocol: stream.protocol, bytes }
  } catch (error) {
    throw failStream(stream, error, deadline.signal)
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
    const frames = createFrames(stream, maxRequestBytes)
    const response = respond(await readFrame(frames, signal))
    // Nobody reads what follows, so a peer that keeps sending is cut off once the buffer is full.
    const cutOff = (): unknown => stream.readStatus === 'paused' && frames.abort()
    stream.addEventListener('message', cutOff)
    cutOff()
    await withSignals([signal], () => frames.write(response, signal).then(() => stream.close()))
  } catch (error) {
    throw failStream(stream, error, signal)
  }
}

async function readFrame(frames: Frames, signal: AbortSignal): Promise<Uint8Array<ArrayBuffer>> {
  const frame = await frames.read(signal)
  if (frame === undefined) {
    throw new ConnectionError('the stream ended before a complete frame arrived')
  }
  return frame as Uint8Array<ArrayBuffer>
}
