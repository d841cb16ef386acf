import { wallNow } from '../../lib/clock.ts'
import { delay } from '../../lib/deadline.ts'
import { fromMilliseconds } from '../../lib/time.ts'
import { isDenial, isDenied, isForbidden, isUnsupported, judge } from '../../lib/verdict.ts'
import type { Pusher } from '../../light-push/pusher.ts'
import type { PushResult } from '../../light-push/result.ts'
import type { FollowerState } from '../../resume/follower.ts'
import { shareCalls } from '../../resume/shared-calls.ts'
import type { TabGroup } from '../tabs/tab-group.ts'
import type { LeaderState } from '../tabs/tab-messages.ts'
import { fromKey, type Topic, toKey } from '../topics.ts'
import type { Clients } from './clients.ts'
import { Renewal, type RenewalInit, type Trial } from './renewal.ts'

/** How long to wait for other channels to call `synced`. */
const GATHER_MS = 100
/** For this long after `synced`, a node that cannot check permissions may mean a refusal. Later it is an outage. */
const RECENT_MS = 30_000
/** How long a refused message waits for a tab whose `connect` may work. */
const TAKEOVER_MS = 2_000

export interface LoginInit extends RenewalInit {
  readonly tabs: () => Pick<TabGroup, 'state' | 'canTakeOver' | 'takeOver'>
  /** The open topics of all tabs, while this one leads. */
  readonly topics: () => readonly Topic[]
  readonly stateOf: (topic: Topic) => FollowerState | undefined
  /** Asks the store nodes about a topic now, and subscribes again if they have refused that. */
  readonly sync: (topic: Topic, signal: AbortSignal) => Promise<void>
  /** Ends the pauses of the outbox. */
  readonly resend: () => void
  /** Aborted when the session ends. */
  readonly ended: AbortSignal
}

/** Makes all channels of a storage work again after a login, which the app reports by calling `synced` on any of them. */
export class Login {
  /** This tab's last attempt to do better than the leading one. Results in true if it has taken the lead. Never rejects. */
  takingOver: Promise<boolean> | undefined
  readonly #init: LoginInit
  readonly #renewal: Renewal
  readonly #recoverOthers: (asked: string, signal: AbortSignal) => Promise<void>
  /** The topics of the last calls of `synced`, and the last failure of the leader's `connect` before them. */
  #call:
    | { readonly topics: ReadonlyMap<string, Topic>; readonly failureId: string | undefined }
    | undefined
  /** Whether a message may be pausing because it was denied. */
  #wasPushDenied = false
  #hasConnectFailed = false

  constructor(init: LoginInit) {
    this.#init = init
    this.#renewal = new Renewal({ ...init, connect: () => this.#connect() })
    this.#recoverOthers = shareCalls(
      (signal) => delay(GATHER_MS, signal),
      async (asked, signal) => {
        await Promise.allSettled(init.topics().map((one) => this.#recover(one, asked, signal)))
      }
    )
  }

  /** Notes a call of `synced`: in its own tab, and in the leading one. */
  expect(topic: Topic): void {
    const topics = new Map(this.#renewal.ageMs < GATHER_MS ? this.#call?.topics : []).set(
      toKey(topic),
      topic
    )
    this.#renewal.allow()
    this.#call = { topics, failureId: this.#init.tabs().state.connectFailureId }
    this.takingOver = undefined
    if (this.#wasPushDenied) {
      this.#wasPushDenied = false
      this.#init.resend()
    }
  }

  /** Reacts to the leader's state. A refusal may come long after `synced`, and only this tab may know the credentials. */
  check(): void {
    const { tabs, topics, stateOf, ended } = this.#init
    const { connectFailureId } = tabs().state
    const call = this.#call
    if (call === undefined || !this.#renewal.isDue) {
      return
    }
    if (tabs().canTakeOver && connectFailureId && connectFailureId !== call.failureId) {
      this.takingOver ??= this.#renewal
        .retry(undefined, mayLead(call.topics.values(), tabs().state), true, ended)
        .then(
          (isAdmitted) =>
            isAdmitted &&
            tabs()
              .takeOver(ended)
              .then(() => true)
        )
        .catch(() => false)
    } else if (topics().some((topic) => judge(stateOf(topic)?.error) === 'login')) {
      this.#recoverSoon()
    }
  }

  /** Does the work of `synced` in the leading tab. */
  async sync(topic: Topic, signal: AbortSignal): Promise<void> {
    try {
      await this.#sync(topic, true, signal)
    } finally {
      this.#recoverSoon(toKey(topic))
    }
  }

  /** Pushes a message. Where anybody may read, only a push shows that the session has ended. */
  async push(
    clients: Clients,
    ...[message, options]: Parameters<Pusher['push']>
  ): Promise<PushResult> {
    let result = await clients.lightPush.push(message, options)
    if (!isPushDenied(result)) {
      return result
    }
    this.#wasPushDenied = true
    const trial: Trial = async ({ lightPush }) => {
      result = await lightPush.push(message, options)
      if (result.status === 'failed' && !isPushDenied(result)) {
        throw result.error
      }
      return result.status !== 'failed'
    }
    const signal = options?.signal ?? this.#init.ended
    const { isDue, ageMs } = this.#renewal
    try {
      if (ageMs < RECENT_MS || result.attempts.some(isForbidden)) {
        const isAdmitted = await this.#renewal.retry(clients, trial, true, signal)
        if (isDue && !isAdmitted && this.#hasConnectFailed) {
          await delay(TAKEOVER_MS, signal)
        }
      }
    } catch {
      // The result says why.
    }
    return result
  }

  async #connect(): Promise<boolean> {
    const { connect, spare, topics, stateOf, ended } = this.#init
    const isConnected = await connect()
    this.#hasConnectFailed = !isConnected
    // A server that keeps one peer id for each user has now forgotten the one in use.
    const working = topics().find((topic) => stateOf(topic)?.status === 'live')
    if (isConnected && spare() && working) {
      this.#sync(working, false, ended).catch(() => {}) // Its status has the error.
    } else if (isConnected) {
      this.#recoverSoon()
    }
    return isConnected
  }

