import { Deadline, delay, withDeadline } from '../../base/lib/async/deadline.ts'
import { assertInteger } from '../../base/lib/checks.ts'
import { warnOnce } from '../../base/lib/input.ts'
import type { TimeRange } from '../../base/lib/ranges.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { hasErrorCode, InvalidArgumentError } from '../../errors.ts'
import type { CallOptions } from '../../options.ts'
import { requestLock } from '../lib/locks.ts'
import { type Context, createContext } from './context.ts'
import {
  type DeprecatedResumeComponents,
  upgradeArguments,
  upgradeFollowOptions
} from './deprecated/arguments.ts'
import { DeprecatedCalls } from './deprecated/calls.ts'
import type { Progress } from './deprecated/progress.ts'
import type {
  DeprecatedResumeMethods,
  ResumeFollowOptions,
  ResumeProgress,
  ResumeResult
} from './deprecated/types.ts'
import { FollowedTopic } from './followed-topic.ts'
import { type ResumeComponents, type ResumeOptions, type ResumeSettings } from './options.ts'
import { Scope } from './scope.ts'
import { type ResumeState, SharedState } from './state.ts'
import { TopicGroup } from './topic-group.ts'

/** Keeps an archive complete: live messages, and everything that was missed. */
export interface Resume extends DeprecatedResumeMethods {
  /** The current state. Immutable: each change creates a new object. */
  readonly state: ResumeState
  /** Calls a listener when {@link Resume.state} has changed; returns a function that removes it. */
  onStateChange(listener: (state: ResumeState) => void): () => void
  /** Calls a listener with each ephemeral message that a node pushes while `follow` runs; returns a function that removes it. */
  onEphemeral(listener: (message: StoredMessage) => void): () => void
  /**
   * Reads everything that was missed, once. The result is deprecated: use {@link Resume.state}.
   *
   * What one store node returns is stored at once, and then compared with the others. The call waits for that, but only 10 s for a
   * silent node. It has no timeout by default.
   *
   * @throws a {@link NoUsablePeerError} if no store node answers; messages that were read before
   * are stored
   * @throws a {@link StorageError}, {@link StorageFullError}, {@link ClosedError},
   * {@link TimeoutError} or the signal's reason
   */
  run(options?: CallOptions<ResumeProgress>): Promise<ResumeResult & void>
  /**
   * Reads everything that was missed, then stores new messages until the signal is aborted. If several tabs share the archive,
   * one of them does this while the others wait.
   *
   * @throws the signal's reason; {@link StorageError} or {@link ClosedError} if the archive is gone
   */
  follow(options?: ResumeFollowOptions): Promise<never>
  /**
   * Reads at least `count` messages before the newest gap, or before the oldest message if there is no gap. That includes messages
   * that were pruned. Works while `follow` runs.
   *
   * @returns false if there are no older messages
   * @throws as {@link Resume.run}
   */
  loadOlder(count: number, options?: CallOptions): Promise<boolean>
  /** Returns the time ranges for which the archive has every message that a store node had when it was asked. */
  ranges(options?: { readonly signal?: AbortSignal }): Promise<readonly TimeRange[]>
}

/**
 * Creates a {@link Resume} for some topics. It does nothing until one of its methods is called, and needs no closing.
 *
 * @throws an {@link InvalidArgumentError} for invalid options or missing components
 * @see WAKU-STORE-SYNC, Store Resume
 *
 * @example
 * ```ts
 * const archive = await createIndexedDbArchive('my-chat')
 * const resume = createResume(
 *   { archive, store: new StoreClient(node), node },
 *   { contentTopics: ['/chat/1/lobby/proto'], name: 'my-chat' }
 * )
 * archive.onAdd((messages) => messages.forEach(show))
 * resume.follow({ signal }).catch(console.error)
 * ```
 */
export function createResume(components: ResumeComponents, options?: ResumeOptions): Resume
/** @deprecated Give the archive `getCoverage`, and the store client `queryHashes`. */
export function createResume(
  components: DeprecatedResumeComponents,
  options?: ResumeOptions
): Resume
export function createResume(
  components: ResumeComponents | DeprecatedResumeComponents,
  options: ResumeOptions = {}
): Resume {
  const calls = new Set<Progress>()
  const [checked, settings] = upgradeArguments(components, options, calls)
  const nowMs = settings.clock()
  if (!(typeof nowMs === 'number' && nowMs > 1e11 && nowMs < 1e14)) {
    warnOnce('clock should return milliseconds since 1970, as Date.now does')
  }
  return new ArchiveResume(checked, settings, calls)
}

