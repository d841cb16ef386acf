import type { Connection, StreamMuxer } from '@libp2p/interface'
import { after, type Cancel, monotonicNow } from '../base/lib/async/clock.ts'
import { hooksOf } from '../base/peers/transport/connection-hooks.ts'
import { linkOf } from '../base/peers/transport/link.ts'
import { releaseStream } from '../base/peers/transport/streams.ts'
import { encodeListRequests } from './multistream.ts'

/** Enough lists of protocols to fill a TCP segment of 1,460 bytes: the reference node lists 13 protocols in about 370 bytes. */
const LISTS_PER_SEGMENT = 5

/** A node should have answered a request this long after reading it, in milliseconds. If it has not, the lists do not help. */
const ANSWERED_AFTER_MS = 10

/** How long our operating system may wait before it acknowledges data, in milliseconds. */
const DELAYED_ACK_MS = 40

/**
 * Makes a node that uses Nagle's algorithm, such as the reference node, answer requests in one round trip.
 *
 * Such a node sends a full TCP segment at once, but holds back a shorter one until everything before it was acknowledged. That delays
 * the answer if the node has just sent something else, for example the negotiation of the stream or the end of the previous one. Each
 * such request is therefore followed by requests for the list of protocols, which fill the segment.
 *
 * @param createStream - opens a stream without negotiation
 * @param roundTripMs - how long an acknowledgement takes
 */
export function releaseAnswers(
  connection: Connection,
  createStream: StreamMuxer['createStream'],
  roundTripMs: number
): void {
  let timer: Cancel | undefined
  const fillSegment = async (): Promise<void> => {
    timer = undefined
    const stream = await createStream()
    stream.send(encodeListRequests(LISTS_PER_SEGMENT))
    await stream.close()
    await releaseStream(connection, stream) // nobody needs the lists
  }
  hooksOf(connection).onRequest = (isPreceded) => {
    const silentMs = monotonicNow() - linkOf(connection).heardAtMs
    if (isPreceded || silentMs < roundTripMs + DELAYED_ACK_MS) {
      timer ??= after(ANSWERED_AFTER_MS, () => {
        fillSegment().catch(() => undefined) // the connection broke
      })
    }
  }
}
