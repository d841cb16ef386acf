import { expect } from 'chai'
import { type Codec, json, openChannel } from 'waku-light/channel'
import { createKey, createKeyPair, encrypted } from 'waku-light/encryption'
import { toPubsubTopic } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { encodeWakuMessage } from 'waku-light/wire'
import { createServiceNode } from 'waku-light-service-node'
import { toArchivedMessage } from '../../../service-node/src/archive/archived-message.ts'
import { SqliteArchive } from '../../../service-node/src/archive/sqlite-archive.ts'
import { createIdentity } from '../../../src/base/message/identity.ts'
import { SlowLink } from '../../helpers/slow-link.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { useFiles } from '../sqlite/files.ts'

interface Data {
  readonly nick: string
  readonly text: string
  readonly target?: string
}

const TOPIC = '/team-chat/1/lobby/json'
const PUBSUB_TOPIC = toPubsubTopic(TOPIC, { clusterId: 66, shards: [0] })
const POSTS = 5_000
/** Signing all of them would take minutes. A visit that got as far as the others would fetch too much anyway. */
const ENCODED_POSTS = 80
const STEP_MS = 300

/** Gives a node's database posts of the last five hours, each followed by ten reactions. */
async function fill(database: string, codec: Codec<Data>): Promise<void> {
  const now = BigInt(Date.now()) * 1_000_000n
  const retention = { maxAgeMs: 1e9, maxCount: 1e6 }
  const archive = new SqliteArchive({ database, retention, now: () => now })
  const rows = []
  let atMs = Date.now() - (11 * POSTS + 300) * STEP_MS
  for (let post = 0; post < POSTS; post++) {
    const encoder = post < POSTS - ENCODED_POSTS ? json<Data>() : codec
    let data: Data = { nick: 'Grace', text: `This is post number ${post}, with a usual length.` }
    for (let count = 0; count <= 10; count++, atMs += STEP_MS) {
      const timestamp = BigInt(atMs) * 1_000_000n
      const content = await encoder.encode(data, { contentTopic: TOPIC, writtenAt: timestamp })
      const { id, meta } = createIdentity(content, new Uint8Array(32), atMs)
      const message = {
        ...content,
        payload: content.payload.slice(),
        contentTopic: TOPIC,
        meta,
        timestamp
      }
      rows.push(toArchivedMessage(PUBSUB_TOPIC, message, encodeWakuMessage(message), now))
      data = { nick: `Reader ${count}`, text: '👍', target: data.target ?? id }
    }
  }
  await archive.insertAll(rows)
  archive.close()
}

describe('the first visit to 5,000 posts with ten reactions each [slow]', () => {
  const files = useFiles()
  const keys = { key: createKey(), signingKey: createKeyPair().privateKey }

  it('shows 50 encrypted and signed posts for at most 400 kB', async () => {
    const codec = encrypted(json<Data>(), keys)
    const database = files.at('node.db')
    await fill(database, codec)
    const listen = ['/ip4/127.0.0.1/tcp/0/ws']
    const node = await createServiceNode({
      clusterId: 66,
      shards: [0],
      standalone: true,
      listen,
      database
    })
    const link = new SlowLink({ kbitPerSecond: Infinity })
    const serviceNodes = [await link.relay(node.multiaddrs[0]!)]
    const connect = () => createLightNode({ serviceNodes })
    const chat = await openChannel(TOPIC, { codec, connect, about: (data) => data.target })
    try {
      await waitFor('the page is full', () => chat.messages.length === 50)
      await chat.synced()
      expect(chat.messages[0]!.data.text).to.include('4950')
      expect(chat.messages.map(({ related }) => related!.length)).to.eql(Array(50).fill(10))
      expect(link.bytes.up + link.bytes.down).to.be.at.most(400_000)
    } finally {
      await chat.close()
      await link.close()
      await node.close()
    }
  })
})
