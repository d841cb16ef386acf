import { existsSync, readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { openChannel, text } from 'waku-light/channel'
import { toPubsubTopic } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { sqliteStorage } from 'waku-light/sqlite'
import { encodeWakuMessage } from 'waku-light/wire'
import { createServiceNode } from 'waku-light-service-node'
import { toArchivedMessage } from '../../service-node/src/archive/archived-message.ts'
import { SqliteArchive } from '../../service-node/src/archive/sqlite-archive.ts'

const COUNT = 6_000
const TEXTS = Array.from({ length: COUNT }, (_, index) => `message ${index}`)
const TOPIC = '/bot/1/backlog/text'
const NO_LIMIT = { count: Infinity, periodMs: 1_000 }
const UNLIMITED = { perService: NO_LIMIT, perAddress: NO_LIMIT }

describe('a bot on SQLite [slow]', () => {
  it(`works off ${COUNT} messages of a service node in order, each one once, although its storage keeps fewer`, async () => {
    const { handled, bytes } = await workOff({ maxMessages: 2_300 })
    expect(handled).to.deep.equal(TEXTS)
    // Retention runs on a timer. On a slow machine, it has deleted all that it may by now.
    expect(bytes / COUNT).to.be.below(9_700)
  })

  it(`writes a few kB to store and handle each of ${COUNT} messages, if it deletes none`, async () => {
    const { handled, bytes } = await workOff({ maxMessages: COUNT })
    expect(handled).to.deep.equal(TEXTS)
    expect(bytes / COUNT).to.be.below(6_900)
  })
})

/** Lets a new bot handle the texts. The written bytes include what the node in this process writes to its socket. */
async function workOff(limits: { maxMessages?: number }) {
  const folder = await mkdtemp(join(tmpdir(), 'waku-light-backlog-'))
  const database = join(folder, 'node.db')
  await fill(database, TEXTS)
  const server = await createServiceNode({
    clusterId: 66,
    shardCount: 8,
    standalone: true,
    listen: ['/ip4/127.0.0.1/tcp/0/ws'],
    database,
    rateLimits: { store: UNLIMITED }
  })
  const inbox = await openChannel(TOPIC, {
    codec: text(),
    storage: sqliteStorage(join(folder, 'bot.db')),
    connect: () => createLightNode({ serviceNodes: server.multiaddrs }),
    ...limits
  })
  try {
    const handled: string[] = []
    const before = writtenBytes()
    await inbox.consume('bot', async ({ data }) => {
      if (handled.push(data) === COUNT) {
        await inbox.close()
      }
    })
    return { handled, bytes: writtenBytes() - before }
  } finally {
    await inbox.close()
    await server.close()
    await rm(folder, { recursive: true })
  }
}

/** Stores the texts half a second apart, up to now. */
async function fill(database: string, texts: readonly string[]): Promise<void> {
  const now = BigInt(Date.now()) * 1_000_000n
  const pubsubTopic = toPubsubTopic(TOPIC, { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] })
  const retention = { maxAgeMs: 86_400_000, maxCount: COUNT }
  const archive = new SqliteArchive({ database, retention, now: () => now })
  await archive.insertAll(
    texts.map((data, index) => {
      const timestamp = now - BigInt(COUNT - index) * 500_000_000n
      const message = { contentTopic: TOPIC, payload: new TextEncoder().encode(data), timestamp }
      return toArchivedMessage(pubsubTopic, message, encodeWakuMessage(message), now)
    })
  )
  archive.close()
}

/** Only Linux counts them. */
function writtenBytes(): number {
  const file = '/proc/self/io'
  return existsSync(file) ? Number(/wchar: (\d+)/.exec(readFileSync(file, 'utf8'))?.[1]) : 0
}
