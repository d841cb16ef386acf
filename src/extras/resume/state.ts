import { Listeners } from '../../base/lib/listeners.ts'
import type { TimeRange } from '../../base/lib/ranges.ts'
import type { StoredMessage } from '../../base/message/message.ts'

/** Asks the tab that runs `follow` for its state. */
const STATE_REQUEST = 'ask'

/** How complete the archive is. While another tab runs `follow`, the state comes from that tab. */
export interface ResumeState {
  /**
   * - `live`: a node pushes messages as they are published.
   * - `polling`: no node pushes messages, so the store is asked for them.
   * - `offline`: neither, or `follow` does not run.
   */
  readonly status: 'live' | 'polling' | 'offline'
  /**
   * The archive has every message before this time, in nanoseconds, that a store node had when it was asked; except in `gaps`.
   * Stays at the newest message if there are no new ones.
   */
  readonly checkedUntil: bigint | undefined
  /**
   * How far the local clock is ahead of the network's, in milliseconds; negative if it is behind. Rounded to a second. Estimated from
   * messages that others send while `follow` runs, so it is undefined until three of them have arrived. Your own messages
   * say nothing about the skew, so add them to the archive before you send them. Anybody can feign a skew of up to 25 s, so
   * correct such a skew by 10 s at most. Old messages that reach the store nodes late can feign more.
   */
  readonly clockSkewMs: number | undefined
  /** When a store node was last asked, in milliseconds since the Unix epoch. */
  readonly checkedAtMs: number | undefined
  /** Periods that may lack messages. They are filled in the background, if there is a store node. */
  readonly gaps: readonly TimeRange[]
  /** Why no node answers, or why messages cannot be stored. */
  readonly error: Error | undefined
}

/** Holds the current state, and shares it from the tab that runs `follow` with the other tabs. */
export class SharedState {
  /** Whether this tab runs `follow`. */
  isFollowing = false
  readonly ephemeral = new Listeners<StoredMessage>()
  readonly #listeners = new Listeners<ResumeState>()
  #tabs: BroadcastChannel | undefined
  /** Separate, because tabs of earlier versions take everything on `#tabs` for a state. */
  #messages: BroadcastChannel | undefined
  #current: ResumeState = {
    status: 'offline',
    checkedUntil: undefined,
    clockSkewMs: undefined,
    checkedAtMs: undefined,
    gaps: [],
    error: undefined
  }

  get current(): ResumeState {
    return this.#current
  }

  onChange(listener: (state: ResumeState) => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Replaces the state, and notifies listeners and other tabs, if something has changed. */
  set(change: Partial<ResumeState>): void {
    const next = { ...this.#current, ...change }
    if (!isSame(next, this.#current)) {
      this.#current = next
      this.#listeners.emit(next)
      this.#notifyTabs()
    }
  }

  /** Exchanges the state with the tabs that use the same name. */
  joinTabs(name: string): void {
    if (globalThis.BroadcastChannel !== undefined) {
      this.#tabs = new BroadcastChannel(name)
      this.#tabs.onmessage = ({ data }) => {
        if (data === STATE_REQUEST) {
          this.#notifyTabs()
        } else if (!this.isFollowing) {
          this.set(data as ResumeState)
        }
      }
      this.#tabs.postMessage(STATE_REQUEST)
      this.#messages = new BroadcastChannel(`${name}/ephemeral`)
      this.#messages.onmessage = ({ data }) => {
        if (!this.isFollowing) {
          this.ephemeral.emit(data as StoredMessage)
        }
      }
    }
  }

  /** Passes an ephemeral message to the listeners of all tabs. */
  announce(message: StoredMessage): void {
    this.#messages?.postMessage(message)
    this.ephemeral.emit(message)
  }

  leaveTabs(): void {
    this.isFollowing = false
    this.#tabs?.close()
    this.#tabs = undefined
    this.#messages?.close()
    this.#messages = undefined
  }

  #notifyTabs(): void {
    if (this.isFollowing) {
      const { error } = this.#current
      // An error may have a cause that cannot be cloned.
      this.#tabs?.postMessage({ ...this.#current, error: error && new Error(error.message) })
    }
  }
}

/** True if two states say the same. */
export function isSame(a: ResumeState, b: ResumeState): boolean {
  const toText = ({ error, ...state }: ResumeState): string =>
    JSON.stringify([error?.message, state], (_, value: unknown) =>
      typeof value === 'bigint' ? `${value}` : value
    )
  return toText(a) === toText(b)
}
