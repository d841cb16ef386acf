import { monotonicNowWithSleep } from '../../../base/lib/async/clock.ts'
import { delay } from '../../../base/lib/async/deadline.ts'
import { isDenied } from '../../../base/lib/verdict.ts'
import type { LightNode } from '../../../node/light-node.ts'
import type { Subscriber } from '../../filter/subscribe.ts'
import type { Subscription } from '../../filter/subscription.ts'
import type { LeaderState } from '../tabs/tab-messages.ts'
import { fromKey } from '../topics.ts'
import { type Refusals, toAccess } from './refusals.ts'
import type { Schedule } from './schedule.ts'
import { findFilterDenial } from './trials.ts'

/** How long other service nodes have to accept a subscription that one has refused. */
const OTHER_NODES_MS = 500
/** A node that only hangs up is dialed again sooner than this. */
const OUTAGE_MS = 5_000

/** Notes what the store nodes have answered between two states of the follower, and which topics were closed. */
export function noteQueries(
  before: LeaderState['topics'],
  after: LeaderState['topics'],
  refusals: Refusals
): void {
  for (const [key, state] of Object.entries(after)) {
    const { error, checkedAtMs } = state ?? {}
    if (error !== undefined && error.message !== before[key]?.error?.message && isDenied(error)) {
      refusals.note(toAccess('query', fromKey(key)), error)
    } else if (checkedAtMs !== undefined && checkedAtMs !== before[key]?.checkedAtMs) {
      refusals.admit(toAccess('query', fromKey(key)))
    }
  }
  if (Object.keys(before).some((key) => !(key in after))) {
    refusals.forgetClosed(new Set(Object.keys(after).map((key) => fromKey(key).contentTopic)))
  }
}

/** Returns a subscriber for one topic at a time, which notes whether the nodes allow that, now and later. */
export function watchSubscriptions(filter: Subscriber, refusals: Refusals): Subscriber {
  const subscribe: Subscriber['subscribe'] = async (criteria, onMessage, options) => {
    const [contentTopic = ''] = criteria.contentTopics
    const access = toAccess('subscribe', { contentTopic, pubsubTopic: criteria.pubsubTopic })
    let subscription: Subscription | undefined
    let denial: Error | undefined
    const isAccepted = (): boolean => subscription?.state.missingTopics.length === 0
    const note = (): void => {
      if (isAccepted()) {
        refusals.admit(access)
      } else if (denial !== undefined && !options?.signal?.aborted) {
        refusals.note(access, denial)
      }
      denial = undefined
    }
    try {
      subscription = await filter.subscribe(criteria, onMessage, {
        ...options,
        onProgress(event) {
          const error = findFilterDenial(event, access)
          if (error !== undefined) {
            denial = error
            delay(OTHER_NODES_MS, options?.signal).then(note, () => {})
          }
        }
      })
      subscription.onStateChange(() => isAccepted() && !refusals.isOver(access) && note())
      return subscription
    } finally {
      note()
    }
  }
  return { subscribe }
}

/** Notes when a service node is connected again. Returns a function that ends this. */
export function watchReconnections(
  node: LightNode,
  refusals: Refusals,
  schedule: Schedule
): () => void {
  const lostAtMs = new Map<string, number>()
  return node.onConnectionChange(({ peerId, connected }) => {
    const sinceMs = lostAtMs.get(peerId)
    if (!connected) {
      lostAtMs.set(peerId, sinceMs ?? monotonicNowWithSleep())
    } else if (sinceMs !== undefined) {
      lostAtMs.delete(peerId)
      if (monotonicNowWithSleep() - sinceMs > OUTAGE_MS) {
        schedule.endContest()
      }
      refusals.noteChange('reconnection')
    }
  })
}
