import type { Connection } from '@libp2p/interface'
import { ConnectionError, hasErrorCode } from '../../../errors.ts'
import { Deadline, delay, withSignals } from '../../lib/async/deadline.ts'
import { USE_NEW_KEY } from '../../lib/shared-texts.ts'
import type { Cluster } from '../cluster.ts'
import type { Peer } from '../model/peer.ts'
import { hooksOf, OUR_NODE } from '../transport/connection-hooks.ts'
import { linkOf } from '../transport/link.ts'

/** How long a node that usually asks who we are may take to do so, after it has answered us. In milliseconds. */
const ASK_MS = 5_000

const TURNED_AWAY = 'the node closed the connection right after the handshake'
const FULL = `${TURNED_AWAY}; it may have reached its connection limit`
const LOCKED_OUT =
  `${TURNED_AWAY}; it may have reached its connection limit, or may still have another connection from this peer id (for up to 16 minutes after a network ` +
  `switch); to reconnect now, ${USE_NEW_KEY}`

/** The other keys of a light node that the app has given no key. */
export interface KeyChanger {
  /** Called before a node is dialed. */
  onDial(peer: Peer): void
  /**
   * Called when a connection opens. Returns undefined if no other key is left to try after this one. Otherwise requests wait for the
   * node's admission, and for the promise.
   */
  onOpen(peer: Peer, connection: Connection): Promise<unknown> | undefined
  /** Called when a connection ends, unless the node has turned it away. `isHeld`: the node may not have noticed the end. */
  onEnd(peer: Peer, isHeld: boolean, agentVersion: string | undefined): void
  /** Called when a node has turned a dial away. Returns true if another one may get further. */
  onTurnedAway(peer: Peer): boolean
}

/** Dependencies of {@link Admissions}. */
export interface AdmissionsInit {
  readonly cluster: Pick<Cluster, 'responds'>
  readonly keys: KeyChanger | undefined
  /** Called when a connection is no longer in doubt. */
  readonly onAdmitted: () => void
  /** Ends all waits. */
  readonly signal: AbortSignal
}

/** What earlier connections have shown about a node. */
interface History {
  /** True if the node has ever asked who we are. */
  asks?: boolean
  /** True if the node has turned a connection away since it last asked. */
  turnsAway?: boolean
  agentVersion?: string | undefined
  /** The latest connection that was in doubt. */
  doubted?: Connection
}

/** How a connection that was in doubt has turned out. `died`: it has ended, but the node has not refused it. */
type Outcome = 'admitted' | 'turned-away' | 'died'

/**
 * Finds out whether a node admits a connection or turns it away.
 *
 * logos-delivery allows one connection for each peer id, and keeps a dead one for 10 to 16 minutes. It closes a second one right after
 * the handshake. It still executes the requests that were sent ahead, but does not answer them. It asks for a client's identity and
 * cluster only once it has admitted the connection.
 *
 * While another key may help, a connection is in doubt until the node asks, and counts as still being dialed. Any other connection is
 * used at once, since a push that is sent ahead is then the only one that gets out. If it is turned away, its errors say so.
 */
export class Admissions {
  readonly #init: AdmissionsInit
  /** By address, because the app may remove a node and add it again while the node holds a connection. */
  readonly #histories = new Map<string, History>()
  readonly #outcomes = new WeakMap<Connection, Promise<Outcome>>()

  constructor(init: AdmissionsInit) {
    this.#init = init
  }

  /** Follows a new connection to its end. Call it before anything else learns of the connection. */
  watch(peer: Peer, connection: Connection): void {
    const { keys, signal } = this.#init
    const history = this.#historyOf(peer)
    const hooks = hooksOf(connection)
    const link = linkOf(connection)
    const asked = Promise.withResolvers<void>()
    const ended = Promise.withResolvers<Outcome>()
    let hasAsked = false
    hooks.onAsked = () => {
      if (history.turnsAway === true) {
        peer.drops.reset() // The node has not evicted us, if it was holding our connection.
      }
      hasAsked = true
      history.asks = true
      history.turnsAway = false
      asked.resolve()
    }
    const mayBeTurnedAway = (): boolean => {
      // A node that usually asks may let an answer out just before it closes the connection.
      const isAdmitted = hasAsked || (hooks.hasAnswered === true && history.asks !== true)
      const isEarly = hooks.isInDoubt === true || link.ageMs < ASK_MS
      return !isAdmitted && isEarly && (hooks.agentVersion ?? history.agentVersion) !== OUR_NODE
    }
    // The first connection to a node may just have broken, so it gets no blame.
    if (history.asks === true || history.turnsAway === true) {
      hooks.findRefusal = () => {
        const isEndedByNode = connection.status !== 'open' && !peer.refusal && !signal.aborted
        return isEndedByNode && mayBeTurnedAway() ? this.#createRefusal() : undefined
      }
    }
    connection.addEventListener('close', ({ error }) => {
      history.agentVersion = hooks.agentVersion ?? history.agentVersion
      // Until the node has asked, only a timeout tells a dead link from a refusal.
      if (mayBeTurnedAway() && !hasErrorCode(error, 'ERR_TIMEOUT')) {
        history.turnsAway = true
        ended.resolve('turned-away')
      } else {
        keys?.onEnd(peer, !link.hasHeardGoodbye, history.agentVersion)
        ended.resolve('died')
      }
    })
    const prepared = keys?.onOpen(peer, connection)
    if (prepared !== undefined) {
      hooks.isInDoubt = true
      history.doubted = connection
      const admit = async (deadline: Deadline): Promise<Outcome> => {
        const outwaited = this.#outwait(peer, connection, history, deadline.signal)
        await Promise.race([asked.promise, outwaited])
        await prepared
        return 'admitted'
      }
      this.#outcomes.set(connection, this.#decide(peer, connection, admit, ended.promise))
    }
  }

