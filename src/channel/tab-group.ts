import type { Archive } from '../archive/archive.ts'
import { ClosedError } from '../errors.ts'
import { createRequestId } from '../lib/bytes.ts'
import { delay, until, withDeadline, withSignals } from '../lib/deadline.ts'
import { Listeners } from '../lib/listeners.ts'
import type { Locks } from '../lib/locks.ts'
import { fromMilliseconds } from '../lib/time.ts'
import type { LightNode } from '../node/light-node.ts'
import type { ResumeOptions } from '../resume/options.ts'
import type { ResumeState } from '../resume/state.ts'
import { Connection } from './connection.ts'
import { runElection, type TabLocks } from './leader.ts'
import { OpenTopics, type Topic, toKey } from './topics.ts'

/** Delays the first pruning, so that it does not compete with startup. */
const PRUNE_DELAY_MS = 10_000
const PRUNE_INTERVAL_MS = 3_600_000
const LOAD_TIMEOUT_MS = 30_000
/** A smaller difference between two clocks may be network latency. */
const MIN_SKEW_MS = 2_000

/** A message between tabs. */
type TabMessage =
  /** Asks the leading tab for its state. */
  | { readonly type: 'ask' }
  /** Tells the leading tab that a channel was opened or closed. */
  | { readonly type: 'topics' }
  | { readonly type: 'state'; readonly state: GroupState }
  /** Asks the leading tab to load older messages into the archive. */
  | { readonly type: 'load'; readonly id: string; readonly topic: Topic; readonly count: number }
  | { readonly type: 'loaded'; readonly id: string; readonly hasMore: boolean | undefined }

/** The state of the leading tab. */
interface GroupState {
  /** Identifies the leading tab; undefined until a leader has announced itself. */
  readonly leader: string | undefined
  /** How complete the archive is, by {@link toKey}. */
  readonly topics: ReadonlyMap<string, ResumeState>
  /** Why there is no connection. */
  readonly error: Error | undefined
}

export interface GroupInit {
  readonly connect: () => Promise<LightNode>
  readonly storage?: string | undefined
  readonly clock?: (() => number) | undefined
  readonly maxMessages: number
  readonly maxAgeMs: number
  readonly locks: TabLocks | undefined
  readonly resume: Partial<ResumeOptions>
}

/** The tabs that share a storage. One of them leads: it connects, sends and catches up for all. */
export class TabGroup {
  /** The connection of this tab, which only works while the tab leads. */
  readonly connection: Connection
  readonly #init: GroupInit
  readonly #archive: Archive
  /** Name of the lock that the leading tab holds. */
  readonly #scope: string
  readonly #topics: OpenTopics
  readonly #others: BroadcastChannel | undefined
  readonly #listeners = new Listeners<void>()
  /** Requests to the leading tab. */
  readonly #loads = new Map<string, (hasMore: boolean | undefined) => void>()
  readonly #closing = new AbortController()
  readonly #election: Promise<void>
  readonly #id = createRequestId()
  #state: GroupState = { leader: undefined, topics: new Map(), error: undefined }
  #isLeading = false
  #leading = Promise.withResolvers<AbortSignal>()
  #heardAtMs = 0

