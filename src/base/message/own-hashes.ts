// A hash does not reveal the shard of its message. But if an app looks up the hash that its own push has returned, we know the shard, and
// the look-up need not depend on the nodes of others.

const PUBSUB_TOPICS = /* @__PURE__ */ new WeakMap<Uint8Array, string>()

/** Remembers the pubsub topic of a pushed message for as long as the app holds this very array. */
export function rememberOwnHash(hash: Uint8Array, pubsubTopic: string): void {
  PUBSUB_TOPICS.set(hash, pubsubTopic)
}

/** Returns the pubsub topic if all hashes come from pushes to the same one. */
export function findOwnTopic(hashes: readonly Uint8Array[]): string | undefined {
  const [topic, ...others] = new Set(hashes.map((hash) => PUBSUB_TOPICS.get(hash)))
  return others.length === 0 ? topic : undefined
}
