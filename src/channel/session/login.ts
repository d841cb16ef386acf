import { wallNow } from '../../lib/clock.ts'
import { delay } from '../../lib/deadline.ts'
import { fromMilliseconds } from '../../lib/time.ts'
import { isDenial, isDenied, isUnsupported } from '../../lib/verdict.ts'
import type { Pusher } from '../../light-push/pusher.ts'
import type { PushResult } from '../../light-push/result.ts'
import type { FollowerState } from '../../resume/follower.ts'
import { shareCalls } from '../../resume/shared-calls.ts'
import { type Topic, toKey } from '../topics.ts'
import type { Clients } from './clients.ts'
import { Renewal, type RenewalInit, type Trial } from './renewal.ts'

/** How long to wait for other channels to call `synced`. */
const GATHER_MS = 100

export interface LoginInit extends Omit<RenewalInit, 'onAdmitted'> {
  /** The open topics of all tabs. */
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
  readonly #init: LoginInit
  readonly #renewal: Renewal
  readonly #recoverOthers: (asked: string, signal: AbortSignal) => Promise<void>
  /** Whether a message may be pausing because it was denied. */
  #wasPushDenied = false

  constructor(init: LoginInit) {
    this.#init = init
    this.#renewal = new Renewal({
      ...init,
      onAdmitted: () => this.#recoverSoon(''),
      discard: async (lease) => {
        this.#checkNode(lease.node.peerId).catch(() => {}) // The status of the topic has the error.
        await init.discard(lease)
      }
    })
    this.#recoverOthers = shareCalls(
      (signal) => delay(GATHER_MS, signal),
      async (asked, signal) => {
        const others = init.topics().map((one) => this.#recover(one, asked, signal))
        await Promise.allSettled(others)
      }
    )
  }

  /** Notes a call of `synced`. */
  expect(topic: Topic): void {
    this.#renewal.allow(topic.contentTopic)
    if (this.#wasPushDenied) {
      this.#wasPushDenied = false
      this.#init.resend()
    }
  }

  /** Does the work of `synced` in the leading tab. */
  async sync(topic: Topic, signal: AbortSignal): Promise<void> {
    try {
      await this.#sync(topic, signal)
    } finally {
      this.#recoverSoon(toKey(topic))
    }
  }

  /** In a tab that does not lead: returns true, and keeps the node, if its own `connect` gets one that may read the topic. */
  async tryOwnNode(topic: Topic, signal: AbortSignal): Promise<boolean> {
    return await this.#renewal.retry(topic.contentTopic, undefined, mayQuery(topic), signal)
  }

  /** Pushes a message. Where anybody may read, only a push shows that the session has ended. */
  async push(
    clients: Clients,
    ...[message, options]: Parameters<Pusher['push']>
  ): Promise<PushResult> {
    let result = await clients.lightPush.push(message, options)
    const trial: Trial = async ({ lightPush }) => {
      result = await lightPush.push(message, options)
      if (result.status === 'failed' && !isPushDenied(result)) {
        throw result.error
      }
      return result.status !== 'failed'
    }
    if (isPushDenied(result)) {
      this.#wasPushDenied = true
      const signal = options?.signal ?? this.#init.ended
      await this.#renewal.retry(message.contentTopic, clients, trial, signal).catch(() => {}) // The result says why.
    }
    return result
  }

  async #sync(topic: Topic, signal: AbortSignal): Promise<void> {
    const { sync, stateOf, resend } = this.#init
    const wasDenied = isDenied(stateOf(topic)?.error)
    const isRenewed = await this.#ask(topic, () => sync(topic, signal), mayQuery(topic), signal)
    if (isRenewed) {
      await sync(topic, signal)
    }
    if (wasDenied || isRenewed) {
      resend() // Its messages can be confirmed now.
    }
  }

  #recoverSoon(asked: string): void {
    this.#recoverOthers(asked, this.#init.ended).catch(() => {}) // The status of each topic has its error.
  }

  /** @param asked - the keys of the topics that the store nodes have just been asked about */
  async #recover(topic: Topic, asked: readonly string[], signal: AbortSignal): Promise<void> {
    const { clients, stateOf, sync } = this.#init
    const { status, error } = stateOf(topic) ?? {}
    const current = clients()
    if (isDenied(error) && !asked.includes(toKey(topic))) {
      await this.#sync(topic, signal)
    } else if (current && (status === 'polling' || (status !== 'live' && isUnsupported(error)))) {
      const trial = maySubscribe(topic)
      await this.#ask(topic, () => trial(current, signal), trial, signal)
      await sync(topic, signal)
    }
  }

  /** A server that keeps one peer id for each user forgets the one in use when `connect` registers another. */
  async #checkNode(registered: string): Promise<void> {
    const { clients, topics, stateOf, ended } = this.#init
    const working = topics().find((topic) => stateOf(topic)?.status === 'live')
    if (working !== undefined && registered !== clients()?.node.peerId) {
      await this.#sync(working, ended)
    }
  }

  /** Makes a request. Returns true if it was denied and the trial has passed, and otherwise throws its error. */
  async #ask(
    topic: Topic,
    request: () => Promise<unknown>,
    trial: Trial,
    signal: AbortSignal
  ): Promise<boolean> {
    const asking = this.#init.clients()
    try {
      await request()
      return false
    } catch (error) {
      if (
        isDenied(error) &&
        (await this.#renewal.retry(topic.contentTopic, asking, trial, signal))
      ) {
        return true
      }
      throw error
    }
  }
}

function isPushDenied({ status, attempts }: PushResult): boolean {
  return status === 'failed' && attempts.some(isDenial)
}

function mayQuery({ contentTopic, pubsubTopic }: Topic): Trial {
  return async ({ store }, signal) => {
    const criteria = { contentTopics: [contentTopic], pubsubTopic, timeStart: fromMilliseconds(wallNow()) }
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
