import { expect } from 'chai'
import { readArrivals } from '../../../src/extras/archive/arrivals.ts'
import { Database, deleteDatabase } from '../../../src/extras/lib/database.ts'
import { collect, failureOf } from '../../helpers/collect.ts'
import { channelArchiveContract } from './channel-contract.ts'
import { Databases, settled } from './databases.ts'
import { history, mixedHistory, stored, TOPICS, textsOf } from './messages.ts'
import { writeOldVersion } from './old-versions.ts'
import { prune } from './prune.ts'

describe('openChannelArchive', () => {
  const databases = new Databases()

  after(() => databases.clear())

  channelArchiveContract('IndexedDB', () => databases.channelArchive())

  for (const version of [1, 2, 3]) {
    it(`opens version ${version} whole, once the tab that blocks it has let go`, async () => {
      const name = databases.name()
      const many = mixedHistory(90)
      const oldTab = await writeOldVersion(databases, name, many, version)
      for (const _ of ['first', 'behind the first']) {
        const error = await failureOf('ERR_STORAGE', () =>
          databases.archive(name, { timeoutMs: 20 })
        )
        expect(error.reason).to.equal('blocked')
      }
      oldTab.close()
      const archive = await databases.channelArchive(name)
      expect(await collect(archive.walk())).to.deep.equal(many)
      for (const topic of TOPICS) {
        const own = many.filter(({ contentTopic }) => contentTopic === topic)
        const walk = archive.walk({ contentTopics: [topic], direction: 'backward' })
        expect(await collect(walk)).to.deep.equal(own.toReversed())
        expect(textsOf(await readArrivals(archive, topic, 0))).to.deep.equal(textsOf(own))
      }
      expect(await archive.getMark('old')).to.equal(version >= 2 ? 'kept' : undefined)
      expect((await archive.getCoverage('old'))?.since).to.equal(version >= 3 ? 1n : undefined)
    })
  }

  it('undoes a migration that fails, and reports the cause', async () => {
    const name = databases.name()
    ;(await writeOldVersion(databases, name, history(30), 3)).close()
    const failing = new Database(name, {
      version: 4,
      async upgrade({ transaction }) {
        await settled((transaction as IDBTransaction).objectStore('chunks').clear())
        throw new DOMException('full', 'QuotaExceededError')
      }
    })
    await failureOf('ERR_STORAGE_FULL', () => failing.use(async () => {}))
    expect(await (await databases.channelArchive(name)).receipts()).to.have.length(30)
  })

  it('numbers what a plain archive has stored, once, when two tabs open it', async () => {
    const name = databases.name()
    await (await databases.archive(name)).putMany(mixedHistory(2_100))
    const [first, second] = await Promise.all([
      databases.channelArchive(name),
      databases.channelArchive(name)
    ])
    expect(await first.receipts()).to.have.length(2_100)
    const told = new Promise((resolve) => second.onArrival((_, [receipt]) => resolve(receipt?.seq)))
    await first.putMany([stored(1n, 'new')])
    expect(await told).to.equal(701)
  })

  it('reads no message of other topics', async () => {
    const archive = await databases.channelArchive()
    await archive.putMany(mixedHistory(300))
    const original = Reflect.get(IDBIndex.prototype, 'getAll')
    const reads: IDBRequest<{ hashes: unknown[] }[]>[] = []
    IDBIndex.prototype.getAll = function (...args) {
      const request = original.apply(this, args)
      reads.push(request as (typeof reads)[number])
      return request
    }
    try {
      await collect(archive.walk({ contentTopics: [TOPICS[0]] }))
    } finally {
      IDBIndex.prototype.getAll = original
    }
    expect(reads.flatMap(({ result }) => result).flatMap(({ hashes }) => hashes)).to.have.length(
      100
    )
  })

  it('skips no receipt that is written between two steps of a read', async () => {
    const archive = await databases.channelArchive()
    const messages = history(150)
    const { contentTopic } = messages[0]!
    await archive.putMany(messages.slice(0, 112)) // The eighth page has one receipt, and ends the first step.
    const [receipts] = await Promise.all([
      archive.receipts({ contentTopic, afterSeq: 14, limit: 100 }),
      archive.putMany(messages.slice(112))
    ])
    expect(receipts.map(({ seq }) => seq)).to.deep.equal(receipts.map((_, index) => 15 + index))
    expect(receipts).to.have.length(100)
  })

  it('confirms a message again that was removed and added since it was looked up', async () => {
    const archive = await databases.channelArchive()
    const messages = history(10)
    const hashes = messages.map(({ messageHash }) => messageHash)
    await archive.putMany(messages, { confirmed: messages })
    await archive.has(hashes)
    await prune(archive, { maxCount: 0 })
    await archive.putMany(messages)
    await archive.putMany([], { confirmed: messages })
    expect((await archive.get(hashes)).filter((one) => one?.isConfirmed)).to.have.length(10)
  })

  it('finds and confirms neighbours without looking up each hash', async () => {
    const archive = await databases.channelArchive()
    const messages = history(200)
    const hashes = messages.map(({ messageHash }) => messageHash)
    await archive.putMany(messages)
    const { prototype } = IDBIndex
    const originals = {
      get: Reflect.get(prototype, 'get'),
      getKey: Reflect.get(prototype, 'getKey')
    }
    let lookups = 0
    for (const [name, original] of Object.entries(originals)) {
      Reflect.set(prototype, name, function (this: IDBIndex, key: IDBValidKey) {
        lookups++
        return original.call(this, key)
      })
    }
    try {
      expect(await archive.has(hashes)).not.to.include(false)
      await archive.putMany([], { confirmed: messages })
      expect((await archive.get(hashes)).filter((one) => one?.isConfirmed)).to.have.length(200)
      await archive.has(hashes)
      await archive.putMany([], { confirmed: messages }) // Needs none.
    } finally {
      Object.assign(prototype, originals)
    }
    expect(lookups).to.be.at.most(40)
  })

  it('finds messages among missing and repeated hashes, in chunks of any size', async () => {
    const archive = await databases.channelArchive()
    const messages = history(90)
    const kept = messages.filter((_, index) => index % 7 > 0)
    await archive.putMany(kept.slice(0, 60))
    for (const message of kept.slice(60)) {
      await archive.putMany([message])
    }
    for (const asked of [[...messages, ...messages], messages.toReversed()]) {
      const hashes = asked.map(({ messageHash }) => messageHash)
      expect(await archive.has(hashes)).to.deep.equal(asked.map((one) => kept.includes(one)))
      expect(await archive.get(hashes)).to.deep.equal(
        asked.map((one) => (kept.includes(one) ? one : undefined))
      )
    }
  })

  it('stays deleted', async () => {
    const name = databases.name()
    const losses: string[] = []
    const archive = await databases.channelArchive(name, { onLost: (_, loss) => losses.push(loss) })
    await deleteDatabase(name)
    await failureOf('ERR_STORAGE', () => archive.putMany(history(1)))
    expect(losses).to.deep.equal(['deleted'])
    expect((await indexedDB.databases()).map((one) => one.name)).not.to.include(name)
  })
})
