import { hasErrorCode, type PeerFailure, TimeoutError } from '../errors.ts'
import { backoffMs } from '../lib/backoff.ts'
import { withSignals } from '../lib/deadline.ts'
import { report } from '../lib/listeners.ts'
import type { WakuMessage } from '../message/message.ts'
import type { NetworkConfig } from '../message/topics.ts'
import { type Turn, takePlace } from '../peers/pace.ts'
import type { ManagedServicePeers, ServicePeer, ServicePeers } from '../peers/service-peers.ts'
import { isPermanent, type Slot, toUnsent } from './attempt.ts'
import type { AttemptLog } from './attempt-log.ts'
import type { PushOptions, PushSettings } from './options.ts'
import { type EncodedMessage, encodeMessage } from './prepare.ts'
import { prepareProver, toWaitUntilMs } from './proof.ts'
import type { PushAttempt } from './result.ts'

/** A prover without `prepare` gets several messages at a time if it is faster than this, in milliseconds. */
const QUICK_PROOF_MS = 1_000

/** The push that waits. */
export interface TurnsInit {
  readonly servicePeers: ServicePeers & Partial<ManagedServicePeers>
  readonly settings: PushSettings
  readonly options: PushOptions
  readonly log: AttemptLog
  readonly draft: WakuMessage
  /** The time limit of the push, in milliseconds. */
  readonly timeoutMs: number
  /** Aborted when the push ends. */
  readonly signal: AbortSignal
  /** Aborted when a node has published the message, which ends all pauses. */
  readonly published: AbortSignal
}

/** Everything that one push waits for: a connection, the prover, a turn at a node, the end of a pause. */
export class Turns {
  /** Nodes that failed before there was a message to send. */
  readonly failures: PushAttempt[] = []
  readonly protocols: readonly string[]
  /** From when the time limit counts, in milliseconds since the Unix epoch. */
  sinceMs: number
  readonly #init: TurnsInit
  readonly #place = takePlace()
  readonly #startedAtMs: number
  /** Turns that are held, to give back if the push ends before it uses them. */
  readonly #held: Turn[] = []
  #isLearningNetwork = false

  constructor(init: TurnsInit) {
    this.#init = init
    this.protocols = init.settings.protocols.map(({ protocol }) => protocol)
    this.#startedAtMs = init.settings.now()
    this.sinceMs = this.#startedAtMs
  }

  /** The nodes, best first. */
  get candidates(): readonly ServicePeer[] {
    const { servicePeers, settings } = this.#init
    return settings.queue.select(servicePeers.candidates(this.protocols))
  }

