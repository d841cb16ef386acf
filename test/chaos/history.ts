import { fromMilliseconds } from 'waku-light/internal'
import { toPubsubTopic } from 'waku-light/message'
import { encodeWakuMessage } from 'waku-light/wire'
import { CLUSTER } from '../../service-node/test/helpers/messages.ts'
import { push } from '../../service-node/test/helpers/push.ts'
import type { Random } from '../fuzz/random.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { makeMessage, recordMessage, type World } from './clients.ts'
import { SHARDS } from './fleet.ts'

/** Age of the oldest message, in milliseconds. Archives reject messages older than 20 s. */
const HISTORY_MS = 9_000

/** Timestamps are multiples of this, so that many messages share one. */
const STEP_MS = 150

/** Number of concurrent pushes. */
const WORKERS = 40

/**
 * Fills all archives before the faults start.
 *
 * @returns a time before the oldest message, in nanoseconds
 */
export async function makeHistory({ fleet, results }: World, random: Random): Promise<bigint> {
  const count = 40 + random.int(120)
  // On a busy machine, the messages could otherwise grow too old before they are stored.
  fleet.stoppedAtMs = Date.now()
  const startMs = fleet.stoppedAtMs - HISTORY_MS
  const addresses = fleet.directAddresses
  const messages = Array.from({ length: count }, (_, index) => {
    const atMs = startMs + STEP_MS * random.int(HISTORY_MS / STEP_MS)
    const name = `history ${index}`
    const message = { ...makeMessage(random, name), timestamp: fromMilliseconds(atMs) }
    recordMessage(results, name, message)
    return { message, address: random.pick(addresses) }
  })
  const worker = async (): Promise<void> => {
    for (let next = messages.pop(); next !== undefined; next = messages.pop()) {
      const { contentTopic } = next.message
      const network = { clusterId: CLUSTER, shards: SHARDS }
      const bytes = encodeWakuMessage(next.message)
      const pubsubTopic = toPubsubTopic(contentTopic, network)
      const { statusCode } = await push(fleet.reader, next.address, bytes, pubsubTopic)
      if (statusCode !== 200) {
        throw new Error(`a push of the initial history failed with status ${statusCode}`)
      }
    }
  }
  await Promise.all(Array.from({ length: WORKERS }, worker))
  await waitFor('history in all archives', () =>
    fleet.members.every(({ node }) => node?.messageCount() === count)
  )
  fleet.stoppedAtMs = undefined
  await fleet.readArchives()
  return fromMilliseconds(startMs) - 1n
}
