import type { Connection } from '@libp2p/interface'
import { ConnectionError, hasErrorCode } from '../errors.ts'
import { Deadline, delay, withSignals } from '../lib/deadline.ts'
import { Listeners } from '../lib/listeners.ts'
import type { Cluster } from './cluster.ts'
import { hooksOf, OUR_NODE, optimisticStreamsOf } from './connection-hooks.ts'
import { linkOf } from './link.ts'
import type { Peer } from './peer.ts'

/** How long a node that usually asks who we are may take to do so, after it has answered us. In milliseconds. */
const ASK_MS = 5_000

const TURNED_AWAY = 'the node closes the connection right after the handshake'
const FULL = `${TURNED_AWAY}; it may be full`
const LOCKED_OUT =
  `${TURNED_AWAY}; it may be full, or still hold another connection of this peer id, which can last 16 minutes after a change of ` +
  'network. To get back at once, use a new key: leave out privateKey, or start your own libp2p with another one'

/** The other keys of a light node that the app has given no key. */
export interface KeyChanger {
  /** Called when a connection opens that is in doubt. Requests wait for the result, if the node admits the connection. */
  onOpen(peer: Peer, connection: Connection): Promise<void> | undefined
  /** Called when a connection ends, unless the node has turned it away. `isHeld`: the node may not have noticed the end. */
  onEnd(peer: Peer, isHeld: boolean, agentVersion: string | undefined): void
  /** Called when a node has turned a connection away. Returns true if another dial may get further. */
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
  /** True if the node may turn the next connection away. */
  isInDoubt?: boolean
  /** True if the node has ever asked who we are. */
  asks?: boolean
  agentVersion?: string | undefined
  /** The latest connection that was in doubt. */
  doubted?: Connection
  /** True once every key has been turned away, until the node admits a connection. */
  isOutOfKeys?: boolean
}

/** How a connection that was in doubt has turned out. `died`: it has ended, but the node has not refused it. */
type Outcome = 'admitted' | 'turned-away' | 'died'

/**
 * Finds out whether a node admits a connection, before any request is sent on it.
 *
 * logos-delivery allows one connection for each peer id, and keeps a dead one for 10 to 16 minutes. It closes a second one right after
 * the handshake. It still executes the requests that were sent ahead, but does not answer them. It asks for a client's identity and
 * cluster only once it has admitted the connection.
 *
 * So a connection is in doubt until the node asks, and counts as still being dialed. There is no doubt about the first connection, about
 * one that follows the node's goodbye, or at our own node, which takes several connections of a peer id.
 *
 * Pushes wait only while another key may help. After that, sending ahead is the only way to get a message out.
 */
export class Admissions {
  readonly #init: AdmissionsInit
  /** By address, because the app may remove a node and add it again while the node holds a connection. */
  readonly #histories = new Map<string, History>()
  readonly #outcomes = new WeakMap<Connection, Promise<Outcome>>()
  readonly #dialed = new Listeners<void>()

  constructor(init: AdmissionsInit) {
    this.#init = init
  }

  /** Follows a new connection to its end. Call it before anything else learns of the connection. */
  watch(peer: Peer, connection: Connection): void {
    const history = this.#historyOf(peer)
    const hooks = hooksOf(connection)
    const asked = Promise.withResolvers<void>()
    const ended = Promise.withResolvers<Outcome>()
    let hasAsked = false
    hooks.onAsked = () => {
      hasAsked = true
      history.asks = true
      asked.resolve()
    }
    connection.addEventListener('close', ({ error }) => {
      // Until the node has asked, only a timeout tells a dead link from a refusal.
      const isTurnedAway = !hasAsked && !hasErrorCode(error, 'ERR_TIMEOUT')
      const isHeld = !linkOf(connection).hasHeardGoodbye
      history.agentVersion = hooks.agentVersion ?? history.agentVersion
      history.isInDoubt = history.agentVersion !== OUR_NODE && (isTurnedAway || isHeld)
      if (!isTurnedAway) {
        this.#init.keys?.onEnd(peer, isHeld, history.agentVersion)
      }
      ended.resolve(isTurnedAway ? 'turned-away' : 'died')
    })
    if (history.isInDoubt === true) {
      hooks.isInDoubt = true
      history.doubted = connection
      const sentAhead = this.#init.keys?.onOpen(peer, connection)
      const admit = async ({ signal }: Deadline): Promise<Outcome> => {
        await Promise.race([asked.promise, this.#outwait(peer, connection, history, signal)])
        await sentAhead
        return 'admitted'
      }
      this.#outcomes.set(connection, this.#decide(peer, connection, admit, ended.promise))
    }
  }

  /**
   * Dials a node until it admits a connection, or no other key is left to try. If the caller gives up, the next call waits for the same
   * connection.
   *
   * @throws {@link ConnectionError} if the node turns us away, what `dial` throws, or the signal's own reason
   */
  async dial(
    peer: Peer,
    dial: () => Promise<Connection>,
    signal: AbortSignal
  ): Promise<Connection> {
    const { keys } = this.#init
    const history = this.#historyOf(peer)
    do {
      const { doubted, agentVersion } = history
      try {
        const connection = doubted?.status === 'open' ? doubted : await dial()
        this.#dialed.emit()
        const outcome = await withSignals([signal], async () => this.#outcomes.get(connection))
        if (outcome === 'died') {
          throw new ConnectionError('the connection has ended')
        }
        if (outcome !== 'turned-away' || peer.refusal !== undefined) {
          return connection
        }
      } catch (error) {
        if (signal.aborted || agentVersion === OUR_NODE || !isClosedAfterHandshake(error)) {
          throw error
        }
      }
      peer.drops.reset() // The node has not evicted us, if it still holds our connection.
    } while (keys?.onTurnedAway(peer) === true)
    history.isOutOfKeys = true
    throw new ConnectionError(keys === undefined ? LOCKED_OUT : FULL)
  }

  /**
   * Returns a connection in doubt on which a push may be sent ahead, if one opens while `connecting` is pending.
   *
   * @throws what `connecting` rejects with
   */
  async findLastResort(peer: Peer, connecting: Promise<unknown>): Promise<Connection | undefined> {
    const history = this.#historyOf(peer)
    const found = Promise.withResolvers<Connection>()
    const look = (): void => {
      const { doubted, isOutOfKeys } = history
      const mayHelp = this.#init.keys !== undefined && isOutOfKeys !== true
      if (!mayHelp && doubted !== undefined && takesRequestsAhead(doubted)) {
        found.resolve(doubted)
      }
    }
    const stopLooking = this.#dialed.add(look)
    look()
    return await Promise.race([connecting.then(() => undefined), found.promise]).finally(
      stopLooking
    )
  }

  #historyOf(peer: Peer): History {
    const history = this.#histories.get(peer.address) ?? {}
    this.#histories.set(peer.address, history)
    return history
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
      .catch(() => 'admitted' as const) // After `close()`, an app's own libp2p goes on using the connection.
    deadline.abort(null)
    if (outcome === 'admitted') {
      hooksOf(connection).isInDoubt = false
      this.#historyOf(peer).isOutOfKeys = false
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

/** True if a connection is still in doubt, and a request can leave on it before the node has said anything. */
function takesRequestsAhead(connection: Connection): boolean {
  const isWaiting = connection.status === 'open' && hooksOf(connection).isInDoubt === true
  return isWaiting && optimisticStreamsOf(connection) !== undefined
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
