import type { GossipSub } from '@libp2p/gossipsub'
import type { Connection, Stream } from '@libp2p/interface'

/** What gossipsub needs of a stream that it reads. */
type Readable = Pick<Stream, typeof Symbol.asyncIterator | 'close' | 'abort'>

/** Internals of gossipsub. */
interface Internals {
  onIncomingStream(stream: Readable, connection: Connection): void
}

/**
 * After an outage or a stall, a peer's messages can arrive together with the reset of their stream. gossipsub (17.2.9) would drop them,
 * whereas the stream's own iterator yields them first. Call this before anything else wraps `onIncomingStream`.
 */
export function readBeforeReset(gossipsub: GossipSub): void {
  const internals = gossipsub as unknown as Internals
  const onIncomingStream = internals.onIncomingStream.bind(internals)
  internals.onIncomingStream = (stream, connection) => {
    const readable: Readable = {
      [Symbol.asyncIterator]: () => stream[Symbol.asyncIterator](),
      close: (options) => stream.close(options),
      abort: (error) => stream.abort(error)
    }
    onIncomingStream(readable, connection)
  }
}
