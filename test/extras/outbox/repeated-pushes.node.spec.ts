import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import { createFeed, LightPushClient, StoreClient, text } from 'waku-light'
import { openChannel } from 'waku-light/channel'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { createPoster } from 'waku-light/post'
import { decodeLightPushResponse, LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import { Resources } from '../../../service-node/test/helpers/resources.ts'
import { ReferenceNode } from '../../../service-node/test/reference-node/reference-node.ts'
import { REPEAT_ANSWERS, type Release } from '../../../service-node/test/reference-node/releases.ts'
import { sideBySide } from '../../helpers/side-by-side.ts'
import { waitFor } from '../../helpers/wait-for.ts'

const network = { clusterId: 66, shards: [0] }
const contentTopic = '/chat/1/lobby/text'
const payload = new TextEncoder().encode('hello')

/** Longer than the 20 s for which a store accepts a timestamp, so that a sender may want a new one. */
const OUTAGE_MS = 42_000

/** The node takes the first push, loses its reply with the connection, and is out of reach for `outageMs`. */
async function setUp(resources: Resources, release: Release, outageMs = 0) {
  const server = await ReferenceNode.start({ ...network, release })
  resources.add(() => server.stop())
  const answers: number[] = []
  let backAtMs = 0
  const sockets: Socket[] = []
  const cutOff = (): void => sockets.splice(0).forEach((socket) => socket.destroy())
  const proxy = createServer((client) => {
    const pair = [client, connect(Number(server.address.split('/')[4]), '127.0.0.1')] as const
    sockets.push(...pair)
    pipeline(...pair, client, () => {})
    if (Date.now() < backAtMs) {
      cutOff()
    }
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  resources.add(() => {
    cutOff()
    return once(proxy.close(), 'close')
  })
  const address = server.address.replace(/tcp\/\d+/, `tcp/${(proxy.address() as AddressInfo).port}`)
  server.answer(LIGHT_PUSH_3_PROTOCOL, (usual) => {
    if (answers.push(decodeLightPushResponse(usual).statusCode) > 1) {
      return usual
    }
    backAtMs = Date.now() + outageMs
    cutOff()
    return undefined
  })
  const node = await createLightNode({ serviceNodes: [address], network })
  resources.add(() => node.close())
  return { server, node, answers }
}

/** Each sends one message, and resolves once it knows that the message is stored. */
const SENDERS: Record<string, (node: LightNode, resources: Resources) => Promise<void>> = {
  'an outbox': async (node, resources) => {
    const lightPush = new LightPushClient(node, { minBackoffMs: 10 })
    const outbox = await createOutbox(
      { lightPush, store: new StoreClient(node), node, storage: memoryStorage() },
      { confirm: 'stored', restamp: true }
    )
    resources.add(() => outbox.close())
    const { id } = await outbox.enqueue({ contentTopic, payload })
    await waitFor('the stored entry', () => outbox.get(id)?.state === 'stored')
  },
  'a channel': async (node, resources) => {
    const chat = await openChannel(contentTopic, { codec: text(), connect: async () => node })
    resources.add(() => chat.close())
    await chat.send('hello')
    await waitFor('the stored message', () => chat.messages[0]?.status === 'stored')
  },
  'a poster': async (node, resources) => {
    const feed = createFeed(
      new StoreClient(node),
      { contentTopics: [contentTopic] },
      { codec: text() }
    )
    const poster = createPoster(feed, { storage: false })
    resources.add(feed.subscribe(() => {}))
    resources.add(poster.subscribe(() => {}))
    await waitFor('the feed', () => feed.getState().status === 'ready')
    await poster.post('hello')
    await waitFor('the post in the feed', () => feed.getState().messages.length > 0)
    await waitFor('the end of sending', () => poster.getState().pending.length === 0)
  }
}

describe('a lost reply at the model of the reference node', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  for (const { release, statusCode } of REPEAT_ANSWERS) {
    it(`is retried, and so is a resend by the app, with one stored copy: ${statusCode}`, async () => {
      const { server, node, answers } = await setUp(resources, release)
      const client = new LightPushClient(node, { minBackoffMs: 10 })
      const message = { contentTopic, payload, timestamp: server.timeBefore(0) }
      const outcome =
        statusCode === 420
          ? { status: 'published', reason: 'already-seen' }
          : { status: 'unknown', reason: 'not-relayed' }
      for (const maxAttempts of [2, 1]) {
        const { status, attempts } = await client.push(message, { maxAttempts })
        expect({ status, reason: attempts.at(-1)?.reason }).to.deep.equal(outcome)
      }
      expect([...new Set(answers.slice(1))]).to.deep.equal([statusCode])
      expect(server.archive.rows).to.have.length(1)
    })
  }
})

describe('a lost reply at the model of the reference node, in real time [slow]', () => {
  const it = sideBySide(240_000)

  for (const { release, statusCode } of REPEAT_ANSWERS) {
    for (const [name, send] of Object.entries(SENDERS)) {
      for (const outageMs of [0, OUTAGE_MS]) {
        it(`does not make ${name} store a second copy${outageMs > 0 ? ' after an outage' : ''}: ${statusCode}`, async (resources) => {
          const { server, node, answers } = await setUp(resources, release, outageMs)
          await send(node, resources)
          await sleep(3_000) // A second copy could still be on its way.
          expect(answers.slice(1).filter((answer) => answer !== statusCode)).to.deep.equal([])
          expect(server.archive.rows).to.have.length(1)
        })
      }
    }
  }
})
