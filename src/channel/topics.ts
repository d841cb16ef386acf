/** Prefix of the marks that hold what consumers and `history: 'all'` need, which outlasts their channels. */
export const NEEDS = 'waku-light/channel/needs/'
/** Prefix of the marks that name a content topic of which needed messages had to be removed. */
export const OVERFLOW = 'waku-light/channel/overflow/'

/** A content topic, and the pubsub topic if the app has chosen one. */
export interface Topic {
  readonly contentTopic: string
  readonly pubsubTopic?: string | undefined
}

/** The messages of a topic that a channel shows, and retention has to spare. */
export interface Need extends Topic {
  /** This many of the newest. */
  readonly newest?: number
}

/** Returns a string that identifies a topic. */
export function toKey({ contentTopic, pubsubTopic }: Topic): string {
  return JSON.stringify(pubsubTopic === undefined ? [contentTopic] : [contentTopic, pubsubTopic])
}

/** Whether a message belongs to the channel of a topic. */
export function isOnTopic({ contentTopic, pubsubTopic }: Topic, message: Topic): boolean {
  return (
    message.contentTopic === contentTopic &&
    (pubsubTopic ?? message.pubsubTopic) === message.pubsubTopic
  )
}
