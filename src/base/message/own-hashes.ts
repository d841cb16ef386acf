// A hash reveals nothing about its message. But if an app looks up the hash that its own push has returned, we know more.

import { messageHash, type StoredMessage } from './message.ts'

type OwnFields = Pick<StoredMessage, 'pubsubTopic' | 'timestamp' | 'meta'>

const OWN = /* @__PURE__ */ new WeakMap<Uint8Array, OwnFields>()

/** Remembers some fields of a pushed message for as long as the app holds this very array. */
export function rememberOwnHash(hash: Uint8Array, fields: OwnFields): void {
  OWN.set(hash, fields)
}

/** Returns the pubsub topic if all hashes come from pushes to the same one. A look-up then needs no nodes of other shards. */
export function findOwnTopic(hashes: readonly Uint8Array[]): string | undefined {
  const [topic, ...others] = new Set(hashes.map((hash) => OWN.get(hash)?.pubsubTopic))
  return others.length === 0 ? topic : undefined
}

/** go-waku's store drops `meta`, which changes the hash. This adds the forms that its messages may have had when we pushed them. */
export async function* withOwnMeta(
  messages: AsyncIterable<StoredMessage>,
  hashes: readonly Uint8Array[]
): AsyncGenerator<StoredMessage> {
  const metas = new Map(hashes.map((hash) => [OWN.get(hash)?.timestamp, OWN.get(hash)?.meta]))
  for await (const message of messages) {
    yield message
    const meta = message.meta?.length ? undefined : metas.get(message.timestamp)
    if (meta !== undefined) {
      const restored = { ...message, meta }
      yield { ...restored, messageHash: messageHash(message.pubsubTopic, restored) }
    }
  }
}
