import { expect } from 'chai'
import type { StoredMessage } from 'waku-light'
import { ClosedError, ConnectionError, type InvalidArgumentError } from 'waku-light/errors'
import type { FilterProgress, FilterState } from 'waku-light/filter'
import { fromMilliseconds } from '../../../src/base/lib/time.ts'
import { failure } from '../../helpers/collect.ts'
import { type FakeClock, useFakeClock } from '../../helpers/fake-clock.ts'
import { never } from '../../helpers/fake-peers.ts'
import { isLong } from '../../helpers/property.ts'
import { encodePushFrame, FilterWorld, limitRate, START_MS } from './scripted-nodes.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const TOPIC = '/chat/1/lobby/proto'
const PUBSUB_TOPIC = '/waku/2/rs/1/0'
const ON_SHARD_0 = { contentTopics: [TOPIC], pubsubTopic: PUBSUB_TOPIC }

const ignore = (): void => undefined

const makeTopics = (count: number): string[] =>
  Array.from({ length: count }, (_, index) => `/chat-${index}/1/room/proto`) // on all shards

const makeMessage = (index: number, contentTopic = TOPIC, timeMs = START_MS) => ({
  payload: Uint8Array.of(index & 0xff, index >> 8),
  contentTopic,
  timestamp: fromMilliseconds(timeMs)
})

