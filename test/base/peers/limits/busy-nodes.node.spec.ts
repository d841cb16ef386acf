import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import { LightPushClient, StoreClient } from 'waku-light'
import { json, openChannel } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'
import { sqliteStorage } from 'waku-light/sqlite'
import type { Resources } from '../../../../service-node/test/helpers/resources.ts'
import {
  ReferenceNode,
  type ReferenceNodeOptions
} from '../../../../service-node/test/reference-node/reference-node.ts'
import { REPEAT_ANSWERS } from '../../../../service-node/test/reference-node/releases.ts'
import { collect } from '../../../helpers/collect.ts'
import { isLong } from '../../../helpers/property.ts'
import { sideBySide } from '../../../helpers/side-by-side.ts'
import { waitFor } from '../../../helpers/wait-for.ts'

const network = { clusterId: 66, shards: [0] }
const contentTopic = '/busy/1/room/json'
const encode = (value: unknown) => new TextEncoder().encode(JSON.stringify(value))

async function setUp(resources: Resources, options: Partial<ReferenceNodeOptions> = {}) {
  const server = await ReferenceNode.start({ ...network, ...options })
  resources.add(() => server.stop())
  const node = await createLightNode({ serviceNodes: [server.address], network })
  resources.add(() => node.close())
  return { server, node }
}

describe('a busy node [slow]', () => {
  const it = sideBySide(240_000)
  const count = isLong ? 200 : 80

  for (const startsFull of [true, false]) {
    it(`takes ${count} pushes of two clients with default options${startsFull ? '' : ' after a restart'}`, async (resources) => {
      const { server, node } = await setUp(resources, { startsFull })
      const clients = [new LightPushClient(node), new LightPushClient(node)]
      const results = await Promise.all(
        Array.from({ length: count }, (_, index) =>
          clients[index % 2]!.push({ contentTopic, payload: encode(index) })
        )
      )
      expect(results.filter(({ status }) => status !== 'published')).to.deep.equal([])
      expect(server.archive.rows).to.have.length(count)
      expect(server.limiters.lightPush.counts.refusals).to.be.at.most(60)
    })
  }

  it('shows the messages of 50 channels before it compares them again', async (resources) => {
    const { server, node } = await setUp(resources, { limits: { queriesPerSecond: 5 } })
    const topics = Array.from({ length: 50 }, (_, index) => `/app-${index}/1/room/json`)
    for (const topic of topics) {
      for (let index = 0; index < 10; index++) {
        const timestamp = server.timeBefore(600_000 - index)
        const message = { contentTopic: topic, payload: encode(index), timestamp }
        server.archive.add(message, '/waku/2/rs/66/0')
      }
    }
    const rooms: { readonly messages: readonly unknown[] }[] = []
    const storage = sqliteStorage(join(resources.directory(), 'rooms.db'))
    const options = { codec: json(), storage, connect: async () => node }
    for (const topic of topics) {
      const room = await openChannel(topic, options)
      resources.add(() => room.close())
      rooms.push(room)
      await sleep(100)
    }
    await waitFor('all', () => rooms.every(({ messages }) => messages.length === 10))
    const { answers, refusals } = server.limiters.store.counts
    expect(answers, 'what the node allows in 30 s').to.be.at.most(3 * 37)
    expect(refusals).to.be.at.most(answers / 4)
  })

  it('answers a query before those with a low priority that were made earlier', async (resources) => {
    const { node } = await setUp(resources, { limits: { queriesPerSecond: 5 } })
    const store = new StoreClient(node)
    const order: string[] = []
    const ask = async (priority: 'auto' | 'low') => {
      await collect(store.query({ contentTopics: [contentTopic] }, { priority }))
      order.push(priority)
    }
    const background = Array.from({ length: 40 }, () => ask('low'))
    await waitFor('a queue', () => node.queues.some(({ waiting }) => waiting > 20))
    await Promise.all([...background, ask('auto')])
    expect(order.indexOf('auto')).to.be.below(15)
  })

  it('gets every message of a slow prover, and each proof is used', async (resources) => {
    const { server, node } = await setUp(resources)
    const client = new LightPushClient(node)
    let proofs = 0
    const prove = async () => sleep(1_500).then(() => Uint8Array.of(++proofs))
    const proof = Object.assign(prove, { prepare: async () => undefined })
    await Promise.all(
      Array.from({ length: 22 }, (_, index) =>
        client.push({ contentTopic, payload: encode(index) }, { proof })
      )
    )
    expect([proofs, server.archive.rows.length]).to.deep.equal([22, 22])
  })

  for (const { release } of REPEAT_ANSWERS) {
    for (const hasProver of [false, true]) {
      it(`says that a stored message was not relayed${hasProver ? ', and blames no membership' : ''}: ${release}`, async (resources) => {
        const checkProof = hasProver ? () => true : undefined
        const { node } = await setUp(resources, { release, needsRelayPeer: true, checkProof })
        let proofs = 0
        const proof = hasProver ? () => Uint8Array.of(++proofs) : undefined
        const pushed = await new LightPushClient(node).push(
          { contentTopic: '/busy/1/other/json', payload: encode(1) },
          { proof }
        )
        expect(pushed).to.include({ status: 'unknown' }).and.to.not.have.property('hint')
        expect(pushed.error).to.include({ statusCode: 505 })
        const chat = await openChannel(contentTopic, {
          codec: json(),
          proof,
          connect: async () => node
        })
        resources.add(() => chat.close())
        await chat.send('hello')
        await chat.flush()
        await sleep(3_000) // The outbox finishes after the list shows the message.
        expect(chat.messages.map(({ status, reason }) => [status, reason])).to.deep.equal([
          [
            'stored',
            'the node has no relay peers, so clients of other nodes may not receive the message'
          ]
        ])
        expect(proofs).to.equal(hasProver ? 2 : 0)
      })
    }
  }
})
