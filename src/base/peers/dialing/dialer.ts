import type { AbortOptions, Connection, Libp2p } from '@libp2p/interface'
import { CODE_P2P, type Multiaddr } from '@multiformats/multiaddr'
import { ConnectionError, isWakuLightError, type PeerFailure } from '../../../errors.ts'
import { backoffMs, Pauses } from '../../lib/async/backoff.ts'
import { monotonicNow } from '../../lib/async/clock.ts'
import { race, SharedTask } from '../../lib/async/concurrency.ts'
import { withDeadline } from '../../lib/async/deadline.ts'
import { isOffline } from '../../lib/listeners.ts'
import type { Monitor } from '../events/monitor.ts'
import type { Peer } from '../model/peer.ts'
import { createOutageError } from '../outage.ts'
import { hooksOf } from '../transport/connection-hooks.ts'
import type { Admissions } from './admissions.ts'
import { isSocketEvent, markAsNaming, namesNode, noteUnreached } from './unreached.ts'

/** How long a node, or one of its addresses, is tried alone before the next one is tried as well, in milliseconds. */
const HEAD_START_MS = 250

/** Time between the dials of a node that cannot be reached. Calls wait that long for a node that is back. */
const REDIAL = { minBackoffMs: 500, maxBackoffMs: 2_000 }

/** A dial and the first request take about this much longer than the dial alone. */
const WITH_REQUEST = 1.3

/** A dial takes at most about this many round trips. */
const DIAL_ROUND_TRIPS = 5

/** A longer time says more about an outage than about the link, in milliseconds. */
const MAX_USUAL_DIAL_MS = 5_000

/** The progress event with which a light node's transport says that the node has accepted its socket. */
export const SOCKET_OPEN = 'waku-light:socket-open'

/** When a node that could not be reached may be dialed again. */
interface Pause {
  readonly failures: number
  readonly untilMs: number
}

/** Dials service nodes. Runs at most one dial per node, and pauses after a failure. */
export class Dialer {
  readonly #libp2p: Pick<Libp2p, 'dial'>
  readonly #dialTimeoutMs: number
  readonly #dialAny: typeof dialFirst
  readonly #monitor: Monitor | undefined
  readonly #admissions: Admissions | undefined
  readonly #dials = new WeakMap<Peer, SharedTask<Connection>>()
  #pauses = new WeakMap<Peer, Pause>()
  readonly #pausing = new Pauses()
  /** How long a dial should take, judging by the fastest dial and the fastest request. */
  #usualMs: number | undefined

  constructor(
    libp2p: Pick<Libp2p, 'dial'>,
    dialTimeoutMs: number,
    dialAny = dialFirst,
    monitor?: Monitor,
    admissions?: Admissions
  ) {
    this.#admissions = admissions
    this.#monitor = monitor
    this.#dialAny = dialAny
    this.#libp2p = serializeDials(libp2p)
    this.#dialTimeoutMs = dialTimeoutMs
  }

  /**
   * Dials a node, or waits for the dial that is running.
   *
   * @throws what {@link dialFirst} throws, or the signal's own reason
   */
  async dial(peer: Peer, signal: AbortSignal): Promise<Connection> {
    const dial = this.#dials.get(peer) ?? new SharedTask((shared) => this.#open(peer, shared))
    this.#dials.set(peer, dial)
    return await dial.join(signal)
  }

  /** Starts the current dials again, without pauses: the network may have changed. */
  redial(peers: readonly Peer[]): void {
    for (const peer of peers) {
      this.#pauses.delete(peer)
      peer.drops.reset()
      this.#dials.get(peer)?.restart()
    }
  }

  /** Records a time that is no shorter than a round trip. */
  noteRoundTrip(ms: number): void {
    this.#usualMs = Math.min(this.#usualMs ?? MAX_USUAL_DIAL_MS, DIAL_ROUND_TRIPS * ms)
  }

