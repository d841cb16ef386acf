// What the samples take for granted. A sample gets those that it uses without declaring them; scripts/lib/doc-samples.d.ts has their types.
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { identify } from '@libp2p/identify'
import { webSockets } from '@libp2p/websockets'
import { createLibp2p } from 'libp2p'
import * as main from 'waku-light'
import { createMemoryArchive } from 'waku-light/archive'
import * as channel from 'waku-light/channel'
import * as encryption from 'waku-light/encryption'
import { FilterClient } from 'waku-light/filter'
import { createLightNode } from 'waku-light/node'
import * as outbox from 'waku-light/outbox'
import { createResume } from 'waku-light/resume'
import { createSync } from 'waku-light/sync'

/** Defines the globals. Those that need the network are made only if the code mentions them. */
export async function defineGlobals(code: string, serviceNodes: string[]): Promise<void> {
  const needs = (name: string) =>
    new RegExp(`[ (\n]${name}[.,)]`).test(`\n${code}`) && !code.includes(`const ${name} `)
  const connect = () => createLightNode({ serviceNodes })
  const contentTopic = '/chat/1/lobby/proto'
  const criteria = { contentTopics: [contentTopic] }
  const message = { contentTopic, payload: new TextEncoder().encode('hello') }
  const node = await connect()
  const store = new main.StoreClient(node)
  const lightPush = new main.LightPushClient(node)
  const show = (...values: unknown[]) => console.log(JSON.stringify(values, toReadable))
  Object.assign(globalThis, {
    ...{ ...main, ...channel, ...encryption, ...outbox },
    ...{ FilterClient, createLightNode, createResume, createSync },
    ...{ createLibp2p, webSockets, noise, yamux, identify },
    ...{
      serviceNodes,
      connect,
      node,
      store,
      lightPush,
      criteria,
      ...criteria,
      message,
      ...message
    },
    others: {
      transports: [webSockets()],
      streamMuxers: [yamux()],
      connectionGater: { denyDialMultiaddr: () => false }
    },
    archive: createMemoryArchive(),
    storage: outbox.memoryStorage(),
    chat:
      needs('chat') &&
      (await channel.openChannel('/team-chat/1/lobby/json', { codec: channel.json(), connect })),
    sent: needs('sent') && (await lightPush.push(message)),
    page: needs('page') && (await store.queryPages(criteria).next()).value,
    key: encryption.createKey(),
    privateKey: encryption.createKey(),
    friend: needs('friend') && encryption.createKeyPair(),
    draftId: 'draft',
    position: undefined,
    signal: new AbortController().signal,
    retryButton: {},
    prompt: () => 'Ada',
    onSend: (send: (text: string) => unknown) => send('hello'),
    show,
    render: show,
    prepend: show
  })
}

function toReadable(_: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return new TextDecoder().decode(value)
  return typeof value === 'bigint' ? String(value) : value
}
