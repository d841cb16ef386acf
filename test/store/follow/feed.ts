// A topic with numbers and junk, for the tests of decoded pages and of `follow`.

import { fromMilliseconds } from 'waku-light/internal'
import { fromHex, json, toHex, toPubsubTopic } from 'waku-light/message'
import type { FollowFilter, StoredMessage } from 'waku-light/store'
import {
  decodeStoreQueryRequest,
  encodeStoreQueryRequest,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { Archive } from '../../helpers/archive.ts'
import { messageAt } from '../../helpers/collect.ts'
import type { FakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, NETWORK } from '../../helpers/fake-peers.ts'
import { CONTENT_TOPIC } from '../../helpers/store-peers.ts'

export const CRITERIA = { contentTopics: [CONTENT_TOPIC] }
/** All but the first take several requests. */
export const TOPIC_SETS = {
  one: [CONTENT_TOPIC],
  many: Array.from({ length: 15 }, (_, index) => `/app/22/room${index}/proto`),
  shards: [CONTENT_TOPIC, '/app/23/a/proto', '/app/24/a/proto']
}
export const codec = json<number>(Number.isInteger)

export const dataOf = <T>(messages: readonly { data: T }[]) => messages.map(({ data }) => data)

/** Stores a number, or text as junk. Without an archive, it only returns the message. */
export function put(
  archive: Archive | undefined,
  timeMs: number,
  value: number | string,
  bytes = 0,
  contentTopic = CONTENT_TOPIC
): StoredMessage {
  const message = messageAt(fromMilliseconds(timeMs), `${value}`.padEnd(bytes), contentTopic)
  const pubsubTopic = toPubsubTopic(contentTopic, NETWORK)
  const { hash } = (archive ?? new Archive()).add(message, pubsubTopic)
  return { ...message, pubsubTopic, messageHash: fromHex(hash) }
}

/** The way to the nodes. It delays their answers, and counts those that arrive. */
export class Link {
  roundTripMs = 0
  kbit = Infinity
  requests = 0
  bytes = 0
  /** The bytes of those answers that are not lists of hashes. */
  contentBytes = 0
  /** The part of those that a second node was asked for while the first one's answer was on its way. */
  hedgedBytes = 0
  onRequest: (() => void) | undefined
  readonly #clock: FakeClock
  /** By query. */
  readonly #sending = new Map<string, { peer: FakePeer; untilMs: number }>()

  constructor(clock: FakeClock) {
    this.#clock = clock
  }

  to(peer: FakePeer): FakePeer {
    return {
      ...peer,
      answer: async (request) => {
        this.requests++
        this.onRequest?.()
        const answer = await peer.answer(request)
        const query =
          request.protocol === STORE_QUERY_3_PROTOCOL && decodeStoreQueryRequest(request.bytes, 100)
        const isList = query && !query.includeData
        const key = query ? toHex(encodeStoreQueryRequest({ ...query, requestId: '' })) : ''
        const other = this.#sending.get(key)
        const isHedged = other && other.peer !== peer && other.untilMs > this.#clock.nowMs
        const ms = this.roundTripMs + Math.round((8 * answer.length) / this.kbit)
        this.#sending.set(key, { peer, untilMs: this.#clock.nowMs + ms })
        if (ms > 0) await this.#clock.sleep(ms, request.signal)
        this.bytes += answer.length
        this.contentBytes += isList ? 0 : answer.length
        this.hedgedBytes += isHedged && !isList ? answer.length : 0
        return answer
      }
    }
  }
}

/** A filter that pushes what the test tells it to. */
export class FakeFilter implements FollowFilter {
  /** Set while there is a subscription. */
  push: ((message: StoredMessage) => void) | undefined
  notify: (() => void) | undefined
  state = { missingTopics: [] as string[] }
  isRefusing = false
  calls = 0
  readonly [Symbol.toStringTag] = 'FilterClient'
  readonly internals = () => this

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
