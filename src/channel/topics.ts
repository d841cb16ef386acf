import { delay } from '../lib/deadline.ts'
import type { TabLocks } from './leader.ts'

/** A content topic, and the pubsub topic if the app has chosen one. */
export interface Topic {
  readonly contentTopic: string
  readonly pubsubTopic?: string | undefined
}

/** Returns a string that identifies a topic. */
export function toKey({ contentTopic, pubsubTopic }: Topic): string {
  return JSON.stringify(pubsubTopic === undefined ? [contentTopic] : [contentTopic, pubsubTopic])
}

function fromKey(key: string): Topic {
  const [contentTopic = '', pubsubTopic] = JSON.parse(key) as readonly string[]
  return { contentTopic, pubsubTopic }
}

/** The topics of the channels that are open in any tab. Each channel holds a lock, which the browser releases when the tab closes. */
export class OpenTopics {
  readonly #prefix: string
  readonly #locks: TabLocks | undefined
  /** Topic keys of this tab. Has one entry per channel, because two channels can have the same topic. */
  readonly #own = new Map<AbortController, string>()

  /** Lists only the topics of this tab if there are no locks. */
  constructor(scope: string, locks: TabLocks | undefined) {
    this.#prefix = `${scope}/topic/`
    this.#locks = locks
  }

  /**
   * Adds a topic until the returned function is called.
   *
   * @param onListed - called once other tabs can see the topic
   */
  add(topic: Topic, onListed: () => void): () => void {
    const key = toKey(topic)
    const closed = new AbortController()
    this.#own.set(closed, key)
    this.#locks
      ?.request(this.#prefix + key, { mode: 'shared' }, async () => {
        onListed()
        await delay(Infinity, closed.signal)
      })
      .catch(() => {})
    return () => {
      this.#own.delete(closed)
      closed.abort()
    }
  }

  async list(): Promise<Topic[]> {
    const { held = [] } = (await this.#locks?.query().catch(() => undefined)) ?? {}
    const others = held
      .map(({ name = '' }) => name)
      .filter((name) => name.startsWith(this.#prefix))
      .map((name) => name.slice(this.#prefix.length))
    return [...new Set([...this.#own.values(), ...others])].map(fromKey)
  }
}
