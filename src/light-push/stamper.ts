import type { Deadline } from '../lib/deadline.ts'
import { report } from '../lib/listeners.ts'
import type { WakuMessage } from '../message/message.ts'
import type { NetworkConfig } from '../message/topics.ts'
import type { Pace } from '../peers/pace.ts'
import { type AttemptLog, isRateLimited } from './attempt-log.ts'
import { toDeprecatedProgress } from './deprecated.ts'
import type { PushOptions, PushSettings } from './options.ts'
import { type EncodedMessage, encodeMessage } from './prepare.ts'
import type { PendingPush } from './topic-order.ts'

/** The parts of a push that its {@link Stamper} reads. */
export interface StamperInit {
  readonly draft: WakuMessage
  readonly pending: PendingPush
  readonly options: PushOptions
  readonly settings: PushSettings
  readonly deadline: Deadline
  readonly log: AttemptLog
}

/** Gives the message of one push its timestamp and its proof, and replaces them when that is needed and safe. */
export class Stamper {
  /** The message with its latest timestamp. */
  message: EncodedMessage | undefined
  isProofRenewed = false
  readonly #init: StamperInit
  /** The message to send, which may still be getting a new timestamp or proof. */
  #encoding: Promise<EncodedMessage> | undefined
  /** How many attempts came before the latest timestamp. */
  #stampedAfter = 0
  #isRestamped = false

  constructor(init: StamperInit) {
    this.#init = init
  }

  /** A message that no node has read may get a new timestamp. With a proof, that is done once. A sender does it by itself. */
  get mayRestamp(): boolean {
    const { ended, running } = this.#init.log
    const { sender, proof } = this.#init.options
    return (
      sender === undefined &&
      !(proof && this.#isRestamped) &&
      running.size === 0 &&
      ended.every((attempt) => isRateLimited(attempt) || attempt.reason === 'not-sent') &&
      ended.length > this.#stampedAfter
    )
  }

  /** Returns the message for the next attempt. */
  next(network: NetworkConfig, pace: Pace): Promise<EncodedMessage> {
    const current = this.message
    if (current === undefined || ((current.checkAge() ?? this.#isOutOfOrder) && this.mayRestamp)) {
      this.#isRestamped = current !== undefined
      this.#encoding = this.#encode(network, pace)
    } else if (this.#init.log.outdated.size > 0 && !this.isProofRenewed && !current.checkAge()) {
      this.isProofRenewed = true
      this.#encoding = current.renewProof()
    }
    return this.#encoding as Promise<EncodedMessage>
  }

  /** An ephemeral message has no place in history, and the app's own timestamp never changes. */
  get #isOutOfOrder(): boolean {
    const { draft, settings, pending } = this.#init
    return !draft.timestamp && !draft.ephemeral && settings.queue.order.isOutdated(pending)
  }

  /** Gives the message a timestamp and a proof, and lets the next push go on. */
  async #encode(network: NetworkConfig, pace: Pace): Promise<EncodedMessage> {
    const { draft, pending, options, settings, deadline, log } = this.#init
    const { queue, proofs } = settings
    this.#stampedAfter = log.ended.length
    const message = await proofs.prove(deadline, options.proof, () => {
      const time = queue.order.stamp(pending, pace, options.sender ?? settings)
      return encodeMessage(draft, time, network, options, settings, deadline)
    })
    deadline.throwIfAborted()
    queue.choosing.leave(deadline)
    this.message = message
    report(options.onProgress, { type: 'light-push:prepared', detail: message.info })
    report(options.onProgress, toDeprecatedProgress(message.info))
    return message
  }
}
