import { hasErrorCode, NoUsablePeerError, type PeerFailure } from '../errors.ts'
import { backoffMs } from '../lib/backoff.ts'
import { hedge } from '../lib/concurrency.ts'
import { withDeadline, withSignals } from '../lib/deadline.ts'
import { report } from '../lib/listeners.ts'
import type { WakuMessage } from '../message/message.ts'
import type { NetworkConfig } from '../message/topics.ts'
import { hasId, type ServicePeer } from '../peers/service-peers.ts'
import { askNode, isPermanent, toStatus, toUnsent } from './attempt.ts'
import { toDeprecatedProgress } from './deprecated.ts'
import { findInStore } from './look-up.ts'
import type { LightPushComponents, PushOptions, PushSettings } from './options.ts'
import { type EncodedMessage, encodeMessage } from './prepare.ts'
import type { PushAttempt, PushOutcome, PushResult } from './result.ts'

/** How often a message must be missing in the store before it counts as not stored. */
const MAX_LOOKUPS = 4

/** One call of {@link LightPushClient.push}. */
export class Push {
  readonly #components: LightPushComponents
  readonly #settings: PushSettings
  readonly #options: PushOptions
  readonly #protocols: readonly string[]
  readonly #timeoutMs: number
  readonly #startedAtMs: number
  /** Aborted when the push ends. */
  readonly #ended = new AbortController()
  /** Aborted when a node has published the message. */
  readonly #published = new AbortController()
  /** Nodes that failed before there was a message to send. */
  readonly #failures: PushAttempt[] = []
  /** Attempts that have ended. */
  readonly #attempts: PushAttempt[] = []
  /** Attempts that were refused for a proof that has been replaced. */
  readonly #outdated = new Set<PushAttempt>()
  /** Attempts that have not ended, by the node that is asked. */
  readonly #running = new Map<ServicePeer, Promise<PushAttempt>>()
  #mayAskSecond = true
  #attemptsLeft: number
  #message: EncodedMessage | undefined
  /** The message with a new proof, once the first one was refused. */
  #renewed: Promise<EncodedMessage> | undefined
  #isStored: boolean | undefined

  constructor(components: LightPushComponents, settings: PushSettings, options: PushOptions) {
    this.#components = components
    this.#settings = settings
    this.#options = options
    this.#protocols = settings.protocols.map(({ protocol }) => protocol)
    this.#timeoutMs = options.timeoutMs ?? settings.timeoutMs
    this.#startedAtMs = settings.now()
    this.#attemptsLeft =
      options.retry === false
        ? (options.redundancy ?? 1)
        : (options.maxAttempts ?? settings.maxAttempts)
  }

