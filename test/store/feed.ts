// A topic with numbers and junk, for the tests of decoded pages and of `follow`.
import { fromHex, fromMilliseconds, json } from 'waku-light/message'
import type { FollowFilter, StoredMessage } from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { messageAt } from '../helpers/collect.ts'
import { CONTENT_TOPIC, PUBSUB_TOPIC } from '../helpers/store-peers.ts'

export const CRITERIA = { contentTopics: [CONTENT_TOPIC] }
export const codec = json<number>(Number.isInteger)

export const dataOf = <T>(messages: readonly { data: T }[]) => messages.map(({ data }) => data)

/** Stores a number, or text as junk. Without an archive, it only returns the message. */
export function put(
  archive: Archive | undefined,
  timeMs: number,
  value: number | string
): StoredMessage {
  const message = messageAt(fromMilliseconds(timeMs), `${value}`)
  const { hash } = (archive ?? new Archive()).add(message, PUBSUB_TOPIC)
  return { ...message, pubsubTopic: PUBSUB_TOPIC, messageHash: fromHex(hash) }
}

/** A filter that pushes what the test tells it to. */
export class FakeFilter implements FollowFilter {
  /** Set while there is a subscription. */
  push: ((message: StoredMessage) => void) | undefined
  notify: (() => void) | undefined
  state = { missingTopics: [] as string[] }
  isRefusing = false
  calls = 0

  async subscribe(_: unknown, onMessage: (message: StoredMessage) => void) {
    this.calls++
    if (this.isRefusing) throw new Error('refused')
    this.push = onMessage
    return this
  }

  onStateChange(listener: () => void) {
    this.notify = listener
  }

  async close() {
    this.push = undefined
  }
}
