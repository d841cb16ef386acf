import { type Hash, hashNatively, NATIVE_BYTES } from '../../base/lib/native-sha256.ts'
import { type HashedFields, messageHash, toHashedParts } from '../../base/message/message.ts'

/** Like {@link messageHash}, but leaves large messages to the platform. In a page, the result can then be a promise, which never rejects. */
export function hashFast(
  pubsubTopic: string,
  message: HashedFields,
  mayWait = true
): Hash | Promise<Hash> {
  if (message.payload.length < NATIVE_BYTES) {
    return messageHash(pubsubTopic, message)
  }
  const parts = toHashedParts(pubsubTopic, message)
  return hashNatively(parts, () => messageHash(pubsubTopic, message), mayWait)
}
