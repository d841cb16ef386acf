import { secp256k1 } from '@noble/curves/secp256k1.js'
import { expect } from 'chai'
import {
  type Channel,
  type ChannelOptions,
  deleteForEveryone,
  json,
  openChannel
} from 'waku-light/channel'
import { createKeyPair, encrypted } from 'waku-light/encryption'
import { StorageFullError } from 'waku-light/errors'
import { messageHash } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { memoryStorage } from 'waku-light/outbox'
import { identify } from '../../../src/base/message/identity.ts'
import { HAS_ALIASES } from '../../../src/extras/archive/aliases.ts'
import type { ChannelArchive } from '../../../src/extras/archive/channel-archive.ts'
import { openStorage } from '../../../src/extras/channel/session/stores.ts'
import { serviceNodes } from '../../browser/service-nodes.ts'
import type { ServiceNodes } from '../../browser/start-service-nodes.ts'
import { collect } from '../../helpers/collect.ts'
import { waitFor } from '../../helpers/wait-for.ts'

interface Data {
  readonly type: 'post' | 'edit' | 'delete'
  readonly text?: string
  readonly target?: string
}

/** For a public key, the storage knows half of the messages by the id of their twin. This many have both kinds in nearly every run. */
const COUNT = 10

describe('an encrypted conversation with edits and deletions', () => {
  const [ann, ben] = [createKeyPair(), createKeyPair()]
  const closing: Channel<Data>[] = []
  let nodes: ServiceNodes
  let topic: string
  let archive: ChannelArchive

  before(async () => {
    nodes = await serviceNodes()
  })
  after(async () => await nodes.close())
  beforeEach(() => {
    topic = `/related-spec/1/${crypto.randomUUID()}/json`
  })
  afterEach(async () => {
    await Promise.all(closing.splice(0).map((channel) => channel.close()))
  })

  /** Ben reads what Ann writes. He has IndexedDB where that exists. */
  async function open(options: Partial<ChannelOptions<Data>> = {}): Promise<Channel<Data>> {
    const { clusterId, shards, addresses } = nodes
    const channel = await openChannel<Data>(topic, {
      codec: encrypted(json(), { privateKey: ben.privateKey, publicKey: ann.publicKey }),
      connect: () =>
        createLightNode({ network: { clusterId, shards }, serviceNodes: addresses.flat() }),
      about: (data) => data.target,
      deletion: deleteForEveryone<Data>({
        isDeletion: (data) => data.type === 'delete',
        isEdit: (data) => data.type === 'edit',
        placeholder: { type: 'post', text: 'deleted' }
      }),
      storage: {
        name: topic,
        async open(init) {
          const opened = await openStorage(globalThis.indexedDB && topic, init)
          archive = opened.archive
          return { archive, outbox: memoryStorage() }
        }
      },
      pageSize: 1,
      ...options
    })
    closing.push(channel)
    return channel
  }

  async function write(): Promise<{ author: Channel<Data>; reader: Channel<Data>; ids: string[] }> {
    const codec = encrypted(json<Data>(), { privateKey: ann.privateKey, publicKey: ben.publicKey })
    const author = await open({ codec, storage: undefined })
    const ids: string[] = []
    for (let index = 0; index <= COUNT; index++) {
      ids.push(await author.send({ type: 'post', text: `post ${index}` }))
    }
    await author.flush()
    const reader = await open()
    await waitFor('Ben has all', async () => (await archive.count()) === COUNT + 1)
    await reader.synced()
    expect(reader.messages).to.have.length(1)
    return { author, reader, ids: ids.slice(0, COUNT) }
  }

  async function textsOf(channel: Channel<Data>, ids: readonly string[]): Promise<unknown[]> {
    return await Promise.all(ids.map(async (id) => (await channel.get(id))?.data.text))
  }

  it('finds and erases messages outside the list through the index', async () => {
    const { author, reader, ids } = await write()
    const { walk } = archive
    archive.walk = () => expect.fail('walks through the archive')
    expect(await textsOf(reader, [...ids, 'missing'])).to.eql([
      ...ids.map((_, index) => `post ${index}`),
      undefined
    ])
    for (const target of ids) {
      await author.send({ type: 'edit', text: 'edited', target })
    }
    await author.flush() // A deletion would hold back an edit that has not left.
    for (const target of ids) {
      await author.send({ type: 'delete', target })
    }
    await author.flush()
    await waitFor('only the last post and the deletions have a payload', async () => {
      const all = await collect(walk())
      return (
        all.length === 3 * COUNT + 1 &&
        all.filter(({ payload }) => payload.length > 0).length === COUNT + 1
      )
    })
    expect(await textsOf(reader, ids)).to.eql(ids.map(() => 'deleted'))
    await waitFor('only those have a memo', async () =>
      (await archive.receipts()).every(({ memo, erased }) => Boolean(memo) === !erased)
    )
    archive.walk = walk
    await reader.loadOlder(COUNT)
    expect(reader.messages.filter(({ isDeleted }) => isDeleted).map(({ id }) => id)).to.eql(ids)
  })

  it('knows a message by the id of its twin, which anybody can make', async () => {
    const { author, reader, ids } = await write()
    const twins = (await collect(archive.walk())).slice(0, COUNT).map((message) => {
      const payload = message.payload.slice()
      payload.set(secp256k1.Point.fromBytes(payload.slice(0, 65)).negate().toBytes(false))
      return {
        ...message,
        payload,
        messageHash: messageHash(message.pubsubTopic, { ...message, payload })
      }
    })
    // Ben's node has only the twins, and Ann's second device knows those.
    await archive.updateReceipts((await archive.receipts()).slice(0, COUNT), () => undefined)
    await archive.putMany(twins)
    await reader.loadOlder(COUNT)
    for (const [index, twin] of twins.entries()) {
      await author.send({ type: 'edit', text: 'first', target: ids[index]! })
      await author.send({
        type: 'edit',
        text: 'second',
        target: identify(twin, twin.messageHash).id
      })
    }
    const edits = () => reader.messages.slice(0, COUNT).map(({ related }) => related!.length)
    await waitFor('Ben has the edits', () => edits().every((count) => count === 2))
    expect(reader.messages).to.have.length(COUNT + 1)
    await Promise.all(ids.map((target) => author.send({ type: 'delete', target })))
    await waitFor('only the last post and the deletions have a payload', async () => {
      const all = await collect(archive.walk())
      return (
        reader.messages.filter(({ isDeleted }) => isDeleted).length === COUNT &&
        all.filter(({ payload }) => payload.length > 0).length === COUNT + 1
      )
    })
  })

  it('completes the index of an earlier release once, and does without on a full disk [slow]', async () => {
    const { reader, ids } = await write()
    await archive.updateReceipts(await archive.receipts(), ({ names: _, ...receipt }) => receipt)
    await archive.setMark(HAS_ALIASES, undefined)
    const { updateReceipts } = archive
    for (const update of [() => Promise.reject(new StorageFullError()), updateReceipts]) {
      archive.updateReceipts = update
      expect(await textsOf(reader, ids)).to.eql(ids.map((_, index) => `post ${index}`))
    }
    await reader.get('missing')
    archive.walk = () => expect.fail('walks through the archive')
    expect(await reader.get('missing')).to.equal(undefined)
  })
})
