import type {
  Connection,
  MessageStream,
  StreamMessageEvent,
  StreamMuxer,
  StreamMuxerFactory
} from '@libp2p/interface'

/** How a yamux ping starts: version, type, the flag of a request, and stream 0. */
const PING = Buffer.of(0, 2, 0, 1, 0, 0, 0, 0)

/** Most peers ping once when they connect, and next after ten seconds or more. */
const LISTEN_MS = 7_000

const frequent = new WeakSet<StreamMuxer>()

/**
 * Whether the peer pings every few seconds, as our nodes do. Unlike other software, such a peer sends something even while it reads a
 * large message slowly.
 */
export function pingsOften(connection: Connection): boolean {
  return frequent.has((connection as Connection & { muxer: StreamMuxer }).muxer)
}

/** Makes yamux find out {@link pingsOften} in the first seconds of each connection. */
export function noticePings(create: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const factory = create()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (wire) => {
      const muxer = createStreamMuxer(wire)
      listen(wire, () => frequent.add(muxer))
      return muxer
    }
    return factory
  }
}

function listen(wire: MessageStream, onSecondPing: () => void): void {
  const endMs = performance.now() + LISTEN_MS
  let count = 0
  const onMessage = ({ data }: StreamMessageEvent): void => {
    if (performance.now() > endMs) {
      wire.removeEventListener('message', onMessage)
    } else if (Buffer.from(data.subarray()).includes(PING) && ++count === 2) {
      onSecondPing()
    }
  }
  wire.addEventListener('message', onMessage)
}
