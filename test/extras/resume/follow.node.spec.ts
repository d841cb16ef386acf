import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import type { FilterState, FilterSubscription } from 'waku-light/filter'
import { createResume, type Resume, type ResumeComponents } from 'waku-light/resume'
import type { StoredMessage } from 'waku-light/store'
import type { Stored } from '../../helpers/archive.ts'
import { collect, failure, failureOf } from '../../helpers/collect.ts'
import { scriptFilter } from '../../helpers/scripted-clients.ts'
import { MINUTE_MS, START_MS, World } from './world.ts'

/** A filter client with one subscription. */
class FakeFilter implements FilterSubscription {
  state: FilterState = { peerIds: ['peer-0'], missingTopics: [] }
  readonly client = scriptFilter(this)
  subscriptions = 0
  readonly stored: string[] = []
  #onMessage: (message: StoredMessage) => void = () => {}
  #onChange: (state: FilterState) => void = () => {}

  async subscribe(
    _criteria: unknown,
    onMessage: (message: StoredMessage) => void
  ): Promise<FilterSubscription> {
    this.subscriptions++
    this.#onMessage = onMessage
    return this
  }

  onStateChange(listener: (state: FilterState) => void): () => void {
    this.#onChange = listener
    return () => {}
  }

  reportStored(messages: readonly { messageHash: Uint8Array }[]): void {
    this.stored.push(...messages.map(({ messageHash }) => Buffer.from(messageHash).toString('hex')))
  }

  retryForbidden(): void {}

  async close(): Promise<void> {
    this.subscriptions--
  }

  push({ message, pubsubTopic, hash }: Stored): void {
    this.#onMessage({
      ...message,
      pubsubTopic,
      messageHash: Uint8Array.from(Buffer.from(hash, 'hex'))
    })
  }

  setPeers(...peerIds: string[]): void {
    this.state = { peerIds, missingTopics: [] }
    this.#onChange(this.state)
  }
}

