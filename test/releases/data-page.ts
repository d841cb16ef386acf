// The page of data.node.spec.ts: an app that has been updated, on the databases of an earlier release.
import { createIndexedDbArchive } from 'waku-light/archive'
import { openChannel, text } from 'waku-light/channel'
import { deriveKey, encrypted, formatKey, loadKeyPair } from 'waku-light/encryption'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createOutbox, indexedDbStorage, isFinished } from 'waku-light/outbox'
import { createPoster } from 'waku-light/post'
import { createResume } from 'waku-light/resume'
import { createFeed, StoreClient } from 'waku-light/store'
import { waitFor } from '../helpers/wait-for.ts'
import { restoreDatabases } from './indexed-db-dump.ts'

export { finishInbox } from './inbox.ts'
export { continueRoom, flushRoom } from './room.ts'

let node: LightNode

export async function setUp(
  dump: string,
  serviceNodes: readonly string[],
  nowMs: number
): Promise<void> {
  await restoreDatabases(dump)
  // A slow clock keeps the unfinished messages fresh on a busy machine.
  Date.now = () => nowMs + Math.floor(performance.now() / 4)
  node = await createLightNode({ serviceNodes })
}

export async function readArchive(
  contentTopic: string
): Promise<{ texts: string[]; mark: unknown }> {
  const archive = await createIndexedDbArchive('history')
  const texts = []
  for await (const { payload } of archive.walk({ contentTopics: [contentTopic] })) {
    texts.push(new TextDecoder().decode(payload))
  }
  const mark = await archive.getMark('read-until')
  await archive.close()
  return { texts, mark }
}

export async function follow(contentTopic: string): Promise<void> {
  const archive = await createIndexedDbArchive('history')
  const options = { contentTopics: [contentTopic], name: 'history' }
  createResume({ archive, store: new StoreClient(node), node }, options)
    .follow()
    .catch(reportError)
}

export async function finishOutbox(): Promise<object> {
  const outbox = await createOutbox({
    lightPush: new LightPushClient(node),
    store: new StoreClient(node),
    storage: indexedDbStorage('outbox')
  })
  await waitFor('the end of all entries', () => outbox.list().every(isFinished))
  return Object.fromEntries(outbox.list().map(({ id, state }) => [id, state]))
}

export async function finishChat(): Promise<object> {
  const topic = '/release/1/chat/rfc26'
  const key = await deriveKey('correct horse', topic)
  const { publicKey } = await loadKeyPair('user')
  const connection = Promise.withResolvers<LightNode>()
  const chat = await openChannel(topic, {
    codec: encrypted(text(), { key }),
    storage: 'chat',
    connect: () => connection.promise
  })
  const list = () =>
    chat.messages.map(({ id, data, isOwn, signer }) => ({
      id,
      data,
      isOwn,
      signer: formatKey(signer!)
    }))
  const offline = list()
  connection.resolve(node)
  await waitFor('the last message', () => chat.messages.at(-1)?.status === 'stored')
  return { key: formatKey(key), publicKey: formatKey(publicKey), offline, online: list() }
}

export async function finishPosts(contentTopic: string): Promise<object> {
  const criteria = { contentTopics: [contentTopic] }
  const feed = createFeed(new StoreClient(node), criteria, { codec: text() })
  const { subscribe, getState } = createPoster(feed, { storage: 'guestbook', account: null })
  subscribe(() => {})
  const failed = () => getState().pending.filter(({ status }) => status === 'failed')
  await waitFor(
    'the end of all posts',
    () => failed().length + feed.getState().messages.length >= 3
  )
  return {
    pending: getState().pending.map(({ key, data, error }) => [key, data, error?.reason]),
    listed: feed.getState().messages.map(({ id, data }) => [id, data])
  }
}
