import { expect } from 'chai'
import { json, text } from 'waku-light/channel'
import { STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { failureOf } from '../../helpers/collect.ts'
import {
  DAY,
  HOUR,
  inBothRoles,
  MINUTE,
  numbered,
  SECOND,
  textsOf,
  World
} from './simulated-world.ts'

inBothRoles('sending', (it) => {
  it('flushes what was sent before, also without await', async (world, open) => {
    const chat = await open()
    const texts = numbered('text', 5)
    const sends = texts.map((data) => chat.send(data))
    await world.finish(chat.flush())
    expect(chat.messages.map(({ data, status }) => [data, status])).to.deep.equal(
      texts.map((data) => [data, 'stored'])
    )
    expect(chat.messages.map(({ id }) => id)).to.deep.equal(await Promise.all(sends))
  })

  it('sends the data as it was at the call', async (world, open) => {
    const buffer = Buffer.alloc(1)
    const codec = { ...text(), encode: (data: unknown) => ({ payload: data as Uint8Array }) }
    const chat = await open({ codec })
    const draft = { text: 'hello' }
    const other = await world.open({ codec: json() }, undefined, '/app/1/drafts/json')
    const sends = [other.send(draft as never)]
    draft.text = ''
    for (const letter of 'abc') {
      buffer.write(letter)
      sends.push(chat.send(buffer as never))
    }
    buffer.write('x')
    await world.finish(Promise.all(sends))
    await world.finish(Promise.all([chat.flush(), other.flush()]))
    expect([...world.network.fates.keys()]).to.have.members(['{"text":"hello"}', 'a', 'b', 'c'])
    expect(textsOf(chat)).to.deep.equal(['a', 'b', 'c'])
  })

  it('names the messages that are not stored, until a retry has stored them', async (world, open) => {
    world.browser.isOffline = true
    const before = await open()
    const id = await world.finish(before.send('hello'))
    const expected = { code: 'ERR_NOT_STORED', ids: [id] }
    expect(await world.failure(before.flush())).to.deep.include(expected)
    world.crash()
    await world.pass(31 * DAY)
    world.browser.isOffline = false
    const chat = await open()
    expect(await world.failure(chat.flush({ timeoutMs: Infinity }))).to.deep.include(expected)
    await world.finish(chat.retry(id))
    await world.finish(chat.flush())
    expect(chat.messages[0]).to.include({ id, status: 'stored' })
  })

  it('sends once for each key, also after a crash', async (world, open) => {
    const id = await world.finish((await open()).send('first', { key: 'a' }))
    world.crash()
    const chat = await open()
    expect(await world.finish(chat.send('second', { key: 'a' }))).to.equal(id)
    await world.finish(chat.flush())
    expect([...world.network.fates.keys()]).to.deep.equal(['first'])
  })

  it('sends many messages at a time if their order does not matter [slow]', async (world, open) => {
    const chat = await open({ ordered: false })
    await world.finish(chat.synced())
    await world.finish(Promise.all(numbered('update', 100).map((data) => chat.send(data))))
    await world.pass(8 * 220) // The longest round trip of the simulated network.
    expect(world.network.fates.size).to.equal(100)
  })

  it('delivers an ephemeral message now or never, and keeps nothing', async (world, open) => {
    const chat = await open()
    const received: unknown[] = []
    chat.onEphemeral(({ data, isOwn }) => received.push([data, isOwn]))
    await world.finish(chat.synced())
    await world.publish('typing', { ephemeral: true })
    await world.finish(chat.send('me too', { ephemeral: true }))
    await world.pass(2 * SECOND)
    world.browser.isOffline = true
    expect(await world.failure(chat.send('never', { ephemeral: true }))).to.be.instanceOf(Error)
    world.browser.isOffline = false
    await world.pass(2 * MINUTE)
    expect(received).to.deep.equal([
      ['typing', false],
      ['me too', true]
    ])
    expect(world.network.fates.has('never')).to.equal(false)
    expect([chat.messages.length, await world.browser.archive.count()]).to.deep.equal([0, 0])
  })

  it('sends a message again when the clock is corrected, also at the only store node', async (world, open) => {
    world.network.nodes[1]!.protocols = []
    world.browser.clockMs = HOUR
    const chat = await open()
    await world.finish(chat.send('hello'))
    await world.pass(3 * MINUTE)
    expect(chat.messages[0]?.status).to.equal('sending')
    expect(chat.messages[0]?.reason).to.contain('clock')
    world.browser.clockMs = 0
    await world.pass(15 * SECOND)
    expect(chat.messages.map(({ status }) => status)).to.deep.equal(['stored'])
  })

  it('works without a store node, and reports an outage as a gap', async (world, open) => {
    for (const node of world.network.nodes) {
      node.protocols = node.protocols.filter((protocol) => protocol !== STORE_QUERY_3_PROTOCOL)
    }
    const chat = await open()
    await world.finish(chat.send('hello'))
    await world.pass(MINUTE)
    expect(chat.status).to.deep.include({ connection: 'live', gaps: [] })
    world.network.nodes.forEach((node) => world.network.restart(node, MINUTE))
    const during = new Date(world.time.nowMs + 30 * SECOND)
    await world.pass(5 * MINUTE)
    expect(chat.status.gaps.filter(({ from, to }) => from < during && during < to)).to.have.length(
      1
    )
    expect(chat.messages[0]?.status).to.equal('published')
  })

  it('shows until when messages wait for a rate limit proof', async (world, open) => {
    const waitUntilMs = world.time.nowMs + 10 * MINUTE
    let proofs = 0
    const proof = Object.assign(() => new Uint8Array([++proofs]), {
      prepare: async () => (world.time.nowMs < waitUntilMs ? { waitUntilMs } : undefined)
    })
    const chat = await open({ proof })
    await world.finish(Promise.all([chat.send('one'), chat.send('two')]))
    await world.pass(MINUTE)
    expect(chat.messages[0]).to.deep.include({
      status: 'sending',
      waitingUntil: new Date(waitUntilMs)
    })
    await world.finish(chat.flush({ timeoutMs: 10 * MINUTE }))
    expect(chat.messages.filter(({ waitingUntil }) => waitingUntil)).to.deep.equal([])
    await world.finish(chat.send('typing', { ephemeral: true }))
    expect(proofs).to.equal(3)
  })

  it('refuses a message that is too large, and wrong options', async (world, open) => {
    const chat = await open({ maxMessageBytes: 1_000 })
    for (const length of [990, 1_001]) {
      expect(await world.failure(chat.send('x'.repeat(length)))).to.include({ limitBytes: 1_000 })
    }
    for (const options of [
      { key: '' },
      { key: 7 },
      { key: 'a', ephemeral: true },
      { ephemeral: 'no' },
      { ephemral: true }
    ]) {
      expect(await world.failure(chat.send('x', options as object))).to.include({
        code: 'ERR_INVALID_ARGUMENT'
      })
    }
    expect(textsOf(chat)).to.deep.equal([])
  })
})

describe('a channel without a connection', () => {
  it('takes 1,000 messages, and refuses the next [slow]', async () => {
    const world = new World()
    try {
      world.connectError = new Error('offline')
      const chat = await world.open()
      await world.finish(Promise.all(numbered('text', 1_000).map((data) => chat.send(data))))
      expect(await world.failure(chat.send('more'))).to.include({ code: 'ERR_LIMIT_EXCEEDED' })
    } finally {
      world.end()
    }
  })
})

describe('closing a channel without a storage', () => {
  let world: World
  beforeEach(() => {
    world = new World()
  })
  afterEach(() => world.end())

  it('sends the messages first', async () => {
    const chat = await world.open({ storage: undefined })
    const texts = numbered('text', 5)
    await world.finish(Promise.all([...texts.map((data) => chat.send(data)), chat.close()]))
    expect([...world.network.fates.keys()]).to.deep.equal(texts)
    expect(chat.status).to.include({ connection: 'offline', error: undefined })
  })

  it('says what it has given up', async () => {
    const chat = await world.open({ storage: undefined, connect: () => new Promise(() => {}) })
    const id = await world.finish(chat.send('hello'))
    const startMs = world.time.nowMs
    const error = await failureOf('ERR_NOT_STORED', () => world.finish(chat.close()))
    expect(error).to.equal(chat.status.error)
    expect(error.message).to.contain('1 message is not stored')
    await chat.close()
    expect(world.time.nowMs - startMs).to.be.within(5 * SECOND, 6 * SECOND)
    expect(chat.status.error).to.deep.include({ code: 'ERR_NOT_STORED', ids: [id] })
    expect(chat.messages[0]?.status).to.equal('failed')
  })
})
