// Fills the archive of a service node in a separate process: `fill-archive.ts FILE COUNT
// CONTENT_TOPIC`. Adds one message per second up to now, none of them older than the node's
// retention time.

import { toPubsubTopic } from 'waku-light/message'
import { encodeWakuMessage } from 'waku-light/wire'
import { toArchivedMessage } from '../../service-node/src/archive/archived-message.ts'
import { SqliteArchive } from '../../service-node/src/archive/sqlite-archive.ts'

const PAYLOAD_BYTES = 300
const SPACING_NS = 1_000_000_000n
const BATCH = 10_000

const [file = '', count = '0', contentTopic = ''] = process.argv.slice(2)
const pubsubTopic = toPubsubTopic(contentTopic, { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] })
const end = BigInt(Date.now()) * 1_000_000n
const archive = new SqliteArchive({
  database: file,
  retention: { maxAgeMs: Number.MAX_SAFE_INTEGER / 1e6, maxCount: Number(count) },
  now: () => end
})
for (let done = 0; done < Number(count); done += BATCH) {
  const length = Math.min(BATCH, Number(count) - done)
  await archive.insertAll(
    Array.from({ length }, (_, index) => {
      const message = {
        contentTopic,
        payload: crypto.getRandomValues(new Uint8Array(PAYLOAD_BYTES)),
        timestamp: end - BigInt(Number(count) - done - index) * SPACING_NS
      }
      return toArchivedMessage(pubsubTopic, message, encodeWakuMessage(message), end)
    })
  )
}
archive.close()
