import { expect } from 'chai'
import { type Channel, type ChannelOptions, openChannel, text } from 'waku-light/channel'
import { createKey, createKeyPair, encrypted } from 'waku-light/encryption'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import type { WakuMessage } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { sqliteStorage } from 'waku-light/sqlite'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { waitFor } from '../../helpers/wait-for.ts'
import { useFiles } from '../sqlite/files.ts'
import { TOPIC, textsOf } from './simulated-world.ts'

// Neither WebCrypto nor the event loop waits for simulated time.
describe('a channel at a real node', () => {
  const opened: { close(): Promise<void> }[] = []
  let server: ServiceNode
  afterEach(async () => {
    await Promise.all(opened.splice(0).map((one) => one.close()))
    await server.close()
  })
  const files = useFiles()
  beforeEach(async () => {
    const listen = ['/ip4/127.0.0.1/tcp/0/ws']
    server = await createServiceNode({ clusterId: 66, shardCount: 8, standalone: true, listen })
  })

  const connect = () => createLightNode({ serviceNodes: server.multiaddrs })

  async function open(options: Partial<ChannelOptions<string>>): Promise<Channel<string>> {
    const channel = await openChannel(TOPIC, { codec: text(), connect, ...options })
    opened.push(channel)
    await waitFor('live', () => channel.status.connection === 'live')
    return channel
  }

  for (const signingKey of [undefined, createKeyPair().privateKey]) {
    it(`refuses a copy with another ephemeral flag of ${signingKey ? 'a signed' : 'an encrypted'} message`, async () => {
      const chat = await open({ codec: encrypted(text(), { key: createKey(), signingKey }) })
      const ephemeral: string[] = []
      chat.onEphemeral(({ data }) => ephemeral.push(data))
      const stranger = await connect()
      opened.push(stranger)
      const heard: WakuMessage[] = []
      await new FilterClient(stranger).subscribe({ contentTopics: [TOPIC] }, (one) =>
        heard.push(one)
      )
      await chat.send('typing', { ephemeral: true })
      await chat.send('hello')
      await waitFor('both', () => heard.length === 2)
      for (const { payload, version, meta, ephemeral: was } of heard.splice(0)) {
        const copy = { contentTopic: TOPIC, payload, version, meta, ephemeral: !was }
        await new LightPushClient(stranger).push(copy)
      }
      await chat.send('done', { ephemeral: true })
      await waitFor('the last one', () => ephemeral.includes('done'))
      await chat.synced()
      expect([textsOf(chat), ephemeral]).to.deep.equal([['hello'], ['typing', 'done']])
      expect(chat.status).to.include({ unread: 0, undecodable: 1, error: undefined })
    })
  }

  it('sends encrypted messages as large as before they said whether they are ephemeral', async () => {
    const codec = encrypted(text(), { key: createKey() })
    const context = { contentTopic: TOPIC, writtenAt: 1n, maxPayloadBytes: 1_000 }
    for (let length = 210; length < 225; length++) {
      const data = 'x'.repeat(length)
      const { payload } = await codec.encode(data, { ...context, ephemeral: false })
      expect(payload).to.have.length((await codec.encode(data, context)).payload.length)
      expect(
        await codec.decode({ contentTopic: TOPIC, payload: payload.slice(), version: 1 })
      ).to.include({ data })
    }
  })

  it('keeps its unread marks with another signing key', async () => {
    const key = createKey()
    const openRoom = (storage?: string) =>
      open({
        codec: encrypted(text(), { key, signingKey: createKeyPair().privateKey }),
        storage: storage === undefined ? undefined : sqliteStorage(files.at(storage))
      })
    const [writer, reader] = [await openRoom(), await openRoom('reader.db')]
    await writer.send('hello')
    await waitFor('unread', () => reader.status.unread === 1)
    await reader.markRead()
    await reader.close()
    expect((await openRoom('reader.db')).status.unread).to.equal(0)
  })

  for (const file of [undefined, 'loop.db']) {
    it(`lets messages leave while a loop sends, ${file ? 'on SQLite' : 'in memory'}`, async () => {
      const chat = await open({ storage: file && sqliteStorage(files.at(file)), ordered: false })
      // The loop fails at the limit of the outbox if it starves the connection.
      for (let count = 0; server.messageCount() === 0; count++) {
        expect(count).to.be.below(1_000)
        await chat.send(`text ${count}`)
      }
      await chat.flush()
    })
  }
})
