import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import * as sdk from 'waku-light-sdk'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { bytes, numbers, outcomeOf, Rig, TOPIC, textOf } from './rig.ts'
import { collectWarnings } from './warnings.ts'

const { Store, Filter, LightPush } = sdk.Protocols

describe('a program on waku-light-sdk', () => {
  const rig = new Rig(sdk)
  collectWarnings()
  afterEach(() => rig.close())

  it('adds each message of the history to its saved state', async () => {
    const { node, decoder } = await rig.withHistory(5)
    let saved = ''
    await node.store.queryWithOrderedCallback(
      [decoder],
      async (message) => {
        const before = saved
        await sleep(1)
        saved = before + textOf(message)
      },
      { paginationLimit: 3 }
    )
    expect(saved).to.equal('01234')
  })

  it('looks up hashes with the options of another query, and passes a decoder without a list', async () => {
    const { node, decoder, pages } = await rig.withHistory(2)
    const messageHashes: Uint8Array[] = []
    await node.store.queryWithOrderedCallback(
      decoder as never,
      ({ hash }) => void messageHashes.push(hash)
    )
    const options = { contentTopics: [TOPIC], timeStart: new Date(1), timeEnd: new Date(2) }
    expect(await pages({ ...options, messageHashes: messageHashes.slice(1) })).to.deep.equal([
      ['1']
    ])
  })

  for (const [protocol, offered] of [
    [Store, 'filter'],
    [Filter, 'store'],
    [LightPush, 'store']
  ] as const) {
    it(`waits for ${protocol} at a node without it, until another is dialed`, async () => {
      const [node, service] = [await rig.node(), await rig.service()]
      await node.dial((await rig.model([offered])).address)
      const log: string[] = []
      const waiting = node.waitForPeers([protocol]).then(() => log.push('ready'))
      await node.waitForPeers()
      await sleep(50)
      log.push('dial')
      await node.dial(service.address)
      await waiting
      expect(log).to.deep.equal(['dial', 'ready'])
    })
  }

  it('waits for a missing service for 10 s at most, and not after a stop [slow]', async () => {
    const node = await rig.node()
    await node.dial((await rig.model(['filter'])).address)
    const startMs = performance.now()
    await Promise.all([node.waitForPeers([Store]), node.waitForPeers([Store], 10 * 600_000)])
    expect(performance.now() - startMs).to.be.above(9_900)
    const waiting = outcomeOf(() => node.waitForPeers([Store]))
    await sleep(50)
    await node.stop()
    expect(await waiting).to.equal('throws')
  })

  it('sends to as many nodes as lightPush.numPeersToUse says, and subscribes at as many as numPeersToUse says [slow]', async () => {
    const nodes = [await rig.service(), await rig.service(), await rig.service()]
    const bootstrapPeers = nodes.map(({ address }) => address)
    const reader = await rig.user(nodes, { numPeersToUse: 3 })
    const texts = await reader.listen()
    for (const [index, service] of nodes.entries()) {
      await (await rig.user([service])).send(`${index}`)
    }
    await waitFor('a message from each node', () => texts.length === 3)

    const { node, send } = await rig.user([], { bootstrapPeers, lightPush: { numPeersToUse: 3 } })
    await waitFor('three connections', () => node.libp2p.getPeers().length === 3)
    await send('a')
    const plain = await rig.user(nodes)
    const options = { numPeersToUse: 3 } as sdk.ISendOptions
    await plain.node.lightPush.send(plain.encoder, { payload: bytes('b') }, options)
    await waitFor('all archives', () => nodes.every((one) => one.messageCount() === 3))
  })

  it('dials with an empty list of protocols, and hangs up on what is no node', async () => {
    const node = await rig.node()
    await node.dial((await rig.service()).address, [])
    const results = [await node.hangUp('nonsense'), await node.hangUp('/nonsense')]
    expect([...results, node.isConnected()]).to.deep.equal([true, false, true])
  })

  it('looks up hashes with decoders of shards that different nodes serve', async () => {
    const node = await rig.node({ networkConfig: { clusterId: 66 } })
    const topics = [0, 5].map((shardId) => ({ contentTopic: `/app/1/${shardId}/plain`, shardId }))
    const decoders = topics.map((topic) => node.createDecoder(topic))
    const messageHashes: Uint8Array[] = []
    for (const topic of topics) {
      await node.dial((await rig.service({ shards: [topic.shardId] })).address)
      await node.lightPush.send(node.createEncoder(topic), { payload: bytes(`${topic.shardId}`) })
      await node.store.queryWithOrderedCallback(
        [node.createDecoder(topic)],
        ({ hash }) => void messageHashes.push(hash)
      )
    }
    const found: unknown[] = []
    await node.store.queryWithOrderedCallback(decoders, (one) => void found.push(textOf(one)), {
      messageHashes
    })
    expect(found).to.have.members(['0', '5'])
  })

  it('names the shard of a static network by its pubsub topic', async () => {
    const node = await rig.node({ networkConfig: { clusterId: 66 }, autoStart: false })
    const topic = { contentTopic: TOPIC, pubsubTopic: '/waku/2/rs/66/5' }
    expect(node.createEncoder(topic).routingInfo).to.include({ shardId: 5 })
    expect(node.createDecoder(topic).pubsubTopic).to.equal(topic.pubsubTopic)
  })

  describe('that subscribes anew after a restart', () => {
    async function start() {
      const service = await rig.service()
      const [{ node }, writer] = [await rig.user([service]), await rig.user([service])]
      const create = () => node.createDecoder({ contentTopic: TOPIC })
      const arrived = new Set<unknown>()
      await node.filter.subscribe(create(), (message) => void arrived.add(textOf(message)))
      return {
        node,
        create,
        async restart() {
          await Promise.all([node.stop(), node.start()])
          await node.waitForPeers()
        },
        /** Publishes a text, and waits until the subscription above has it. Others get it in the same turn of the event loop. */
        async deliver(text: string) {
          await writer.send(text)
          await waitFor(text, () => arrived.has(text))
          await sleep(1)
        }
      }
    }

    it('gets each message once, with the same callback or with a new one', async () => {
      const { node, create, restart, deliver } = await start()
      const [same, fresh] = [[], []] as [unknown[], unknown[]]
      const onMessage = (message: sdk.IDecodedMessage) => void same.push(textOf(message))
      for (const text of numbers(3)) {
        await node.filter.subscribe(create(), onMessage)
        await node.filter.subscribe([create()], (message) => void fresh.push(textOf(message)))
        await deliver(text)
        await restart()
      }
      expect([same, fresh]).to.deep.equal([numbers(3), numbers(3)])
    })

    it('gets each message once if only its filter was restarted', async () => {
      const { node, create, deliver } = await start()
      const texts: unknown[] = []
      for (const text of numbers(2)) {
        await node.filter.subscribe(create(), (message) => void texts.push(textOf(message)))
        await deliver(text)
        await node.filter.stop()
        await node.filter.start()
      }
      expect(texts).to.deep.equal(numbers(2))
    })

    it('keeps bound methods and keys in closures apart, and calls one callback once', async () => {
      const { node, create, restart, deliver } = await start()
      const log: string[] = []
      const app = { chat: () => void log.push('chat'), badge: () => void log.push('badge') }
      const show = (message: sdk.IDecodedMessage) => void log.push(`show ${textOf(message)}`)
      const only = (text: string) =>
        Object.assign(create(), {
          fromProtoObj: async (topic: string, proto: sdk.IProtoMessage) =>
            text.includes(String(textOf(proto))) ? create().fromProtoObj(topic, proto) : undefined
        })
      await node.filter.subscribe(create(), app.chat.bind(app))
      await node.filter.subscribe(only('ab'), show)
      await restart()
      await node.filter.subscribe(create(), app.badge.bind(app))
      await node.filter.subscribe(only('bc'), show)
      for (const text of 'abc') {
        await deliver(text)
        expect(log.splice(0)).to.have.members(['chat', 'badge', `show ${text}`])
      }
    })

    it('keeps all that are made while the node restarts', async () => {
      const { node, create, restart, deliver } = await start()
      const restarting = restart()
      const log: number[] = []
      for (const index of [0, 1]) {
        await node.filter.subscribe(create(), () => void log.push(index))
      }
      await restarting
      await deliver('a')
      expect(log).to.deep.equal([0, 1])
    })

    it('keeps the ReliableChannel of another room', async () => {
      const { node, create, restart } = await start()
      const encoder = node.createEncoder({ contentTopic: TOPIC })
      const options = { queryOnConnect: false, retryIntervalMs: 0, syncMinIntervalMs: 0 }
      const join = async (room: string) => {
        const channel = await sdk.ReliableChannel.create(
          node,
          room,
          'me',
          encoder,
          create(),
          options
        )
        rig.add({ close: async () => channel.stop() })
        return channel
      }
      const first = await join('first')
      await restart()
      await join('second')
      const texts: unknown[] = []
      first.addEventListener('message-received', ({ detail }) => texts.push(textOf(detail)))
      first.send(bytes('a'))
      expect(await waitFor('the message', () => texts[0])).to.equal('a')
    })

    it('replaces only the subscription that it repeats, and can end it', async () => {
      const { node, create, restart, deliver } = await start()
      const log: string[] = []
      const listener = (name: string) => (message: sdk.IDecodedMessage) =>
        void log.push(`${name} ${textOf(message)}`)
      const [first, second] = [listener('first'), listener('second')]
      const withKey = (key: number) => Object.assign(create(), { symKey: Uint8Array.of(key) })
      await node.filter.subscribe(create(), first)
      await node.filter.subscribe(create(), second)
      await node.filter.subscribe(withKey(1), listener('key 1'))
      await restart()
      const again = create()
      await node.filter.subscribe(again, second)
      await node.filter.subscribe(withKey(2), listener('key 2'))
      await deliver('a')
      expect(log.splice(0)).to.have.members(['first a', 'second a', 'key 1 a', 'key 2 a'])
      await node.filter.unsubscribe(again)
      await deliver('b')
      expect(log).to.have.members(['first b', 'key 1 b', 'key 2 b'])
    })
  })
})
