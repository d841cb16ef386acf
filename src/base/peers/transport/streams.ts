// Opens and ends streams, and converts libp2p's errors to ours.
import type { Connection, Stream } from '@libp2p/interface'
import { ConnectionError, isWakuLightError, UnsupportedError } from '../../../errors.ts'

/** How many answered streams a node may keep open. Beyond that, the oldest is reset. */
export const MAX_LINGERING_STREAMS = 8

/**
 * Opens a stream with the first of the protocols that the node speaks. The caller must limit the number of streams.
 *
 * @throws an {@link UnsupportedError}, {@link ConnectionError}, or the signal's own reason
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
export async function withTypedErrors<T>(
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
    const failure = new ConnectionError('could not open a stream', { cause: error })
    if (/^(Connection|Muxer)ClosedError$/.test(nameOf(error))) {
      connection.abort(failure) // libp2p may go on listing it as open
    }
    throw failure
  }
}

export function createUnsupportedError(
  protocols: readonly string[],
  cause?: unknown
): UnsupportedError {
  return new UnsupportedError(
    `the peer does not support any of these protocols: ${protocols.join(', ')}`,
    { cause }
  )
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

export function discardStream(stream: Stream): void {
  stream.abort(new ConnectionError('the stream was aborted because it is no longer needed'))
}

/** Resets the stream and returns the error to throw. */
export function failStream(stream: Stream, error: unknown, signal: AbortSignal): unknown {
  // A refusal during a request may be that of the muxer, and says nothing about the node's services.
  const typed =
    isWakuLightError(error) && error.code !== 'ERR_UNSUPPORTED'
      ? error
      : new ConnectionError('the stream failed', { cause: error })
  stream.abort(typed)
  return signal.aborted ? signal.reason : typed
}

/** libp2p's errors can only be told apart by name. */
function nameOf(error: unknown): string {
  return error instanceof Error ? error.name : ''
}
