// Checks what docs/more/security.md says about peer ids and buckets.
import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { type Channel, json, openChannel, text } from 'waku-light/channel'
import { createKey, encrypted } from 'waku-light/encryption'
import { createLightNode } from 'waku-light/node'
import { sqliteStorage } from 'waku-light/sqlite'
import { type AccessRequest, createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { waitFor } from '../helpers/wait-for.ts'
import { readRecipe, run } from './recipes.ts'

/** Returns a new key of the sample's first bucket. */
function keyInFirstBucket(): Uint8Array {
  const key = createKey()
  return createHash('sha256').update(key).digest()[0]! % 16 === 0 ? key : keyInFirstBucket()
}

describe('what a service node learns', () => {
  const cleanups: (() => unknown)[] = []
  let requests: AccessRequest[]
  let node: ServiceNode

  beforeEach(async () => {
    requests = []
    node = await createServiceNode({
      clusterId: 66,
      shardCount: 8,
      standalone: true,
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      authorize: (request) => requests.push(request) > 0
    })
    cleanups.push(() => node.close())
  })

  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
  })

  const connect = () => createLightNode({ serviceNodes: node.multiaddrs })
  const seen = (name: keyof AccessRequest) => [...new Set(requests.map((one) => one[name]))]

  function closeLater<T>(channel: Channel<T>): Channel<T> {
    cleanups.push(() => channel.close())
    return channel
  }

  it('sees one peer id for all topics of a storage, and a new one after a restart', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'waku-security-'))
    cleanups.push(() => rmSync(folder, { recursive: true }))
    const options = { codec: text(), storage: sqliteStorage(join(folder, 'chat.db')), connect }
    const open = async (name: string) =>
      closeLater(await openChannel(`/app/1/${name}/plain`, options))

    const rooms = [await open('one'), await open('two')]
    for (const room of rooms) await room.send('hello')
    await waitFor(
      'a push, a query and a subscription for both topics',
      () =>
        new Set(
          requests
            .map(({ action, contentTopic }) => contentTopic && action + contentTopic)
            .filter(Boolean)
        ).size === 6
    )
    expect(seen('peerId')).to.have.length(1)

    for (const room of rooms) await room.close()
    await (await open('one')).synced()
    expect(seen('peerId')).to.have.length(2)
    expect(seen('address')).to.deep.equal(['127.0.0.1'])
  })

  it('sees one topic for the rooms of a bucket, which each show only their own messages', async () => {
    const recipe = `${readRecipe('docs/more/security.md', 'openRoom')}\nreturn openRoom`
    const openRoom = await run(recipe, { openChannel, encrypted, json, connect })
    const open = async (key: Uint8Array) => closeLater<string>(await openRoom(key))
    const [quietKey, busyKey] = [keyInFirstBucket(), keyInFirstBucket()]
    const [quiet, busy] = [await open(quietKey), await open(busyKey)]
    await quiet.send('psst')
    await quiet.flush()
    // More than a first visit fetches at once.
    for (let count = 0; count < 310; count++) await busy.send('noise')
    await busy.flush()

    const reader = await open(quietKey)
    await waitFor("the quiet room's message", () => reader.messages.length > 0)
    await reader.synced()
    expect(reader.messages.map(({ data }) => data)).to.deep.equal(['psst'])
    expect(reader.status).to.include({ undecodable: 310, error: undefined })

    await quiet.synced()
    expect(quiet.status.error).to.have.property('code', 'ERR_DECRYPTION')
    expect(seen('contentTopic').filter(Boolean)).to.deep.equal(['/team-chat/1/bucket-0/json'])
  })
})
