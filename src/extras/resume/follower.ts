import { delay, withSignals } from '../../base/lib/async/deadline.ts'
import type { TimeRange } from '../../base/lib/ranges.ts'
import { ClosedError, type PeerFailure } from '../../errors.ts'
import { createContext, type StoreContext } from './context.ts'
import { FollowedTopic } from './followed-topic.ts'
import {
  type ResumeOptions,
  type ResumeParts,
  type ResumeSettings,
  withDefaults
} from './options.ts'
import { type Backlog, NO_END, Scope, toScopeName } from './scope.ts'
import { shareCalls } from './shared-calls.ts'
import { isSame, type ResumeState } from './state.ts'
import { TopicGroup } from './topic-group.ts'

/** Store nodes accept this many content topics in a request. */
const GROUP_SIZE = 10
/** How long a request waits for the next topic that may share it. */
const GATHER_MS = 100
const MAX_GATHER_ROUNDS = 15

interface Topic {
  readonly contentTopic: string
  readonly pubsubTopic?: string | undefined
}

/** A topic to follow, and how much of it to fetch. */
export interface FollowedNeed extends Topic {
  /** Of what the topic has missed, about this many of the newest messages are fetched. The rest stays a gap. */
  readonly maxMessages: number
  /** The first fill ends after about this many messages. The rest of its window is no gap, unless this limit is lifted. */
  readonly firstCount?: number | undefined
  /** See {@link Scope.openedAt}. */
  readonly openedAt?: bigint | undefined
  /** See {@link Scope.isWhole}. */
  readonly isWhole?: boolean | undefined
  readonly backlog?: Backlog | undefined
}

/** How complete a topic is. */
export interface FollowerState extends ResumeState {
  /** From when on the archive has, without a gap, what one node had. 0 is the beginning. */
  readonly readSince: bigint | undefined
  /** The same for all reachable nodes. */
  readonly completeSince: bigint | undefined
  /** The first fill has left out the time before this. 0 if it has left out nothing. */
  readonly skippedUntil?: bigint | undefined
  /** See {@link Scope.keptSince}. */
  readonly keptSince?: bigint | undefined
  /** See {@link Scope.unverified}. */
  readonly unverified?: readonly TimeRange[] | undefined
  /** Pushes may have been missed, and asking a store node for them has neither ended nor failed. */
  readonly isCatchingUp?: boolean | undefined
  /** What was read from one node, while the others are asked about it. */
  readonly untried?: readonly TimeRange[] | undefined
}

export interface FollowerOptions
  extends ResumeOptions,
    Pick<ResumeSettings, 'onEphemeral' | 'onMisdated'> {
  /** Called after the state of some topics has changed. */
  readonly onChange: () => void
}

/** Keeps all open topics of an archive complete. Failures, of the archive too, are states: it tries again until they are over. */
export interface Follower {
  /** Waits for the signal, and then stops all work for good. */
  run(signal: AbortSignal): Promise<void>
  /** Follows these topics from now on. */
  setTopics(topics: readonly FollowedNeed[]): void
  /** Returns the same object until the state changes. */
  stateOf(topic: Topic): FollowerState | undefined
  /** Reads at least `count` messages before `readSince`, or the first page. Returns false if no reachable node has older ones. */
  loadOlder(topic: Topic, count: number, signal: AbortSignal): Promise<boolean>
  /** Fetches what any reachable node has now. Returns whether all have answered, and rejects if none has. */
  sync(topic: Topic, signal: AbortSignal): Promise<boolean>
  /** Follows `sync` and `loadOlder`. See {@link TopicGroup.confirm}. */
  confirm(topic: Topic, patienceMs: number, signal: AbortSignal): Promise<PeerFailure | undefined>
  /** Subscribes at once if the nodes have forbidden that so far. */
  resubscribe(topic: Topic): void
  /** Compares all topics now. */
  wake(): void
  /** Reads a topic's coverage again, after it was pruned. */
  reload(contentTopic: string): void
}

