import { expect } from 'chai'
import {
  type Channel,
  type ChannelOptions,
  deleteForEveryone,
  json,
  openChannel
} from 'waku-light/channel'
import { createKeyPair, encrypted } from 'waku-light/encryption'
import { createLightNode } from 'waku-light/node'
import { memoryStorage } from 'waku-light/outbox'
import { HAS_ALIASES } from '../../src/archive/aliases.ts'
import type { ChannelArchive } from '../../src/archive/channel-archive.ts'
import { openStorage } from '../../src/channel/session/stores.ts'
import { serviceNodes } from '../browser/service-nodes.ts'
import type { ServiceNodes } from '../browser/start-service-nodes.ts'
import { collect } from '../helpers/collect.ts'
import { waitFor } from '../helpers/wait-for.ts'

interface Data {
  readonly type: 'post' | 'edit' | 'delete'
  readonly text?: string
  readonly target?: string
}

/** For a public key, half of the messages have another id in the storage than in public. So all of these have the same once in 65,536 runs. */
const COUNT = 16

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
    archive.walk = walk
    await reader.loadOlder(COUNT)
    expect(reader.messages.filter(({ isDeleted }) => isDeleted).map(({ id }) => id)).to.eql(ids)
  })

  it('completes the index of an earlier release, once', async () => {
    const { reader, ids } = await write()
    await archive.updateReceipts(await archive.receipts(), ({ names: _, ...receipt }) => receipt)
    await archive.setMark(HAS_ALIASES, undefined)
    expect(await textsOf(reader, ids)).to.eql(ids.map((_, index) => `post ${index}`))
    await reader.get('missing')
    archive.walk = () => expect.fail('walks through the archive')
    expect(await reader.get('missing')).to.equal(undefined)
  })
})
