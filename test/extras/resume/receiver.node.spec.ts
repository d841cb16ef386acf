import { expect } from 'chai'
import { ConnectionError, NoUsablePeerError, RemoteStatusError } from 'waku-light/errors'
import type { FilterProgress, FilterState } from 'waku-light/filter'
import { messageHash, toHex, toPubsubTopic } from 'waku-light/message'
import { createReceiver, type Receiver, type ReceiverState } from 'waku-light/resume'
import type { StoredMessage } from 'waku-light/store'
import { Listeners } from '../../../src/base/lib/listeners.ts'
import { Inbox } from '../../../src/extras/resume/inbox.ts'
import { Random } from '../../fuzz/random.ts'
import { messageAt } from '../../helpers/collect.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { scriptFilter } from '../../helpers/scripted-clients.ts'
import { HOUR_MS, MINUTE_MS, START_MS, TOPIC, World } from './world.ts'

const pubsubTopic = toPubsubTopic(TOPIC, NETWORK)
const withHash = (message: ReturnType<typeof messageAt>): StoredMessage => ({
  ...message,
  pubsubTopic,
  messageHash: messageHash(pubsubTopic, message)
})

const forbidden = (): Error =>
  new RemoteStatusError({ statusCode: 403, statusDesc: 'log in', requestId: '', peerId: 'peer-0' })

