import { EventEmitter } from 'node:events'
import type { Connection, PeerId } from '@libp2p/interface'
import { linkOf, PING_PROTOCOL } from '../limits/link.ts'
import type { Logger } from '../logger.ts'
import { setImmediate } from '../next-turn.ts'
import { pingsOften } from './frequent-pings.ts'
import type { RelayNode } from './relay-node.ts'
import { canSend, findRelayPeers, leaveConnection, relayStreamsOf } from './relay-streams.ts'
import { CHECK_MS, MIN_SILENT_CHECKS, pingAroundData, Silence } from './silence.ts'

/** A message that was held up for longer is too old for the archive when it arrives. */
const MAX_DELAY_MS = 20_000

/** By then, a peer that wants to relay on a new connection has opened its stream there. */
const SETTLING_MS = 10_000

const REPLACED = 'another connection has replaced this one'

export interface PeerWatchEvents {
  /** No connection to the peer works. */
  silent: [PeerId]
  /** The relay goes on after an interruption, on either side. The archives may differ now. */
  back: [PeerId]
}

/**
 * Pings the relay peers, and tells which have gone silent. A silent connection stays, because TCP delivers all of it after an outage or
 * a stall. Only if another connection works, the relay moves there. Create it before the node starts.
 */
export class PeerWatch extends EventEmitter<PeerWatchEvents> {
  readonly #node: RelayNode
  readonly #logger: Logger
  readonly #silences = new WeakMap<Connection, Silence>()
  readonly #admittedAtMs = new WeakMap<Connection, number>()
  readonly #silentPeers = new Set<string>()

  constructor(node: RelayNode, namedPeers: ReadonlySet<string>, logger: Logger) {
    super()
    this.setMaxListeners(Infinity) // Each named peer has a listener.
    this.#node = node
    this.#logger = logger
    const checkAll = (): void =>
      findRelayPeers(node, namedPeers).forEach(({ remotePeer }) => this.#check(remotePeer))
    let timer: NodeJS.Timeout | undefined
    node.addEventListener('start', () => {
      timer = setInterval(checkAll, CHECK_MS).unref()
    })
    node.addEventListener('stop', () => clearInterval(timer))
    // The peer may have replaced a connection before this node found it silent.
    node.addEventListener('connection:close', ({ detail }) => {
      const silence = this.#silences.get(detail)
      if (silence !== undefined && silence.replacedAfter === undefined) {
        this.#silencesOf(detail.remotePeer).forEach(({ connection }) => this.#identify(connection))
      }
    })
    node.addEventListener('peer:disconnect', ({ detail }) => {
      this.#silentPeers.delete(detail.toString())
    })
  }

  isSilent(peer: PeerId | string): boolean {
    return this.#silentPeers.has(peer.toString())
  }

  /** Whether a request on a connection can expect an answer. */
  isUsable(connection: Connection): boolean {
    return connection.status === 'open' && this.#silences.get(connection)?.isUnexplained !== true
  }

  /** Notes that the peer has answered a request. A handshake proves nothing: logos-delivery turns a second connection away after it. */
  admit(connection: Connection): void {
    this.#admittedAtMs.set(connection, performance.now())
    const peer = connection.remotePeer
    if (this.isSilent(peer)) {
      this.#report(peer, this.#replaceSilent(this.#silencesOf(peer)))
    }
  }

  #check(peer: PeerId): void {
    const all = this.#silencesOf(peer)
    const wasHeldUp = all.every(({ heardAtMs }) => performance.now() - heardAtMs > MAX_DELAY_MS)
    all.forEach((silence) => silence.check())
    // Before anything else, because yamux throws an uncaught error if a connection is aborted right after it has opened a stream.
    this.#closeSpare(all)
    this.#report(peer, this.#replaceSilent(this.#silencesOf(peer)) || wasHeldUp)
    this.#silencesOf(peer).forEach((silence) => this.#ping(silence))
  }