class ArchiveResume extends DeprecatedCalls implements Resume {
  readonly #settings: ResumeSettings
  readonly #context: Context
  readonly #topic: FollowedTopic
  readonly #group: TopicGroup | undefined
  readonly #state = new SharedState()

  constructor(components: ResumeComponents, settings: ResumeSettings, calls: Set<Progress>) {
    const { store } = components
    const scope = new Scope(settings.contentTopics, settings.pubsubTopic)
    const context = createContext(
      components,
      { ...settings, onEphemeral: (message) => this.#state.announce(message) },
      {
        onChange: () => this.#publishState(),
        isFatal: (error) => !hasErrorCode(error, 'ERR_NO_USABLE_PEER', 'ERR_STORAGE_FULL')
      }
    )
    super(context, scope, calls)
    this.#settings = settings
    this.#context = context
    this.#topic = new FollowedTopic(this.#context, scope, () => this.#group?.wake())
    this.#group = store && new TopicGroup({ ...this.#context, store })
    this.#group?.topics.add(this.#topic)
    this.onEphemeral((message) => settings.onEphemeral?.(message))
  }

  /** Keeps Vue from wrapping the object in a proxy, which cannot reach private fields. */
  get [Symbol.toStringTag](): string {
    return 'Resume'
  }

  get state(): ResumeState {
    return this.#state.current
  }

  onStateChange(listener: (state: ResumeState) => void): () => void {
    return this.#state.onChange(listener)
  }

  onEphemeral(listener: (message: StoredMessage) => void): () => void {
    return this.#state.ephemeral.add((message) => listener({ ...message }))
  }

  async run(options: CallOptions<ResumeProgress> = {}): ReturnType<Resume['run']> {
    const result = await withDeadline('resume', options, Infinity, ({ signal }) =>
      this.observeRun(options, signal, () => this.#needGroup().runOnce(signal))
    )
    this.#state.set({ error: undefined })
    return result
  }

  async follow(options: ResumeFollowOptions = {}): Promise<never> {
    const { signal, onProgress } = options
    if ('aborted' in options) {
      warnOnce('follow ignores this signal: write follow({ signal })')
    }
    Object.assign(this.#context.settings, upgradeFollowOptions(options, this.#settings))
    const { name, locks } = this.#context.settings
    const scope = `waku-light/resume/${name}/${this.#topic.scope.name}`
    if (name !== undefined) {
      this.#state.joinTabs(scope)
    }
    const following = new Deadline([signal])
    try {
      return await following.run(({ signal: ended }) =>
        requestLock(name === undefined ? undefined : locks, scope, { signal: ended }, async () => {
          this.#state.isFollowing = true
          await this.observeFollow({ onProgress }, this.#state, ended, () => this.#follow(ended))
          throw ended.reason
        })
      )
    } finally {
      following.abort() // Ends the other loops if one has failed.
      this.#state.set({ status: 'offline', clockSkewMs: this.#context.skew.ms })
      this.#state.leaveTabs()
    }
  }

  async loadOlder(count: number, options: CallOptions = {}): Promise<boolean> {
    assertInteger('count', count, 1)
    return await withDeadline('loadOlder', options, Infinity, async ({ signal }) => {
      const { scope } = this.#topic
      const group = this.#needGroup()
      await group.readOlder(new Map([[scope, count]]), signal)
      await group.verify(signal)
      return scope.newest?.from !== 0n
    })
  }

  async ranges(options?: { readonly signal?: AbortSignal }): Promise<readonly TimeRange[]> {
    const coverage = await this.#context.archive.getCoverage(this.#topic.scope.name, options)
    return coverage?.compared ?? []
  }

  #publishState(): void {
    const { state } = this.#topic
    const { gaps, checkedUntil, clockSkewMs } = state
    const isStarting = this.#group && state.checkedAtMs === undefined && state.error === undefined
    if (this.#state.isFollowing && isStarting) {
      return // The first comparison is reported as one change.
    }
    // Unless this tab follows, the rest comes from the tab that does.
    const own = { gaps, checkedUntil, ...(this.state.status === 'offline' && { clockSkewMs }) }
    this.#state.set(this.#state.isFollowing ? state : own)
  }

  #needGroup(): TopicGroup {
    if (this.#group === undefined) {
      throw new InvalidArgumentError('components.store', 'is missing')
    }
    return this.#group
  }

  async #follow(signal: AbortSignal): Promise<void> {
    await this.#context.updater.load(this.#topic.scope, signal)
    const { gaps, checkedUntil } = this.#topic.state
    this.#state.set({ status: 'offline', gaps, checkedUntil }) // The tab that followed before may have crashed.
    await Promise.all([
      this.#topic.listen(signal),
      this.#group?.follow(signal),
      delay(Infinity, signal)
    ])
  }
}
