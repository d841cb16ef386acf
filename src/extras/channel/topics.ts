/** Prefix of the marks that hold what consumers and `history: 'all'` need, which outlasts their channels. */
export const NEEDS = 'waku-light/channel/needs/'
/** Prefix of the marks that name a content topic of which needed messages had to be removed. */
export const OVERFLOW = 'waku-light/channel/overflow/'
/** Prefix of the marks that say how far the user has read. Each topic that was ever opened has one. */
export const READ = 'waku-light/channel/read/'
/** Prefix of the marks that say when a need was last in use. The rest of the key is that of the need. */
export const USED = 'waku-light/channel/used/'

/** A content topic, and the pubsub topic if the app has chosen one. */
export interface Topic {
  readonly contentTopic: string
  readonly pubsubTopic?: string | undefined
}

/** The messages of a topic that a channel shows, and retention has to spare. */
export interface Need extends Topic {
  /** This many of the newest. */
  readonly newest?: number
  /** All that arrived after the one with this number, because they are being counted. */
  readonly afterArrival?: number
  /** The name of a consumer that is running. */
  readonly consumer?: string
}

/** Returns a string that identifies a topic. */
export function toKey({ contentTopic, pubsubTopic }: Topic): string {
  return JSON.stringify(pubsubTopic === undefined ? [contentTopic] : [contentTopic, pubsubTopic])
}

/** Reverses {@link toKey}. */
export function fromKey(key: string): Topic {
  const [contentTopic, pubsubTopic] = JSON.parse(key) as [string, string?]
  return { contentTopic, pubsubTopic }
}

/** Names the mark of a consumer, or without a name that of `history: 'all'`. */
export function toNeedKey(topic: Topic, consumer?: string): string {
  return NEEDS + toKey(topic) + (consumer === undefined ? '' : `/${consumer}`)
}

/** Whether a message belongs to the channel of a topic. */
export function isOnTopic({ contentTopic, pubsubTopic }: Topic, message: Topic): boolean {
  return (
    message.contentTopic === contentTopic &&
    (pubsubTopic ?? message.pubsubTopic) === message.pubsubTopic
  )
}
