import { createRequestId } from '../../lib/bytes.ts'
import { monotonicNow, wallNow } from '../../lib/clock.ts'
import { type Changing, until, withDeadline } from '../../lib/deadline.ts'
import { isDenial, isForbidden } from '../../lib/verdict.ts'
import type { Sender } from '../../light-push/options.ts'
import type { Pusher } from '../../light-push/pusher.ts'
import type { PushAttempt, PushResult } from '../../light-push/result.ts'
import type { WakuMessage } from '../../message/message.ts'
import type { Access, TabMethods, TrialPush } from '../tabs/tab-messages.ts'
import type { Clients } from './clients.ts'
import { type Refusals, toAccess } from './refusals.ts'
import { findPushDenial, pushUntil } from './trials.ts'

/** How long a refused message waits for a node that is admitted. It has to fail within ten seconds, and saving that takes time. */
const WAIT_MS = 9_500
/** An ephemeral message stops waiting this long before its own limit, so that its caller gets the 403. */
const MARGIN_MS = 300
/** A push that starts this soon after one has waited in vain has been waiting behind it. */
const QUEUED_MS = 1_000

type Message = Parameters<Pusher['push']>[0]
type Options = NonNullable<Parameters<Pusher['push']>[1]>

export interface RefusedPushesInit extends Changing {
  readonly refusals: Refusals
  /** Those of the node in use. */
  readonly clients: () => Clients | undefined
  /** Whether an attempt is running, or is about to. */
  readonly isRenewing: () => boolean
  /** Ends a {@link TrialPush}, in whichever tab. */
  readonly stopTrial: (id: string) => void
  readonly notify: () => void
}

/** Pushes messages, and lets a refused one wait for the attempt that it causes. */
export class RefusedPushes {
  /** The messages with which an attempt can try a node. */
  readonly waiting = new Set<RefusedPush>()
  readonly #init: RefusedPushesInit
  /** By content topic, when a message has last waited in vain. */
  readonly #gaveUpAtMs = new Map<string, number>()
  /** Counts the calls of {@link RefusedPushes.repeat}. */
  #repeats = 0

  constructor(init: RefusedPushesInit) {
    this.#init = init
  }

  /** Lets refused messages try the node in use again, because it may have been admitted. */
  repeat(): void {
    this.#repeats++
    this.#gaveUpAtMs.clear()
    this.#init.notify()
  }

  /** @throws the reason of either signal while the message waits. No node has it then */
  async push(
    first: Clients,
    message: Message,
    options: Options,
    term: AbortSignal
  ): Promise<PushResult> {
    const { refusals, clients, isRenewing } = this.#init
    const push = new RefusedPush(message, options, this.#init)
    const { access } = push
    const gaveUpAtMs = this.#gaveUpAtMs.get(access.contentTopic) ?? -Infinity
    const waitMs = !message.ephemeral && monotonicNow() - gaveUpAtMs < QUEUED_MS ? 0 : WAIT_MS
    let endMs = push.endMs - MARGIN_MS
    let awaitedAtMs: number | undefined
    for (let using = first; ; using = clients() ?? using) {
      const repeats = this.#repeats
      const isOutdated = (): boolean => repeats !== this.#repeats || using !== clients()
      const result = await push.send(using, (attempt) =>
        refusals.isAfterLogin ? isDenial(attempt) : isForbidden(attempt)
      )
      const denial = findPushDenial(result)
      if (denial === undefined) {
        if (result.status === 'published') {
          refusals.admit(access)
        }
        return result
      }
      endMs = Math.min(endMs, monotonicNow() + waitMs)
      await options.sender?.afterRefusal?.(result)
      if (!isOutdated()) {
        refusals.note(access, denial, !message.ephemeral)
        // An earlier refusal may have had its attempt. The message waits for the next one, if that comes in time.
        awaitedAtMs ??= refusals.dueAtMs < endMs ? refusals.dueAtMs : -Infinity
      }
      const isHopeless = (): boolean => !isRenewing() && refusals.dueAtMs !== awaitedAtMs
      const isOver = (): boolean =>
        term.aborted || (isOutdated() ? clients() !== undefined : isHopeless())
      await this.#wait(push, isOver, endMs - monotonicNow())
      if (push.result !== undefined) {
        return push.result
      }
      options.signal?.throwIfAborted()
      term.throwIfAborted()
      const isLate = monotonicNow() >= endMs - 1 // Timers round.
      if (isLate && !message.ephemeral) {
        this.#gaveUpAtMs.set(access.contentTopic, monotonicNow())
      }
      if (isLate || !isOutdated()) {
        return result
      }
    }
  }

  async #wait(push: RefusedPush, isOver: () => boolean, timeoutMs: number): Promise<void> {
    if (timeoutMs > 0) {
      this.waiting.add(push)
      await withDeadline('push', { signal: push.signal }, timeoutMs, (deadline) =>
        until(this.#init, () => push.result !== undefined || isOver(), deadline)
      ).catch(() => {})
      this.waiting.delete(push)
      await push.trial
    }
  }
}

/** One message, which may go to the service nodes through several light nodes. */
export class RefusedPush {
  readonly access: Access
  readonly signal: AbortSignal | undefined
  /** After this time, it must not be sent. */
  readonly endMs: number
  /** Set when another node has got an answer that is no denial, or may have. */
  result: PushResult | undefined
  /** The last call of {@link RefusedPush.tryAt}. Never rejects. */
  trial: Promise<unknown> | undefined
  readonly #message: Message
  readonly #options: Options
  readonly #init: RefusedPushesInit
  /** The form in which the outbox has last saved it. */
  #sent: { readonly message: WakuMessage; readonly pubsubTopic: string } | undefined