describe('a receiver', () => {
  let world: World
  let receiver: Receiver
  let isOnline: boolean
  let pushes: Listeners<StoredMessage>
  let changes: Listeners<FilterState>
  let progress: Listeners<FilterProgress>
  /** What the filter client rejects with. */
  let filterError: Error | undefined
  const now = () => BigInt(world.time.nowMs) * 1_000_000n
  const pass = (ms: number) => world.time.runUntil(world.time.nowMs + ms)
  const filterState = () =>
    isOnline ? { peerIds: ['peer-0'], missingTopics: [] } : { peerIds: [], missingTopics: [TOPIC] }

  function start(skewMs = 0) {
    world = new World(2, 20)
    isOnline = true
    pushes = new Listeners()
    changes = new Listeners()
    progress = new Listeners()
    filterError = undefined
    world.onRequest = async () => {
      await world.time.sleep(100)
      if (!isOnline) {
        throw new ConnectionError('offline')
      }
    }
    const options = { ...world.options(), clock: () => world.time.nowMs + skewMs }
    receiver = createReceiver(
      {
        store: world.client,
        node: { servicePeers: world.peers },
        filter: scriptFilter({
          async subscribe({ contentTopics }, onMessage, options) {
            if (filterError !== undefined) {
              throw filterError
            }
            progress.add((event) => options?.onProgress?.(event))
            const remove = pushes.add(
              (message) => contentTopics.includes(message.contentTopic) && onMessage(message)
            )
            return {
              get state() {
                return filterState()
              },
              onStateChange: (listener: (state: FilterState) => void) => changes.add(listener),
              reportStored: () => {},
              // No node has a renewal to wait for.
              nodes: { all: [], onChange: () => () => {} },
              topics: new Map(),
              close: async () => remove()
            }
          }
        })
      },
      options
    )
  }

  function subscribe(contentTopic = TOPIC) {
    const texts: string[] = []
    const subscription = receiver.subscribe({ contentTopic, pubsubTopic }, ({ payload }) =>
      texts.push(new TextDecoder().decode(payload))
    )
    return { texts, ...subscription }
  }

  function setOnline(value: boolean) {
    isOnline = value
    changes.emit(filterState())
  }

  function publish(text: string, offsetMs = 0, topic = TOPIC, delaysMs: number[] = []) {
    const message = withHash(world.send(offsetMs, text, topic, delaysMs).message)
    if (isOnline) {
      pushes.emit(message)
    }
    return message
  }

  afterEach(() => receiver.close())

  for (const skewMs of [0, 5 * MINUTE_MS, HOUR_MS, -5 * MINUTE_MS, -24 * HOUR_MS]) {
    it(`delivers what it missed, and no history, with a clock ${skewMs / MINUTE_MS} minutes ahead [slow]`, async () => {
      start(skewMs)
      for (const agoMs of [30 * HOUR_MS, 2 * MINUTE_MS, 1_000]) {
        publish('history', -agoMs)
      }
      const { texts } = subscribe()
      await pass(2_000)
      publish('live')
      setOnline(false)
      publish('from a slow clock', -15_000)
      publish('missed', 1)
      await pass(20_000)
      setOnline(true)
      await pass(2_000)
      expect(texts).to.deep.equal(['live', 'from a slow clock', 'missed'])
      await pass(3 * HOUR_MS)
      expect(texts).to.have.lengthOf(3)
    })
  }

  it('is not disturbed by a listener that changes its messages', async () => {
    start()
    receiver.subscribe({ contentTopic: TOPIC, pubsubTopic }, (message) => {
      Object.assign(message, { payload: 'changed', timestamp: 'changed' })
    })
    const { texts } = subscribe()
    await pass(1_000)
    pushes.emit(withHash(messageAt(now(), 'live', TOPIC)))
    await pass(1_000)
    expect(texts).to.deep.equal(['live'])
  })

  it('delivers many pages that were published before the first connection [slow]', async () => {
    start()
    publish('history', -1_000)
    setOnline(false)
    const { texts, isLive } = subscribe()
    const sent = Array.from({ length: 150 }, (_, index) => `${index}`)
    for (const text of sent) {
      await pass(MINUTE_MS)
      publish(text)
    }
    expect(await isLive()).to.equal(false)
    setOnline(true)
    await pass(5 * MINUTE_MS)
    expect(await isLive()).to.equal(true)
    expect(texts).to.have.members(sent)
  })

  it('delivers pushes whatever their timestamp, and once if a store was faster', async () => {
    start()
    const early = publish('taken for history', -500)
    const { texts } = subscribe()
    await pass(2_000)
    const slow = withHash(world.send(0, 'slow').message)
    await pass(2 * MINUTE_MS)
    const odd = [messageAt(5n, 'ancient', TOPIC), messageAt(2n ** 62n, 'future', TOPIC)]
    for (const message of [early, slow, ...odd.map(withHash)]) {
      pushes.emit(message)
    }
    expect(texts).to.deep.equal(['slow', 'taken for history', 'ancient', 'future'])
  })

  for (const [kind, skewMs, timestampAt] of [
    ['in the future', 0, (nowMs) => BigInt(nowMs + 24 * HOUR_MS) * 1_000_000n],
    ['five minutes ahead', 0, (nowMs) => BigInt(nowMs + 5 * MINUTE_MS) * 1_000_000n],
    ['25 s ahead', 0, (nowMs) => BigInt(nowMs + 25_000) * 1_000_000n],
    ['a minute back', 0, (nowMs) => BigInt(nowMs - MINUTE_MS) * 1_000_000n],
    ['by our wrong clock', HOUR_MS, (nowMs) => BigInt(nowMs + HOUR_MS) * 1_000_000n],
    ['not at all', 0, () => undefined]
  ] satisfies [string, number, (nowMs: number) => bigint | undefined][]) {
    it(`delivers each honest message once through a flood that is dated ${kind}`, async () => {
      start(skewMs)
      const { texts } = subscribe()
      for (const text of ['one', 'two', 'three']) {
        await pass(2 * MINUTE_MS)
        publish(text)
      }
      world.send(0, 'stored late', TOPIC, [2 * MINUTE_MS + 1, 2 * MINUTE_MS + 1])
      await pass(2 * MINUTE_MS)
      publish('before')
      const junk = { ...publish(''), timestamp: timestampAt(world.time.nowMs) }
      for (let index = 0; index <= 20_000; index++) {
        pushes.emit({ ...junk, messageHash: new Uint8Array(Uint32Array.of(index).buffer) })
      }
      world.send(1, 'missed')
      await pass(2 * MINUTE_MS)
      const honest = ['one', 'two', 'three', 'stored late', 'before', 'missed']
      expect(texts.filter((text) => text !== '')).to.have.members(honest)
    })
  }

  it('delivers what it missed although a push from the future came before the first answer', async () => {
    start(5 * MINUTE_MS)
    world.onRequest = () => world.time.sleep(1_000)
    publish('history', -MINUTE_MS)
    const { texts } = subscribe()
    await pass(100)
    publish('future', 9 * MINUTE_MS, TOPIC, [Infinity, Infinity])
    await pass(10_000)
    world.send(0, 'missed')
    await pass(2 * MINUTE_MS)
    expect(texts).to.deep.equal(['future', 'missed'])
  })

  it('delivers nothing of the time between two subscriptions', async () => {
    start()
    const first = subscribe()
    await pass(2_000)
    first.close()
    publish('between')
    await pass(2_000)
    const second = subscribe()
    await pass(2_000)
    publish('after')
    await pass(2 * HOUR_MS)
    expect([first.texts, second.texts]).to.deep.equal([[], ['after']])
  })

  it('asks once a minute for ten topics, never for old history, and not after it is closed', async () => {
    start()
    for (let index = 0; index < 200; index++) {
      subscribe(`/app/22/room-${index}/proto`)
    }
    await pass(90_000)
    const oldest = BigInt(START_MS - 65 * MINUTE_MS) * 1_000_000n
    expect(world.queries().filter(({ timeStart = 0n }) => timeStart < oldest)).to.deep.equal([])
    expect(world.peers.requests.splice(0).length).to.be.at.most(80)
    await pass(MINUTE_MS)
    expect(world.peers.requests.splice(0)).to.have.lengthOf(20)
    receiver.close()
    await pass(HOUR_MS)
    expect([world.peers.requests.length, pushes.size]).to.deep.equal([0, 0])
    expect(subscribe).to.throw('the receiver')
  })

  it('delivers each message once to subscriptions with and without a pubsub topic', async () => {
    start()
    publish('history', -1_000)
    const named = subscribe()
    const derived: string[] = []
    receiver.subscribe({ contentTopic: TOPIC }, ({ payload }) =>
      derived.push(new TextDecoder().decode(payload))
    )
    await pass(2_000)
    publish('live')
    setOnline(false)
    publish('missed', 1)
    await pass(20_000)
    setOnline(true)
    world.send(0, 'not pushed')
    await pass(5 * MINUTE_MS)
    const sent = ['live', 'missed', 'not pushed']
    expect([named.texts, derived]).to.deep.equal([sent, sent])
  })

  describe('has a state that', () => {
    const watch = () => receiver.subscribe({ contentTopic: TOPIC }, () => {})

    function flood() {
      const junk = withHash(messageAt(now(), '', TOPIC))
      for (let index = 0; index <= 20_000; index++) {
        pushes.emit({ ...junk, messageHash: new Uint8Array(Uint32Array.of(index).buffer) })
      }
    }

    beforeEach(() => start())

    it('says why nothing arrives, until that is over', async () => {
      const subscription = watch()
      const states: ReceiverState[] = []
      subscription.onStateChange((state) => states.push(state))
      expect(subscription.state).to.deep.equal({ status: 'offline', error: undefined, gaps: [] })
      await pass(5 * MINUTE_MS)
      expect(states).to.deep.equal([{ status: 'live', error: undefined, gaps: [] }])
      expect(subscription.state).to.equal(states[0])
      const error = new ConnectionError('no pong')
      progress.emit({ type: 'filter:node-failed', detail: { peerId: 'peer-0', error } })
      setOnline(false)
      await pass(10_000)
      expect(subscription.state.status).to.equal('offline')
      expect(subscription.state.error).to.include({ code: 'ERR_NO_USABLE_PEER' })
      expect(subscription.state.error?.message).to.include('no pong').and.include('offline')
      setOnline(true)
      await pass(2 * MINUTE_MS)
      expect(subscription.state).to.deep.equal(states[0])
    })

    it('says why it polls, and that all nodes forbid the topic', async () => {
      filterError = new NoUsablePeerError([{ peerId: 'peer-0', error: forbidden() }])
      const subscription = watch()
      await pass(1_000)
      expect(subscription.state).to.nested.include({ status: 'polling', 'error.statusCode': 403 })
      world.onRequest = () => Promise.reject(forbidden())
      await pass(10_000)
      expect(subscription.state).to.nested.include({ status: 'offline', 'error.statusCode': 403 })
      filterError = undefined
      world.onRequest = () => {}
      await pass(7 * MINUTE_MS)
      expect(subscription.state).to.include({ status: 'live', error: undefined })
    })

    it('does not blame an outage on a store that forbids the topic', async () => {
      world.onRequest = () => Promise.reject(forbidden())
      const subscription = watch()
      await pass(1_000)
      setOnline(false)
      await pass(0)
      expect(subscription.state).to.include({ status: 'offline', error: undefined })
      const error = new ConnectionError('no pong')
      progress.emit({ type: 'filter:node-failed', detail: { peerId: 'peer-0', error } })
      expect(subscription.state.error?.message).to.include('no pong').and.include('log in')
    })

    it('takes only the refusals of its own topic', async () => {
      const [own, other] = [watch(), receiver.subscribe({ contentTopic: '/app/22/b/c' }, () => {})]
      await pass(1_000)
      const detail = { peerId: 'peer-0', contentTopics: [TOPIC], error: forbidden() }
      setOnline(false)
      world.onRequest = () => {}
      progress.emit({ type: 'filter:refused', detail })
      await pass(1_000)
      expect([own.state.error, other.state.error]).to.deep.equal([detail.error, undefined])
    })

    it('is live while the store is silent', async () => {
      world.onRequest = () => world.time.sleep(5_000)
      const subscription = watch()
      await pass(1_000)
      expect(subscription.state).to.include({ status: 'live', error: undefined })
    })

    it('lists the times without a subscription while no store answers', async () => {
      setOnline(false)
      world.onRequest = () => Promise.reject(forbidden())
      const from = now()
      const subscription = watch()
      await pass(MINUTE_MS)
      setOnline(true)
      const to = now()
      await pass(1_000)
      expect(subscription.state).to.nested.include({ status: 'live', 'error.statusCode': 403 })
      expect(subscription.state.gaps).to.deep.equal([{ from, to }])
      world.onRequest = () => {}
      await pass(7 * MINUTE_MS)
      expect(subscription.state).to.deep.equal({ status: 'live', error: undefined, gaps: [] })
    })

    it('keeps a gap where it has given up missed messages', async () => {
      publish('history', -5 * MINUTE_MS)
      const texts: string[] = []
      const subscription = receiver.subscribe({ contentTopic: TOPIC }, ({ payload }) =>
        texts.push(new TextDecoder().decode(payload))
      )
      await pass(2.5 * MINUTE_MS)
      const missedAt = now()
      world.send(0, 'missed')
      await pass(1_000)
      flood()
      await pass(5 * MINUTE_MS)
      publish('later')
      await pass(5 * MINUTE_MS)
      expect(texts).to.not.include('missed')
      const { gaps } = subscription.state
      expect(gaps.map(({ from, to }) => from <= missedAt && missedAt < to)).to.deep.equal([true])
    })

    it('is offline and silent after closing', async () => {
      const [first, second] = [watch(), watch()]
      await pass(1_000)
      const states: ReceiverState[] = []
      first.onStateChange((state) => states.push(state))
      first.close()
      expect([first.state.status, second.state.status]).to.deep.equal(['offline', 'live'])
      setOnline(false)
      await pass(10_000)
      setOnline(true)
      await pass(MINUTE_MS)
      second.onStateChange((state) => states.push(state))
      receiver.close()
      await pass(1_000)
      expect([second.state.status, states]).to.deep.equal(['offline', []])
    })
  })

  it('names a wrong argument', () => {
    start()
    expect(() => receiver.subscribe(TOPIC as never, () => {})).to.throw('contentTopic')
    expect(() => receiver.subscribe({ contentTopic: TOPIC, pubsubTopic: '' }, () => {})).to.throw(
      'pubsubTopic'
    )
    expect(() => receiver.subscribe({ contentTopic: 'lobby' }, () => {}))
      .to.throw('contentTopic must start with "/" and have the form')
      .with.property('code', 'ERR_INVALID_ARGUMENT')
    receiver.subscribe({ contentTopic: 'lobby', pubsubTopic }, () => {})
    expect(() => createReceiver({} as never)).to.throw('components.store')
  })

  for (let seed = 1; seed <= 6; seed++) {
    it(`delivers each message once through random outages (seed ${seed}) [slow]`, async () => {
      const random = new Random(seed)
      start(random.pick([0, 0, 50 * MINUTE_MS, -3 * HOUR_MS]))
      const topics = [TOPIC, '/app/22/b/proto']
      for (let count = random.pick([0, 3, 250]); count > 0; count--) {
        publish('history', -1 - random.int(HOUR_MS), random.pick(topics))
      }
      const subscriptions = topics.map((topic) => subscribe(topic))
      await pass(10_000)
      const sent: string[] = []
      for (let step = 0; step < 12; step++) {
        setOnline(random.chance(0.5))
        for (let count = random.pick([0, 2, 60]); count > 0; count--) {
          sent.push(`${sent.length}`)
          const delaysMs = random.pick([
            [0, 0],
            [Infinity, 0],
            [0, 30 * MINUTE_MS]
          ])
          publish(`${sent.length - 1}`, random.int(30_000) - 15_000, random.pick(topics), delaysMs)
          await pass(random.int(20_000))
        }
        await pass(random.pick([100, 30_000, 20 * MINUTE_MS]))
      }
      setOnline(true)
      await pass(2 * HOUR_MS)
      expect(subscriptions.flatMap(({ texts }) => texts).sort()).to.deep.equal(sent.sort())
    })
  }
})

