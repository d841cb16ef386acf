import { hasErrorCode, NoUsablePeerError } from '../errors.ts'
import { backoffMs } from '../lib/backoff.ts'
import { definedOnly } from '../lib/checks.ts'
import { withDeadline } from '../lib/deadline.ts'
import { hedge } from '../lib/hedge.ts'
import { report } from '../lib/listeners.ts'
import { markProgress, watchProgress } from '../lib/progress.ts'
import type { WakuMessage } from '../message/message.ts'
import { askNode, type Slot, toCause, toStatus } from './attempt.ts'
import { AttemptLog, isRateLimited, isUnknown } from './attempt-log.ts'
import { toDeprecatedProgress } from './deprecated.ts'
import type { findInStore } from './look-up.ts'
import type { LightPushComponents, PushOptions, PushSettings } from './options.ts'
import type { EncodedMessage } from './prepare.ts'
import { isProofRefused, isProofTaken, toProofHint, toWaitUntilMs } from './proof.ts'
import type { PushResult } from './result.ts'
import { Turns } from './turns.ts'

/** How often a message must be missing in the store before it counts as not stored. */
const MAX_LOOKUPS = 4

/** The look-up is passed in, so that it is only in the bundles of clients that can confirm a message. */
type PushComponents = LightPushComponents & { readonly findInStore?: typeof findInStore }

/** One call of {@link LightPushClient.push}. */
export class Push {
  readonly #components: PushComponents
  readonly #settings: PushSettings
  readonly #options: PushOptions
  readonly #timeoutMs: number
  /** Aborted when the push ends. */
  readonly #ended = new AbortController()
  /** Aborted when a node has published the message. */
  readonly #published = new AbortController()
  readonly #log: AttemptLog
  readonly #turns: Turns
  #mayAskSecond = true
  #pauses = 0
  /** Why the message is, or may be, too old for stores. */
  #tooOld: Error | undefined
  #message: EncodedMessage | undefined
  /** The message with a new proof, once the first one was refused. */
  #renewed: Promise<EncodedMessage> | undefined
  /** The message with a new timestamp, and how many attempts came before it. */
  #restamped: { readonly message: Promise<EncodedMessage>; readonly after: number } | undefined
  #isStored: boolean | undefined

