import { backoffMs } from '../../base/lib/async/backoff.ts'
import { hasErrorCode } from '../../errors.ts'
import type { PresenceStore, PushSettings } from '../options.ts'
import type { PushAttempt } from '../result.ts'
import type { EncodedMessage } from './encoded-message.ts'
import { findInStore } from './look-up.ts'

/** How often a message must be missing in the store before it counts as not stored. */
const MAX_LOOKUPS = 4

/** The last ones ask further nodes too. With only the very last, a node without relay peers would delay a push by five seconds. */
const THOROUGH_LOOKUPS = 2

/** Finds out whether the message of one push is stored. It is passed in, so that it is only in the bundles that can ask for that. */
export class Confirmation {
  /** See {@link PushResult.stored}. */
  stored: boolean | 'unknown' = 'unknown'
  readonly #store: PresenceStore
  readonly #settings: PushSettings

  constructor(store: PresenceStore, settings: PushSettings) {
    this.#store = store
    this.#settings = settings
  }

  /** Looks the message up several times, with growing pauses, until the store has it. */
  async run(
    message: EncodedMessage,
    attempts: readonly PushAttempt[],
    signal: AbortSignal
  ): Promise<void> {
    let absences = 0
    for (let count = 0; count < MAX_LOOKUPS && this.stored !== true; count++) {
      await this.#settings.sleep(backoffMs(this.#settings, count), signal)
      const isThorough = count >= MAX_LOOKUPS - THOROUGH_LOOKUPS
      absences += (await this.lookUp(message, attempts, signal, isThorough)) === false ? 1 : 0
    }
    if (absences === MAX_LOOKUPS) {
      this.stored = false
    }
  }

  /** Returns whether a store node has the message, or undefined if no node answers. */
  async lookUp(
    { contentTopic, info }: EncodedMessage,
    attempts: readonly PushAttempt[],
    signal: AbortSignal,
    isThorough = false
  ): Promise<boolean | undefined> {
    try {
      const found = await findInStore(this.#store, [contentTopic], [info], {
        pushedTo: attempts.flatMap(({ status, peerId }) => (status === 'failed' ? [] : peerId)),
        isThorough,
        timeoutMs: this.#settings.given.attemptTimeoutMs,
        defaultTimeoutMs: this.#settings.attemptTimeoutMs,
        signal
      })
      if (found.size > 0) {
        this.stored = true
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
}