  /** See {@link LightPushClient.push}. */
  async run(draft: WakuMessage): Promise<PushResult> {
    let error: unknown
    try {
      await withDeadline('push', this.#options, this.#timeoutMs, async (signal) => {
        signal.addEventListener('abort', () => this.#ended.abort(signal.reason))
        await this.#run(draft)
      })
    } catch (reason) {
      this.#ended.abort(reason)
      await Promise.all(this.#running.values())
      const isSent = this.#attempts.some((attempt) => attempt.reason !== 'not-sent')
      const isOutcome =
        hasErrorCode(reason, 'ERR_TIMEOUT', 'ERR_NO_USABLE_PEER') && !this.#options.signal?.aborted
      if (!isSent && !isOutcome) {
        throw reason
      }
      error = reason
      this.#addFailures(this.#failuresOf(reason))
    }
    return this.#toResult(error)
  }

  async #run(draft: WakuMessage): Promise<void> {
    const { confirm, onProgress, redundancy = 1 } = this.#options
    const network = await this.#learnNetwork()
    const message = await encodeMessage(draft, network, this.#options, this.#settings)
    this.#ended.signal.throwIfAborted()
    this.#message = message
    report(onProgress, { type: 'light-push:prepared', detail: message.info })
    report(onProgress, toDeprecatedProgress(message.info))
    const peers = this.#components.servicePeers.candidates(this.#protocols)
    if (peers.length === 0) {
      throw new NoUsablePeerError([])
    }
    const count = Math.min(peers.length, Math.ceil(redundancy))
    await Promise.all(Array.from({ length: count }, () => this.#askNodes(message)))
    await Promise.all(this.#running.values())
    if (confirm === 'stored' && toStatus(this.#attempts) !== 'failed') {
      await this.#confirm(message)
    }
  }

  /** Returns the network in use. Retries after a pause if the network is still unknown and no node can be reached. */
  async #learnNetwork(): Promise<NetworkConfig> {
    for (let pauses = 0; ; pauses++) {
      try {
        return await this.#components.servicePeers.network(this.#ended.signal)
      } catch (error) {
        const pauseMs = backoffMs(this.#settings, pauses)
        const canHelp =
          hasErrorCode(error, 'ERR_NO_USABLE_PEER') &&
          error.failures.some((failure) => !isPermanent(failure.error)) &&
          pauses + 1 < this.#attemptsLeft
        if (!canHelp || !this.#hasTimeFor(pauseMs)) {
          throw error
        }
        this.#addFailures(error.failures)
        await this.#pause(pauseMs)
      }
    }
  }

  /** Asks one node after the other until one accepts the message or nothing is left to try. */
  async #askNodes(first: EncodedMessage): Promise<void> {
    const published = this.#published.signal
    let hasPaused = false
    for (let pauses = 0; ; ) {
      await this.#components.servicePeers.waitForConnection?.(this.#ended.signal)
      if (this.#outdated.size > 0) {
        this.#renewed ??= first.renewProof()
      }
      const message = (await this.#renewed) ?? first
      this.#ended.signal.throwIfAborted()
      const peer = this.#nextPeer()
      if (peer === undefined) {
        return
      }
      const attempts = this.#attemptsAt(peer)
      const { retryAfterMs = 0 } = peer
      if (!hasPaused && (attempts.length > 0 || retryAfterMs > 0)) {
        const waitMs = Math.min(retryAfterMs, this.#settings.maxBackoffMs)
        const pauseMs = waitMs + backoffMs(this.#settings, pauses++)
        if (published.aborted || !this.#hasTimeFor(pauseMs)) {
          return
        }
        await this.#pause(pauseMs)
        if (published.aborted || (attempts.some(isUnknown) && (await this.#lookUp(message)))) {
          return
        }
        hasPaused = true
        continue // another node may be the best one now
      }
      hasPaused = false
      const isPublished = await hedge(
        (signal) => this.#ask(peer, message, signal),
        this.#mayAskSecond ? (signal) => this.#askSecond(message, signal) : undefined,
        { signal: this.#ended.signal }
      )
      // after a success elsewhere, "unknown" often means that the node has the message already
      if (isPublished || (published.aborted && this.#attemptsAt(peer).some(isUnknown))) {
        return
      }
    }
  }

  /** Returns the best node that may still accept the message: an untried one, then one that cannot have it already. */
  #nextPeer(): ServicePeer | undefined {
    if (this.#attemptsLeft <= 0) {
      return undefined
    }
    const running = Array.from(this.#running.keys(), ({ peerId }) => peerId)
    const peers = this.#components.servicePeers.candidates(this.#protocols).filter((peer) => {
      const attempts = this.#attemptsAt(peer)
      return (
        !running.includes(peer.peerId) &&
        attempts.every(({ retryHelps }) => retryHelps) &&
        attempts.filter(isUnknown).length < 2
      )
    })
    return (
      peers.find((peer) => this.#attemptsAt(peer).length === 0 && !peer.retryAfterMs) ??
      peers.find((peer) => !this.#attemptsAt(peer).some(isUnknown)) ??
      peers[0]
    )
  }

  #attemptsAt(peer: ServicePeer): readonly PushAttempt[] {
    return this.#attempts.filter(
      (attempt) => hasId(peer, attempt.peerId) && !this.#outdated.has(attempt)
    )
  }

  /**
   * Asks a node to publish the message.
   *
   * @returns true if the node published the message, otherwise undefined
   * @throws {@link ClosedError}
   */
  async #ask(
    peer: ServicePeer,
    message: EncodedMessage,
    signal: AbortSignal
  ): Promise<true | undefined> {
    const { onProgress, proof } = this.#options
    this.#attemptsLeft--
    report(onProgress, { type: 'light-push:attempt', detail: { peerId: peer.peerId } })
    const asking = askNode(peer, message, {
      servicePeers: this.#components.servicePeers,
      settings: this.#settings,
      signal,
      mayBeKnown: () => toStatus(this.#attempts) !== 'failed'
    }).then((ended) => {
      this.#running.delete(peer)
      this.#attempts.push(ended)
      report(onProgress, { type: 'light-push:attempted', detail: ended })
      return ended
    })
    this.#running.set(peer, asking)
    const attempt = await asking
    if (hasErrorCode(attempt.error, 'ERR_CLOSED')) {
      throw attempt.error
    }
    if (message === this.#message && proof !== undefined && isProofRefused(attempt)) {
      this.#outdated.add(attempt)
    }
    if (attempt.status !== 'published') {
      return undefined
    }
    this.#published.abort()
    return true
  }

  /** Asks a second node while the first is silent. Later attempts of this push are not hedged. */
  async #askSecond(message: EncodedMessage, signal: AbortSignal): Promise<true | undefined> {
    this.#mayAskSecond = false
    const peer = this.#nextPeer()
    return peer && !peer.retryAfterMs ? await this.#ask(peer, message, signal) : undefined
  }

  #hasTimeFor(ms: number): boolean {
    return this.#settings.now() + ms < this.#startedAtMs + this.#timeoutMs
  }

  /** Waits, at most until a node has published the message. */
  async #pause(pauseMs: number): Promise<void> {
    const ended = this.#ended.signal
    report(this.#options.onProgress, { type: 'light-push:pause', detail: { pauseMs } })
    try {
      await withSignals([ended, this.#published.signal], (signal) =>
        this.#settings.sleep(pauseMs, signal)
      )
    } catch {
      ended.throwIfAborted()
    }
  }

  /** Looks the message up several times, with growing pauses, until the store has it. */
  async #confirm(message: EncodedMessage): Promise<void> {
    let absences = 0
    for (let count = 0; count < MAX_LOOKUPS && this.#isStored !== true; count++) {
      await this.#settings.sleep(backoffMs(this.#settings, count), this.#ended.signal)
      absences += (await this.#lookUp(message)) === false ? 1 : 0
    }
    if (absences === MAX_LOOKUPS) {
      this.#isStored = false
    }
  }

  /** Returns whether a store node has the message, or undefined if no node answers or no confirmation was requested. */
  async #lookUp(message: EncodedMessage): Promise<boolean | undefined> {
    const { store } = this.#components
    if (store === undefined || this.#options.confirm !== 'stored') {
      return undefined
    }
    const { signal } = this.#ended
    try {
      const found = await findInStore(store, message.contentTopic, [message.info], {
        pushedTo: this.#attempts.flatMap(({ status, peerId }) =>
          status === 'failed' ? [] : peerId
        ),
        timeoutMs: this.#settings.attemptTimeoutMs,
        signal
      })
      if (found) {
        this.#isStored = true
      }
      return found && true
    } catch (error) {
      signal.throwIfAborted()
      if (hasErrorCode(error, 'ERR_CLOSED')) {
        throw error
      }
      return undefined
    }
  }

  /** Returns the nodes that were not asked because of an error that ended the push. */
  #failuresOf(error: unknown): readonly PeerFailure[] {
    if (hasErrorCode(error, 'ERR_NO_USABLE_PEER')) {
      return error.failures
    }
    // Without a message, the network was not known; or the app's `proof` took too long, which no node is to blame for.
    return this.#message === undefined && this.#options.proof === undefined
      ? this.#components.servicePeers
          .candidates()
          .map(({ peerId }) => ({ peerId, error: error as Error }))
      : []
  }

  #addFailures(failures: readonly PeerFailure[]): void {
    this.#failures.push(...failures.map((failure) => toUnsent(failure, this.#startedAtMs)))
  }

  #toResult(error: unknown): PushResult {
    const status = this.#isStored === true ? 'published' : toStatus(this.#attempts)
    const counts = this.#attempts.flatMap(({ relayPeerCount }) => relayPeerCount ?? [])
    const isLookedUp = this.#options.confirm === 'stored' && status !== 'failed'
    return {
      status,
      ...this.#message?.info,
      ...(counts.length > 0 && { relayPeerCount: Math.max(...counts) }),
      ...(isLookedUp && { stored: this.#isStored ?? 'unknown' }),
      attempts: [...this.#failures, ...this.#attempts],
      ...(error !== undefined && { error })
    }
  }
}

function isUnknown({ status }: PushOutcome): boolean {
  return status === 'unknown'
}

/** Checks the description too, because light push 2 has no status codes. */
function isProofRefused({ reason, statusCode, statusDesc = '' }: PushOutcome): boolean {
  return reason === 'refused' && (statusCode === 420 || /\brln\b/i.test(statusDesc))
}
