import { existsSync, readFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import {
  type Channel,
  type ChannelOptions,
  deleteConsumer,
  forgetTopic,
  listTopics,
  openChannel,
  text
} from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'
import { sqliteStorage } from 'waku-light/sqlite'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { applyRetention } from '../../../src/extras/archive/retention.ts'
import { openWithSettings } from '../../../src/extras/channel/calls/channel.ts'
import { toSettings } from '../../../src/extras/channel/options.ts'
import { toFileId } from '../../../src/extras/sqlite/file-lock.ts'
import { findOpenFile } from '../../../src/extras/sqlite/open-file.ts'
import { createSqliteArchive } from '../../../src/extras/sqlite/sqlite-archive.ts'
import { createPusher } from '../../../src/light-push/pusher.ts'
import { failureOf } from '../../helpers/collect.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { about, DELETED, deletion, signed } from '../channel/related-texts.ts'
import { useFiles } from './files.ts'

describe('deleting from an SQLite file', () => {
  const [TOPIC, OTHER] = ['/app/1/doomed/text', '/app/1/other/text']
  const channels: Channel<string>[] = []
  let server: ServiceNode
  let path: string
  afterEach(async () => {
    await Promise.all(channels.splice(0).map((channel) => channel.close()))
    await server.close()
  })
  const files = useFiles()
  beforeEach(async () => {
    path = files.at('bot.db')
    server = await createServiceNode({
      clusterId: 66,
      shardCount: 8,
      standalone: true,
      listen: ['/ip4/127.0.0.1/tcp/0/ws']
    })
  })

  async function open(
    topic = TOPIC,
    options: Partial<ChannelOptions<string>> = {}
  ): Promise<Channel<string>> {
    const connect = () => createLightNode({ serviceNodes: server.multiaddrs })
    const channel = await openChannel(topic, {
      codec: text(),
      storage: sqliteStorage(path),
      connect,
      ...options
    })
    channels.push(channel)
    return channel
  }

  async function write(chat: Channel<string>, ...texts: string[]): Promise<string[]> {
    const ids = await Promise.all(texts.map((data) => chat.send(data)))
    await chat.flush({ timeoutMs: Infinity })
    return ids
  }

  const isOnDisk = (data: string): boolean =>
    [path, `${path}-wal`].some((file) => existsSync(file) && readFileSync(file).includes(data))

  it('opens and forgets a topic named "undefined" only if an earlier release has stored it', async () => {
    const topic = '/app/1/undefined/text'
    await failureOf('ERR_INVALID_ARGUMENT', () => open(topic))
    expect(existsSync(path)).to.equal(false)
    const connect = () => createLightNode({ serviceNodes: server.multiaddrs })
    const node = await connect()
    await createPusher(node.servicePeers, {}).push({
      contentTopic: topic,
      payload: Uint8Array.of(65)
    })
    await node.close()
    const options = { codec: text(), storage: sqliteStorage(path), connect }
    const earlier = await openWithSettings(topic, toSettings(topic, options))
    await earlier.synced().finally(() => earlier.close())

    const chat = await open(topic)
    expect(chat.messages.map(({ data }) => data)).to.deep.equal(['A'])
    await chat.synced()
    await failureOf('ERR_INVALID_ARGUMENT', () => chat.send('B'))
    await chat.close()
    await forgetTopic(sqliteStorage(path), topic)
    await failureOf('ERR_INVALID_ARGUMENT', () => open(topic))
  })

  it('leaves no byte of a removed or cancelled message, also if the file is full or the node is gone', async () => {
    const chat = await open()
    const ids = await write(chat, 'kept', 'secret '.repeat(500), 'private')
    expect(isOnDisk('secret secret')).to.equal(true)
    await chat.remove(ids[1]!)
    expect(isOnDisk('secret secret')).to.equal(false)
    const file = findOpenFile(toFileId(path))!
    file.run('PRAGMA max_page_count = 1')
    await failureOf('ERR_STORAGE_FULL', async () => {
      for (let count = 0; ; count++)
        file.change(() => file.set('marks', `waku-light/filler/${count}`, true))
    })
    await chat.remove(ids[2]!)
    file.run('PRAGMA max_page_count = 100000')
    await server.close()
    await waitFor('offline', () => chat.status.connection === 'offline')
    expect(await chat.cancel(await chat.send('unsent'))).to.equal('cancelled')
    expect(['kept', 'private', 'unsent'].map(isOnDisk)).to.deep.equal([true, false, false])
    expect(chat.messages.map(({ data }) => data)).to.deep.equal(['kept'])
  })

  it('counts nothing as unread once the messages are deleted', async () => {
    const reader = await open()
    await write(await open(TOPIC, { storage: undefined }), 'hello')
    await waitFor('the message', () => reader.status.unread === 1)
    await forgetTopic(sqliteStorage(path), TOPIC)
    await waitFor('the end', () => reader.messages.length === 0)
    expect(reader.status.unread).to.equal(0)
  })

  it('leaves no byte of a message that its author has deleted, or of its edit', async () => {
    const chat = await open(TOPIC, { codec: signed, about, deletion })
    const [, id] = await write(chat, 'ann-kept', `ann-${'secret'.repeat(900)}`)
    await write(chat, `ann-private edits ${id}`)
    await chat.synced()
    expect(['secretsecret', 'private'].map(isOnDisk)).to.deep.equal([true, true])
    await write(chat, `ann-gone deletes ${id}`)
    await chat.synced()
    expect(['secretsecret', 'private'].map(isOnDisk)).to.deep.equal([false, false])
    expect(chat.messages.map(({ data }) => data)).to.deep.equal(['ann-kept', DELETED])
  })

  it('leaves no byte of a message that was deleted before it left, although its channel is closed', async () => {
    const chat = await open(TOPIC, {
      codec: signed,
      about,
      deletion,
      connect: () => new Promise(() => {})
    })
    await chat.send(`ann-gone deletes ${await chat.send('ann-private')}`)
    await chat.close()
    expect(isOnDisk('private')).to.equal(true)
    await open(OTHER)
    await waitFor('the deletion has left', async () =>
      (await listTopics(sqliteStorage(path))).every(({ unsent }) => unsent === 0)
    )
    expect([isOnDisk('private'), server.messageCount()]).to.deep.equal([false, 1])
  })

  it('leaves no byte of a message that has grown too old', async () => {
    await write(await open(TOPIC, { storage: undefined }), 'expired')
    await (await open()).synced()
    const file = findOpenFile(toFileId(path))!
    const archive = createSqliteArchive(file)
    const limits = { maxMessages: 100, maxAgeMs: 60_000, now: () => Date.now() + 120_000 }
    expect(isOnDisk('expired')).to.equal(true)
    await applyRetention(archive, { ...limits, needs: async () => [], onOverflow() {} })
    expect(isOnDisk('expired')).to.equal(false)
  })

  it('removes many messages at once from a full file', async () => {
    // Each deletion takes longer than the one before, so that one ends while the others still have to write.
    let delayMs = 0
    const { name, open: openFile } = sqliteStorage(path)
    const chat = await open(TOPIC, {
      storage: {
        name,
        async open(init) {
          const opened = await openFile(init)
          const { setMark } = opened.archive
          opened.archive.setMark = async (...args) => {
            await setMark(...args)
            await sleep(delayMs++)
          }
          return opened
        }
      }
    })
    const ids = await write(chat, 'private '.repeat(400)) // Without it, the whole reserve fits again.
    // Messages that have not arrived yet need room, and free none.
    ids.push(...Array.from({ length: 29 }, (_, index) => String(index).padStart(32, '0')))
    const file = findOpenFile(toFileId(path))!
    file.run('PRAGMA max_page_count = 1')
    await failureOf('ERR_STORAGE_FULL', async () => {
      for (let count = 0; ; count++)
        file.change(() => file.set('marks', `waku-light/filler/${count}`, true))
    })
    await Promise.all(ids.map((id) => chat.remove(id)))
    expect([chat.messages, isOnDisk('private')]).to.deep.equal([[], false])
  })

  it('also clears the free pages of a file of version 1', async () => {
    const first = await open()
    const [id] = await write(first, 'kept', 'private').then((ids) => ids.slice(1))
    await first.close()
    const database = new DatabaseSync(path)
    database.prepare("INSERT INTO outbox_messages VALUES ('old', ?)").run('private'.repeat(9_000))
    database.exec(
      'PRAGMA secure_delete = OFF; DELETE FROM outbox_messages; PRAGMA user_version = 1'
    )
    database.close()
    await (await open()).remove(id!)
    expect(['kept', 'private'].map(isOnDisk)).to.deep.equal([true, false])
  })

  it('forgets a topic while it is written and consumed, and then opens it as new [slow]', async () => {
    const [chat, other] = [await open(), await open(OTHER)]
    await Promise.all([write(chat, 'one'), write(other, 'kept')])
    const consuming = failureOf('ERR_STORAGE', () =>
      chat.consume('bot', ({ id }) => chat.send('echo', { key: id }))
    )
    await waitFor('echoes', () => chat.messages.length > 3)
    await forgetTopic(sqliteStorage(path), TOPIC)
    expect(await consuming).to.include({ reason: 'lost' })
    expect(chat.messages).to.deep.equal([])
    expect(chat.status.error).to.include({ code: 'ERR_STORAGE', reason: 'lost' })
    await write(other, 'more')
    expect(other.status).to.include({ error: undefined, connection: 'live' })
    expect(['doomed', 'echo', 'kept'].map(isOnDisk)).to.deep.equal([false, false, true])
    const again = await open()
    expect(again.messages).to.deep.equal([])
    await again.synced()
    await again.flush()
    expect(again.messages[0]?.data).to.equal('one')
  })

  it('lists topics, and forgets them with their keys, whether the file is open or not', async () => {
    const storage = sqliteStorage(path)
    const connect = () => Promise.reject(new Error('offline'))
    const pubsubTopic = '/waku/2/rs/66/1'
    await forgetTopic(storage, TOPIC)
    expect([await listTopics(storage), existsSync(path)]).to.deep.equal([[], false])
    const other = await open(OTHER, { pubsubTopic })
    await write(other, 'a', 'bc')
    await other.close()
    const chat = await open(TOPIC, { connect })
    const id = await chat.send('unsent', { key: 'once' })
    const listed = [
      { contentTopic: TOPIC, messages: 0, bytes: 0, unsent: 1, consumers: [] },
      { contentTopic: OTHER, pubsubTopic, messages: 2, bytes: 3, unsent: 0, consumers: [] }
    ]
    expect(await listTopics(storage)).to.deep.equal(listed)
    await forgetTopic(storage, TOPIC) // Closes the last channel, and with it the file.
    expect(await listTopics(storage)).to.deep.equal(listed.slice(1))
    await forgetTopic(storage, OTHER)
    expect(await listTopics(storage)).to.deep.equal([])
    expect(await (await open(TOPIC, { connect })).send('new', { key: 'once' })).not.to.equal(id)
  })

  it('deletes a consumer, also from its own handler, and keeps the others', async () => {
    const storage = sqliteStorage(path)
    const chat = await open()
    await write(chat, 'one', 'two')
    const handled: string[] = []
    const others = chat.consume('bot/2', ({ data }) => handled.push(data))
    for (let round = 0; round < 2; round++) {
      const seen: string[] = []
      const consuming = failureOf('ERR_STORAGE', () =>
        chat.consume(
          'bot',
          ({ data }) => seen.push(data) === 2 && deleteConsumer(storage, TOPIC, 'bot')
        )
      )
      expect((await consuming).message).to.equal('consumer bot was deleted')
      expect(seen).to.deep.equal(['one', 'two'])
      expect((await listTopics(storage))[0]?.consumers).to.deep.equal(['bot/2'])
    }
    await deleteConsumer(storage, TOPIC, 'nobody')
    await write(chat, 'three')
    await waitFor('the other consumer goes on', () => handled.length === 3)
    await chat.close()
    await others
  })

  it('refuses bad arguments, and a file that another process has', async () => {
    const storage = sqliteStorage(path)
    for (const call of [
      () => listTopics(undefined as never),
      () => listTopics(''),
      () => forgetTopic(storage, undefined as never),
      () => deleteConsumer(storage, TOPIC, undefined as never)
    ]) {
      await failureOf('ERR_INVALID_ARGUMENT', call)
    }
    expect(await failureOf('ERR_STORAGE', () => forgetTopic('name', TOPIC))).to.include({
      reason: 'unavailable'
    })
    await files.visit(path, 'stay')
    expect(await failureOf('ERR_STORAGE', () => forgetTopic(storage, TOPIC))).to.include({
      reason: 'blocked'
    })
  })
})