describe('Resume.follow', () => {
  let world: World
  let filter: FakeFilter
  let controller: AbortController
  let ended: Promise<unknown>

  beforeEach(() => {
    world = new World(2)
    filter = new FakeFilter()
    controller = new AbortController()
  })

  afterEach(async () => {
    controller.abort()
    await ended
    expect(filter.subscriptions).to.equal(0)
  })

  async function follow(components: Partial<ResumeComponents>, options = {}): Promise<Resume> {
    const resume = createResume({ ...world.components(), ...components }, world.options(options))
    ended = failure(() => resume.follow(controller))
    await pass(0)
    return resume
  }

  const pass = (ms: number): Promise<void> => world.time.runUntil(world.time.nowMs + ms)

  it('stores what nodes push, and fetches what they do not push within 70 s', async () => {
    world.send(-2 * MINUTE_MS, 'before')
    const resume = await follow({ filter: filter.client })
    expect(resume.state).to.include({ status: 'live', checkedAtMs: START_MS })
    filter.push(world.send(0, 'pushed'))
    await pass(0)
    expect(await world.texts()).to.deep.equal(['before', 'pushed'])
    world.send(0, 'missed')
    await pass(70_000)
    expect(await world.texts()).to.deep.equal(['before', 'pushed', 'missed'])
  })

  it('shows which part of a gap was filled when all nodes fail', async () => {
    const sent = Array.from({ length: 12 }, (_, index) => world.send((index - 20) * MINUTE_MS, ''))
    world.onRequest = () => {
      if (world.queries().filter(({ includeData }) => includeData).length > 3) {
        throw new ConnectionError('gone')
      }
    }
    const { state } = await follow({})
    const [gap] = state.gaps
    expect(gap?.from).to.equal(sent[5]?.message.timestamp)
  })

  it('marks a pushed message as late if its time was compared before', async () => {
    world.send(-2 * MINUTE_MS, 'before')
    await follow({ filter: filter.client })
    filter.push(world.send(-4 * MINUTE_MS, 'from a slow clock'))
    filter.push(world.send(0, 'pushed'))
    await pass(0)
    const messages = await collect(world.archive.walk())
    expect(messages.map(({ isLate }) => isLate)).to.deep.equal([true, undefined, undefined])
  })

  it('marks a message as late that reaches the store nodes late [slow]', async () => {
    world.send(-2 * MINUTE_MS, 'before')
    await follow({ filter: filter.client })
    await pass(30 * MINUTE_MS)
    world.send(0, 'late', undefined, [20 * MINUTE_MS, 20 * MINUTE_MS])
    await pass(2 * MINUTE_MS)
    world.send(0, 'in time')
    await pass(120 * MINUTE_MS)
    const messages = await collect(world.archive.walk())
    expect(messages.map(({ isLate }) => isLate)).to.deep.equal([undefined, true, undefined])
  })

  it('compares old messages once with a node, however long another one is gone', async () => {
    for (let hours = 1; hours < 6; hours++) {
      world.send(-hours * 60 * MINUTE_MS, `${hours}`)
    }
    world.onRequest = (peerId) => {
      if (peerId === 'peer-1') {
        throw new ConnectionError('gone')
      }
    }
    await follow({ filter: filter.client })
    await pass(15 * MINUTE_MS)
    const isOld = ({ peerId, timeStart = 0n }: ReturnType<World['queries']>[number]) =>
      peerId === 'peer-0' && timeStart < BigInt(START_MS - 4 * 60 * MINUTE_MS) * 1_000_000n
    expect(world.queries().filter(isOld)).to.have.length(3)
  })

  it('stores a pushed message from the future only if a store node has it', async () => {
    world.send(-2 * MINUTE_MS, 'before')
    await follow({ filter: filter.client }, { clock: () => world.time.nowMs - 60 * MINUTE_MS })
    const never = Number.POSITIVE_INFINITY
    filter.push(world.send(365 * 1_440 * MINUTE_MS, 'stays the newest', undefined, [never, never]))
    const texts = ['one', 'two', 'three', 'four']
    for (const text of texts) {
      filter.push(world.send(0, text)) // Our clock is wrong.
      await pass(0)
      expect(await world.texts()).to.have.length(texts.indexOf(text) + (text === 'four' ? 2 : 1))
      await pass(2 * MINUTE_MS)
    }
    expect(await world.texts()).to.deep.equal(['before', ...texts])
  })

  for (const ageMs of [25_000, 10 * MINUTE_MS, 60 * MINUTE_MS]) {
    for (const kind of ['has', 'has pruned', 'has not fetched yet']) {
      it(`takes no skew from copies of messages, ${ageMs / 1_000} s old, that it ${kind}`, async () => {
        const isHidden = kind === 'has not fetched yet'
        const sendOld = () => [0, 2_000, 4_000].map((ms) => world.send(ms - ageMs, `${ms}`))
        world.send(-61 * MINUTE_MS, 'before')
        let old = isHidden ? [] : sendOld()
        const resume = await follow({ filter: filter.client })
        if (isHidden) {
          filter.setPeers()
          await pass(1_000)
          old = sendOld()
          world.onRequest = () => world.time.sleep(8_000)
          filter.setPeers('peer-0')
        } else if (kind === 'has pruned') {
          await world.archive.prune({ maxCount: 0 })
        }
        for (const message of old) {
          filter.push(message)
          await pass(2_000)
        }
        await pass(3 * MINUTE_MS)
        expect(resume.state.clockSkewMs).to.equal(undefined)
      })
    }
  }

  it('reports each stored message to the filter client once', async () => {
    world.send(-2 * MINUTE_MS, 'before')
    await follow({ filter: filter.client })
    const sent = [world.send(0, 'one'), world.send(1_000, 'two')].map(({ hash }) => hash)
    await pass(2 * MINUTE_MS)
    world.send(0, 'three')
    await pass(5 * MINUTE_MS)
    expect(filter.stored).to.include.members(sent)
    expect(new Set(filter.stored)).to.have.property('size', filter.stored.length)
  })

  it('reads older messages at the same time when asked to', async () => {
    for (let index = 60; index > 0; index--) {
      world.send(-index * MINUTE_MS, `${index}`)
    }
    const added: string[] = []
    world.archive.onAdd((messages) => {
      added.push(...messages.map(({ payload }) => new TextDecoder().decode(payload)))
    })
    const resume = await follow({ filter: filter.client }, { windowMs: 30 * MINUTE_MS })
    const scrolling = (async () => {
      while (await resume.loadOlder(1)) {
        filter.push(world.send(0, `live ${added.length}`))
        await Promise.resolve()
      }
    })()
    world.send(-1_000, 'missed')
    await pass(MINUTE_MS)
    await scrolling
    expect(await world.texts()).to.have.members(added)
    expect(new Set(added)).to.have.property('size', world.sent().length)
    expect(added).to.have.length(world.sent().length)
    expect(resume.state.gaps).to.deep.equal([])
  })

  it('polls as long as no node pushes', async () => {
    world.send(-2 * MINUTE_MS, 'before')
    const resume = await follow({ filter: filter.client })
    filter.setPeers()
    await pass(0)
    expect(resume.state.status).to.equal('polling')
    world.send(0, 'polled')
    await pass(5_000)
    expect(await world.texts()).to.deep.equal(['before', 'polled'])
    filter.setPeers('peer-1')
    await pass(0)
    expect(resume.state.status).to.equal('live')
  })

  it('polls from the first message that its nodes did not push, until they push again', async () => {
    world.send(-2 * MINUTE_MS, 'before')
    const resume = await follow({ filter: filter.client })
    world.send(0, 'missed')
    await pass(62_000)
    expect(resume.state.status).to.equal('polling')
    world.send(0, 'polled')
    await pass(5_000)
    expect(await world.texts()).to.include('polled')
    filter.push(world.send(0, 'pushed'))
    await pass(5 * MINUTE_MS)
    expect(resume.state.status).to.equal('live')
  })

  it('reports an outage as a gap without a store, also across a reload', async () => {
    const resume = await follow({ filter: filter.client, store: undefined })
    const now = (): bigint => BigInt(world.time.nowMs) * 1_000_000n
    await pass(10 * MINUTE_MS)
    filter.push(world.send(0, 'last'))
    const from = now()
    await pass(10_000)
    filter.setPeers()
    await pass(MINUTE_MS)
    filter.setPeers('peer-0')
    expect(resume.state.gaps).to.deep.equal([{ from, to: now() }])
    const reloaded = await follow({ filter: filter.client, store: undefined })
    expect(reloaded.state.gaps).to.deep.equal([{ from: from + 1n, to: now() }])
  })

  for (const kind of ['no store', 'a store that never answers', 'no node at all']) {
    it(`reports the time between earlier visits as a gap, with ${kind}`, async () => {
      world.onRequest = () => Promise.reject(new ConnectionError('no answer'))
      const store = kind === 'no store' ? undefined : world.client
      const first = BigInt(world.time.nowMs) * 1_000_000n
      for (const text of ['first visit', 'second visit']) {
        await follow({ filter: filter.client, store })
        filter.push(world.send(0, text))
        await pass(0)
        controller.abort()
        controller = new AbortController()
        await pass(10 * MINUTE_MS)
      }
      if (kind === 'no node at all') {
        filter.setPeers()
      }
      const to = BigInt(world.time.nowMs) * 1_000_000n
      expect((await follow({ filter: filter.client, store })).state.gaps).to.deep.equal([
        { from: first + 1n, to }
      ])
    })
  }

  it('leaves out of that gap what was compared with a store node', async () => {
    world.send(-9 * MINUTE_MS, 'old')
    world.send(-5 * MINUTE_MS, 'new')
    const { checkedUntil } = (await follow({ filter: filter.client })).state
    await pass(1_000)
    const { gaps } = (await follow({ filter: filter.client, store: undefined })).state
    expect(gaps).to.deep.equal([{ from: checkedUntil, to: BigInt(world.time.nowMs) * 1_000_000n }])
  })

  it('reports an outage although a push comes before the node has confirmed the subscription', async () => {
    const resume = await follow({ filter: filter.client, store: undefined })
    const from = BigInt(world.time.nowMs) * 1_000_000n
    filter.setPeers()
    await pass(MINUTE_MS)
    filter.push(world.send(0, 'early'))
    filter.setPeers('peer-0')
    expect(resume.state.gaps).to.deep.equal([{ from, to: from + 60_000_000_000n }])
  })

  it('passes on ephemeral messages, and does not store them', async () => {
    const seen: unknown[] = []
    const resume = await follow({ filter: filter.client })
    resume.onEphemeral(({ payload }) => seen.push(new TextDecoder().decode(payload)))
    const sent = world.send(0, 'typing', undefined, [Infinity, Infinity])
    filter.push({ ...sent, message: { ...sent.message, ephemeral: true } })
    await pass(0)
    expect(seen).to.deep.equal(['typing'])
    expect(await world.texts()).to.deep.equal([])
  })

  it('reports at once that a pushed message was not stored, and recovers', async () => {
    const resume = await follow({ filter: filter.client })
    world.isFull = true
    filter.push(world.send(0, 'pushed'))
    await pass(0)
    expect(resume.state).to.have.nested.property('error.code', 'ERR_STORAGE_FULL')
    world.isFull = false
    await pass(5_000)
    expect(resume.state).to.include({ status: 'live', error: undefined })
    expect(await world.texts()).to.deep.equal(['pushed'])
  })

  it('refuses slips that would otherwise go unnoticed', async () => {
    for (const [parameter, slip] of Object.entries({
      'components.store': () => createResume({ archive: world.archive, filter: filter.client }),
      clock: () => createResume(world.components(), { clock: () => START_MS / 1_000 }),
      options: () => createResume(world.components()).follow(controller.signal as never)
    })) {
      expect(await failureOf('ERR_INVALID_ARGUMENT', slip)).to.include({ parameter })
    }
  })

  it('does not subscribe if nodes must not learn the topics', async () => {
    const resume = await follow({ filter: filter.client }, { privacy: 'time-range' })
    expect(filter.subscriptions).to.equal(0)
    expect(resume.state.status).to.equal('polling')
  })

  it('reports no range as complete without a store', async () => {
    const resume = await follow({ filter: filter.client, store: undefined })
    filter.push(world.send(0, 'pushed'))
    await pass(0)
    expect(await world.texts()).to.deep.equal(['pushed'])
    expect(resume.state).to.include({ status: 'live', checkedUntil: undefined })
    filter.setPeers()
    expect(resume.state.status).to.equal('offline')
  })

  it('tries again with growing pauses, and at once when a node is connected', async () => {
    const times: number[] = []
    world.onRequest = () => {
      times.push(world.time.nowMs - START_MS)
      throw new ConnectionError('gone')
    }
    let connect = (): void => {}
    const node = {
      servicePeers: world.peers,
      onConnectionChange: (listener: (change: { peerId: string; connected: boolean }) => void) => {
        connect = () => listener({ peerId: 'other', connected: true })
        return () => {}
      }
    }
    const resume = await follow({ node })
    await pass(10_000)
    expect([...new Set(times)]).to.deep.equal([0, 500, 1_500, 3_500, 7_500])
    expect(resume.state).to.have.nested.property('error.code', 'ERR_NO_USABLE_PEER')
    expect(resume.state.status).to.equal('offline')
    world.onRequest = () => {}
    connect()
    await pass(0)
    expect(resume.state).to.include({ status: 'polling', error: undefined })
  })

  it('waits while the archive is full, and ends when it is closed [slow]', async () => {
    world.isFull = true
    world.send(-2 * MINUTE_MS, 'one')
    const resume = await follow({})
    expect(resume.state).to.have.nested.property('error.code', 'ERR_STORAGE_FULL')
    world.isFull = false
    await pass(MINUTE_MS)
    expect(resume.state.error).to.equal(undefined)
    expect(await world.texts()).to.deep.equal(['one'])
    world.isFull = true // also when old messages are compared again
    await pass(100 * MINUTE_MS)
    world.isFull = false
    await pass(MINUTE_MS)
    expect(resume.state).to.include({ status: 'polling', error: undefined })
    await world.archive.close()
    await pass(MINUTE_MS)
    expect(await ended).to.have.property('code', 'ERR_CLOSED')
  })

  it('calls listeners only when the state has changed', async () => {
    const resume = await follow({ filter: filter.client })
    const states = [resume.state]
    resume.onStateChange((state) => states.push(state))
    await pass(10 * MINUTE_MS)
    expect(states.at(-1)).to.equal(resume.state)
    states.forEach((state, index) => {
      expect(state).to.not.deep.equal(states[index - 1])
    })
  })
})