  async #sync(topic: Topic, isAsked: boolean, signal: AbortSignal): Promise<void> {
    const { sync, stateOf, resend } = this.#init
    const wasDenied = isDenied(stateOf(topic)?.error)
    const isRenewed = await this.#ask(() => sync(topic, signal), mayQuery(topic), isAsked, signal)
    if (isRenewed) {
      await sync(topic, signal)
    }
    if (wasDenied || isRenewed) {
      resend() // Its messages can be confirmed now.
    }
  }

  #recoverSoon(asked = ''): void {
    this.#recoverOthers(asked, this.#init.ended).catch(() => {}) // The status of each topic has its error.
  }

  /** @param asked - the keys of the topics that the store nodes have just been asked about */
  async #recover(topic: Topic, asked: readonly string[], signal: AbortSignal): Promise<void> {
    const { clients, stateOf, sync } = this.#init
    const { status, error } = stateOf(topic) ?? {}
    const current = clients()
    if (isDenied(error) && !asked.includes(toKey(topic))) {
      await this.#sync(topic, false, signal)
    } else if (current && (status === 'polling' || (status !== 'live' && isUnsupported(error)))) {
      const trial = maySubscribe(topic)
      await this.#ask(() => trial(current, signal), trial, false, signal)
      await sync(topic, signal)
    }
  }

  /** Makes a request. Returns true if it was denied and the trial has passed, and otherwise throws its error. */
  async #ask(
    request: () => Promise<unknown>,
    trial: Trial,
    isAsked: boolean,
    signal: AbortSignal
  ): Promise<boolean> {
    const asking = this.#init.clients()
    try {
      await request()
      return false
    } catch (error) {
      if (isDenied(error) && (await this.#renewal.retry(asking, trial, isAsked, signal))) {
        return true
      }
      throw error
    }
  }
}

function isPushDenied({ status, attempts }: PushResult): boolean {
  return status === 'failed' && attempts.some(isDenial)
}

/** Passes if one of the asked or refused topics does, since others may stay forbidden. A node with the leader's peer id gets its pushes anyway. */
function mayLead(asked: Iterable<Topic>, { topics, peerId }: LeaderState): Trial {
  const denied = Object.keys(topics).filter((key) => isDenied(topics[key]?.error))
  const trials = [...asked, ...denied.map(fromKey)].map(mayQuery)
  return async (clients, signal) =>
    clients.node.peerId === peerId ||
    (await Promise.any(trials.map((trial) => trial(clients, signal))).catch(() => false))
}

function mayQuery({ contentTopic, pubsubTopic }: Topic): Trial {
  return async ({ store }, signal) => {
    const criteria = {
      contentTopics: [contentTopic],
      pubsubTopic,
      timeStart: fromMilliseconds(wallNow())
    }
    for await (const _ of store.queryHashes(criteria, { signal })) {
      break
    }
    return true
  }
}

/** Ends at the first denial. A subscription would go on waiting for a node that is down. */
function maySubscribe({ contentTopic, pubsubTopic }: Topic): Trial {
  return async ({ filter }, outer) => {
    const denial = new AbortController()
    const subscription = await filter.subscribe(
      { contentTopics: [contentTopic], pubsubTopic },
      () => {},
      {
        signal: AbortSignal.any([outer, denial.signal]),
        onProgress({ type, detail }) {
          if (
            type === 'filter:refused' &&
            detail.contentTopics.includes(contentTopic) &&
            isDenied(detail.error)
          ) {
            denial.abort(detail.error)
          }
        }
      }
    )
    await subscription.close()
    return true
  }
}