describe('FilterClient, with scripted nodes', () => {
  /** The request queues wait for a rate limit on the global timers. */
  let installed: FakeClock | undefined
  afterEach(() => installed?.uninstall())

  it('gives each subscription a message of its own, with the same payload', async () => {
    const world = new FilterWorld('a')
    const messages: StoredMessage[] = []
    const subscribe = () => world.createClient().subscribe(ON_SHARD_0, (one) => messages.push(one))
    const subscriptions = [await subscribe(), await subscribe()]
    await world.push('a', makeMessage(1))
    await world.clock.pass(0)
    Object.assign(messages[0]!, { timestamp: 'changed' })
    expect(messages[1]!.timestamp).to.equal(fromMilliseconds(START_MS))
    expect(messages[1]!.payload).to.equal(messages[0]!.payload)
    await Promise.all(subscriptions.map((one) => one.close()))
  })

  describe('requests', () => {
    it('splits topics by shard and into groups of a hundred, with an id each [FI-9] [FI-10]', async () => {
      const world = new FilterWorld('a')
      const contentTopics = makeTopics(1_000)
      const subscription = await world.createClient().subscribe({ contentTopics }, ignore)
      const [a] = world.nodes
      expect(a?.topics.size).to.equal(1_000)
      expect(new Set(a?.requests.map(({ pubsubTopic }) => pubsubTopic)).size).to.equal(8)
      expect(a?.requests.every(({ status }) => status === 200)).to.equal(true)
      expect(new Set(a?.requests.map(({ requestId }) => requestId)).size).to.equal(
        a?.requests.length
      )
      expect(subscription.state).to.deep.equal({ peerIds: ['a'], missingTopics: [] })
      await subscription.close()
      expect(a?.requests.at(-1)).to.include({ type: 'unsubscribe-all' })
      expect(a?.topics.size).to.equal(0)
    })

    it('subscribes elsewhere to topics that a node refuses [FI-11]', async () => {
      const world = new FilterWorld('a', 'b', 'c')
      const [a, b, c] = world.nodes
      a!.refuse = ({ pubsubTopic }) => (pubsubTopic === '/waku/2/rs/1/3' ? 503 : undefined)
      const events: FilterProgress[] = []
      const subscription = await world
        .createClient()
        .subscribe({ contentTopics: makeTopics(50) }, ignore, {
          onProgress: (event) => events.push(event)
        })
      await world.clock.pass(0)
      expect(b?.topics.size).to.equal(50)
      expect([...(c?.topics ?? [])].every((key) => key.startsWith('/waku/2/rs/1/3 '))).to.equal(
        true
      )
      expect(a!.topics.size + c!.topics.size).to.equal(50)
      const refused = events.filter(({ type }) => type === 'filter:refused')
      expect(refused).to.have.length(1)
      expect(refused[0]?.detail).to.have.nested.property('error.statusCode', 503)
      await subscription.close()
    })

    for (const [statusCode, afterMs] of [
      [403, 5 * MINUTE],
      [503, 2_000]
    ] as const) {
      it(`asks again after ${afterMs} ms if all nodes refused a topic with ${statusCode}`, async () => {
        const world = new FilterWorld('a')
        const [a] = world.nodes
        const [first = '', second = ''] = makeTopics(2)
        a!.refuse = ({ contentTopics }) => (contentTopics.includes(second) ? statusCode : undefined)
        const client = world.createClient()
        const held = await client.subscribe(
          { contentTopics: [first], pubsubTopic: PUBSUB_TOPIC },
          ignore
        )
        const both = await client.subscribe(
          { contentTopics: [first, second], pubsubTopic: PUBSUB_TOPIC },
          ignore
        )
        expect(both.state).to.deep.equal({ peerIds: ['a'], missingTopics: [second] })
        a!.refuse = () => undefined
        await world.clock.pass(0.9 * afterMs)
        expect(both.state.missingTopics).to.deep.equal([second])
        await world.clock.pass(0.3 * afterMs)
        expect(both.state).to.deep.equal({ peerIds: ['a'], missingTopics: [] })
        await Promise.all([held.close(), both.close()])
      })
    }

    it('asks a node that stays full less and less often', async () => {
      const world = new FilterWorld('a', 'b')
      world.nodes[0]!.refuse = () => 503
      const criteria = { contentTopics: makeTopics(1), pubsubTopic: PUBSUB_TOPIC }
      const subscription = await world.createClient().subscribe(criteria, ignore)
      await world.clock.pass(60 * MINUTE)
      expect(world.nodes[0]!.requests.length).to.be.within(20, 25)
      await subscription.close()
    })

    it('waits and repeats a request that was answered 429', async () => {
      const world = new FilterWorld('a')
      installed = world.clock.install()
      limitRate(world.nodes[0]!, world.clock)
      const subscribing = world.createClient().subscribe({ contentTopics: makeTopics(50) }, ignore)
      await world.clock.pass(12_000)
      const subscription = await subscribing
      expect(subscription.state.missingTopics).to.deep.equal([])
      const refusals = world.nodes[0]?.requests.filter(({ status }) => status === 429)
      expect(refusals).to.have.length(1)
      const closing = subscription.close()
      await world.clock.pass(2_000)
      await closing
    })
  })

  describe('keeping a subscription', () => {
    it('pings, and never repeats the subscribe', async () => {
      const world = new FilterWorld('a')
      const subscription = await world.createClient().subscribe(ON_SHARD_0, ignore)
      await world.clock.pass(HOUR)
      const [first, ...rest] = world.nodes[0]?.types ?? []
      expect(first).to.equal('subscribe')
      expect(new Set(rest)).to.deep.equal(new Set(['ping']))
      expect(rest.length).to.be.within(13, 60) // nodes forget a client after five minutes
      await subscription.close()
    })

    it('subscribes again after a 404, and then pings the node every 10 s', async () => {
      const world = new FilterWorld('a')
      const [a] = world.nodes
      const subscription = await world.createClient().subscribe(ON_SHARD_0, ignore)
      a!.topics.clear()
      await world.clock.pass(2 * MINUTE)
      expect(a?.types).to.deep.equal(['subscribe', 'ping', 'subscribe'])
      expect(a?.topics.size).to.equal(1)
      await world.clock.pass(MINUTE)
      expect(a?.types.slice(3)).to.deep.equal(Array(6).fill('ping'))
      await subscription.close()
    })

    it('holds 250 topics for hours below the limits of both reference nodes [slow]', async () => {
      const world = new FilterWorld('logos-delivery', 'go-waku')
      const [, goWaku] = world.nodes
      installed = world.clock.install()
      limitRate(goWaku!, world.clock)
      const subscribing = world.createClient().subscribe({ contentTopics: makeTopics(250) }, ignore)
      await world.clock.pass(MINUTE)
      const subscription = await subscribing
      for (let minute = 1; minute < (isLong ? 60 : 10); minute++) {
        goWaku!.topics.clear() // go-waku forgets its clients each full minute
        await world.clock.pass(MINUTE)
      }
      await world.clock.pass(2 * HOUR)
      for (const { topics, requests } of world.nodes) {
        expect(topics.size).to.equal(250)
        expect(requests.filter(({ status }) => status === 429).length).to.be.at.most(1)
        expect(requests.filter(({ status }) => ![200, 404, 429].includes(status))).to.deep.equal([])
      }
      const closing = subscription.close()
      await world.clock.pass(2_000)
      await closing
    })

    it('finds out that a node has restarted, although another topic is due first', async () => {
      const world = new FilterWorld('a')
      const [a] = world.nodes
      const client = world.createClient()
      const topics = makeTopics(2)
      const first = await client.subscribe({ contentTopics: topics.slice(0, 1) }, ignore)
      a!.topics.clear()
      world.disconnect('a')
      const subscribing = client.subscribe({ contentTopics: topics.slice(1) }, ignore)
      await world.clock.pass(5_000)
      expect(a?.topics.size).to.equal(2)
      await Promise.all([first.close(), (await subscribing).close()])
    })

    it('asks a node that was disconnected at once, but not more than once a second', async () => {
      const world = new FilterWorld('a')
      const [a] = world.nodes
      const subscription = await world.createClient().subscribe(ON_SHARD_0, ignore)
      await world.clock.pass(5_000)
      a!.topics.clear()
      world.disconnect('a')
      await world.clock.pass(0)
      expect(a?.types).to.deep.equal(['subscribe', 'ping', 'subscribe'])
      a!.refuse = () => {
        world.disconnect('a')
        return undefined
      }
      await world.clock.pass(10_000)
      expect(a!.requests.length).to.be.below(15)
      await subscription.close()
    })
  })

  describe('choice of nodes', () => {
    for (const [name, refuse] of [
      ['is full', () => 503],
      ['is gone', () => Promise.reject(new ConnectionError('refused'))]
    ] as const) {
      it(`uses the third node if one ${name}`, async () => {
        const world = new FilterWorld('a', 'b', 'c')
        world.nodes[0]!.refuse = refuse
        const subscription = await world.createClient().subscribe(ON_SHARD_0, ignore)
        await world.clock.pass(0)
        expect(subscription.state.peerIds).to.deep.equal(['b', 'c'])
        await subscription.close()
      })
    }

    it('replaces a node that is lost later', async () => {
      const world = new FilterWorld('a', 'b', 'c')
      const subscription = await world.createClient().subscribe(ON_SHARD_0, ignore)
      const states: FilterState[] = []
      subscription.onStateChange((state) => states.push(state))
      world.nodes[0]!.refuse = () => Promise.reject(new ConnectionError('gone'))
      await world.clock.pass(3 * MINUTE)
      expect(subscription.state.peerIds).to.deep.equal(['b', 'c'])
      expect(states.at(-1)).to.equal(subscription.state)
      await subscription.close()
    })

    describe('a node that never answers again after it accepted the subscription', () => {
      useFakeClock({ mode: 'auto' }) // for the time limit of a request

      it('is replaced', async () => {
        const world = new FilterWorld('a', 'b', 'c')
        const subscription = await world.createClient().subscribe(ON_SHARD_0, ignore)
        await world.clock.pass(0)
        expect(subscription.state.peerIds).to.deep.equal(['a', 'b'])
        world.nodes[0]!.refuse = () => never(new AbortController().signal)
        const replaced = new Promise<void>((resolve) => {
          subscription.onStateChange(({ peerIds }) => peerIds.includes('c') && resolve())
        })
        await world.clock.pass(3 * MINUTE) // the next ping is due
        await replaced
        expect(subscription.state.peerIds).to.deep.equal(['b', 'c'])
        await subscription.close()
      })
    })

    it('replaces a node that does not push what a store has', async () => {
      const world = new FilterWorld('a', 'b', 'c')
      const received: StoredMessage[] = []
      const subscription = await world
        .createClient()
        .subscribe(ON_SHARD_0, (message) => received.push(message))
      await world.clock.pass(MINUTE)
      for (let index = 0; index < 5; index++) {
        await world.push('b', makeMessage(index, TOPIC, world.clock.nowMs))
      }
      await untilCount(received, 5)
      subscription.reportStored(received)
      await world.clock.pass(0)
      expect(subscription.state.peerIds).to.deep.equal(['b', 'c'])
      await subscription.close()
    })

    it('replaces a node that does not push what another one pushes', async () => {
      const world = new FilterWorld('a', 'b', 'c')
      const received: StoredMessage[] = []
      const subscription = await world
        .createClient()
        .subscribe(ON_SHARD_0, (message) => received.push(message))
      const states: string[] = []
      subscription.onStateChange(({ peerIds }) => states.push(peerIds.join()))
      for (let index = 0; index < 8; index++) {
        await world.clock.pass(MINUTE)
        const message = makeMessage(index, TOPIC, world.clock.nowMs)
        await world.push('b', message)
        if (index < 4) {
          await world.push('a', message) // The client does not sample the last of these messages.
        }
        await untilCount(received, index + 1)
      }
      await world.clock.pass(0)
      expect(states).to.deep.equal(['b', 'b,c'])
      await subscription.close()
    })

    it('replaces at most one node in ten minutes, although none pushes what a store has', async () => {
      const world = new FilterWorld('a', 'b', 'c')
      const minutes: number[] = []
      const subscription = await world.createClient().subscribe(ON_SHARD_0, ignore, {
        onProgress: ({ type }) =>
          type === 'filter:node-failed' && minutes.push((world.clock.nowMs - START_MS) / MINUTE)
      })
      for (let minute = 1; minute <= 25; minute++) {
        await world.clock.pass(MINUTE)
        const messages = Array.from({ length: 3 }, (_, index) => ({
          ...makeMessage(index, TOPIC, world.clock.nowMs),
          pubsubTopic: PUBSUB_TOPIC,
          messageHash: new Uint8Array(32).fill(3 * minute + index)
        }))
        subscription.reportStored(messages)
      }
      expect(minutes).to.deep.equal([1, 11, 21])
      await subscription.close()
    })

    it('does not blame a node for messages from before its subscription', async () => {
      const world = new FilterWorld('a', 'b', 'c')
      const subscription = await world.createClient().subscribe(ON_SHARD_0, ignore)
      await world.clock.pass(0)
      const old = Array.from({ length: 5 }, (_, index) => ({
        ...makeMessage(index, TOPIC, START_MS - 1_000),
        pubsubTopic: PUBSUB_TOPIC,
        messageHash: new Uint8Array(32).fill(index)
      }))
      subscription.reportStored(old)
      await world.clock.pass(0)
      expect(subscription.state.peerIds).to.deep.equal(['a', 'b'])
      await subscription.close()
    })
  })

  describe('several subscriptions', () => {
    it('closing one does not end another with the same topic, even across clients', async () => {
      const world = new FilterWorld('a')
      const [shared = '', own = ''] = makeTopics(2)
      const pubsubTopic = PUBSUB_TOPIC
      const received: StoredMessage[] = []
      const first = await world
        .createClient()
        .subscribe({ contentTopics: [shared, own], pubsubTopic }, ignore)
      const second = await world
        .createClient()
        .subscribe({ contentTopics: [shared], pubsubTopic }, (message) => received.push(message))
      const closing = first.close()
      await world.clock.pass(0)
      await closing
      expect([...world.nodes[0]!.topics]).to.deep.equal([`${pubsubTopic} ${shared}`])
      await world.push('a', makeMessage(1, shared))
      await untilCount(received, 1)
      await second.close()
      expect(world.nodes[0]?.topics.size).to.equal(0)
    })

    it('closes while another one is opened', async () => {
      const world = new FilterWorld('a')
      const client = world.createClient()
      const first = await client.subscribe(ON_SHARD_0, ignore)
      const closing = first.close()
      const second = await client.subscribe(ON_SHARD_0, ignore)
      await world.clock.pass(0)
      await closing
      expect(second.state.peerIds).to.deep.equal(['a'])
      expect(world.nodes[0]?.topics.size).to.equal(1)
      expect(world.peers.connectionChanges.size).to.equal(1)
      await second.close()
      expect(world.peers.connectionChanges.size).to.equal(0)
      expect(world.clock.timers).to.equal(0)
    })
  })

  describe('pushes', () => {
    it('accepts pushes on one stream or on many, and delivers each message once [FI-12]', async () => {
      const world = new FilterWorld('a', 'b')
      const received: StoredMessage[] = []
      const subscription = await world
        .createClient()
        .subscribe(ON_SHARD_0, (message) => received.push(message))
      await world.clock.pass(0)
      for (let index = 0; index < 300; index++) {
        await world.push('a', makeMessage(index)) // each stream stays open
      }
      await world.push('b', makeMessage(0))
      await world.push('b', makeMessage(300))
      await untilCount(received, 301)
      expect(received).to.have.length(301)
      await subscription.close()
    })

    it('rejects wrong topics and nodes without a subscription [FI-13]', async () => {
      const world = new FilterWorld('a')
      const received: StoredMessage[] = []
      const rejected: string[] = []
      const subscription = await world
        .createClient()
        .subscribe(ON_SHARD_0, (message) => received.push(message), {
          onProgress: ({ type, detail }) =>
            type === 'filter:push-rejected' && rejected.push(detail.error.message)
        })
      await world.push('a', makeMessage(1, '/chat/1/other/proto'))
      await world.push('a', makeMessage(2), '/waku/2/rs/1/5')
      await world.push('stranger', makeMessage(3))
      await untilCount(rejected, 3)
      await world.push('a', makeMessage(4))
      await untilCount(received, 1)
      expect(received[0]?.payload[0]).to.equal(4)
      await subscription.close()
    })

    it('accepts messages on many streams, even if none of them can be closed', async () => {
      const world = new FilterWorld('a')
      const received: StoredMessage[] = []
      const subscription = await world
        .createClient()
        .subscribe(ON_SHARD_0, (message) => received.push(message))
      for (let index = 0; index < 100; index++) {
        const stream = await world.openStream('a', (ours) => {
          ours.close = () => never(new AbortController().signal)
        })
        stream.send(encodePushFrame(makeMessage(index)))
        await stream.close()
      }
      await untilCount(received, 100)
      await subscription.close()
    })

    it('resets a stream of endless invalid messages, and replaces the node', async () => {
      const world = new FilterWorld('a', 'b', 'c')
      let rejected = 0
      const subscription = await world.createClient().subscribe(ON_SHARD_0, ignore, {
        onProgress: ({ type }) => {
          rejected += type === 'filter:push-rejected' ? 1 : 0
        }
      })
      await world.clock.pass(0)
      for (let count = 0; count < 3; count++) {
        const stream = await world.openStream('a')
        const ended = new Promise((resolve) => stream.addEventListener('close', resolve))
        stream.send(new Uint8Array(10_000)) // as many empty frames
        await ended
      }
      expect(rejected).to.equal(102)
      await world.clock.pass(0)
      expect(subscription.state.peerIds).to.deep.equal(['b', 'c'])
      await subscription.close()
    })

    it('a node with silent streams does not block another [slow]', async () => {
      const world = new FilterWorld('a', 'b')
      const received: StoredMessage[] = []
      const subscription = await world
        .createClient()
        .subscribe(ON_SHARD_0, (message) => received.push(message))
      await world.clock.pass(0)
      for (let index = 0; index < 500; index++) {
        await world.openStream('a')
      }
      await world.push('b', makeMessage(1))
      await untilCount(received, 1)
      await subscription.close()
    })
  })

  describe('errors', () => {
    const invalid = [
      ['criteria', undefined],
      ['criteria.contentTopics', { contentTopics: ['/app/1/undefined/proto'] }],
      ['criteria.contentTopics', { contentTopics: undefined }],
      ['criteria.contentTopics', { contentTopics: 'x' }],
      ['criteria.contentTopics', { contentTopics: [TOPIC, 'x'] }],
      ['criteria.pubsubTopic', { contentTopics: [TOPIC], pubsubTopic: 5 }],
      ['criteria.topics', { contentTopics: [TOPIC], topics: [] }]
    ] as const
    for (const [parameter, criteria] of invalid) {
      it(`names ${parameter} in ${JSON.stringify(criteria)} before any request`, async () => {
        const world = new FilterWorld('a')
        const error = await failure(() => world.createClient().subscribe(criteria as never, ignore))
        expect((error as InvalidArgumentError).parameter).to.equal(parameter)
        expect(world.peers.networkCalls + world.peers.requests.length).to.equal(0)
      })
    }

    it('rejects with the reason of each node if no topic is accepted', async () => {
      const world = new FilterWorld('a', 'b')
      world.nodes.forEach((node) => {
        node.refuse = () => 503
      })
      const error = await failure(() => world.createClient().subscribe(ON_SHARD_0, ignore))
      expect(error).to.have.property('code', 'ERR_NO_USABLE_PEER')
      expect(error).to.have.property('failures').with.length(2)
      await world.clock.pass(0)
      expect(world.clock.timers + world.peers.connectionChanges.size).to.equal(0)
    })

    it('rejects at once when it is aborted, also if the node is silent', async () => {
      const world = new FilterWorld('a')
      const controller = new AbortController()
      world.nodes[0]!.refuse = () => {
        controller.abort(new Error('enough'))
        return never(new AbortController().signal)
      }
      const { signal } = controller
      const subscribing = failure(() =>
        world.createClient().subscribe(ON_SHARD_0, ignore, { signal })
      )
      const first = await Promise.race([subscribing, turns().then(() => 'still waiting')])
      expect(first).to.have.property('message', 'enough')
    })

    it('returns a partial subscription at the timeout', async () => {
      const world = new FilterWorld('a')
      const [first = '', second = ''] = makeTopics(2)
      const client = world.createClient()
      const pubsubTopic = PUBSUB_TOPIC
      const held = await client.subscribe({ contentTopics: [first], pubsubTopic }, ignore)
      world.nodes[0]!.refuse = () => never(new AbortController().signal)
      const partial = await client.subscribe(
        { contentTopics: [first, second], pubsubTopic },
        ignore,
        { timeoutMs: 1 }
      )
      expect(partial.state).to.deep.equal({ peerIds: ['a'], missingTopics: [second] })
      await Promise.all([held.close(), partial.close()])
      expect(world.peers.connectionChanges.size).to.equal(0)
    })

    it('ends when the light node is closed', async () => {
      const world = new FilterWorld('a', 'b')
      const client = world.createClient()
      const subscription = await client.subscribe(ON_SHARD_0, ignore)
      await world.clock.pass(1_000)
      world.nodes.forEach((node) => {
        node.refuse = () => Promise.reject(new ClosedError())
      })
      world.disconnect('a')
      await world.clock.pass(1_000)
      expect(subscription.state).to.deep.equal({ peerIds: [], missingTopics: [TOPIC] })
      expect(world.clock.timers + world.peers.connectionChanges.size).to.equal(0)
      expect(await failure(() => client.subscribe(ON_SHARD_0, ignore))).to.have.property(
        'code',
        'ERR_CLOSED'
      )
      await subscription.close()
    })
  })
})

/** Many turns of the microtask queue. */
async function turns(): Promise<void> {
  for (let turn = 0; turn < 1_000; turn++) {
    await Promise.resolve()
  }
}

async function untilCount(items: readonly unknown[], count: number): Promise<void> {
  while (items.length < count) {
    await new Promise((resolve) => setTimeout(resolve))
  }
}