describe('an inbox', () => {
  it('keeps at most 20,000 keys, and does not deliver a forgotten message again [slow]', () => {
    const inbox = new Inbox(() => START_MS)
    const messages = Array.from({ length: 45_000 }, (_, index) =>
      withHash(messageAt(BigInt(START_MS) * 1_000_000n + BigInt(index), '', TOPIC))
    )
    let count = 0
    inbox.listeners.add(() => count++)
    messages.forEach((message) => inbox.addPushed(message))
    messages.forEach((message) => inbox.addStored(message))
    expect(count).to.equal(45_000)
    expect(inbox.keys.size).to.be.at.most(20_000)
  })

  it('has lost nothing if it forgets only what was compared', () => {
    const inbox = new Inbox(() => START_MS)
    const from = BigInt(START_MS) * 1_000_000n
    inbox.cover(() => ({ since: from, compared: [{ from, to: from + 10_000n }], settled: [] }))
    const junk = withHash(messageAt(from, '', TOPIC))
    const add = (index: number) =>
      inbox.addStored({
        ...junk,
        timestamp: from + BigInt(index),
        messageHash: new Uint8Array(Uint32Array.of(index).buffer)
      })
    Array.from({ length: 30_000 }, (_, index) => add(index))
    expect([inbox.floor, inbox.lost]).to.deep.equal([from + 10_000n, []])
    add(30_000)
    expect(inbox.lost).to.deep.equal([{ from: from + 10_000n, to: from + 20_000n }])
  })

  it('takes a missed message after a flood that store nodes have accepted with future dates', () => {
    const inbox = new Inbox(() => START_MS)
    const at = (ms: number) => withHash(messageAt(BigInt(START_MS + ms) * 1_000_000n, '', TOPIC))
    const [before, junk] = [at(0), at(19_000)]
    inbox.addPushed(before)
    for (let index = 0; index < 45_000; index++) {
      inbox.addStored({ ...junk, messageHash: new Uint8Array(Uint32Array.of(index).buffer) })
    }
    expect([inbox.addStored(before), inbox.addStored(at(1))]).to.deep.equal([false, true])
  })

  it('forgets misdated pushes, the furthest from its clock first', () => {
    const inbox = new Inbox(() => START_MS)
    const near = withHash(messageAt(BigInt(START_MS - HOUR_MS) * 1_000_000n, '', TOPIC))
    const far = Array.from({ length: 20_000 }, (_, index) => ({
      ...near,
      timestamp: 0n,
      messageHash: new Uint8Array(Uint32Array.of(index).buffer)
    }))
    ;[near, ...far].forEach((message) => inbox.addPushed(message))
    expect(far.filter(({ messageHash }) => inbox.has(toHex(messageHash))).length).to.equal(10_000)
    expect(inbox.addStored(near)).to.equal(false)
  })
})
