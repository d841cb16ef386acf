import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { hasErrorCode, StorageError, StorageFullError } from 'waku-light/errors'
import { toHex } from 'waku-light/message'
import { RECONCILIATION_PROTOCOL, TRANSFER_PROTOCOL } from 'waku-light/wire'
import { decodeSyncPayload, encodeSyncPayload } from '../../../src/base/wire/sync.ts'
import type { SyncPayload } from '../../../src/base/wire/sync-payload.ts'
import { encodeTransfer } from '../../../src/base/wire/sync-transfer.ts'
import { createMemoryArchive } from '../../../src/extras/archive/index.ts'
import { createSync, type SyncProgress } from '../../../src/extras/sync/index.ts'
import {
  closeSyncs,
  makeMessages,
  NOW,
  NOW_MS,
  type StartOptions,
  startSync,
  storeOf
} from './fixtures.ts'
import { MemoryNode } from './memory-network.ts'
import { ReferenceNode } from './reference.ts'
import { PUBSUB_TOPIC } from './twin.ts'

describe('createSync', () => {
  afterEach(closeSyncs)

  function pair(): [MemoryNode, MemoryNode] {
    const nodes: [MemoryNode, MemoryNode] = [new MemoryNode('ours'), new MemoryNode('theirs')]
    nodes[0].connect(nodes[1])
    return nodes
  }

  it('leaves both archives and indexes with the union of their messages [SY-6]', async () => {
    const [a, b] = pair()
    const [shared, first, second] = [makeMessages(50), makeMessages(70), makeMessages(90)]
    const ours = await startSync(a, [...shared, ...first])
    const theirs = await startSync(b, [...shared, ...second], { serve: true })
    const served = Promise.withResolvers<SyncProgress['detail']>()
    theirs.sync.onEvent(({ type, detail }) => type === 'sync:end' && served.resolve(detail))
    const result = await ours.sync.syncNow()
    expect(result).to.deep.include({
      peerId: 'theirs',
      outcome: 'reconciled',
      received: 90,
      sent: 70,
      missing: 0,
      unsent: 0
    })
    expect(await served.promise).to.deep.include({
      peerId: 'ours',
      role: 'responder',
      outcome: 'reconciled',
      received: 70,
      sent: 90
    })
    for (const { sync, archive } of [ours, theirs]) {
      expect([await archive.count(), sync.indexSize]).to.deep.equal([210, 210])
    }
    expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'in-sync', rounds: 1 })
  })

  it('transfers only messages on the configured content topics', async () => {
    const [a, b] = pair()
    const [here, there] = [makeMessages(3), makeMessages(4, { contentTopic: '/other/1/a/proto' })]
    const ours = await startSync(a, [], { contentTopics: ['/app/1/chat/proto'] })
    await startSync(b, [...here, ...there], { serve: true })
    expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'reconciled', received: 3 })
  })

  it('reports a mismatch on both sides if there is no topic in common [SY-8]', async () => {
    const [a, b] = pair()
    const ours = await startSync(a, [], { contentTopics: ['/app/1/a/proto'] })
    const theirs = await startSync(b, [], { contentTopics: ['/app/1/b/proto'], serve: true })
    const served = Promise.withResolvers<SyncProgress['detail']>()
    theirs.sync.onEvent(({ type, detail }) => type === 'sync:end' && served.resolve(detail))
    expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'mismatch' })
    expect(await served.promise).to.deep.include({ outcome: 'mismatch' })
  })

  it('reports messages that are too large to transfer as unsent', async () => {
    const [a, b] = pair()
    const ours = await startSync(a, makeMessages(1, { payload: new Uint8Array(153_560) }))
    await startSync(b, [], { serve: true, platform: { sleep: async () => undefined } })
    expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'partial', sent: 0, unsent: 1 })
  })

  it('rejects with the error of the archive, and tries no other peer', async () => {
    const [a, b] = pair()
    a.connect(new MemoryNode('other'))
    const { sync, archive } = await startSync(a, makeMessages(1))
    await startSync(b, [], { serve: true })
    const failure = new StorageError('unavailable', 'out of order')
    archive.get = async () => await Promise.reject(failure)
    expect(await sync.syncNow().catch((error: unknown) => error)).to.equal(failure)
  })

  it('does not ask peers that do not support sync', async () => {
    const [a] = pair()
    const { sync } = await startSync(a, [])
    const error = await sync.syncNow().catch((reason: unknown) => reason)
    expect(hasErrorCode(error, 'ERR_NO_USABLE_PEER') && error.failures).to.deep.equal([])
  })

  it('fetches messages that were not transferred, from the peer first, then from other nodes [SY-5]', async () => {
    const a = new MemoryNode('ours')
    const [b, c] = [new MemoryNode('theirs'), new MemoryNode('other')]
    a.connect(b, c)
    const messages = makeMessages(250)
    const asked: string[] = []
    const store = storeOf({ theirs: messages.slice(0, 120), other: messages }, asked)
    const ours = await startSync(a, [], { store, platform: { sleep: async () => undefined } })
    await startSync(b, messages, { serve: true })
    // the peer cannot transfer messages to us
    a.handlers.delete(TRANSFER_PROTOCOL)
    const result = await ours.sync.syncNow({ peer: 'theirs' })
    expect(result).to.deep.include({ outcome: 'reconciled', received: 250, missing: 0 })
    expect(asked).to.deep.equal(['theirs', 'theirs', 'theirs', 'other', 'other'])
  })

  it('stops asking a store node after two empty batches', async () => {
    const [a, b] = pair()
    const asked: string[] = []
    const ours = await startSync(a, [], {
      store: storeOf({}, asked),
      platform: { sleep: async () => undefined }
    })
    await startSync(b, makeMessages(500), { serve: true })
    a.handlers.delete(TRANSFER_PROTOCOL)
    expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'partial', missing: 500 })
    expect(asked).to.have.lengthOf(2)
  })

  it('does not use the store if everything is transferred', async () => {
    const [a, b] = pair()
    const asked: string[] = []
    const ours = await startSync(a, [], { store: storeOf({}, asked) })
    await startSync(b, makeMessages(10), { serve: true })
    expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'reconciled', received: 10 })
    expect(asked).to.be.empty
  })

  for (const reversed of [false, true]) {
    it(`reads a transfer with its fields in the order of the ${reversed ? 'specification' : 'reference node'} [SY-7]`, async () => {
      const [a, b] = pair()
      const [message] = makeMessages(1)
      const ours = await startSync(a, [])
      const reference = new ReferenceNode([toEntryOf(message!)], [PUBSUB_TOPIC])
      b.agentVersion = 'nwaku-v0.38.1'
      b.script(RECONCILIATION_PROTOCOL, async (frames) => {
        for (;;) {
          const step = reference.process((await frames.read()).subarray())
          if (step.reply !== undefined) {
            await frames.write(step.reply)
          }
          if (step.end) {
            break
          }
        }
        const frame = encodeTransfer({ pubsubTopic: PUBSUB_TOPIC, message: message! })
        const transfer = lpStream(await b.open(a, TRANSFER_PROTOCOL))
        await transfer.write(reversed ? reverseFields(frame) : frame)
      })
      expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'reconciled', received: 1 })
      expect(await ours.archive.has([message!.messageHash])).to.deep.equal([true])
    })
  }

  describe('counts of transferred messages', () => {
    /** A peer that transfers a message during the comparison and then names it as missing. */
    async function syncWithEarlyTransfer(store: (put: () => Promise<unknown>) => Promise<unknown>) {
      const [a, b] = pair()
      const [message] = makeMessages(1)
      const ours = await startSync(a, [], {
        platform: { sleep: () => new Promise(() => undefined) }
      })
      const isPut = Promise.withResolvers<void>()
      const { archive } = ours
      const putMany = archive.putMany.bind(archive)
      archive.putMany = async (messages) => {
        isPut.resolve()
        return (await store(() => putMany(messages))) as typeof messages & []
      }
      const { timestamp = 0n, messageHash: hash } = message!
      const scope = { layout: 'topics', pubsubTopics: [], contentTopics: [] } as const
      b.script(RECONCILIATION_PROTOCOL, async (frames) => {
        const first = decodeSyncPayload((await frames.read()).subarray())
        const transfer = lpStream(await b.open(a, TRANSFER_PROTOCOL))
        await transfer.write(encodeTransfer({ pubsubTopic: PUBSUB_TOPIC, message: message! }))
        await isPut.promise
        const { lower = 0n, upper = 0n } = typeof first === 'string' ? {} : first.ranges[0]!
        const items = [{ timestamp, hash }]
        await frames.write(
          encodeSyncPayload({
            scope,
            ranges: [{ type: 'item-set', lower, upper, items, reconciled: true }]
          })
        )
      })
      const result = await ours.sync.syncNow().catch((error: unknown) => error)
      return { result, count: await archive.count() }
    }

    it('include messages that are stored after the comparison', async () => {
      const { result, count } = await syncWithEarlyTransfer(async (put) => {
        await new Promise((resolve) => setTimeout(resolve, 5))
        return await put()
      })
      expect(count).to.equal(1)
      expect(result).to.deep.include({ outcome: 'reconciled', received: 1, missing: 0 })
    })

    it('include messages that are transferred while the store is asked for them', async () => {
      const [a, b] = pair()
      const [message] = makeMessages(1)
      const isPut = Promise.withResolvers<void>()
      const store: StartOptions['store'] = {
        async *lookup(hashes) {
          a.handlers.set(TRANSFER_PROTOCOL, receive!)
          const transfer = lpStream(await b.open(a, TRANSFER_PROTOCOL))
          await transfer.write(encodeTransfer({ pubsubTopic: PUBSUB_TOPIC, message: message! }))
          await isPut.promise
          yield* storeOf({}).lookup(hashes)
        }
      }
      const { archive, sync } = await startSync(a, [], {
        store,
        platform: { sleep: async () => undefined }
      })
      const receive = a.handlers.get(TRANSFER_PROTOCOL)
      a.handlers.delete(TRANSFER_PROTOCOL) // until the store is asked
      const putMany = archive.putMany.bind(archive)
      archive.putMany = async (messages) => {
        isPut.resolve()
        await new Promise((resolve) => setTimeout(resolve, 5))
        return await putMany(messages)
      }
      await startSync(b, [message!], { serve: true })
      const result = await sync.syncNow()
      expect(result).to.deep.include({ outcome: 'reconciled', received: 1, missing: 0 })
    })

    it('exclude messages that the peer did not read', async () => {
      const [a, b] = pair()
      const ours = await startSync(a, makeMessages(10))
      await startSync(b, [], { serve: true, platform: { sleep: async () => undefined } })
      b.handlers.set(TRANSFER_PROTOCOL, (stream) => {
        stream.addEventListener('remoteCloseWrite', () => stream.abort(new Error('out of memory')))
      })
      const result = await ours.sync.syncNow()
      expect(result).to.deep.include({ outcome: 'partial', sent: 0, unsent: 10 })
    })

    it('are not returned if the disk is full', async () => {
      const { result, count } = await syncWithEarlyTransfer(async () => {
        throw new StorageFullError()
      })
      expect(count).to.equal(0)
      expect(result).to.have.property('code', 'ERR_STORAGE_FULL')
    })
  })

  it('answers a session of the reference node and exchanges the differences', async () => {
    const [a, b] = pair()
    const messages = makeMessages(400)
    const [mine, theirs] = [messages.slice(0, 390), messages.slice(10)]
    const ours = await startSync(a, mine, { serve: true })
    a.agentVersion = 'waku-light'
    b.agentVersion = 'nwaku-v0.38.1'
    const pushed: string[] = []
    const isPushed = Promise.withResolvers<void>()
    b.script(TRANSFER_PROTOCOL, async (frames) => {
      for (;;) {
        if (pushed.push(toHex((await frames.read()).subarray())) === 10) {
          isPushed.resolve()
        }
      }
    })
    const reference = new ReferenceNode(theirs.map(toEntryOf), [PUBSUB_TOPIC])
    const ended = Promise.withResolvers<SyncProgress['detail']>()
    ours.sync.onEvent(({ type, detail }) => type === 'sync:end' && ended.resolve(detail))
    const frames = lpStream(await b.open(a, RECONCILIATION_PROTOCOL))
    await frames.write(reference.open(NOW - 3_600_000_000_000n, NOW - 20_000_000_000n))
    const toSend: string[] = []
    for (;;) {
      const step = reference.process((await frames.read()).subarray())
      toSend.push(...step.toSend.map(({ hash }) => toHex(hash)))
      if (step.reply !== undefined) {
        await frames.write(step.reply)
      }
      if (step.end) {
        break
      }
    }
    const transfer = lpStream(await b.open(a, TRANSFER_PROTOCOL))
    for (const message of theirs.filter(({ messageHash }) => toSend.includes(toHex(messageHash)))) {
      await transfer.write(encodeTransfer({ pubsubTopic: PUBSUB_TOPIC, message }))
    }
    expect(await ended.promise).to.deep.include({
      role: 'responder',
      outcome: 'reconciled',
      received: 10,
      sent: 10
    })
    await isPushed.promise
    expect(new Set(pushed).size).to.equal(10)
  })

  for (const ending of ['closes', 'resets']) {
    it(`tries the other layouts if the peer ${ending} the stream without an answer`, async () => {
      const [a, b] = pair()
      const ours = await startSync(a, [], { pubsubTopics: ['/waku/2/rs/16/0'] })
      b.agentVersion = 'some-node'
      const layouts: string[] = []
      b.script(RECONCILIATION_PROTOCOL, async (frames) => {
        const payload = decodeSyncPayload((await frames.read()).subarray())
        layouts.push(typeof payload === 'string' ? payload : payload.scope.layout)
        if (layouts.at(-1) === 'shards') {
          await frames.write(encodeSyncPayload('no-ranges'))
        } else if (ending === 'resets') {
          throw new Error('unreadable')
        }
      })
      expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'in-sync' })
      expect(layouts).to.deep.equal(['topics', 'spec', 'shards'])
      await ours.sync.syncNow()
      expect(layouts.slice(3)).to.deep.equal(['shards'])
    })
  }

  it('does not keep a layout that has led to a mismatch', async () => {
    const [a, b] = pair()
    const { sync } = await startSync(a, [], { pubsubTopics: [PUBSUB_TOPIC] })
    await startSync(b, makeMessages(2), { serve: true })
    b.agentVersion = ''
    const serve = b.handlers.get(RECONCILIATION_PROTOCOL)!
    b.handlers.set(RECONCILIATION_PROTOCOL, (stream) => {
      b.handlers.set(RECONCILIATION_PROTOCOL, serve)
      stream.abort(new Error('not ready'))
    })
    expect(await sync.syncNow()).to.include({ outcome: 'mismatch' })
    expect(await sync.syncNow()).to.include({ outcome: 'reconciled', received: 2 })
  })

  it('does not blame the layout for a reset that follows an answer', async () => {
    const [a, b] = pair()
    const { sync } = await startSync(a, makeMessages(3), { pubsubTopics: [PUBSUB_TOPIC] })
    b.agentVersion = 'some-node'
    b.script(RECONCILIATION_PROTOCOL, async (frames) => {
      const payload = decodeSyncPayload((await frames.read()).subarray()) as SyncPayload
      const fingerprint = new Uint8Array(32).fill(1)
      const ranges = payload.ranges.map((range) => ({ ...range, fingerprint }))
      await frames.write(encodeSyncPayload({ ...payload, ranges }))
      await frames.read()
      throw new Error('crashed')
    })
    const error = await sync.syncNow({ peer: b.peerId }).catch((reason: unknown) => reason)
    expect(error).to.have.property('code', 'ERR_CONNECTION')
    expect(a.opened).to.have.lengthOf(1)
  })

  it('offers exactly the shards of a reference node since v0.40, in its layout', async () => {
    const [a, b] = pair()
    const [here, there] = [makeMessages(3), makeMessages(4)]
    const ours = await startSync(a, [
      ...here,
      ...makeMessages(2, { pubsubTopic: '/waku/2/rs/16/5' })
    ])
    const theirs = await startSync(b, there, { serve: true, pubsubTopics: [PUBSUB_TOPIC] })
    b.agentVersion = 'logos-delivery-v0.41.0'
    const served = Promise.withResolvers<void>()
    theirs.sync.onEvent(
      ({ type, detail }) => type === 'sync:end' && detail.received === 3 && served.resolve()
    )
    const result = await ours.sync.syncNow()
    expect(result).to.deep.include({ outcome: 'reconciled', received: 4, sent: 3 })
    await served.promise
    const isReconciliation = (protocol: string): boolean => protocol === RECONCILIATION_PROTOCOL
    expect(a.opened.filter(isReconciliation)).to.have.lengthOf(2)
    expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'in-sync', rounds: 1 })
    expect(a.opened.filter(isReconciliation)).to.have.lengthOf(3)
  })

  it('registers only the protocols that it serves, until it is closed', async () => {
    const [a, b] = pair()
    await startSync(a, [])
    expect([...a.handlers.keys()]).to.deep.equal([TRANSFER_PROTOCOL])
    const { sync } = await startSync(b, [], { serve: true })
    expect([...b.handlers.keys()]).to.have.members([TRANSFER_PROTOCOL, RECONCILIATION_PROTOCOL])
    await sync.close()
    await sync.close()
    expect([...b.handlers.keys()]).to.be.empty
    expect(b.listenerCount).to.equal(0)
  })

  it('rejects running and later calls with ERR_CLOSED after close', async () => {
    const [a, b] = pair()
    b.script(RECONCILIATION_PROTOCOL, () => new Promise(() => undefined))
    const { sync } = await startSync(a, [])
    const call = sync.syncNow().catch((error: unknown) => error)
    await sync.close()
    expect(await call).to.have.property('code', 'ERR_CLOSED')
    expect(await sync.syncNow().catch((error: unknown) => error)).to.have.property(
      'code',
      'ERR_CLOSED'
    )
  })

  it("rejects with the signal's own reason", async () => {
    const [a, b] = pair()
    const controller = new AbortController()
    const reason = new Error('enough')
    b.script(RECONCILIATION_PROTOCOL, async (frames) => {
      await frames.read()
      controller.abort(reason)
      await new Promise(() => undefined)
    })
    const { sync } = await startSync(a, [])
    const call = sync.syncNow({ signal: controller.signal }).catch((error: unknown) => error)
    expect(await call).to.equal(reason)
  })

  it('resets a stalled transfer when the call is aborted', async () => {
    const [a, b] = pair()
    const controller = new AbortController()
    const reason = new Error('enough')
    const { sync } = await startSync(a, makeMessages(50, { payload: new Uint8Array(100_000) }))
    await startSync(b, [], { serve: true })
    const ended = Promise.withResolvers<string>()
    b.handlers.set(TRANSFER_PROTOCOL, (stream) => {
      stream.addEventListener('close', () => ended.resolve(stream.status))
      stream.pause()
      controller.abort(reason)
    })
    const call = sync.syncNow({ signal: controller.signal }).catch((error: unknown) => error)
    expect(await call).to.equal(reason)
    expect(await ended.promise).to.equal('reset')
  })

  it('throws for a misspelt option', async () => {
    const options = { contentTopic: ['/app/1/chat/proto'] } as StartOptions
    const error = await startSync(new MemoryNode('ours'), [], options).catch((caught) => caught)
    expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'contentTopic' })
  })

  it("requires topics, or the word 'all'", async () => {
    const components = { node: new MemoryNode('ours'), archive: createMemoryArchive() }
    for (const [options, words] of [
      [undefined, "contentTopics is required; list your app's topics, or pass 'all'"],
      [{ pubsubTopics: undefined }, 'contentTopics is required'],
      [{ contentTopics: undefined }, 'contentTopics is required'],
      [{ contentTopics: undefined, pubsubTopics: [PUBSUB_TOPIC] }, 'contentTopics is undefined'],
      [{ contentTopics: [] }, 'contentTopics must be a non-empty array'],
      [{ contentTopics: '/app/1/chat/proto' }, 'contentTopics must be a non-empty array'],
      [Object.create({ contentTopics: [] }), 'contentTopics must be a non-empty array'],
      [{ pubsubTopics: [] }, 'pubsubTopics must be a non-empty array']
    ] as const) {
      const refusal = await createSync(components, options as never).then(
        (sync) => sync.close(),
        String
      )
      expect(refusal).to.contain(`InvalidArgumentError: ${words}`)
    }
    for (const pubsubTopics of ['all', [PUBSUB_TOPIC]] as const) {
      await (await createSync(components, { pubsubTopics, automatic: false })).close()
    }
  })

  it('throws for a limit that is not an option', async () => {
    for (const parameter of ['timeoutMs', 'maxMessages', 'session']) {
      const options = { [parameter]: 1 }
      const error = await startSync(new MemoryNode('ours'), [], options).catch(String)
      expect(error).to.contain(`${parameter} is not a known option`)
    }
  })

  it('throws for an invalid period before it sends anything', async () => {
    const [a, b] = pair()
    const { sync } = await startSync(a, [])
    for (const options of [
      { from: new Date(NOW_MS), to: new Date(NOW_MS) },
      { from: -5n },
      { from: 'yesterday' as never }
    ]) {
      const error = await sync.syncNow(options).catch((caught: unknown) => caught)
      expect(error).to.have.property('code', 'ERR_INVALID_ARGUMENT')
    }
    expect(a.opened.concat(b.opened)).to.be.empty
  })

  it('indexes messages that others add to the archive', async () => {
    const { sync, archive } = await startSync(new MemoryNode('ours'), makeMessages(3))
    await archive.putMany(makeMessages(4))
    await archive.putMany(makeMessages(5, {}, 50_000))
    expect(sync.indexSize).to.equal(7)
  })

  it('stops following the archive on close', async () => {
    const [a] = pair()
    const { sync, archive } = await startSync(a, makeMessages(2))
    await sync.close()
    await archive.putMany(makeMessages(3))
    expect(sync.indexSize).to.equal(2)
  })

  it('keeps the newest messages if the index is full', async () => {
    const { sync, archive } = await startSync(new MemoryNode('ours'), makeMessages(200), {
      maxEntries: 100
    })
    expect(sync.indexSize).to.be.within(80, 100)
    await archive.putMany(makeMessages(60, {}, 0))
    expect(sync.indexSize).to.be.within(80, 100)
  })

  it('reads the archive for a period that the index does not cover', async () => {
    const [a, b] = pair()
    const old = makeMessages(20, {}, 15_000)
    const ours = await startSync(a, old.slice(0, 10))
    await startSync(b, old, { serve: true })
    expect(await ours.sync.syncNow()).to.deep.include({ outcome: 'in-sync' })
    const from = new Date(NOW_MS - 18_000_000)
    expect(await ours.sync.syncNow({ from })).to.deep.include({
      outcome: 'reconciled',
      received: 10
    })
  })
})

function toEntryOf({
  timestamp = 0n,
  messageHash: hash,
  pubsubTopic,
  contentTopic
}: {
  timestamp?: bigint
  messageHash: Uint8Array
  pubsubTopic: string
  contentTopic: string
}) {
  return { timestamp, hash, pubsubTopic, contentTopic }
}

/** Puts the message before the topic, as the specification does. */
function reverseFields(frame: Uint8Array): Uint8Array {
  const end = 2 + frame[1]!
  const message = frame.slice(end)
  const topic = frame.slice(0, end)
  message[0] = 0x0a
  topic[0] = 0x12
  return Uint8Array.of(...message, ...topic)
}