  /**
   * Dials a node until it admits a connection, or no other key is left to try. If the caller gives up, the next call waits for the same
   * connection.
   *
   * @throws a {@link ConnectionError} if the node turns us away, what `dial` throws, or the
   * signal's own reason
   */
  async dial(
    peer: Peer,
    dial: () => Promise<Connection>,
    signal: AbortSignal
  ): Promise<Connection> {
    const { keys } = this.#init
    const history = this.#historyOf(peer)
    keys?.onDial(peer)
    for (;;) {
      const { doubted, agentVersion } = history
      try {
        const connection = doubted?.status === 'open' ? doubted : await dial()
        const outcome = await withSignals([signal], async () => this.#outcomes.get(connection))
        if (hooksOf(connection).isReplaced === true) {
          continue
        }
        if (outcome === 'died') {
          throw new ConnectionError('the connection was lost')
        }
        if (outcome !== 'turned-away' || peer.refusal !== undefined) {
          return connection
        }
      } catch (error) {
        if (signal.aborted || agentVersion === OUR_NODE || !isClosedAfterHandshake(error)) {
          throw error
        }
      }
      history.turnsAway = true
      if (keys?.onTurnedAway(peer) !== true) {
        throw this.#createRefusal()
      }
    }
  }

  #historyOf(peer: Peer): History {
    const history = this.#histories.get(peer.address) ?? {}
    this.#histories.set(peer.address, history)
    return history
  }

  #createRefusal(): Error {
    return new ConnectionError(this.#init.keys === undefined ? LOCKED_OUT : FULL)
  }

  /** Waits until a connection is admitted or has ended. Never rejects. */
  async #decide(
    peer: Peer,
    connection: Connection,
    admit: (deadline: Deadline) => Promise<Outcome>,
    ended: Promise<Outcome>
  ): Promise<Outcome> {
    const deadline = new Deadline([this.#init.signal])
    const outcome = await deadline
      .run(() => Promise.race([ended, admit(deadline)]))
      .catch(() => 'died' as const) // The light node is closed.
    deadline.abort(null)
    if (outcome === 'admitted') {
      hooksOf(connection).isInDoubt = false
      peer.dialError = undefined // The call that has dialed may be over.
      if (!this.#init.signal.aborted) {
        this.#init.onAdmitted()
      }
    }
    return outcome
  }

  /** Resolves once a node that does not ask has shown by its answer that it keeps the connection. */
  async #outwait(
    peer: Peer,
    connection: Connection,
    { asks = false }: History,
    signal: AbortSignal
  ): Promise<void> {
    await delay(0, signal) // The transport has yet to finish its work on the connection.
    const responds = await this.#init.cluster.responds(connection, peer)
    // The answer to a request that was sent ahead may have left just before the node closed the connection.
    if (!responds || (asks && hooksOf(connection).optimisticStreams !== undefined)) {
      await delay(ASK_MS, signal)
    }
  }
}

/** True if a dial has failed because the node closed the connection while the muxer was being agreed on, or just after that. */
function isClosedAfterHandshake(error: unknown): boolean {
  if (error instanceof AggregateError) {
    return error.errors.some(isClosedAfterHandshake)
  }
  if (!(error instanceof Error)) {
    return false
  }
  return error.name === 'MuxerUnavailableError'
    ? !error.message.includes('UnsupportedProtocolError')
    : error.name === 'ConnectionClosedError' || isClosedAfterHandshake(error.cause)
}
