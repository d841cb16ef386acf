import 'fake-indexeddb/auto'
import { expect, test } from '@jest/globals'
import { json, openChannel } from 'waku-light/channel'
import { createKey, createKeyPair, encrypted } from 'waku-light/encryption'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import * as mini from 'waku-light/node/mini'
import { transfer } from '../transfer.js'

const { SERVICE_NODE, NAME } = process.env
const connect = () => createLightNode({ serviceNodes: [SERVICE_NODE] })

test('publishes small and large messages and reads them back, on both hosts', async () => {
  await transfer(createLightNode, SERVICE_NODE, NAME)
  await transfer(mini.createLightNode, SERVICE_NODE, `${NAME}-mini`)
})

test('receives a live message', async () => {
  const contentTopic = `/reach/1/${NAME}-filter/proto`
  const payload = Uint8Array.of(1, 2, 3)
  const node = await connect()
  const { promise: received, resolve } = Promise.withResolvers()
  await new FilterClient(node).subscribe({ contentTopics: [contentTopic] }, resolve)
  await new LightPushClient(node).push({ contentTopic, payload })
  expect((await received).payload).toEqual(payload)
  await node.close()
})

test('keeps an encrypted message, which a second reader gets too', async () => {
  const codec = encrypted(json(), { key: createKey(), signingKey: createKeyPair().privateKey })
  const open = (storage) => openChannel(`/reach/1/${NAME}-chat/json`, { codec, storage, connect })
  const writer = await open('chat')
  await writer.send({ text: 'hello' })
  await writer.flush({ timeoutMs: Infinity })
  await writer.close()
  for (const storage of ['chat', undefined]) {
    const reader = await open(storage)
    await reader.synced({ timeoutMs: Infinity })
    expect(reader.messages).toMatchObject([{ data: { text: 'hello' }, isOwn: storage === 'chat' }])
    await reader.close()
  }
})
