import { isSame, toHex } from '../lib/bytes.ts'
import { messageHash, type StoredMessage } from '../message/message.ts'
import type { Criteria } from './criteria.ts'
import type { FollowNews } from './follow-news.ts'
import type { FollowWindow } from './follow-window.ts'
import type { MessagePage } from './page.ts'

/** A message that a node lists, but fails to send this often, is no longer asked for at that node. */
const MAX_TRIES = 3
const MAX_UNSENT = 1_000

export interface MissingInit {
  readonly criteria: Criteria
  readonly window: FollowWindow
  readonly news: FollowNews
}

/** Finds the messages that a node has listed by their hashes, and that the window of `follow` lacks. */
export class MissingMessages {
  readonly #init: MissingInit
  /** How often a listed message was not sent, by peer id and hash. */
  readonly #unsent = new Map<string, number>()

  constructor(init: MissingInit) {
    this.#init = init
  }

  hashesIn({ messages, peerId }: MessagePage): Uint8Array[] {
    return messages.flatMap(({ messageHash: hash }) => {
      const key = toHex(hash)
      const tries = this.#unsent.get(peerId + key) ?? 0
      return this.#init.window.has(key) || tries >= MAX_TRIES ? [] : [hash]
    })
  }

  /** The copies that the filter has pushed. They end before the first message without one, so that it is not overtaken. */
  *findPushed(list: MessagePage): Generator<StoredMessage> {
    for (const hash of this.hashesIn(list)) {
      const pushed = this.#init.news.find(toHex(hash))
      if (pushed === undefined || !this.#matches(pushed) || !isIntact(pushed)) {
        return
      }
      yield pushed
    }
  }

  /** Gives up quietly, since a download follows, which reports a failure that lasts. */
  async *lookUp(
    list: MessagePage,
    lookUp: (hashes: readonly Uint8Array[]) => AsyncIterable<StoredMessage>
  ): AsyncGenerator<StoredMessage> {
    try {
      for await (const message of lookUp(this.hashesIn(list))) {
        if (this.#matches(message)) {
          yield message
        }
      }
    } catch {
      return
    }
  }

  /** Counts a try for each message that is still missing. Returns true if there is none. */
  conclude(list: MessagePage): boolean {
    const hashes = this.hashesIn(list)
    if (this.#unsent.size > MAX_UNSENT) {
      this.#unsent.clear()
    }
    for (const name of hashes.map((hash) => list.peerId + toHex(hash))) {
      this.#unsent.set(name, (this.#unsent.get(name) ?? 0) + 1)
    }
    return hashes.length === 0
  }

  /** Only the node's list says that a message which was pushed or looked up fits the criteria. */
  #matches({ contentTopic, pubsubTopic, timestamp = 0n }: StoredMessage): boolean {
    const { criteria, window } = this.#init
    return (
      timestamp >= window.start &&
      (criteria.pubsubTopic ?? pubsubTopic) === pubsubTopic &&
      (criteria.contentTopics.length === 0 || criteria.contentTopics.includes(contentTopic))
    )
  }
}

/** An app's own filter may not check hashes, and the app may have changed the message since. */
function isIntact(message: StoredMessage): boolean {
  try {
    return isSame(messageHash(message.pubsubTopic, message), message.messageHash)
  } catch {
    return false
  }
}
