import { toHex } from 'waku-light/message'
import {
  follow,
  STORE_BETA4,
  STORE_QUERY_3,
  StoreClient,
  type StoredMessage
} from 'waku-light/store'
import { STORE_BETA2 } from 'waku-light/store/beta2'
import { STORE_BETA2_PROTOCOL, STORE_BETA4_PROTOCOL, STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { Archive } from '../helpers/archive.ts'
import { messageAt } from '../helpers/collect.ts'
import { FakeClock } from '../helpers/fake-clock.ts'
import { CONTENT_TOPIC, hashOf, PUBSUB_TOPIC } from '../helpers/store-peers.ts'
import { assertInvariant, waitForCall } from './assertions.ts'
import { forgeResponse } from './forge-response.ts'
import { MemoryPeers } from './memory-peers.ts'
import type { Random } from './random.ts'
import { SCRIPT_NAMES } from './stream-scripts.ts'

const NOW = 1_700_000_000_000
const START = BigInt(NOW) * 1_000_000n
const STEP = 1_000_000n
const WITHIN = { contentTopics: [CONTENT_TOPIC], timeStart: START, timeEnd: START + 1000n * STEP }

/** Number of messages to read before stopping. A hostile archive may never end. */
const MAX_MESSAGES = 60

/**
 * Reads history, looks up hashes and follows new messages at archives that send arbitrary
 * responses.
 *
 * @returns the number of frames sent
 */
export async function fuzzWalk(random: Random): Promise<number> {
  const archive = new Archive({
    maxPage: 1 + random.int(8),
    lastPage: random.pick(['absent', 'cursor'])
  })
  const hashes: Uint8Array[] = []
  for (let count = random.int(25); count > 0; count--) {
    const message = messageAt(START + BigInt(random.int(30)) * STEP, `message ${count}`)
    archive.add(message, PUBSUB_TOPIC)
    hashes.push(hashOf(message))
  }
  const reason = new Error('aborted by the test')
  const controller = new AbortController()
  const isHostile = random.chance(0.85)
  const isForging = random.chance(0.7)
  const previous: Uint8Array[] = []
  // Store 2.0.0-beta2 orders messages differently, so switching between it and another version
  // would repeat some.
  const family = random.pick([
    [STORE_QUERY_3_PROTOCOL, STORE_BETA4_PROTOCOL],
    [STORE_BETA2_PROTOCOL]
  ])
  const peers = new MemoryPeers(random, {
    protocols: Array.from({ length: 1 + random.int(3) }, () => random.pick(family)),
    answer: (protocol, bytes) => {
      const honest = archive.answer(protocol, bytes)
      const response = isForging ? forgeResponse(random, protocol, honest, previous) : honest
      previous.push(honest)
      return response
    },
    script: () => (isHostile && random.chance(0.4) ? random.pick(SCRIPT_NAMES) : 'honest'),
    onSilence: () => controller.abort(reason)
  })
  const protocols = [STORE_QUERY_3, STORE_BETA4, STORE_BETA2]
  const client = new StoreClient(peers, { protocols })
  const { signal } = controller
  const direction = random.pick(['forward', 'backward'] as const)
  const options = { direction, pageLimit: 1 + random.int(10), signal }
  const asked = [...hashes.slice(0, random.int(6)), random.bytes(32)]
  const calls: Readonly<Record<string, () => Promise<unknown>>> = {
    query: () => take(client.query(WITHIN, options)),
    pages: async () => {
      let count = 0
      for await (const { messages } of client.queryPages(WITHIN, options)) {
        check(messages)
        if ((count += messages.length) >= MAX_MESSAGES) {
          break
        }
      }
    },
    last: () => client.last(WITHIN, 5, { signal }).then(check),
    lookup: () => take(client.lookup(asked, { within: WITHIN, signal })),
    has: async () => {
      const answers = await client.has(asked, { within: WITHIN, signal })
      assertInvariant(
        answers.length === asked.length,
        'the number of answers differs from the number of hashes'
      )
    },
    follow: () => followBriefly(client, signal, () => controller.abort(reason))
  }
  const clock = new FakeClock({ startMs: NOW, mode: 'auto' }).install()
  try {
    const name = random.pick(Object.keys(calls))
    await waitForCall(name, (calls[name] as () => Promise<unknown>)(), reason)
    return peers.requests.length
  } finally {
    await peers.close().finally(() => clock.uninstall())
  }
}

/** Reads some messages and checks them. */
async function take(messages: AsyncIterable<StoredMessage>): Promise<void> {
  const taken: StoredMessage[] = []
  for await (const message of messages) {
    taken.push(message)
    if (taken.length === MAX_MESSAGES) {
      break
    }
  }
  check(taken)
}

async function followBriefly(
  client: StoreClient,
  signal: AbortSignal,
  end: () => void
): Promise<void> {
  let rounds = 0
  const messages = follow(
    client,
    { contentTopics: [CONTENT_TOPIC], timeStart: START },
    {
      signal,
      intervalMs: 0.01,
      onProgress: ({ type }) => {
        if ((type === 'store:caught-up' || type === 'store:follow-failed') && ++rounds === 4) {
          end()
        }
      }
    }
  )
  await take(messages)
}

/** Checks that each message was delivered once, under its own hash, and matches the query. */
function check(messages: readonly StoredMessage[]): void {
  const seen = new Set<string>()
  for (const message of messages) {
    const hash = toHex(message.messageHash)
    assertInvariant(toHex(hashOf(message)) === hash, 'a hash does not match its message')
    assertInvariant(!seen.has(hash), 'a message was delivered twice')
    assertInvariant(message.contentTopic === CONTENT_TOPIC, 'a message does not match the query')
    seen.add(hash)
  }
}