  /** Sets timestamp and proof as late as possible: when the prover is ready, and a node can take the message. */
  async prepare(): Promise<{ readonly message: EncodedMessage; readonly slot: Slot | undefined }> {
    const { settings, options, draft, signal } = this.#init
    const { proof, outbox } = options
    const { queue, minBackoffMs } = settings
    const { now } = outbox ?? settings
    const ticket = { place: this.#place }
    for (;;) {
      let pauseMs: number
      try {
        this.#held.push(await queue.choosing.enter(ticket, signal))
        const network = await this.#connect()
        const isProving = proof !== undefined && (outbox === undefined || proof.prepare)
        if (isProving) {
          this.#held.push(await queue.proving.enter(ticket, signal))
          if (!proof.prepare && (queue.proofsMs[0] ?? Infinity) < QUICK_PROOF_MS) {
            this.#held.pop()?.cancel()
          }
          await prepareProver(proof, signal, now())
        }
        const slot = await this.#takeFirst()
        const encode = (): Promise<EncodedMessage> =>
          encodeMessage(draft, network, options, settings, signal)
        const message = await (isProving ? this.#prove(encode) : encode())
        this.release(slot?.turn)
        return { message, slot }
      } catch (error) {
        this.release()
        this.#init.log.waiting.clear()
        pauseMs = Math.max(minBackoffMs, (toWaitUntilMs(error) ?? Infinity) - now())
        if (outbox || !this.hasTimeFor(pauseMs)) {
          throw error
        }
      }
      await this.pause(pauseMs)
    }
  }

  /**
   * Waits for a turn at a node, which stays among the log's `waiting` ones until it is asked.
   *
   * @returns undefined if another node may be the better choice now
   */
  async take(peer: ServicePeer, signal = this.#init.signal): Promise<Slot | undefined> {
    const { settings, options, log, draft, published } = this.#init
    const pace = settings.queue.paceOf(peer)
    const refused = new AbortController()
    const ticket = {
      place: this.#place,
      bytes: () => draft.payload.length,
      onRefusal: () => this.candidates.length > 1 && refused.abort()
    }
    log.waiting.add(peer)
    try {
      if (peer.pace === undefined && peer.retryAfterMs && !pace.isLimited) {
        await this.pause(this.waitMs(peer)) // The app's own service peers know of a limit.
      }
      const pauseMs = pace.retryAfterMs
      if (pauseMs > 0) {
        report(options.onProgress, { type: 'light-push:pause', detail: { pauseMs } })
      }
      const ends = [signal, refused.signal, pauseMs > 0 ? published : undefined]
      const turn = await pace.enter(ticket, ...ends)
      this.#held.push(turn)
      return { peer, turn }
    } catch (error) {
      log.waiting.delete(peer)
      signal.throwIfAborted()
      if (hasErrorCode(error, 'ERR_CLOSED')) {
        throw error
      }
      if (!refused.signal.aborted && error !== published.reason) {
        log.ended.push(toUnsent({ peerId: peer.peerId, error: error as Error }, settings.now()))
      }
      return undefined
    }
  }

  /** Gives back all turns except one. */
  release(kept?: Turn): void {
    for (const turn of this.#held.splice(0)) {
      if (turn === kept) {
        this.#held.push(turn)
      } else {
        turn.cancel()
      }
    }
  }

  /** How long a node must be left alone because of its rate limit, in milliseconds. */
  waitMs(peer: ServicePeer): number {
    const { queue, maxBackoffMs } = this.#init.settings
    return Math.max(queue.paceOf(peer).retryAfterMs, Math.min(peer.retryAfterMs ?? 0, maxBackoffMs))
  }

  hasTimeFor(ms: number): boolean {
    return this.#init.settings.now() + ms < this.sinceMs + this.#init.timeoutMs
  }

  /** Waits, at most until a node has published the message. */
  async pause(pauseMs: number): Promise<void> {
    const { settings, options, signal, published } = this.#init
    report(options.onProgress, { type: 'light-push:pause', detail: { pauseMs } })
    try {
      await withSignals([signal, published], (either) => settings.sleep(pauseMs, either))
    } catch {
      signal.throwIfAborted()
    }
  }

  /** Records the nodes that were not asked because of an error that ended the push. */
  addFailuresOf(error: unknown): void {
    if (hasErrorCode(error, 'ERR_NO_USABLE_PEER')) {
      this.#addFailures(error.failures)
    } else if (this.#isLearningNetwork) {
      const peers = this.#init.servicePeers.candidates()
      this.#addFailures(peers.map(({ peerId }) => ({ peerId, error: error as Error })))
    }
  }

  /** Waits for a turn at the best node. Returns undefined if there is none. */
  async #takeFirst(): Promise<Slot | undefined> {
    const { log } = this.#init
    for (;;) {
      const peer = log.ended.length === 0 ? log.next(this.candidates) : undefined
      const slot = peer && (await this.take(peer))
      if (peer === undefined || slot !== undefined) {
        return slot
      }
    }
  }

  /** Makes no proof if those that this push has waited for took longer than the time that is left. The first may include a warm-up. */
  async #prove(encode: () => Promise<EncodedMessage>): Promise<EncodedMessage> {
    const { settings, timeoutMs } = this.#init
    const { queue, now } = settings
    const [last = 0, before = 0] = queue.proofsMs
    if (queue.provedAtMs > this.#startedAtMs && !this.hasTimeFor(1.5 * Math.min(last, before))) {
      const message = 'the push has no time left for a proof'
      throw Object.assign(new TimeoutError('push', timeoutMs), { message })
    }
    const startedAtMs = now()
    const message = await encode()
    queue.provedAtMs = now()
    queue.proofsMs = [queue.provedAtMs - startedAtMs, ...queue.proofsMs.slice(0, 1)]
    queue.moved()
    return message
  }

  /** Waits for a node, and returns the network in use. Retries after a pause if no node can be reached. */
  async #connect(): Promise<NetworkConfig> {
    const { servicePeers: peers, settings, options, log, signal } = this.#init
    for (let pauses = 0; ; pauses++) {
      try {
        this.#isLearningNetwork = true
        const network = await peers.network(signal)
        this.#isLearningNetwork = false
        await peers.waitForConnection?.(signal, this.protocols)
        if (options.proof !== undefined && peers.isConnected === false) {
          await peers.connect?.(signal) // Each proof uses up quota, sent or not.
        }
        return network
      } catch (error) {
        const pauseMs = backoffMs(settings, pauses)
        const canHelp =
          hasErrorCode(error, 'ERR_NO_USABLE_PEER') &&
          error.failures.some((failure) => !isPermanent(failure.error)) &&
          pauses + 1 < log.left
        if (!canHelp || !this.hasTimeFor(pauseMs)) {
          throw error
        }
        this.#addFailures(error.failures)
        await this.pause(pauseMs)
      }
    }
  }

  #addFailures(failures: readonly PeerFailure[]): void {
    this.failures.push(...failures.map((failure) => toUnsent(failure, this.#startedAtMs)))
  }
}
