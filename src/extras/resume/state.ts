import { Listeners } from '../../base/lib/listeners.ts'
import type { TimeRange } from '../../base/lib/ranges.ts'
import type { StoredMessage } from '../../base/message/message.ts'

/** Asks the tab that runs `follow` for its state. */
const STATE_REQUEST = 'ask'

/**
 * Describes how complete the archive is. If another tab is running {@link Resume.follow}, the state
 * comes from that tab.
 */
export interface ResumeState {
  /**
   * How new messages are currently being received.
   *
   * - `live`: a service node pushes messages as they are published.
   * - `polling`: no service node is pushing messages, so store nodes are polled instead.
   * - `offline`: neither method is working, or `follow` is not running.
   */
  readonly status: 'live' | 'polling' | 'offline'
  /**
   * The time up to which the archive is complete, in nanoseconds. The archive has every earlier
   * message that a store node held when that node was queried, except in the time ranges listed in
   * `gaps`.
   *
   * If no new messages arrive, this value stays at the time of the newest message.
   */
  readonly checkedUntil: bigint | undefined
  /**
   * How far the local clock is ahead of the network's clock, in milliseconds, rounded to the
   * nearest second. Negative if the local clock is behind.
   *
   * The skew is estimated from messages that other people send while `follow` is running, and is
   * undefined until three such messages have arrived. Your own messages reveal nothing about the
   * skew. To exclude them from the estimate, add them to the archive before you send them.
   *
   * The estimate can be wrong. Anyone can fake a skew of up to 25 s by sending messages with false
   * timestamps, so if the estimate is 25 s or less in either direction, correct your clock by at
   * most 10 s. Old messages that reach the store nodes late can cause an error of more than 25 s.
   */
  readonly clockSkewMs: number | undefined
  /** When a store node was last queried, in milliseconds since the Unix epoch. */
  readonly checkedAtMs: number | undefined
  /**
   * Time ranges in which messages may be missing. They are filled in the background if a store node
   * is available.
   */
  readonly gaps: readonly TimeRange[]
  /** The reason why no service node is responding, or why messages cannot be stored. */
  readonly error: Error | undefined
}

/** Holds the current state, and shares it from the tab that runs `follow` with the other tabs. */
export class SharedState {
  /** Whether this tab runs `follow`. */
  isFollowing = false
  readonly ephemeral = new Listeners<StoredMessage>()
  readonly #listeners = new Listeners<ResumeState>()
  #tabs: BroadcastChannel | undefined
  /** Carries the ephemeral messages, which other tabs would take for a state on `#tabs`. */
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
export function isSame<State extends Pick<ResumeState, 'error'>>(a: State, b: State): boolean {
  const toText = ({ error, ...state }: State): string =>
    JSON.stringify([error?.message, state], (_, value: unknown) =>
      typeof value === 'bigint' ? `${value}` : value
    )
  return toText(a) === toText(b)
}
