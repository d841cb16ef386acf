import { randomBytes } from 'node:crypto'
import { encodeWakuMessage } from 'waku-light/wire'
import { toArchivedMessage } from '../../src/archive/archived-message.ts'
import { openArchive } from '../../src/archive/open-archive.ts'
import { systemClock } from '../../src/clock.ts'
import { CONTENT_TOPIC, TOPIC } from './messages.ts'

const DAY_MS = 86_400_000
const BATCH = 5_000

export const KEEP_ALL = { maxAgeMs: Infinity, maxCount: Infinity }

/**
 * Adds messages to a database. They are spread over `spanMs`, and the newest is about `ageMs` old. Each timestamp is shared by `burst`
 * messages. With `isLive`, they count as having arrived on time. Returns the hashes of the first batch, newest first.
 */
export async function fillHistory(
  database: string,
  count: number,
  {
    ageMs = DAY_MS,
    spanMs = 400 * DAY_MS,
    payloadBytes = 10,
    burst = 1,
    isLive = false,
    contentTopic = CONTENT_TOPIC,
    pubsubTopic = TOPIC
  } = {}
): Promise<Uint8Array[]> {
  const newestMs = Date.now() - ageMs
  const now = isLive ? () => BigInt(newestMs - spanMs) * 1_000_000n : systemClock
  const archive = await openArchive({ database, retention: KEEP_ALL, now })
  let first: Uint8Array[] | undefined
  for (let start = 0; start < count; start += BATCH) {
    const rows = Array.from({ length: Math.min(BATCH, count - start) }, (_, index) => {
      const nth = Math.floor((start + index) / burst) * burst
      const timestamp = BigInt(Math.round(newestMs - (spanMs * nth) / count)) * 1_000_000n
      const message = {
        timestamp,
        contentTopic,
        payload: Uint8Array.from(randomBytes(payloadBytes))
      }
      return toArchivedMessage(pubsubTopic, message, encodeWakuMessage(message), timestamp)
    })
    first ??= rows.map(({ hash }) => hash)
    await archive.insertAll(rows)
  }
  await archive.close()
  return first ?? []
}
