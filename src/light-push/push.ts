import { hasErrorCode, NoUsablePeerError, type PeerFailure } from '../errors.ts'
import { backoffMs } from '../lib/backoff.ts'
import { definedOnly } from '../lib/checks.ts'
import { hedge } from '../lib/concurrency.ts'
import { withDeadline, withSignals } from '../lib/deadline.ts'
import { report } from '../lib/listeners.ts'
import type { WakuMessage } from '../message/message.ts'
import type { NetworkConfig } from '../message/topics.ts'
import type { ManagedServicePeers, ServicePeer, ServicePeers } from '../peers/service-peers.ts'
import { askNode, isPermanent, toStatus, toUnsent } from './attempt.ts'
import { AttemptLog, isRateLimited, isUnknown } from './attempt-log.ts'
import { toDeprecatedProgress } from './deprecated.ts'
import { findInStore } from './look-up.ts'
import type { LightPushComponents, PushOptions, PushSettings } from './options.ts'
import { type EncodedMessage, encodeMessage } from './prepare.ts'
import { isProofRefused, prepareProver, toProofHint, toWaitUntilMs } from './proof.ts'
import type { PushAttempt, PushResult } from './result.ts'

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
  readonly #log: AttemptLog
  #mayAskSecond = true
  #isLearningNetwork = false
  #tooOld: Error | undefined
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
    this.#log = new AttemptLog(options, settings)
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
      this.#settings.pacer.leave(this)
      await Promise.all(this.#log.running.values())
      const isSent = this.#log.ended.some((attempt) => attempt.reason !== 'not-sent')
      const isOutcome =
        (hasErrorCode(reason, 'ERR_TIMEOUT', 'ERR_NO_USABLE_PEER') ||
          toWaitUntilMs(reason) !== undefined) &&
        !this.#options.signal?.aborted
      if (!isSent && !isOutcome) {
        throw reason
      }
      error = reason
      this.#addFailures(this.#failuresOf(reason))
    }
    return this.#toResult(error ?? this.#tooOld)
  }

  async #run(draft: WakuMessage): Promise<void> {
    const { confirm, onProgress, redundancy = 1 } = this.#options
    const message = await this.#prepare(draft)
    this.#ended.signal.throwIfAborted()
    this.#message = message
    report(onProgress, { type: 'light-push:prepared', detail: message.info })
    report(onProgress, toDeprecatedProgress(message.info))
    const peers = this.#candidates()
    if (peers.length === 0) {
      throw new NoUsablePeerError([])
    }
    const count = Math.min(peers.length, Math.ceil(redundancy))
    await Promise.all(
      Array.from({ length: count }, (_, index) => this.#askNodes(message, index === 0))
    )
    await Promise.all(this.#log.running.values())
    this.#settings.pacer.leave(this)
    if (confirm === 'stored' && toStatus(this.#log.ended) !== 'failed') {
      await this.#confirm(message)
    }
  }

  /** Sets timestamp and proof as late as possible: when a node can take the message, and the prover is ready. */
  async #prepare(draft: WakuMessage): Promise<EncodedMessage> {
    const { proof, outbox } = this.#options
    const { pacer, proving, minBackoffMs, maxBackoffMs } = this.#settings
    const { now } = outbox ?? this.#settings
    const { signal } = this.#ended
    for (;;) {
      await pacer.wait(this, signal)
      const network = await this.#connect()
      const busyMs = pacer.pauseMs(this.#candidates()[0], maxBackoffMs)
      if (busyMs > 0) {
        await this.#pause(busyMs)
        await pacer.wait(this, signal)
      }
      const encode = (): Promise<EncodedMessage> =>
        encodeMessage(draft, network, this.#options, this.#settings, signal)
      try {
        return await (proof?.prepare
          ? proving.run(() => prepareProver(proof, signal, now()).then(encode), signal)
          : encode())
      } catch (error) {
        const pauseMs = Math.max(minBackoffMs, (toWaitUntilMs(error) ?? Infinity) - now())
        if (outbox || !this.#hasTimeFor(pauseMs)) {
          throw error
        }
        pacer.leave(this)
        await this.#pause(pauseMs)
      }
    }
  }

  /** Waits for a node, and returns the network in use. Retries after a pause if no node can be reached. */
  async #connect(): Promise<NetworkConfig> {
    const peers: ServicePeers & Partial<ManagedServicePeers> = this.#components.servicePeers
    const { signal } = this.#ended
    for (let pauses = 0; ; pauses++) {
      try {
        this.#isLearningNetwork = true
        const network = await peers.network(signal)
        this.#isLearningNetwork = false
        await peers.waitForConnection?.(signal, this.#protocols)
        if (this.#options.proof !== undefined && peers.isConnected === false) {
          await peers.connect?.(signal) // Each proof uses up quota, sent or not.
        }
        return network
      } catch (error) {
        const pauseMs = backoffMs(this.#settings, pauses)
        const canHelp =
          hasErrorCode(error, 'ERR_NO_USABLE_PEER') &&
          error.failures.some((failure) => !isPermanent(failure.error)) &&
          pauses + 1 < this.#log.left
        if (!canHelp || !this.#hasTimeFor(pauseMs)) {
          throw error
        }
        this.#addFailures(error.failures)
        await this.#pause(pauseMs)
      }
    }
  }

  /** Asks one node after the other until one accepts the message or nothing is left to try. */
  async #askNodes(first: EncodedMessage, isFirst: boolean): Promise<void> {
    const published = this.#published.signal
    let hasPaused = isFirst // `#prepare` has waited for the best node.
    for (let pauses = 0; ; ) {
      await this.#settings.pacer.wait(this, this.#ended.signal)
      await this.#components.servicePeers.waitForConnection?.(this.#ended.signal, this.#protocols)
      if (this.#log.outdated.size > 0 && this.#log.left > 0 && !first.checkAge()) {
        this.#renewed ??= first.renewProof()
      }
      const message = (await this.#renewed) ?? first
      this.#ended.signal.throwIfAborted()
      const peer = this.#log.next(this.#candidates())
      this.#tooOld = peer && message.checkAge()
      if (peer === undefined || this.#tooOld !== undefined) {
        return
      }
      const attempts = this.#log.at(peer)
      const waitMs = this.#settings.pacer.pauseMs(peer, this.#settings.maxBackoffMs)
      if (!hasPaused && (attempts.length > 0 || waitMs > 0)) {
        const isOnlyBusy = waitMs > 0 && attempts.every(isRateLimited)
        const pauseMs = waitMs + (isOnlyBusy ? 0 : backoffMs(this.#settings, pauses++))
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
      if (isPublished || (published.aborted && this.#log.at(peer).some(isUnknown))) {
        return
      }
    }
  }

  #candidates(): readonly ServicePeer[] {
    return this.#settings.pacer.select(this.#components.servicePeers.candidates(this.#protocols))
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
    const { onProgress } = this.#options
    report(onProgress, { type: 'light-push:attempt', detail: { peerId: peer.peerId } })
    const asking = askNode(peer, message, {
      servicePeers: this.#components.servicePeers,
      settings: this.#settings,
      signal,
      mayBeKnown: () => toStatus(this.#log.ended) !== 'failed'
    }).then((ended) => {
      this.#log.running.delete(peer)
      this.#log.ended.push(ended)
      this.#settings.pacer.report(ended)
      report(onProgress, { type: 'light-push:attempted', detail: ended })
      return ended
    })
    this.#log.running.set(peer, asking)
    const attempt = await asking
    if (hasErrorCode(attempt.error, 'ERR_CLOSED')) {
      throw attempt.error
    }
    if (message === this.#message && message.hasProof && isProofRefused(attempt)) {
      this.#log.outdated.add(attempt)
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
    const peer = this.#log.next(this.#candidates())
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
      const found = await findInStore(store, [message.contentTopic], [message.info], {
        pushedTo: this.#log.ended.flatMap(({ status, peerId }) =>
          status === 'failed' ? [] : peerId
        ),
        timeoutMs: this.#settings.attemptTimeoutMs,
        signal
      })
      if (found.size > 0) {
        this.#isStored = true
      }
      return found.size > 0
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
    return this.#isLearningNetwork
      ? this.#components.servicePeers
          .candidates()
          .map(({ peerId }) => ({ peerId, error: error as Error }))
      : []
  }

  #addFailures(failures: readonly PeerFailure[]): void {
    this.#failures.push(...failures.map((failure) => toUnsent(failure, this.#startedAtMs)))
  }

  #toResult(error: unknown): PushResult {
    const status = this.#isStored === true ? 'published' : toStatus(this.#log.ended)
    const counts = this.#log.ended.flatMap(({ relayPeerCount }) => relayPeerCount ?? [])
    const hint =
      status === 'published'
        ? undefined
        : toProofHint(this.#log.ended, this.#message?.hasProof === true)
    const isLookedUp = this.#options.confirm === 'stored' && status !== 'failed'
    return {
      status,
      ...this.#message?.info,
      ...(counts.length > 0 && { relayPeerCount: Math.max(...counts) }),
      ...(isLookedUp && { stored: this.#isStored ?? 'unknown' }),
      attempts: [...this.#failures, ...this.#log.ended],
      ...definedOnly({ error, hint, waitingUntilMs: toWaitUntilMs(error) })
    }
  }
}