interface RunningGroup {
  readonly shard: string
  readonly group: TopicGroup
  readonly stop: AbortController
  readonly readOlder: (wanted: [Scope, number], signal: AbortSignal) => Promise<void>
  readonly sync: (scope: Scope, signal: AbortSignal) => Promise<boolean>
}

interface Entry {
  readonly topic: FollowedTopic
  home: RunningGroup
  readonly stop: AbortController
  state?: FollowerState
  /** The last failure, and the number of interruptions until then. */
  error?: Error
  failedAt?: number
}

/** Creates the {@link Follower} of an archive. The caller checks the arguments. */
export function createFollower(
  components: ResumeParts & Pick<StoreContext, 'store'>,
  { onChange, onEphemeral, onMisdated, ...options }: FollowerOptions
): Follower {
  const settings = { ...withDefaults(options), onEphemeral, onMisdated }
  const context = createContext(components, settings, { onChange: refresh, isFatal: () => false })
  const entries = new Map<string, Entry>()
  const groups = new Set<RunningGroup>()
  let isStopped = false
  let isChanged = false

  function refresh({ name }: Scope): void {
    const entry = entries.get(name)
    if (entry === undefined) {
      return
    }
    const { state: shared, scope, wasAbsent, interruptions } = entry.topic
    const { readSince, completeSince, skippedUntil, keptSince, untried, unverified } = scope
    if (shared.error !== undefined && shared.error !== entry.error) {
      entry.error = shared.error
      entry.failedAt = interruptions
    }
    const isCatchingUp = wasAbsent && entry.failedAt !== interruptions
    const state = {
      ...shared,
      readSince,
      completeSince,
      skippedUntil,
      keptSince,
      isCatchingUp,
      untried,
      unverified
    }
    if (entry.state === undefined || !isSame(state, entry.state)) {
      entry.state = state
      isChanged = true
      queueMicrotask(() => {
        if (isChanged) {
          isChanged = false // One call for all topics of a request.
          onChange()
        }
      })
    }
  }

  function startGroup(shard: string): RunningGroup {
    const group = new TopicGroup(context, () => split(group))
    const stop = new AbortController()
    const pause = async (signal: AbortSignal): Promise<void> => {
      await Promise.resolve() // Lets `setTopics` finish.
      if (entries.size > 1) {
        await settings.sleep(GATHER_MS, signal)
      }
    }
    // Apps open their channels one by one. A comparison before the subscription would also have to be repeated after it.
    const gather = async (): Promise<void> => {
      const some = (test: (topic: FollowedTopic) => boolean): boolean =>
        [...group.topics].some(test)
      for (let round = 0, size = -1; round < MAX_GATHER_ROUNDS; round++) {
        if (size === group.topics.size && !some(({ isSubscribing }) => isSubscribing)) {
          return
        }
        size = group.topics.size
        await pause(stop.signal)
      }
    }
    group.follow(stop.signal, gather).catch(() => {}) // Only the signal ends it.
    return {
      shard,
      group,
      stop,
      readOlder: shareCalls(pause, async (wanted, signal) => {
        const counts = new Map(wanted.toSorted(([, a], [, b]) => a - b))
        for (const scope of await group.readFirst([...counts.keys()], signal)) {
          counts.delete(scope)
        }
        await group.readOlder(counts, signal)
      }),
      sync: shareCalls(pause, (scopes, signal) => group.sync([...new Set(scopes)], signal))
    }
  }

  function add({ contentTopic, pubsubTopic }: Topic): Entry {
    // Automatic sharding goes by the application and its version, which precede the name and the encoding.
    const shard = JSON.stringify(pubsubTopic ?? contentTopic.split('/').slice(0, -2))
    const home =
      [...groups].find((one) => one.shard === shard && one.group.topics.size < GROUP_SIZE) ??
      startGroup(shard)
    const scope = new Scope([contentTopic], pubsubTopic)
    const topic = new FollowedTopic(context, scope, () => entry.home.group.wake())
    const entry: Entry = { topic, home, stop: new AbortController() }
    entries.set(scope.name, entry)
    join(entry)
    topic.listen(entry.stop.signal).catch(() => {}) // Only the signal ends it.
    refresh(scope)
    return entry
  }

  function remove(entry: Entry): void {
    entries.delete(entry.topic.scope.name)
    entry.topic.scope.isClosed = true
    entry.stop.abort(new ClosedError('the subscription to this topic'))
    leave(entry)
  }

  /** Gives each topic of a group its own requests, so that a forbidden one does not hold up the others. */
  function split(group: TopicGroup): void {
    const members = [...entries.values()].filter(({ home }) => home.group === group)
    for (const entry of members.length > 1 ? members : []) {
      leave(entry)
      entry.home = startGroup(entry.topic.scope.name)
      join(entry)
    }
  }

  function join({ topic, home }: Entry): void {
    groups.add(home)
    home.group.topics.add(topic)
    home.group.wake()
  }

  function leave({ topic, home }: Entry): void {
    home.group.topics.delete(topic)
    if (home.group.topics.size === 0) {
      groups.delete(home)
      home.stop.abort()
    }
  }

  async function call<T>(
    topic: Topic,
    signal: AbortSignal,
    run: (scope: Scope, home: RunningGroup, signal: AbortSignal) => Promise<T>
  ): Promise<T> {
    const entry = entries.get(toName(topic))
    if (entry === undefined) {
      throw new ClosedError('the subscription to this topic')
    }
    const { home, stop } = entry
    try {
      return await withSignals([signal, stop.signal, home.stop.signal], (ended) =>
        run(entry.topic.scope, home, ended)
      )
    } catch (error) {
      if (entry.home === home) {
        throw error
      }
      return await call(topic, signal, run) // The group was split.
    }
  }

  function resubscribe(topic: Topic): void {
    entries.get(toName(topic))?.topic.retryForbidden()
  }

  return {
    run: (signal) =>
      delay(Infinity, signal).finally(() => {
        isStopped = true
        entries.forEach(remove)
      }),
    setTopics(topics) {
      const names = new Set(topics.map(toName))
      entries.forEach((entry, name) => names.has(name) || remove(entry))
      for (const wanted of isStopped ? [] : topics) {
        const { topic, home } = entries.get(toName(wanted)) ?? add(wanted)
        const {
          maxMessages,
          firstCount = Infinity,
          openedAt = NO_END,
          isWhole = false,
          backlog
        } = wanted
        const { scope } = topic
        if (maxMessages > scope.maxMessages || firstCount > scope.firstCount) {
          home.group.wake()
        }
        Object.assign(scope, { maxMessages, firstCount, openedAt, isWhole, backlog })
      }
    },
    stateOf: (topic) => entries.get(toName(topic))?.state,
    loadOlder: (topic, count, signal) =>
      call(topic, signal, async (scope, { group, readOlder, stop }, ended) => {
        await readOlder([scope, count], ended)
        if (scope.readSince === 0n) {
          await group.verify(ended)
        } else {
          group.verifyLater(stop.signal)
        }
        return scope.readSince !== 0n
      }),
    async sync(topic, signal) {
      const haveAllAnswered = await call(topic, signal, (scope, { sync }, ended) =>
        sync(scope, ended)
      )
      resubscribe(topic) // The app may have logged in since.
      return haveAllAnswered
    },
    confirm: (topic, patienceMs, signal) =>
      call(topic, signal, (scope, { group }, ended) => group.confirm(scope, patienceMs, ended)),
    resubscribe,
    wake: () => groups.forEach(({ group }) => group.wake()),
    reload(contentTopic) {
      for (const { topic, stop } of entries.values()) {
        if (topic.scope.contentTopics?.includes(contentTopic)) {
          context.updater.load(topic.scope, stop.signal).catch(() => {}) // The next write reads it too.
        }
      }
    }
  }
}

function toName({ contentTopic, pubsubTopic }: Topic): string {
  return toScopeName([contentTopic], pubsubTopic)
}
