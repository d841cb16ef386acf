import { setTimeout as delay } from 'node:timers/promises'
import { Refusal } from '../access/refusal.ts'

/** How long a permission counts before the next message makes the node ask again. */
const VALID_MS = 10_000

/** Pause after the node got no answer, or was too busy to ask. */
const RETRY_MS = 1000

/** How long to keep a subscription while `authorize` is down. Meanwhile the subscriber takes itself for live, and gets nothing. */
const MAX_HOLD_MS = 10_000

export interface PermissionsInit {
  nowMs(): number
  /** @throws a {@link Refusal} unless the subscriber may still read a topic */
  check(contentTopic: string): Promise<void>
  /** Called when no check is running any more. */
  onRenewed(): void
  onWithdrawn(): void
}

/** Tracks when one subscriber was last admitted to each content topic, and asks again when that is too long ago. */
export class Permissions {
  readonly #init: PermissionsInit
  readonly #admittedAtMs = new Map<string, number>()
  readonly #checking = new Set<string>()
  #isClosed = false

  constructor(init: PermissionsInit) {
    this.#init = init
  }

  /** While this is true, nothing may be written to the subscriber. */
  get isChecking(): boolean {
    return this.#checking.size > 0
  }

  grant(contentTopic: string): void {
    this.#admittedAtMs.set(contentTopic, this.#init.nowMs())
  }

  forget(contentTopic: string): void {
    this.#admittedAtMs.delete(contentTopic)
  }

  /** Starts a check, unless the permission is recent. Call it before a message is queued. */
  renew(contentTopic: string): void {
    const ageMs = this.#init.nowMs() - (this.#admittedAtMs.get(contentTopic) ?? -Infinity)
    if ((ageMs < 0 || ageMs >= VALID_MS) && !this.#checking.has(contentTopic)) {
      this.#checking.add(contentTopic)
      this.#check(contentTopic).catch(() => {
        if (!this.#isClosed) {
          this.#init.onWithdrawn()
        }
      })
    }
  }

  close(): void {
    this.#isClosed = true
  }

  async #check(contentTopic: string): Promise<void> {
    const startMs = this.#init.nowMs()
    while (!this.#isClosed) {
      try {
        await this.#init.check(contentTopic)
      } catch (error) {
        const reason = error instanceof Refusal ? error.reason : undefined
        const mayHold = Math.abs(this.#init.nowMs() - startMs) < MAX_HOLD_MS
        const isOutage = reason === 'authorize-down' && mayHold && !(await this.#admitsOther())
        if (reason !== 'busy' && !isOutage) {
          throw error
        }
        await delay(RETRY_MS, undefined, { ref: false })
        continue
      }
      this.grant(contentTopic)
      this.#checking.delete(contentTopic)
      if (!this.isChecking) {
        this.#init.onRenewed()
      }
      return
    }
  }

  /** If another topic is admitted, only this one fails, and must not hold up the messages of the others. */
  async #admitsOther(): Promise<boolean> {
    const other = [...this.#admittedAtMs.keys()].find((topic) => !this.#checking.has(topic))
    return (
      other !== undefined &&
      (await this.#init.check(other).then(
        () => true,
        () => false
      ))
    )
  }
}
