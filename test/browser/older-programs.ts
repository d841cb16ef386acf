// One small program for each part of the package. Each resolves with true if it has done its job.
import { LightPushClient, StoreClient, text } from 'waku-light'
import { createIndexedDbArchive, createMemoryArchive } from 'waku-light/archive'
import { deleteStorage, forgetTopic, listTopics, openChannel } from 'waku-light/channel'
import { loadKeyPair } from 'waku-light/encryption'
import { downloadFile, uploadFile } from 'waku-light/files'
import { FilterClient } from 'waku-light/filter'
import { createLightNode } from 'waku-light/node'
import { createLightNode as createMiniNode } from 'waku-light/node/mini'
import { createOutbox, indexedDbStorage } from 'waku-light/outbox'
import { createSync } from 'waku-light/sync'

const codec = text()

/** Returns for each program `works`, or its first error. */
export async function runPrograms(url: string): Promise<Record<string, string>> {
  const name = crypto.randomUUID()
  const contentTopic = `/older/1/${name}/plain`
  const criteria = { contentTopics: [contentTopic] }
  const opened: { close(): unknown }[] = []
  const keep = <T extends { close(): unknown }>(one: T) => {
    opened.unshift(one)
    return one
  }
  const connect = async (create = createMiniNode) => {
    const node = keep(await create({ serviceNodes: [url] }))
    return { node, lightPush: new LightPushClient(node), store: new StoreClient(node) }
  }
  const programs = {
    memory: async () => (await createMemoryArchive().count()) === 0,
    async clients() {
      const { node, lightPush, store } = await connect(createLightNode)
      const live = Promise.withResolvers()
      await new FilterClient(node).subscribe(criteria, live.resolve)
      await lightPush.push({ contentTopic, data: 'hello' }, { codec })
      await live.promise
      return (await store.page(criteria, { codec })).messages[0]?.data === 'hello'
    },
    async files() {
      const clients = await connect()
      const reference = await uploadFile(clients, new Blob(['hello']), { contentTopic })
      return (await (await downloadFile(clients, reference)).text()) === 'hello'
    },
    async sync() {
      const { node, store } = await connect()
      const sync = keep(
        await createSync({ node, store, archive: createMemoryArchive() }, { contentTopics: 'all' })
      )
      return (await sync.syncNow()).rounds > 0
    },
    archive: async () => (await keep(await createIndexedDbArchive(`${name}-a`)).count()) === 0,
    keys: async () => (await loadKeyPair(`${name}/keys`)).privateKey.length === 32,
    async outbox() {
      const storage = indexedDbStorage(`${name}-o`)
      const outbox = keep(
        await createOutbox({ ...(await connect()), storage }, { confirm: 'stored' })
      )
      const stored = new Promise((resolve) =>
        outbox.onChange(({ entry }) => entry.state === 'stored' && resolve(true))
      )
      await outbox.enqueue({ contentTopic, payload: Uint8Array.of(65) })
      return await stored
    },
    async channel() {
      const options = {
        codec,
        storage: name,
        connect: () => createMiniNode({ serviceNodes: [url] })
      }
      const chat = keep(await openChannel(contentTopic, options))
      await chat.send('again')
      await Promise.all([chat.flush(), chat.synced()])
      return chat.messages.map(({ data }) => data).join() === 'hello,A,again'
    },
    async logout() {
      await forgetTopic(name, contentTopic)
      await deleteStorage(name)
      return (await listTopics(name)).length === 0
    }
  }
  const results: Record<string, string> = {}
  for (const [title, run] of Object.entries(programs)) {
    results[title] = await run().then(
      (isRight) => (isRight ? 'works' : 'wrong'),
      (error) => `${error.code}: ${error.message}`
    )
    for (const one of opened.splice(0)) {
      await one.close()
    }
  }
  return results
}
