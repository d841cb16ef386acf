import { type PauseSettings, Pauses } from '../base/lib/async/backoff.ts'
import { monotonicNow, wallNow } from '../base/lib/async/clock.ts'
import { until, withSignals } from '../base/lib/async/deadline.ts'
import type { Libp2pServicePeers } from '../base/peers/libp2p-service-peers.ts'
import type { Service } from '../base/peers/model/peer.ts'
import type { ConnectedPeer } from '../base/peers/service-peers.ts'
import { hasErrorCode, NoUsablePeerError, type PeerFailure } from '../errors.ts'

/** A connection that lasted this long was stable, in milliseconds. Shorter ones count as failures. */
const STABLE_MS = 3_000

/** Options of {@link Reconnector}. */
export interface ReconnectorOptions extends Partial<PauseSettings> {
  readonly peers: Pick<
    Libp2pServicePeers,
    'connect' | 'find' | 'isSettled' | 'services' | 'refusals' | 'onChange'
  >
  /** Called when {@link Reconnector.lastError} or {@link Reconnector.nextRetryAtMs} changes. */
  readonly onChange: () => void
}

/** A call that waits for a node that offers a service. */
interface Request extends PromiseWithResolvers<ConnectedPeer> {
  readonly service: Service
  readonly onFailure: (failure: PeerFailure) => void
}

/** Keeps a service node connected. Pauses between attempts, longer after each failure. */
export class Reconnector {
  /** Why the last attempt failed. */
  lastError: Error | undefined
  /** When the next attempt starts, in milliseconds since the Unix epoch; undefined during an attempt. */
  nextRetryAtMs: number | undefined
  readonly #options: ReconnectorOptions
  readonly #pauses: Pauses
  readonly #requests = new Set<Request>()
  #isConnecting = false

  constructor(options: ReconnectorOptions) {
    this.#options = options
    this.#pauses = new Pauses(options)
  }

  /** Starts a new attempt at once, even if one is running. The next pauses are short again. */
  retryNow(): void {
    this.#pauses.wake()
  }

  /**
   * Waits until a node that offers a service is connected.
   *
   * @param onFailure - called when a node fails
   * @throws a {@link NoUsablePeerError} if none of the nodes can ever be used, or the signal's own
   * reason
   */
  async find(
    service: Service,
    signal: AbortSignal,
    onFailure: (failure: PeerFailure) => void
  ): Promise<ConnectedPeer> {
    const { refusals } = this.#options.peers
    if (refusals !== undefined) {
      throw new NoUsablePeerError(refusals)
    }
    const request = { service, onFailure, ...Promise.withResolvers<ConnectedPeer>() }
    this.#requests.add(request)
    if (!this.#isConnecting) {
      this.retryNow()
    }
    try {
      return await withSignals([signal], () => request.promise)
    } finally {
      this.#requests.delete(request)
    }
  }

  /** Runs until the signal is aborted, then rejects with its reason. */
  async run(signal: AbortSignal): Promise<never> {
    const { peers } = this.#options
    let unstable = 0
    for (let failures = 0; ;) {
      const { waking } = this.#pauses
      try {
        await this.#connect(signal, waking)
        this.#report(undefined, undefined)
        const connectedAtMs = monotonicNow()
        const isNeeded = (): boolean => !peers.isSettled || this.#requests.size > 0
        await withSignals([signal, waking], (either) => until(peers, isNeeded, either))
        if (peers.isSettled) {
          continue
        }
        unstable = monotonicNow() - connectedAtMs < STABLE_MS ? unstable + 1 : 0
        failures = unstable
      } catch (error) {
        signal.throwIfAborted()
        if (waking.aborted) {
          failures = 0
          continue
        }
        this.#report(error as Error, undefined)
        if (hasErrorCode(error, 'ERR_CLUSTER_MISMATCH')) {
          continue // with the next node, as this one is not used again
        }
        failures++
      }
      if (peers.refusals !== undefined) {
        await this.#untilUsable(signal)
        failures = 0
      } else if (await this.#pause(this.#pauses.backoffMs(Math.max(0, failures - 1)), signal)) {
        failures = 0
      }
    }
  }

  /** Connects to any node, and to one for each request. */
  async #connect(signal: AbortSignal, waking: AbortSignal): Promise<void> {
    const { peers } = this.#options
    this.#isConnecting = true
    try {
      await withSignals([signal, waking], async (either) => {
        const found = Array.from(this.#requests, async (request) => {
          const { service, onFailure, resolve } = request
          resolve(await peers.find(service, either, onFailure))
          this.#requests.delete(request)
        })
        await Promise.all([peers.connect(either), ...found])
      })
    } finally {
      this.#isConnecting = false
    }
  }

  /** Waits as long as none of the nodes can be used. */
  async #untilUsable(signal: AbortSignal): Promise<void> {
    const { peers } = this.#options
    if (peers.refusals !== undefined) {
      const error = new NoUsablePeerError(peers.refusals)
      for (const { reject } of this.#requests) {
        reject(error)
      }
    }
    await until(peers, () => peers.refusals === undefined, signal)
  }

  /** Waits. Returns true if it was cut short, by {@link retryNow} or because a call has connected to a node, or lost one. */
  async #pause(ms: number, signal: AbortSignal): Promise<boolean> {
    const { peers } = this.#options
    this.#report(this.lastError, wallNow() + ms)
    const { isSettled } = peers
    const stopListening = peers.onChange(() => {
      const isOffered = Array.from(this.#requests).some(({ service }) =>
        peers.services?.includes(service)
      )
      if (peers.isSettled !== isSettled || isOffered) {
        this.retryNow()
      }
    })
    try {
      return await this.#pauses.wait(ms, this.#pauses.waking, signal)
    } finally {
      stopListening()
      this.#report(this.lastError, undefined)
    }
  }

  #report(error: Error | undefined, nextRetryAtMs: number | undefined): void {
    this.lastError = error
    this.nextRetryAtMs = nextRetryAtMs
    this.#options.onChange()
  }
}
