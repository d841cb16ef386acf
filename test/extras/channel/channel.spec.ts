import { expect } from 'chai'
import {
  type Channel,
  type ChannelMessage,
  type ChannelOptions,
  json,
  openChannel,
  text
} from 'waku-light/channel'
import { StorageError, StorageFullError } from 'waku-light/errors'
import { createLightNode, type LightNode } from 'waku-light/node'
import { memoryStorage } from 'waku-light/outbox'
import { createMemoryChannelArchive } from '../../../src/extras/archive/memory-channel-archive.ts'
import type { Sessions } from '../../../src/extras/channel/session/session.ts'
import { serviceNodes } from '../../browser/service-nodes.ts'
import type { ServiceNodes } from '../../browser/start-service-nodes.ts'
import { unlessUnsent } from '../../helpers/collect.ts'
import { waitFor } from '../../helpers/wait-for.ts'

const hasIndexedDb = globalThis.indexedDB !== undefined

describe('openChannel', () => {
  let nodes: ServiceNodes
  const closing: Channel<unknown>[] = []
  let count = 0

  before(async () => {
    nodes = await serviceNodes()
  })
  after(async () => await nodes.close())
  afterEach(async () => {
    await Promise.all(closing.splice(0).map((channel) => channel.close()))
  })

  const newTopic = (): string => `/channel-spec/1/${Date.now()}-${count++}/text`

  const connect = () => {
    const { clusterId, shards, addresses } = nodes
    return createLightNode({ network: { clusterId, shards }, serviceNodes: addresses.flat() })
  }

  /** Opens a channel as a tab would: with sessions of its own, unless some are given. */
  async function open(
    topic: string,
    options: Partial<ChannelOptions<string>> & { tab?: Sessions } = {}
  ): Promise<Channel<string>> {
    const { tab = new Map(), platform, ...others } = options
    const resume = { intervalMs: 500, pollIntervalMs: 200 }
    const channel = await openChannel(topic, {
      codec: text(),
      connect,
      platform: { sessions: tab, resume, ...platform },
      ...others
    })
    closing.push(channel)
    return channel
  }

  const show = ({ messages }: Channel<string>): string[] => messages.map(({ data }) => data)

  it('shows a message in the channel that sent it, then in the other one', async () => {
    const topic = newTopic()
    const [alice, bob] = await Promise.all([open(topic), open(topic)])
    const id = await alice.send('hello')
    expect(show(alice)).to.deep.equal(['hello'])
    expect(alice.messages[0]).to.deep.include({ id, isOwn: true })
    await waitFor('Bob has the message', () => bob.messages.length === 1)
    expect(bob.messages[0]).to.deep.include({ id, data: 'hello', isOwn: false })
    expect(bob.messages[0]?.status).to.equal(undefined)
    await waitFor('it is stored', () => alice.messages[0]?.status === 'stored')
    expect(alice.messages).to.have.length(1)
  })

  it('sends what was written offline, in order', async () => {
    const topic = newTopic()
    let isOnline = false
    const alice = await open(topic, {
      connect: async () => {
        if (!isOnline) {
          throw new Error('offline')
        }
        return await connect()
      }
    })
    const texts = ['one', 'two', 'three']
    await Promise.all(texts.map((each) => alice.send(each)))
    expect(alice.messages.map(({ status }) => status)).to.deep.equal(texts.map(() => 'sending'))
    await waitFor('the failure is shown', () => alice.status.error?.message === 'offline')
    expect(await alice.loadOlder()).to.equal('offline')
    isOnline = true
    const bob = await open(topic)
    await waitFor('Bob has all messages', () => bob.messages.length === 3)
    expect(show(bob)).to.deep.equal(texts)
  })

  it('loads older messages until there are none', async () => {
    const topic = newTopic()
    const alice = await open(topic)
    const texts = Array.from({ length: 12 }, (_, index) => `${index}`)
    for (const each of texts) {
      await alice.send(each)
    }
    await waitFor('all are stored', () => alice.messages.every(({ status }) => status === 'stored'))
    const bob = await open(topic, { pageSize: 5 })
    await waitFor('Bob is connected', () => bob.status.connection !== 'offline')
    while ((await bob.loadOlder(5)) === 'more') {}
    expect(show(bob)).to.deep.equal(texts)
    expect(await bob.loadOlder()).to.equal('end')
  })

  it('lets timers run while it decodes a page with a slow codec', async () => {
    const topic = newTopic()
    const alice = await open(topic)
    await Promise.all(['one', 'two', 'three', 'four'].map((each) => alice.send(each)))
    await alice.flush({ timeoutMs: Infinity })
    let timers = 0
    const decode = () => {
      setTimeout(() => timers++)
      for (const endMs = performance.now() + 20; performance.now() < endMs;) {}
      return { data: `${timers}` }
    }
    const bob = await open(topic, { codec: { ...text(), decode } })
    await bob.synced({ timeoutMs: Infinity })
    expect(show(bob)).to.have.members(['0', '1', '2', '3'])
  })

  it('reports a pubsub topic that no node serves, instead of an empty history', async () => {
    const channel = await open(newTopic(), { pubsubTopic: '/waku/2/default-waku/proto' })
    await waitFor('the error names it', () =>
      channel.status.error?.message.includes('default-waku')
    )
    expect(await channel.synced({ timeoutMs: 100 }).catch(String)).to.include('default-waku')
    expect(await channel.loadOlder()).to.equal('offline')
    expect(channel.status.completeSince).to.equal(undefined)
  })

  it('counts messages that do not decode', async () => {
    const topic = newTopic()
    const alice = await open(topic)
    const bob = await openChannel<{ text: string }>(topic, {
      codec: json((value) => typeof (value as { text?: unknown })?.text === 'string'),
      connect
    })
    closing.push(bob)
    await alice.send('not JSON')
    await alice.send('{"other":1}')
    await waitFor('Bob knows why he has none', () => bob.status.error instanceof Error)
    await bob.send({ text: 'Hello?' })
    expect(bob.status.error).to.be.instanceOf(Error)
    await alice.send('{"text":"hello"}')
    await waitFor('Bob has a message', () => bob.messages.length === 2)
    expect(bob.messages.map(({ data }) => data)).to.deep.include({ text: 'hello' })
    expect(bob.status).to.include({ undecodable: 2, error: undefined })
  })

  it('keeps its status object until something changes, as React requires', async () => {
    const channel = await open(newTopic())
    let known = channel.status
    let copies = 0
    channel.onChange(() => {
      const { status } = channel
      if (status !== known && JSON.stringify(status) === JSON.stringify(known)) {
        copies++
      }
      known = status
    })
    await waitFor('it is live', () => channel.status.connection === 'live')
    expect(copies).to.equal(0)
  })

  it('yields new messages to an iterator', async () => {
    const topic = newTopic()
    const alice = await open(topic)
    const bob = await open(topic)
    const received: ChannelMessage<string>[] = []
    const reading = (async () => {
      for await (const message of bob) {
        received.push(message)
      }
    })()
    await alice.send('one')
    await alice.send('two')
    await waitFor('Bob has both', () => received.length === 2)
    const ids = (messages: readonly ChannelMessage<string>[]) => messages.map(({ id }) => id)
    expect(ids(received)).to.have.members(ids(bob.messages)) // in any order
    await bob.close()
    await reading
  })

  it('closes a node that is created after the channel was closed', async () => {
    const { promise, resolve } = Promise.withResolvers<LightNode>()
    const channel = await open(newTopic(), { connect: () => promise })
    await channel.close()
    const node = await connect()
    resolve(node)
    await waitFor('the node is closed', () => node.state.status === 'closed')
  })

  it('can be opened again before it is closed, as React does, even without locks', async () => {
    const topic = newTopic()
    const outbox = memoryStorage()
    const options = {
      tab: new Map(),
      storage: topic,
      platform: {
        locks: undefined,
        openStorage: async () => ({
          archive: createMemoryChannelArchive(),
          outbox
        })
      }
    }
    const first = await open(topic, options)
    const second = await open(topic, options)
    await first.close()
    const closing = second.close()
    const third = await open(topic, options)
    const fourth = await open(topic, options)
    await Promise.all([closing, third.close()])
    const bob = await open(topic)
    await bob.send('hello')
    await fourth.send('hi')
    await waitFor('both messages are there', () => fourth.messages.length === 2)
    await waitFor('both messages are there', () => bob.messages.length === 2)
  })

  it('reports invalid results of the callbacks that the app provides', async () => {
    const topic = newTopic()
    const alice = await open(topic)
    await alice.send('hello')
    const errors = async (options: object): Promise<(string | undefined)[]> => {
      const channel = await open(topic, options)
      channel.onChange(() => {
        throw new Error('a listener that throws')
      })
      await waitFor('an error', () => channel.status.error !== undefined)
      const sending = channel.send('hi').catch(({ message }) => message)
      const result = [channel.status.error?.message, await sending]
      await channel.close().catch(unlessUnsent)
      return result
    }
    const { encode, decode } = text()
    const [status, sending] = await errors({ codec: { encode: () => 'hi', decode: () => ({}) } })
    expect(status).to.equal(
      'codec.decode must return { data }; for a protobuf message type, pass protobuf(Type)'
    )
    expect(sending).to.equal(
      'codec.encode must return { payload }; for a protobuf message type, pass protobuf(Type)'
    )
    const [thrown] = await errors({
      codec: { encode, decode },
      connect: () => {
        throw new Error('no way')
      }
    })
    expect(thrown).to.equal('no way')
    const [missing] = await errors({ connect: async () => {} })
    expect(missing).to.equal('connect() has no onStateChange() method')
  })

  it('shows an error of the storage until it works again', async () => {
    const topic = newTopic()
    const archive = createMemoryChannelArchive()
    let isBroken = true
    const getCoverage: typeof archive.getCoverage = async (...args) => {
      if (isBroken) {
        throw new StorageError('failed', 'broken')
      }
      return await archive.getCoverage(...args)
    }
    const options = {
      tab: new Map(),
      storage: topic,
      platform: {
        locks: undefined,
        openStorage: async () => ({
          archive: { ...archive, getCoverage },
          outbox: memoryStorage()
        })
      }
    }
    const channel = await open(topic, options)
    await waitFor('the error is shown', () => channel.status.error?.message === 'broken')
    isBroken = false
    await waitFor('it is live', () => channel.status.connection === 'live')
    await waitFor('the error is gone', () => channel.status.error === undefined)
  })

  it('sends nothing that it cannot store', async () => {
    const outbox = {
      ...memoryStorage(),
      add: async () => {
        throw new StorageFullError()
      }
    }
    const channel = await open(newTopic(), {
      platform: {
        openStorage: async () => ({
          archive: createMemoryChannelArchive(),
          outbox
        })
      }
    })
    const error = await channel.send('hello').catch(({ code }) => code)
    expect(error).to.equal('ERR_STORAGE_FULL')
    expect(channel.messages).to.deep.equal([])
  })

  it('rejects every call once it is closed', async () => {
    const channel = await open(newTopic())
    await channel.close()
    for (const call of [
      () => channel.send('hello'),
      () => channel.loadOlder(),
      () => channel.retry('id'),
      () => channel.flush(),
      () => channel.synced(),
      () => channel.markRead(),
      () => channel.consume('bot', () => {})
    ]) {
      expect(await call().catch(({ code }) => code)).to.equal('ERR_CLOSED')
    }
  })

  it('rejects wrong options before it opens anything', async () => {
    const rejected = async (options: object, topic = newTopic()) =>
      await openChannel(topic, { codec: text(), connect, ...options }).then(
        () => 'opened',
        (error) => error.parameter
      )
    expect(await rejected({}, 'lobby')).to.equal('contentTopic')
    expect(await rejected({ codec: {} })).to.equal('options.codec')
    expect(await rejected({ storrage: 'x' })).to.equal('storrage')
    expect(await rejected({ pageSize: 0 })).to.equal('pageSize')
    expect(await rejected({ codec: text })).to.equal('options.codec')
    expect(await rejected({ history: true })).to.equal('history')
    expect(await rejected({ ordered: 'false' })).to.equal('ordered')
    expect(await rejected({ storage: memoryStorage() })).to.equal('storage')
    expect(await rejected({ maxMessageBytes: '1000' })).to.equal('maxMessageBytes')
  })

  if (!hasIndexedDb) {
    it('rejects the storage option where IndexedDB is missing', async () => {
      const error = await open(newTopic(), { storage: 'x' }).catch(({ code }) => code)
      expect(error).to.equal('ERR_STORAGE')
    })
  }

  if (hasIndexedDb) {
    it('shares the storage and one connection between tabs', async () => {
      const topic = newTopic()
      const storage = topic
      let connections = 0
      const options = {
        storage,
        connect: () => {
          connections++
          return connect()
        }
      }
      const first = await open(topic, options)
      const second = await open(topic, options)
      const other = await open(topic)
      await second.send('from the second tab')
      await other.send('from elsewhere')
      for (const tab of [first, second]) {
        await waitFor('both messages are there', () => tab.messages.length === 2)
        await waitFor('it is live', () => tab.status.connection === 'live')
        expect(tab.messages.map(({ isOwn }) => isOwn).sort()).to.deep.equal([false, true])
      }
      expect(connections).to.equal(1)
      await first.close()
      await second.send('after the first tab has closed')
      await waitFor('it arrives', () => other.messages.length === 3)
      expect(connections).to.equal(2)
    })

    it('loads older messages although the leading tab crashes meanwhile', async () => {
      const storage = newTopic()
      const lock = `waku-light/channel/${storage}`
      const answer = { type: 'leader', leader: 'crashing', state: { topics: {} }, isWorking: true }
      const tabs = new BroadcastChannel(lock)
      const asked = Promise.withResolvers<void>()
      tabs.onmessage = ({ data: { type } }) =>
        type === 'call' ? asked.resolve() : tabs.postMessage(answer)
      const crash = navigator.locks.request(lock, () => asked.promise)
      const channel = await open(storage, { storage })
      expect(await channel.loadOlder()).to.equal('end')
      await crash
      tabs.close()
    })

    it('takes over from a tab that does not answer', async () => {
      const storage = newTopic()
      const lock = `waku-light/channel/${storage}`
      const frozen = navigator.locks.request(lock, () => new Promise(() => {})).catch(() => 'lost')
      const channel = await open(storage, { storage })
      await waitFor('it is live', () => channel.status.connection === 'live')
      expect(await frozen).to.equal('lost')
    })

    it('closes its node when another tab takes over, and connects again afterwards', async () => {
      const storage = newTopic()
      const opened: LightNode[] = []
      const channel = await open(storage, {
        storage,
        connect: async () => {
          const node = await connect()
          opened.push(node)
          return node
        }
      })
      await waitFor('it is live', () => channel.status.connection === 'live')
      const lock = `waku-light/channel/${storage}`
      await navigator.locks.request(lock, { steal: true }, () =>
        waitFor('the node is closed', () => opened[0]?.state.status === 'closed')
      )
      await waitFor('there is another node', () => opened.length === 2)
      await waitFor('it is live', () => channel.status.connection === 'live')
    })

    it('shows its messages again after a reload, without a connection', async () => {
      const topic = newTopic()
      const storage = topic
      const never = () => new Promise<never>(() => {})
      const before = await open(topic, { storage })
      await before.send('sent')
      await waitFor('it is stored', () => before.messages[0]?.status === 'stored')
      await before.close()
      const offline = await open(topic, { storage, connect: never })
      await offline.send('unsent')
      await offline.close()
      const after = await open(topic, { storage, connect: never })
      expect(after.messages.map(({ data, status, isOwn }) => [data, status, isOwn])).to.deep.equal([
        ['sent', 'stored', true],
        ['unsent', 'sending', true]
      ])
    })
  }
})
