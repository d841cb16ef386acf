import { expect } from 'chai'
import { type Codec, text } from 'waku-light/channel'
import { fromHex } from 'waku-light/message'
import {
  decodeLightPushRequest,
  decodeStoreQueryRequest,
  encodeLightPushResponse,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { collect } from '../../helpers/collect.ts'
import { Browser } from './simulated-browser.ts'
import {
  DAY,
  HOUR,
  inBothRoles,
  MINUTE,
  numbered,
  SECOND,
  textsOf,
  type World
} from './simulated-world.ts'

/** A point of secp256k1 with an odd y. A payload for a public key that starts with one has a replay id that is not its id. */
const ODD_POINT = fromHex(
  '0479be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798b7c52588d95c3b9aa25b0403f1eef75702e84bb7597aabe663b82f6f04ef2777'
)

/** Stands in for `encrypted`, because WebCrypto does not wait for simulated time. */
const forPublicKey: Codec<string> = {
  encode: (data) => ({ version: 1, payload: Buffer.concat([ODD_POINT, Buffer.from(data)]) }),
  decode: ({ payload }) => ({ data: new TextDecoder().decode(payload.subarray(ODD_POINT.length)) })
}

/** The payloads in the archive and in the outbox. */
async function storedTexts({ browser: { archive, outbox } }: World): Promise<string[]> {
  const unsent = await Promise.all((await outbox.entries()).map(({ id }) => outbox.message(id)))
  return [...(await collect(archive.walk())), ...unsent].flatMap((message) =>
    message ? new TextDecoder().decode(message.payload) : []
  )
}

/** Calls a listener with each request of a protocol. Its result delays the request. */
function watch(world: World, protocol: string, listener: (bytes: Uint8Array) => unknown): void {
  const answer = world.network.answer.bind(world.network)
  world.network.answer = async (node, link, request) => {
    await (request.protocol === protocol && listener(request.bytes))
    return await answer(node, link, request)
  }
}

inBothRoles('remove', (it) => {
  it('deletes a message in all tabs, and no comparison downloads it again [slow]', async (world, open) => {
    const [chat, other] = [await open(), await open()]
    for (const data of ['a', 'secret', 'b']) {
      await world.publish(data)
    }
    await world.finish(chat.synced())
    await world.finish(chat.remove(chat.messages[1]!.id))
    expect(textsOf(chat)).to.deep.equal(['a', 'b'])
    await world.pass(SECOND)
    expect(textsOf(other)).to.deep.equal(['a', 'b'])
    let lookups = 0
    watch(world, STORE_QUERY_3_PROTOCOL, (bytes) => {
      lookups += decodeStoreQueryRequest(bytes, 100).messageHashes?.length ?? 0
    })
    world.network.replay(world.network.published[1]!)
    await world.pass(70 * MINUTE)
    expect(await world.finish(chat.loadOlder())).to.equal('end')
    expect([textsOf(chat), await storedTexts(world), lookups]).to.deep.equal([
      ['a', 'b'],
      ['a', 'b'],
      0
    ])
  })

  it('keeps out a copy with another timestamp, and downloads that at most once', async (world, open) => {
    const chat = await open()
    const id = await world.finish(chat.send('secret'))
    await world.finish(chat.flush())
    await world.finish(chat.remove(id))
    let lookups = 0
    watch(world, STORE_QUERY_3_PROTOCOL, (bytes) => {
      lookups += decodeStoreQueryRequest(bytes, 100).messageHashes?.length ?? 0
    })
    world.network.publish({ ...world.network.published[0]!, timestamp: world.ago(0) })
    await world.pass(10 * MINUTE)
    expect([textsOf(chat), await storedTexts(world), chat.status.unread]).to.deep.equal([[], [], 0])
    expect(lookups).to.be.at.most(1)
  })

  it('keeps it out when its time is pruned and read again, months later', async (world, open) => {
    const texts = numbered('text', 30)
    world.store(texts, HOUR)
    const first = await open()
    await world.finish(first.synced())
    await world.finish(first.remove(first.messages[3]!.id))
    for (const days of [1, 100, 100]) {
      world.crash()
      await world.pass(days * DAY)
      await open({ maxMessages: 5, pageSize: 5 })
      await world.pass(MINUTE)
    }
    world.crash()
    const chat = await open({ maxAgeMs: Infinity })
    while ((await world.finish(chat.loadOlder())) === 'more') {}
    expect(textsOf(chat)).to.deep.equal(texts.toSpliced(3, 1))
    expect(await storedTexts(world)).not.to.include('text 3')
  })

  it('does not show it while the disk is full', async (world, open) => {
    const first = await open()
    await world.publish('secret')
    await world.finish(first.synced())
    await world.finish(first.remove(first.messages[0]!.id))
    world.crash()
    const chat = await open()
    await world.finish(chat.synced())
    world.browser.isFull = true
    world.network.replay(world.network.published[0]!)
    await world.publish('live')
    expect(textsOf(chat)).to.deep.equal(['live'])
  })

  it('keeps the unread count right in all tabs, without decoding the others again', async (world, open) => {
    let decodes = 0
    const codec = text()
    const counting = { ...codec, decode: (message: never) => (decodes++, codec.decode(message)) }
    const options = { codec: counting, pageSize: 2, maxMessages: 200, maxListBytes: 12 }
    const [chat, other] = [await open(options), await open(options)]
    const ids: string[] = []
    for (const data of ['read', ...numbered('new', 8)]) {
      await world.publish(data)
      await world.finish(chat.synced())
      ids.push(chat.messages.at(-1)!.id)
      await world.finish(data === 'read' ? chat.markRead() : Promise.resolve())
    }
    ids.push(await world.finish(chat.send('own')))
    await world.finish(chat.flush())
    decodes = 0
    for (const [index, unread] of [
      [0, 8],
      [9, 8],
      [1, 7],
      [1, 7],
      [8, 6]
    ] as const) {
      await world.finish(chat.remove(ids[index]!))
      await world.pass(SECOND)
      expect([chat.status.unread, other.status.unread]).to.deep.equal([unread, unread])
    }
    expect(decodes).to.be.at.most(3)
    await world.finish(Promise.all([chat.remove(ids[2]!), other.remove(ids[3]!)]))
    await world.pass(SECOND)
    expect([chat.status.unread, other.status.unread]).to.deep.equal([4, 4])
    world.crash()
    expect((await open(options)).status.unread).to.equal(4)
  })

  it('is no loss for a consumer, which does not get the message', async (world, open) => {
    world.store(numbered('text', 5), HOUR)
    const chat = await open()
    await world.finish(chat.synced())
    const ids = chat.messages.map(({ id }) => id)
    const handled: string[] = []
    const consuming = chat.consume('bot', async ({ id, data }) => {
      handled.push(data)
      await Promise.all([id, ids[1]!, ids[4]!].map((one) => chat.remove(one)))
    })
    await world.pass(MINUTE)
    await world.finish(chat.close())
    await consuming
    expect(handled).to.deep.equal(['text 0', 'text 2', 'text 3'])
  })

  it('is no loss for a consumer that returns after months', async (world, open) => {
    const first = await open()
    first.consume('bot', () => Promise.reject(new Error('broken'))).catch(() => {})
    await world.pass(SECOND)
    await world.publish('secret')
    await world.publish('kept')
    await world.finish(first.remove(first.messages[0]!.id))
    world.crash()
    await world.pass(100 * DAY)
    const chat = await open()
    await world.pass(MINUTE)
    const handled: unknown[] = []
    chat.consume('bot', ({ data }) => handled.push(data)).catch((error) => handled.push(error))
    await world.pass(MINUTE)
    expect(handled).to.deep.equal(['kept'])
  })

  it('stops an unsent message', async (world, open) => {
    world.browser.isOffline = true
    const chat = await open()
    await world.finish(chat.remove(await world.finish(chat.send('secret'))))
    await world.finish(chat.send('next'))
    world.browser.isOffline = false
    await world.finish(chat.flush({ timeoutMs: Infinity }))
    expect([
      textsOf(chat),
      await storedTexts(world),
      [...world.network.fates.keys()]
    ]).to.deep.equal([['next'], ['next'], ['next']])
  })

  it('finds a message for a public key that is not in the list', async (world, open) => {
    const codec = forPublicKey
    const first = await open({ codec })
    const ids = await world.finish(
      Promise.all(numbered('text', 12).map((data) => first.send(data)))
    )
    await world.finish(first.flush())
    world.crash()
    const chat = await open({ codec, pageSize: 1 })
    await world.finish(Promise.all(ids.map((id) => chat.remove(id))))
    expect(await storedTexts(world)).to.deep.equal([])
  })

  it('refuses a message that arrives after its removal, and bad calls', async (world, open) => {
    const chat = await open()
    const friend = await world.open({}, new Browser('ben', world.time).openTab())
    await world.finish(friend.synced())
    world.browser.isOffline = true
    const id = await world.finish(friend.send('secret'))
    await world.finish(chat.remove(id))
    world.browser.isOffline = false
    await world.finish(friend.flush({ timeoutMs: Infinity }))
    await world.finish(chat.synced())
    expect([textsOf(chat), await storedTexts(world)]).to.deep.equal([[], []])
    for (const call of ['remove', 'cancel'] as const) {
      expect(await world.failure(chat[call](undefined as never))).to.include({
        code: 'ERR_INVALID_ARGUMENT'
      })
    }
    expect(await world.failure(chat.cancel('other'))).to.include({ code: 'ERR_INVALID_ARGUMENT' })
    await world.finish(chat.close())
    expect(await world.failure(chat.remove(id))).to.include({ code: 'ERR_CLOSED' })
    expect(await world.failure(chat.cancel(id))).to.include({ code: 'ERR_CLOSED' })
  })
})

inBothRoles('cancel', (it) => {
  it('takes back a waiting message for good, and lets flush and the queue go on', async (world, open) => {
    world.connectError = new Error('offline')
    const [chat, other] = [await open(), await open()]
    const ids = await world.finish(
      Promise.all(['a', 'b', 'c'].map((data) => chat.send(data, { key: data })))
    )
    const flushing = other.flush({ timeoutMs: Infinity })
    for (const id of [ids[0]!, ids[1]!, ids[0]!]) {
      expect(await world.finish(chat.cancel(id))).to.equal('cancelled')
    }
    expect([textsOf(chat), await storedTexts(world)]).to.deep.equal([['c'], ['c']])
    await world.finish(Promise.all([chat.retry(ids[0]!), chat.send('b', { key: 'b' })]))
    world.connectError = undefined
    await world.finish(flushing)
    expect(textsOf(other)).to.deep.equal(['c'])
    world.crash()
    const later = await open()
    await world.finish(later.flush())
    expect([textsOf(later), [...world.network.fates.keys()]]).to.deep.equal([['c'], ['c']])
    expect(await world.finish(later.cancel(ids[2]!))).to.equal('sent')
    expect(later.messages[0]).to.include({ status: 'stored' })
  })

  it('takes back a message that nodes have refused so far', async (world, open) => {
    const chat = await open()
    await world.finish(chat.synced())
    const answer = world.network.answer.bind(world.network)
    let refusals = 0
    world.network.answer = async (node, link, request) => {
      if (request.protocol !== LIGHT_PUSH_3_PROTOCOL) {
        return await answer(node, link, request)
      }
      refusals++
      const { requestId } = decodeLightPushRequest(request.bytes)
      return encodeLightPushResponse({ requestId, statusCode: 429 })
    }
    const id = await world.finish(chat.send('hello'))
    await world.pass(MINUTE)
    expect(refusals).to.be.above(0)
    expect(await world.finish(chat.cancel(id))).to.equal('cancelled')
    world.network.answer = answer
    await world.pass(10 * MINUTE)
    expect([textsOf(chat), world.network.fates.size]).to.deep.equal([[], 0])
  })

  it('ends an attempt in flight, and shows the message as stored if that got through', async (world, open) => {
    const chat = await open()
    await world.finish(chat.synced())
    const held = Promise.withResolvers<void>()
    let pushes = 0
    watch(world, LIGHT_PUSH_3_PROTOCOL, () => ++pushes === 1 && held.promise)
    const id = await world.finish(chat.send('hello'))
    expect(pushes).to.equal(1)
    expect(await world.finish(chat.cancel(id))).to.equal('may-have-left')
    await world.finish(chat.flush())
    await world.pass(10 * SECOND)
    expect(chat.messages[0]).to.include({ status: 'unknown', reason: 'sending was cancelled' })
    held.resolve()
    await world.pass(5 * MINUTE)
    expect(pushes).to.equal(1)
    expect(chat.messages[0]).to.include({ id, status: 'stored' })
    expect(await world.finish(chat.cancel(id))).to.equal('sent')
  })

  it('does not read the whole topic for a message that may have left', async (world, open) => {
    const chat = await open()
    await world.finish(chat.synced())
    watch(world, LIGHT_PUSH_3_PROTOCOL, () => new Promise(() => {}))
    const id = await world.finish(chat.send('hello'))
    const { archive } = world.browser
    const { walk } = archive
    let walks = 0
    Object.assign(archive, { walk: (...args: Parameters<typeof walk>) => (walks++, walk(...args)) })
    expect([await world.finish(chat.cancel(id)), walks]).to.deep.equal(['may-have-left', 0])
  })

  it('finds a cancelled message for a public key that has got through', async (world, open) => {
    const chat = await open({ codec: forPublicKey })
    await world.finish(chat.synced())
    const held = Promise.withResolvers<void>()
    watch(world, LIGHT_PUSH_3_PROTOCOL, () => held.promise)
    const id = await world.finish(chat.send('hello'))
    expect(await world.finish(chat.cancel(id))).to.equal('may-have-left')
    held.resolve()
    await world.pass(SECOND)
    expect(await world.finish(chat.cancel(id))).to.equal('sent')
  })

  it('does not know what a tab did before it died, and sends again only on retry', async (world, open) => {
    const first = await open()
    await world.finish(first.synced())
    let pushes = 0
    watch(world, LIGHT_PUSH_3_PROTOCOL, () => ++pushes === 1 && new Promise(() => {}))
    const id = await world.finish(first.send('hello'))
    world.crash()
    world.browser.isOffline = true
    expect(await world.finish((await open()).cancel(id))).to.equal('may-have-left')
    world.crash()
    world.browser.isOffline = false
    const chat = await open()
    await world.pass(10 * MINUTE)
    expect([pushes, chat.messages[0]?.status]).to.deep.equal([1, 'unknown'])
    await world.finish(chat.retry(id))
    await world.finish(chat.flush())
    expect(chat.messages[0]).to.include({ id, status: 'stored' })
  })

  it('is truthful at each step of a race with sending, also if the sending tab freezes', async (world, open) => {
    const [leader, chat] = [await open(), await open()]
    await world.finish(leader.synced())
    const outcomes = new Set<string>()
    for (let steps = 0; steps < 24; steps++) {
      const data = `text ${steps}`
      const tabs = [...world.browser.tabs]
      const sending = leader.send(data)
      const { id } = (await world.browser.outbox.entries()).at(-1) ?? {}
      const cancelling = (async () => {
        let entry = { id }
        while (entry.id === id) {
          await tabs.at(-1)!.wait(async () => {})
          entry = (await world.browser.outbox.entries()).at(-1) ?? entry
        }
        for (let step = 0; step < steps >> 1; step++) {
          await tabs.at(-1)!.wait(async () => {})
        }
        tabs.slice(0, steps % 2).forEach((tab) => tab.freeze(2 * SECOND))
        return await chat.cancel(entry.id!)
      })()
      const [outcome] = await world.finish(Promise.all([cancelling, sending]))
      await world.pass(30 * SECOND)
      outcomes.add(outcome)
      const hasLeft = world.network.fates.has(data)
      expect(hasLeft && outcome === 'cancelled', data).to.equal(false)
      expect(textsOf(leader).includes(data), data).to.equal(outcome !== 'cancelled')
    }
    expect([...outcomes]).to.include.members(['cancelled', 'may-have-left'])
  })
})