  constructor(init: GroupInit, archive: Archive) {
    const { storage, clock } = init
    // Without a storage, no other tab has the same messages.
    const locks = storage === undefined ? undefined : init.locks
    this.#init = init
    this.#archive = archive
    this.#scope = `waku-light/channel/${storage ?? createRequestId()}`
    this.#topics = new OpenTopics(this.#scope, locks)
    this.connection = new Connection({
      archive,
      connect: init.connect,
      resume: { clock, ...init.resume },
      openTopics: () => this.#topics.list(),
      onChange: () => this.#publishState()
    })
    if (storage !== undefined && globalThis.BroadcastChannel !== undefined) {
      this.#others = new BroadcastChannel(this.#scope)
      this.#others.onmessage = ({ data }) => this.#onMessage(data as TabMessage)
    }
    this.#election = runElection({
      name: this.#scope,
      locks,
      lead: (signal) => this.#lead(signal),
      ask: () => this.#post({ type: 'ask' }),
      heardAtMs: () => this.#heardAtMs,
      signal: this.#closing.signal
    })
  }

  /** Why there is no connection. */
  get error(): Error | undefined {
    return this.#state.error
  }

  /** Identifies the leading tab; undefined until a leader has announced itself. */
  get leader(): string | undefined {
    return this.#state.leader
  }

  /** How complete the archive is for a topic; undefined while it is not known. */
  stateOf(topic: Topic): ResumeState | undefined {
    return this.#state.topics.get(toKey(topic))
  }

  /** Calls a listener when one of the states or the error has changed. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** How far the clock of this computer is ahead, if it is off by seconds. */
  get clockSkewMs(): number | undefined {
    const skews = [...this.#state.topics.values()].map(({ clockSkewMs = 0 }) => clockSkewMs)
    return skews.find((skew) => Math.abs(skew) >= MIN_SKEW_MS)
  }

  /** The current time in milliseconds, corrected for the estimated clock skew. */
  now(): number {
    return this.#init.clock?.() ?? Date.now() - (this.clockSkewMs ?? 0)
  }

  /** Receives the messages of a topic until the returned function is called. */
  follow(topic: Topic): () => void {
    const announce = (): void => {
      this.connection.wake()
      this.#post({ type: 'topics' })
    }
    const remove = this.#topics.add(topic, announce)
    announce()
    return () => {
      remove()
      announce()
    }
  }

  /**
   * Loads older messages into the archive, as soon as a tab is connected.
   *
   * @returns false if no node has any; undefined if no node answers
   */
  async loadOlder(topic: Topic, count: number): Promise<boolean | undefined> {
    const options = { signal: this.#closing.signal }
    try {
      return await withDeadline('loadOlder', options, LOAD_TIMEOUT_MS, async (signal) => {
        for (;;) {
          await until(this, () => (this.stateOf(topic) ?? this.error) !== undefined, signal)
          const { leader } = this
          const leaderChanged = new AbortController()
          const remove = this.onChange(() => this.leader !== leader && leaderChanged.abort())
          try {
            return await withSignals([signal, leaderChanged.signal], (ended) =>
              this.#isLeading
                ? this.connection.loadOlder(topic, count, ended)
                : this.#askToLoad(topic, count, ended)
            )
          } catch (error) {
            if (!leaderChanged.signal.aborted) {
              throw error
            }
          } finally {
            remove()
          }
        }
      })
    } catch {
      this.#closing.signal.throwIfAborted()
      return undefined
    }
  }

  /** Runs the callback while this tab leads; for the outbox, so that only the leading tab sends. */
  readonly whileLeading: Locks['request'] = async (_, { signal }, callback) => {
    const leading = await withSignals([signal], () => this.#leading.promise)
    return await withSignals([leading], () => callback(this.#scope))
  }

  /** Lets another tab lead, and closes the node. */
  async close(): Promise<void> {
    this.#closing.abort(new ClosedError('the channel'))
    await this.#election
    this.#others?.close()
  }

  async #lead(signal: AbortSignal): Promise<void> {
    this.#isLeading = true
    this.#leading.resolve(signal)
    try {
      await Promise.all([this.connection.run(signal), this.#prune(signal).catch(() => {})])
    } finally {
      this.#isLeading = false
      this.#leading = Promise.withResolvers()
    }
  }

  async #askToLoad(topic: Topic, count: number, signal: AbortSignal): Promise<boolean | undefined> {
    const id = createRequestId()
    const { promise, resolve } = Promise.withResolvers<boolean | undefined>()
    this.#loads.set(id, resolve)
    this.#post({ type: 'load', id, topic, count })
    return await withSignals([signal], () => promise).finally(() => this.#loads.delete(id))
  }

  async #prune(signal: AbortSignal): Promise<void> {
    const { maxMessages, maxAgeMs } = this.#init
    for (let pauseMs = PRUNE_DELAY_MS; ; pauseMs = PRUNE_INTERVAL_MS) {
      await delay(pauseMs, signal)
      const before = fromMilliseconds(Math.max(0, this.now() - maxAgeMs))
      await this.#archive.prune({ before, maxCount: maxMessages }).catch(() => {})
    }
  }

  #post(message: TabMessage): void {
    this.#others?.postMessage(message)
  }

  /** Posts the state to the other tabs. Reduces errors to their message, because a `cause` cannot always be cloned. */
  #postState(): void {
    const toPlain = (error: Error | undefined): Error | undefined =>
      error && new Error(error.message)
    const topics = [...this.#state.topics].map(
      ([key, state]) => [key, { ...state, error: toPlain(state.error) }] as const
    )
    const error = toPlain(this.#state.error)
    this.#post({ type: 'state', state: { leader: this.#id, topics: new Map(topics), error } })
  }

  #onMessage(message: TabMessage): void {
    if (message.type === 'state') {
      this.#heardAtMs = performance.now()
      if (!this.#isLeading) {
        this.#setState(message.state) // A tab that was frozen may still believe that it leads.
      }
    } else if (message.type === 'loaded') {
      this.#loads.get(message.id)?.(message.hasMore)
    } else if (this.#isLeading && message.type === 'topics') {
      this.connection.wake()
    } else if (this.#isLeading && message.type === 'ask') {
      this.#postState()
    } else if (this.#isLeading && message.type === 'load') {
      const { id, topic, count } = message
      this.loadOlder(topic, count).then(
        (hasMore) => this.#post({ type: 'loaded', id, hasMore }),
        () => {} // The group is closed.
      )
    }
  }

  /** Passes the state of the connection on to all tabs. */
  #publishState(): void {
    if (this.#isLeading) {
      const { states: topics, error } = this.connection
      this.#setState({ leader: this.#id, topics, error })
      this.#postState()
    }
  }

  #setState(state: GroupState): void {
    this.#state = state
    this.#listeners.emit()
  }
}