  /** Returns whether the relay has left a connection. */
  #replaceSilent(all: readonly Silence[]): boolean {
    const working = this.#findWorking(all)
    if (working === undefined) {
      return false
    }
    const admittedAtMs = this.#admittedAtMs.get(working) ?? 0
    // If the peer has connected again during the silence, it is not just reading slowly.
    const replaced = all.filter(
      ({ checks, replacedAfter, isUnexplained, heardAtMs }) =>
        checks >= MIN_SILENT_CHECKS &&
        replacedAfter === undefined &&
        (isUnexplained || admittedAtMs > heardAtMs - CHECK_MS)
    )
    for (const silence of replaced) {
      silence.replacedAfter = silence.checks
      leaveConnection(this.#node, silence.connection)
      // Such a peer sends its messages again too, so this connection would only carry duplicates.
      if (pingsOften(silence.connection)) {
        silence.connection.abort(new Error(REPLACED))
      }
    }
    return replaced.length > 0
  }

  /** Closes the connections that have nothing more to deliver, as long as another one works. */
  #closeSpare(all: readonly Silence[]): void {
    for (const { connection, checks, replacedAfter = Infinity } of all) {
      if (this.#findWorking(all.filter((other) => other.connection !== connection)) === undefined) {
        continue
      }
      const ageMs = performance.now() - (this.#admittedAtMs.get(connection) ?? Infinity)
      const isUnused = connection.streams.length === 0 && ageMs > SETTLING_MS
      // TCP doubles the pause between its attempts. So a connection can come back twice as late as a new one, with messages that the
      // peer will not send again.
      if (checks > 2 * (replacedAfter + 1)) {
        connection.abort(new Error(REPLACED))
      } else if (isUnused && connection.direction === 'outbound') {
        connection.close().catch((error: Error) => connection.abort(error))
        return
      }
    }
  }

  #report(peer: PeerId, wasInterrupted = false): void {
    const peerId = peer.toString()
    const all = this.#silencesOf(peer)
    const working = this.#findWorking(all)
    if (working !== undefined && (this.isSilent(peer) || wasInterrupted)) {
      if (this.#silentPeers.delete(peerId)) {
        this.#logger.info({ peerId }, 'a relay peer is responding again')
      }
      this.#identify(working)
      this.emit('back', peer)
    } else if (!this.isSilent(peer) && all.every(({ isUnexplained }) => isUnexplained)) {
      this.#silentPeers.add(peerId)
      this.#logger.warn({ peerId }, 'a relay peer stopped responding')
      this.emit('silent', peer)
    }
  }

  /** The answer makes gossipsub open a stream if it has none, and starts a sync. */
  #identify(connection: Connection): void {
    // In a later turn, because this one may abort that connection too.
    setImmediate(() => {
      this.#node.services.identify.identify(connection).catch(() => {})
    })
  }

  #ping({ connection, checks, isPingLate }: Silence): void {
    for (const stream of relayStreamsOf(connection).filter(canSend)) {
      pingAroundData(stream, connection)
    }
    // On a slow link, the peer's data holds up its pings and its answers to ours, so it would hear nothing from us. Opening a stream
    // needs neither an answer nor room in a flow-control window.
    if (isPingLate && checks === 0) {
      connection
        .newStream(PING_PROTOCOL)
        .then((stream) => stream.abort(new Error('the keep-alive stream was closed')))
        .catch(() => {})
    }
    linkOf(connection).ping(() => {
      if (this.isSilent(connection.remotePeer)) {
        this.#report(connection.remotePeer)
      }
    })
  }

  #findWorking(all: readonly Silence[]): Connection | undefined {
    return all.findLast(
      ({ connection, checks }) => checks === 0 && this.#admittedAtMs.has(connection)
    )?.connection
  }

  #silencesOf(peer: PeerId): Silence[] {
    const open = this.#node.getConnections(peer).filter(({ status }) => status === 'open')
    return open.map((connection) => {
      const silence = this.#silences.get(connection) ?? new Silence(connection)
      this.#silences.set(connection, silence)
      return silence
    })
  }
}