  constructor(message: Message, options: Options, init: RefusedPushesInit) {
    const { pubsubTopic, timeoutMs = Infinity } = options
    this.access = toAccess('push', { contentTopic: message.contentTopic, pubsubTopic })
    this.signal = options.signal
    this.endMs = message.ephemeral ? monotonicNow() + timeoutMs : Infinity
    this.#message = message
    this.#options = options
    this.#init = init
  }

  /** Sends it through the node in use. */
  send(clients: Clients, isRefusal: (attempt: PushAttempt) => boolean): Promise<PushResult> {
    const { sender } = this.#options
    const beforeSend: Sender['beforeSend'] = async (message, pubsubTopic) => {
      this.#sent = { message, pubsubTopic }
      await sender?.beforeSend?.(message, pubsubTopic)
    }
    return pushUntil(isRefusal, clients, this.#message, {
      ...this.#options,
      sender: sender && { ...sender, beforeSend },
      timeoutMs: this.#timeoutMs
    })
  }

  /** Sends it through the latest node of a tab. Results in whether that node is admitted, or undefined without an answer. */
  tryAt(tab: Pick<TabMethods, 'push'>): Promise<boolean | undefined> {
    const trial = this.#tryAt(tab).catch(() => undefined) // It was cancelled, or cannot be saved.
    this.trial = trial
    return trial
  }

  get #timeoutMs(): number {
    const { timeoutMs = Infinity } = this.#options
    return Math.max(1, Math.min(timeoutMs, this.endMs - monotonicNow()))
  }

  async #tryAt(tab: Pick<TabMethods, 'push'>): Promise<boolean | undefined> {
    const push = { ...(await this.#prepare()), id: createRequestId() }
    const stop = (): void => this.#init.stopTrial(push.id)
    this.signal?.throwIfAborted()
    this.signal?.addEventListener('abort', stop)
    const result = await tab
      .push(push)
      .catch((error: unknown): PushResult => ({ status: 'unknown', attempts: [], error }))
    this.signal?.removeEventListener('abort', stop)
    const isDenied = findPushDenial(result) !== undefined
    const isAnswered = result.attempts.some(
      ({ reason }) => reason !== 'not-sent' && reason !== 'no-answer'
    )
    if (isDenied || (result.status === 'failed' && !isAnswered)) {
      await this.#options.sender?.afterRefusal?.(result)
    } else {
      this.result = result
      this.#init.notify()
    }
    return isAnswered ? !isDenied : undefined
  }

  /** Lets the outbox save that the message leaves. One with a proof keeps its timestamp, since another proof would use up quota. */
  async #prepare(): Promise<Omit<TrialPush, 'id'>> {
    const { sender, pubsubTopic } = this.#options
    const untilMs = wallNow() + this.#timeoutMs
    if (sender === undefined || this.#sent === undefined) {
      return { message: this.#message as WakuMessage, pubsubTopic, clockOffsetMs: 0, untilMs }
    }
    const sent = this.#sent
    const message = sent.message.rateLimitProof?.length
      ? sent.message
      : { ...sent.message, timestamp: sender.createTimestamp() }
    await sender.beforeSend?.(message, sent.pubsubTopic)
    return { ...sent, message, clockOffsetMs: sender.now() - wallNow(), untilMs }
  }
}