  async #open(peer: Peer, signal: AbortSignal): Promise<Connection> {
    const pause = this.#pauses.get(peer)
    const pauseMs = Math.max(pause?.untilMs ?? 0, peer.drops.pausedUntilMs) - monotonicNow()
    if (pauseMs > 0) {
      await this.#pausing.wait(pauseMs, pause && this.#pausing.waking, signal)
    }
    const startedAtMs = monotonicNow()
    peer.isDialOnTime = () => monotonicNow() < startedAtMs + WITH_REQUEST * (this.#usualMs ?? 0)
    const onProgress = ({ type }: { readonly type: string }): void => {
      peer.reachedAtMs = type === SOCKET_OPEN ? monotonicNow() : peer.reachedAtMs
    }
    const libp2p: Pick<Libp2p, 'dial'> = {
      dial: (address, options) => this.#libp2p.dial(address, { ...options, onProgress })
    }
    try {
      const dialOnce = (): Promise<Connection> =>
        this.#dialAny(libp2p, peer.multiaddrs, this.#dialTimeoutMs, signal).catch(
          async (error: unknown) => {
            if (!signal.aborted) {
              await noteUnreached(peer, error)
            }
            throw error
          }
        )
      const dial = (): Promise<Connection> =>
        this.#admissions?.dial(peer, dialOnce, signal) ?? dialOnce()
      const connection = await (this.#monitor?.watchDial(peer, signal, dial) ?? dial())
      if (peer.refusal !== undefined) {
        connection.abort(peer.refusal) // it was removed meanwhile
        throw peer.refusal
      }
      peer.matches(connection)
      peer.reachedAtMs = monotonicNow()
      peer.dialScore.succeeded()
      peer.dialError = undefined
      for (const service of peer.services.values()) {
        service.silence.note(false)
      }
      const dialMs = monotonicNow() - startedAtMs
      const { headStartMs = 0 } = hooksOf(connection)
      this.noteRoundTrip(Math.min(dialMs, (dialMs + headStartMs) / DIAL_ROUND_TRIPS))
      if (pause !== undefined) {
        // The outage may have been our own, so the other nodes may be back too.
        this.#pauses = new WeakMap()
        this.#pausing.wake()
      }
      return connection
    } catch (error) {
      peer.isDialOnTime = undefined
      if (!signal.aborted && !isOffline()) {
        peer.dialScore.failed()
        peer.dialError = error as Error
      }
      if (!signal.aborted) {
        peer.drops.reset()
        const failures = (this.#pauses.get(peer)?.failures ?? -1) + 1
        this.#pauses.set(peer, { failures, untilMs: monotonicNow() + backoffMs(REDIAL, failures) })
        peer.dialFailedAtMs = monotonicNow()
        peer.isDialPaused = () => monotonicNow() < (this.#pauses.get(peer)?.untilMs ?? 0)
      }
      throw error
    }
  }
}

/**
 * Tries nodes in order until one succeeds, see {@link race}.
 *
 * @param onFailure - called when a node fails
 * @throws a {@link NoUsablePeerError} with the reason of each node, or the signal's own reason
 */
export async function firstOf<T>(
  peers: readonly Peer[],
  run: (peer: Peer, signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
  onFailure?: (failure: PeerFailure) => void
): Promise<T> {
  const failures: PeerFailure[] = []
  const attempts = peers.map((peer) => async (inner: AbortSignal) => {
    try {
      return await run(peer, inner)
    } catch (error) {
      if (!inner.aborted) {
        failures.push(...peer.toFailures(error as Error))
        onFailure?.({ peerId: peer.peerId, error: error as Error })
      }
      throw error
    }
  })
  try {
    return await race(attempts, HEAD_START_MS, signal)
  } catch {
    signal.throwIfAborted()
    throw createOutageError(failures)
  }
}

/**
 * Dials the addresses of a node in order until one answers, see {@link race}.
 *
 * @param timeoutMs - for each address
 * @throws a {@link TimeoutError} if the only address does not answer, {@link ConnectionError} with
 * the reason for each address, or the signal's own reason
 */
export async function dialFirst(
  libp2p: Pick<Libp2p, 'dial'>,
  multiaddrs: readonly Multiaddr[],
  timeoutMs: number,
  signal: AbortSignal
): Promise<Connection> {
  const drop = (late: Connection): void =>
    late.abort(new ConnectionError('already connected to this node at another address'))
  const attempts = multiaddrs.map(
    (address, index) => async (inner: AbortSignal) =>
      await withDeadline('dial', { signal: inner }, timeoutMs, async ({ signal: bounded }) => {
        const connection = await (index === 0
          ? libp2p.dial(address, { signal: bounded })
          : dialFurther(libp2p, address, bounded))
        if (bounded.aborted) {
          drop(connection)
        }
        return connection
      })
  )
  try {
    return await race(attempts, HEAD_START_MS, signal, drop)
  } catch (reason) {
    signal.throwIfAborted()
    const { errors } = reason as AggregateError
    const [only] = errors as [unknown]
    if (errors.length === 1 && isWakuLightError(only)) {
      throw only
    }
    const reasons = errors.map((error, index) =>
      errors.length === 1 || namesNode(error)
        ? describe(error)
        : `${String(multiaddrs[index])}: ${describe(error)}`
    )
    const options = { cause: errors.length === 1 ? only : reason }
    throw errors.every(namesNode)
      ? markAsNaming(new ConnectionError(reasons.join('; '), options))
      : new ConnectionError(`dial failed: ${reasons.join('; ')}`, options)
  }
}

/** Options of a dial whose address lacks the peer id, see {@link dialFurther}. */
export interface FurtherDialOptions extends AbortOptions {
  /** The address with the id. A light node's host checks that during the handshake, and an app's own libp2p ignores it. */
  readonly fullAddress?: Multiaddr
}

/**
 * Dials one more address of a node. libp2p would join the dial that is running for the same peer id, so this leaves the peer id
 * out of the address and compares it afterwards. In libp2p 3.5.2 and older, `force` does not prevent the join.
 */
async function dialFurther(
  libp2p: Pick<Libp2p, 'dial'>,
  address: Multiaddr,
  signal: AbortSignal
): Promise<Connection> {
  const bare = address.decapsulateCode(CODE_P2P)
  const [, peerId] = address.toString().split('/p2p/')
  const options: FurtherDialOptions = { signal, fullAddress: address }
  const connection = await libp2p.dial(bare, options)
  const remoteId = connection.remotePeer.toString()
  if (peerId !== undefined && remoteId !== peerId) {
    const error = new ConnectionError(
      `the node at ${bare.toString()} has a different peer id, ${remoteId}`
    )
    connection.abort(error)
    throw error
  }
  return connection
}

/**
 * Dials an address only when the previous dial of it has ended. libp2p joins dials to one peer, so a new dial would otherwise
 * fail together with one that was just aborted. In libp2p 3.5.2 and older, `force` does not prevent that.
 */
export function serializeDials(libp2p: Pick<Libp2p, 'dial'>): Pick<Libp2p, 'dial'> {
  const dials = new Map<string, Promise<unknown>>()
  return {
    dial: async (address, options) => {
      const key = (address as Multiaddr).toString()
      const previous = dials.get(key)
      const dialing = (async () => {
        await previous?.catch(() => undefined)
        options?.signal?.throwIfAborted()
        return await libp2p.dial(address, options)
      })()
      dials.set(key, dialing)
      try {
        return await dialing
      } finally {
        if (dials.get(key) === dialing) {
          dials.delete(key)
        }
      }
    }
  }
}

/** Describes what a dial rejected with, which need not be an error. */
function describe(reason: unknown): string {
  if (reason instanceof AggregateError) {
    return reason.errors.map(describe).join('; ')
  }
  return reason instanceof Error && reason.message !== '' && !isSocketEvent(reason)
    ? reason.message
    : 'no reason given; the node may be down or at its connection limit'
}
