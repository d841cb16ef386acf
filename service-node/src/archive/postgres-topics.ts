// A content topic can be any text, but PostgreSQL cannot hold a NUL, index a long text, or store a character that the encoding of the
// database lacks. The column `content_topic` then has a digest of the topic. The message itself is always stored unchanged.
import { createHash } from 'node:crypto'

/** Starts every digest. A topic that starts with it is replaced too, so that it cannot be mistaken for another. */
export const DIGEST_PREFIX = '\x01'

/** An entry of an index may have about 2,700 bytes. */
const MAX_TOPIC_BYTES = 2_000

/** Returns the value to store for a topic. */
export function toColumn(topic: string, isAsciiOnly: boolean): string {
  const bytes = Buffer.byteLength(topic)
  const fits = bytes <= MAX_TOPIC_BYTES && (!isAsciiOnly || bytes === topic.length)
  return fits && !topic.includes('\0') && !topic.startsWith(DIGEST_PREFIX)
    ? topic
    : DIGEST_PREFIX + createHash('sha256').update(topic).digest('hex')
}

/** Returns the values to search for. An earlier release stored every topic unchanged if it could. */
export function toColumns(topic: string): readonly string[] {
  const isDigest = topic.startsWith(DIGEST_PREFIX) && /^.[0-9a-f]{64}$/.test(topic)
  return [toColumn(topic, true), ...(isDigest || topic.includes('\0') ? [] : [topic])]
}
