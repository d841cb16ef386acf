import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import { fromMilliseconds } from '../../../src/base/lib/time.ts'
import { confirm } from '../../../src/extras/filter/confirm.ts'
import type { Subscription } from '../../../src/extras/filter/subscription.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { FilterWorld, START_MS } from './scripted-nodes.ts'

const contentTopic = '/chat/1/lobby/proto'
const pubsubTopic = '/waku/2/rs/1/0'
const criteria = { contentTopics: [contentTopic], pubsubTopic }
const message = {
  contentTopic,
  payload: Uint8Array.of(1),
  timestamp: fromMilliseconds(START_MS + 1)
}
const ignore = (): void => undefined

describe('a filter subscription', () => {
  it('is renewed at once when any of the nodes is back after an outage', async () => {
    for (const peerId of ['a', 'b', 'c']) {
      const world = new FilterWorld('a', 'b', 'c')
      const subscription = await world.createClient().subscribe(criteria, ignore)
      await world.clock.pass(0)
      for (const node of world.nodes) {
        node.refuse = () => Promise.reject(new ConnectionError('down'))
        world.disconnect(node.peerId)
      }
      await world.clock.pass(200_000)
      expect(subscription.state.peerIds).to.deep.equal([])
      world.nodes.find((node) => node.peerId === peerId)!.refuse = () => undefined
      world.peers.connectionChanges.emit({ peerId, connected: true })
      await world.clock.pass(0)
      expect(subscription.state.peerIds).to.deep.equal([peerId])
      await subscription.close()
    }
  })

  for (const order of ['before', 'after'] as const) {
    for (const isBack of [true, false]) {
      it(`is also made at once at a node that connects ${order} its own has gone, until that one ${isBack ? 'is back' : 'fails'}`, async () => {
        const world = new FilterWorld('new', 'unused', 'old')
        const connectedPeers = ['old']
        Object.assign(world.peers.pushHost, { connectedPeers })
        const connect = (peerId: string) => {
          connectedPeers.push(peerId)
          world.peers.connectionChanges.emit({ peerId, connected: true })
        }
        const steps = [() => connect('new'), () => world.disconnect(connectedPeers.shift()!)]
        const client = world.createClient()
        const subscription = await client.subscribe(criteria, ignore, { redundancy: 1 })
        for (const step of order === 'before' ? steps : steps.toReversed()) {
          step()
          await world.clock.pass(0)
        }
        expect(subscription.state.peerIds).to.deep.equal(['new', 'old'])
        if (isBack) {
          connect('old')
        } else {
          world.nodes[2]!.refuse = () => Promise.reject(new ConnectionError('down'))
        }
        await world.clock.pass(5_000)
        expect(subscription.state.peerIds).to.deep.equal([isBack ? 'old' : 'new'])
        expect(world.nodes.map(({ types }) => types)).to.deep.equal([
          isBack ? ['subscribe', 'unsubscribe-all'] : ['subscribe'],
          [],
          isBack ? ['subscribe', 'ping'] : ['subscribe']
        ])
        await subscription.close()
      })
    }
  }

  it('is not confirmed by a node whose connection has ended, but by the one that takes over', async () => {
    const world = new FilterWorld('a', 'b')
    const client = world.createClient()
    const subscription = await client.subscribe(criteria, ignore, { redundancy: 1 })
    world.nodes[0]!.refuse = () => Promise.reject(new ConnectionError('down'))
    world.disconnect('a')
    const second = client.subscribe(criteria, ignore, { redundancy: 1 })
    const peerIds = Promise.all([
      confirm(subscription as Subscription, () => 1).then(() => subscription.state.peerIds),
      second.then(({ state }) => state.peerIds)
    ])
    await world.clock.pass(2_000)
    expect(await peerIds).to.deep.equal([['b'], ['b']])
    await (await second).close()
    await subscription.close()
  })

  it('is confirmed without waiting for a node that has refused it and was disconnected since', async () => {
    const world = new FilterWorld('a', 'b')
    world.nodes[1]!.refuse = () => 503
    const subscription = await world.createClient().subscribe(criteria, ignore)
    await world.clock.pass(0)
    world.disconnect('b')
    const confirming = confirm(subscription as Subscription, () => 2)
    const waiting = world.clock.pass(2_000).then(() => 'waiting')
    expect(await Promise.race([confirming, waiting])).to.equal(true)
    await waiting
    await subscription.close()
  })

  it('does not count a deaf node until it pushes again', async () => {
    const world = new FilterWorld('a')
    const subscription = await world.createClient().subscribe(criteria, ignore)
    subscription.reportStored(
      [1, 2, 3].map((byte) => ({ ...message, pubsubTopic, messageHash: Uint8Array.of(byte) }))
    )
    await world.clock.pass(60_000)
    expect(subscription.state.missingTopics).to.deep.equal([contentTopic])
    await world.push('a', message)
    await waitFor('the node counts', () => subscription.state.missingTopics.length === 0)
    await subscription.close()
  })

  it('accepts a push without a pubsub topic', async () => {
    const world = new FilterWorld('a')
    const { promise, resolve } = Promise.withResolvers()
    const subscription = await world.createClient().subscribe(criteria, resolve)
    await world.push('a', message, '')
    expect(await promise).to.include({ pubsubTopic })
    await subscription.close()
  })

  it("accepts a message up to the network's size limit", async () => {
    const world = new FilterWorld('a')
    Object.assign(world.peers, { maxMessageBytes: 1_400_000 })
    const { promise, resolve } = Promise.withResolvers()
    const subscription = await world.createClient().subscribe(criteria, resolve)
    await world.push('a', { ...message, payload: new Uint8Array(1_390_000) })
    expect(await promise).to.have.nested.property('payload.length', 1_390_000)
    await subscription.close()
  })

  it('shares its requests with hundreds of others that come and go', async () => {
    const world = new FilterWorld('a')
    const client = world.createClient()
    const open = (_: unknown, index: number) =>
      client.subscribe({ contentTopics: [`/chat/1/${index}/proto`], pubsubTopic }, ignore)
    const [last, ...others] = await Promise.all(Array.from({ length: 500 }, open))
    await Promise.all(others.map((subscription) => subscription.close()))
    await waitFor('one topic is left', () => world.nodes[0]?.topics.size === 1)
    expect(world.nodes[0]?.requests.length).to.be.at.most(12)
    await last?.close()
  })
})
