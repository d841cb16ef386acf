import { hasErrorCode } from 'waku-light/errors'
import { fromHex, toHex } from 'waku-light/message'
import type { StoredMessage } from 'waku-light/store'
import type { Random } from '../fuzz/random.ts'
import { collect } from '../helpers/collect.ts'
import { formatError } from './call-monitor.ts'
import { type ChaosClient, shuffle, type World } from './clients.ts'
import { pickCriteria } from './query-choices.ts'
import { recordDelivered } from './walks.ts'

/** Looks up some messages by hash, and one hash that does not exist. */
export async function lookUpOnce(
  world: World,
  client: ChaosClient,
  random: Random,
  name: string
): Promise<void> {
  const { fleet, results, monitor } = world
  const known = shuffle(random, [...results.messages.keys()]).slice(0, 1 + random.int(20))
  const asked = [...known, toHex(random.bytes(32))]
  const hashes = asked.map(fromHex)
  const peerId = random.chance(0.5) ? random.pick(fleet.peerIds) : undefined
  const timeoutMs = 300 + random.int(1_200)
  const options = {
    timeoutMs,
    ...(peerId !== undefined && { peerId }),
    // Searches history instead if the node or client cannot look up hashes.
    within: {}
  }
  const isPresence = random.chance(0.5)
  const held = await fleet.readArchives()
  // Without hash lookup, the client searches history page by page, with a deadline for each page.
  const limitMs = client.isLegacy ? timeoutMs * 10 : timeoutMs
  const found: string[] = []
  const call = isPresence
    ? client.store.has(hashes, options).then((answers) => {
        found.push(...asked.filter((_, index) => answers[index]))
      })
    : collect(client.store.lookup(hashes, options)).then((messages) => {
        for (const message of messages) {
          recordDelivered(world, name, message, found)
        }
      })
  const outcome = await monitor.waitForCall(name, limitMs, call)
  results.counts.add(`lookups: ${outcome.is === 'value' ? 'answered' : 'threw'}`)
  if (outcome.is === 'value') {
    results.lookups.push({ name, peerId, asked, found, held })
  }
}

/** Reads the newest few messages. */
export async function readLastOnce(
  world: World,
  client: ChaosClient,
  random: Random,
  name: string
): Promise<void> {
  const { fleet, results, monitor } = world
  const { contentTopics } = pickCriteria(random, results)
  const count = 1 + random.int(30)
  const timeoutMs = 300 + random.int(1_200)
  const held = await fleet.readArchives()
  const delivered: string[] = []
  const call = client.store.last(contentTopics ? { contentTopics } : {}, count, { timeoutMs })
  const outcome = await monitor.waitForCall(name, timeoutMs * 10, call)
  if (outcome.is === 'value') {
    outcome.value.toReversed().forEach((message: StoredMessage) => {
      recordDelivered(world, name, message, delivered)
    })
  } else if (outcome.is === 'error' && !hasErrorCode(outcome.error, 'ERR_INCOMPLETE_HISTORY')) {
    monitor.addViolation(`${name}: ends without a position: ${formatError(outcome.error)}`)
  }
  results.walks.push({
    name: `${name} last ${count}`,
    contentTopics,
    isForward: false,
    order: client.isLegacy ? 'digest' : 'hash',
    delivered,
    end: outcome.is === 'value' ? 'complete' : 'threw',
    held,
    completeSources: [],
    count,
    resumed: 0
  })
}