  constructor(
    components: PushComponents,
    settings: PushSettings,
    options: PushOptions,
    draft: WakuMessage
  ) {
    this.#components = components
    this.#settings = settings
    this.#options = options
    this.#timeoutMs = options.timeoutMs ?? settings.timeoutMs
    this.#log = new AttemptLog(options, settings)
    this.#turns = new Turns({
      servicePeers: components.servicePeers,
      settings,
      options,
      draft,
      log: this.#log,
      timeoutMs: this.#timeoutMs,
      signal: this.#ended.signal,
      published: this.#published.signal
    })
  }

  /** See {@link LightPushClient.push}. */
  async run(): Promise<PushResult> {
    const { signal, outbox, timeoutMs = this.#settings.given.timeoutMs } = this.#options
    const given = { signal, timeoutMs: outbox ? undefined : timeoutMs }
    let error: unknown
    try {
      await withDeadline('push', given, this.#timeoutMs, async (inner) => {
        inner.addEventListener('abort', () => this.#ended.abort(inner.reason))
        watchProgress(this.#ended.signal, () => {
          if (given.timeoutMs === undefined) {
            this.#turns.sinceMs = this.#settings.now()
          }
          markProgress(inner)
          this.#settings.queue.moved()
        })
        await this.#run()
      })
    } catch (reason) {
      this.#ended.abort(reason)
      await Promise.all(this.#log.running.values())
      const isSent = this.#log.ended.some((attempt) => attempt.reason !== 'not-sent')
      const isOutcome =
        (hasErrorCode(reason, 'ERR_TIMEOUT', 'ERR_NO_USABLE_PEER') ||
          toWaitUntilMs(reason) !== undefined) &&
        !signal?.aborted
      if (!isSent && !isOutcome) {
        throw reason
      }
      error = reason
      this.#turns.addFailuresOf(reason)
    } finally {
      this.#turns.release()
    }
    return this.#toResult(error)
  }

  async #run(): Promise<void> {
    const { confirm, redundancy = 1 } = this.#options
    const { message, slot } = await this.#turns.prepare()
    this.#announce(message)
    const peers = this.#turns.candidates
    if (peers.length === 0) {
      throw new NoUsablePeerError([])
    }
    const count = Math.min(peers.length, Math.ceil(redundancy))
    await Promise.all(
      Array.from({ length: count }, (_, index) => this.#askNodes(index === 0 ? slot : undefined))
    )
    await Promise.all(this.#log.running.values())
    if (confirm === 'stored' && toStatus(this.#log.ended) !== 'failed') {
      await this.#confirm()
    }
  }

  #announce(message: EncodedMessage): EncodedMessage {
    this.#ended.signal.throwIfAborted()
    this.#message = message
    report(this.#options.onProgress, { type: 'light-push:prepared', detail: message.info })
    report(this.#options.onProgress, toDeprecatedProgress(message.info))
    return message
  }

  /** Asks one node after the other until one accepts the message or nothing is left to try. */
  async #askNodes(first: Slot | undefined): Promise<void> {
    const log = this.#log
    const { signal } = this.#ended
    for (let slot = first ?? (await this.#nextSlot()); slot !== undefined; ) {
      const current = slot
      const message = await this.#toCurrent()
      signal.throwIfAborted()
      const tooOld = message.checkAge()
      if (tooOld !== undefined) {
        this.#tooOld ??= tooOld
        current.turn.cancel()
        return
      }
      const isPublished = await hedge(
        (inner) => this.#ask(current, message, inner),
        this.#mayAskSecond ? (inner) => this.#askSecond(message, inner) : undefined,
        { signal }
      )
      // after a success elsewhere, "unknown" often means that the node has the message already
      if (isPublished || (this.#published.signal.aborted && log.at(current.peer).some(isUnknown))) {
        return
      }
      slot = await this.#nextSlot()
    }
  }

  /** Chooses the next node and waits for it. Returns undefined if nothing is left to try. */
  async #nextSlot(): Promise<Slot | undefined> {
    const turns = this.#turns
    const published = this.#published.signal
    for (let hasPaused = false; ; ) {
      await this.#components.servicePeers.waitForConnection?.(this.#ended.signal, turns.protocols)
      this.#ended.signal.throwIfAborted()
      const peer = this.#log.next(turns.candidates)
      const tooOld = peer && !this.#mayRestamp && this.#message?.checkAge()
      this.#tooOld ??= tooOld || undefined
      if (peer === undefined || tooOld) {
        return undefined
      }
      const attempts = this.#log.at(peer)
      const mustPause = !hasPaused && !attempts.every(isRateLimited)
      const pauseMs = mustPause ? backoffMs(this.#settings, this.#pauses++) : 0
      const waitMs = Math.max(pauseMs, turns.waitMs(peer))
      if (waitMs > 0 && (published.aborted || !turns.hasTimeFor(waitMs))) {
        return undefined
      }
      if (mustPause) {
        await turns.pause(pauseMs)
        if (published.aborted || (attempts.some(isUnknown) && (await this.#lookUp()))) {
          return undefined
        }
        hasPaused = true
        continue // another node may be the best one now
      }
      const slot = await turns.take(peer)
      if (slot !== undefined) {
        return slot
      }
    }
  }

  /** A message that no node has read may get a new timestamp. With a proof, that is done once. */
  get #mayRestamp(): boolean {
    const { ended, running } = this.#log
    const { outbox, proof } = this.#options
    return (
      outbox === undefined &&
      !(proof && this.#restamped) &&
      running.size === 0 &&
      ended.every((attempt) => isRateLimited(attempt) || attempt.reason === 'not-sent') &&
      ended.length > (this.#restamped?.after ?? 0)
    )
  }

  /** Returns the message to send now, with a new timestamp or proof if it needs one. */
  async #toCurrent(): Promise<EncodedMessage> {
    const first = this.#message as EncodedMessage
    if (first.checkAge() && this.#mayRestamp) {
      const message = first.restamp().then((fresh) => this.#announce(fresh))
      this.#restamped = { message, after: this.#log.ended.length }
      this.#renewed &&= message
    } else if (this.#log.outdated.size > 0 && !first.checkAge()) {
      this.#renewed ??= first.renewProof()
    }
    return await (this.#renewed ?? this.#restamped?.message ?? first)
  }

  /**
   * Asks a node to publish the message.
   *
   * @returns true if the node published the message, otherwise undefined
   * @throws {@link ClosedError}
   */
  async #ask(slot: Slot, message: EncodedMessage, signal: AbortSignal): Promise<true | undefined> {
    const { peer } = slot
    const { onProgress } = this.#options
    const log = this.#log
    report(onProgress, { type: 'light-push:attempt', detail: { peerId: peer.peerId } })
    const asking = askNode(slot, message, {
      servicePeers: this.#components.servicePeers,
      settings: this.#settings,
      signal,
      mayBeKnown: () => toStatus(log.ended) !== 'failed'
    }).then((ended) => {
      log.running.delete(peer)
      log.ended.push(ended)
      this.#settings.queue.report(ended)
      if (ended.status !== 'failed' && !this.#published.signal.aborted) {
        this.#tooOld = message.checkArrival(ended)
      }
      report(onProgress, { type: 'light-push:attempted', detail: ended })
      return ended
    })
    log.waiting.delete(peer)
    log.running.set(peer, asking)
    const attempt = await asking
    if (hasErrorCode(attempt.error, 'ERR_CLOSED')) {
      throw attempt.error
    }
    const isFirstProof = message.hasProof && this.#renewed === undefined
    if (isFirstProof && isProofRefused(attempt) && !log.at(peer).some(isProofTaken)) {
      log.outdated.add(attempt)
    }
    if (attempt.status !== 'published') {
      return undefined
    }
    this.#published.abort(attempt) // Without a reason, it would create a costly error.
    return true
  }

  /** Asks a second node while the first is silent. Later attempts of this push are not hedged. */
  async #askSecond(message: EncodedMessage, signal: AbortSignal): Promise<true | undefined> {
    this.#mayAskSecond = false
    const peer = this.#log.next(this.#turns.candidates)
    const slot =
      peer && this.#turns.waitMs(peer) === 0 ? await this.#turns.take(peer, signal) : undefined
    return slot && (await this.#ask(slot, message, signal))
  }

  /** Looks the message up several times, with growing pauses, until the store has it. */
  async #confirm(): Promise<void> {
    let absences = 0
    for (let count = 0; count < MAX_LOOKUPS && this.#isStored !== true; count++) {
      await this.#settings.sleep(backoffMs(this.#settings, count), this.#ended.signal)
      absences += (await this.#lookUp()) === false ? 1 : 0
    }
    if (absences === MAX_LOOKUPS) {
      this.#isStored = false
    }
  }

  /** Returns whether a store node has the message, or undefined if no node answers or no confirmation was requested. */
  async #lookUp(): Promise<boolean | undefined> {
    const { store, findInStore } = this.#components
    if (!store || !findInStore || this.#options.confirm !== 'stored') {
      return undefined
    }
    const { contentTopic, info } = this.#message as EncodedMessage
    const { signal } = this.#ended
    try {
      const found = await findInStore(store, [contentTopic], [info], {
        pushedTo: this.#log.ended.flatMap(({ status, peerId }) =>
          status === 'failed' ? [] : peerId
        ),
        timeoutMs: this.#settings.given.attemptTimeoutMs,
        defaultTimeoutMs: this.#settings.attemptTimeoutMs,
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

  #toResult(ending: unknown): PushResult {
    const { ended } = this.#log
    const status = this.#isStored === true ? 'published' : toStatus(ended)
    const counts = ended.flatMap(({ relayPeerCount }) => relayPeerCount ?? [])
    const isPublished = status === 'published'
    const hint = isPublished ? undefined : toProofHint(ended, this.#message?.hasProof === true)
    const tooOld = this.#isStored ? undefined : this.#tooOld
    const error = ending ?? tooOld ?? (isPublished ? undefined : toCause(ended))
    const isLookedUp = this.#options.confirm === 'stored' && status !== 'failed'
    return {
      status,
      ...this.#message?.info,
      ...(counts.length > 0 && { relayPeerCount: Math.max(...counts) }),
      ...(isLookedUp && { stored: this.#isStored ?? 'unknown' }),
      attempts: [...this.#turns.failures, ...ended],
      ...definedOnly({ error, hint, waitingUntilMs: toWaitUntilMs(error) })
    }
  }
}
