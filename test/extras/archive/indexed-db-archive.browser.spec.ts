import { expect } from 'chai'
import type { Archive } from 'waku-light/archive'
import { hasErrorCode, type StorageError } from 'waku-light/errors'
import type { StoredMessage } from 'waku-light/store'
import { collect, failure, failureOf } from '../../helpers/collect.ts'
import { warningsOf } from '../../helpers/warnings.ts'
import { callAndWipe } from '../../helpers/wipe.ts'
import { archiveContract } from './contract.ts'
import { Databases, settled } from './databases.ts'
import { history, stored, textsOf } from './messages.ts'
import { writeOldVersion } from './old-versions.ts'
import { archiveProperties } from './properties.ts'

const shared = new Databases()
const create = async (): ReturnType<Databases['archive']> => await shared.archive()

archiveContract('createIndexedDbArchive', create)
archiveProperties('createIndexedDbArchive', create, 25)

/** Collects the messages that a listener gets, as text. */
class Reported {
  readonly texts: string[] = []
  #check: () => void = () => {}

  constructor(archive: Archive) {
    archive.onAdd((messages) => {
      this.texts.push(...textsOf(messages))
      this.#check()
    })
  }

  async reaches(count: number): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#check = () => (this.texts.length >= count ? resolve() : undefined)
      this.#check()
    })
  }
}

describe('createIndexedDbArchive', () => {
  const databases = new Databases()

  afterEach(async () => {
    await databases.clear()
  })

  after(async () => {
    await shared.clear()
  })

  it('reads little more than a page from the middle of a busy time, in both directions', async () => {
    const archive = await databases.archive()
    const all = history(600)
    await archive.putMany(all)
    const original = Object.getOwnPropertyDescriptor(IDBRequest.prototype, 'result')!
    let count = 0
    Object.defineProperty(IDBRequest.prototype, 'result', {
      get() {
        const result = original.get!.call(this)
        count += [result].flat().flatMap((record) => record?.contents ?? []).length
        return result
      }
    })
    try {
      for (const direction of ['forward', 'backward'] as const) {
        const page: StoredMessage[] = []
        count = 0
        const rest =
          direction === 'forward'
            ? { timeStart: all[306]!.timestamp }
            : { timeEnd: all[305]!.timestamp }
        for await (const message of archive.walk({ direction, ...rest })) {
          if (page.push(message) === 50) break
        }
        expect(page).to.eql(
          direction === 'forward' ? all.slice(306, 356) : all.slice(255, 305).reverse()
        )
        expect(count).to.be.within(50, 100)
      }
    } finally {
      Object.defineProperty(IDBRequest.prototype, 'result', original)
    }
  })

  it('keeps messages and marks after it is closed and opened again', async () => {
    const name = databases.name()
    const first = await databases.archive(name)
    const many = history(50)
    await first.putMany(many, { marks: { until: 5n } })
    await first.close()
    const second = await databases.archive(name)
    expect(await collect(second.walk())).to.deep.equal(many)
    expect(await second.getMark('until')).to.equal(5n)
  })

  it('rejects an empty name, a timeout of 0, and an aborted signal', async () => {
    await failureOf('ERR_INVALID_ARGUMENT', () => databases.archive(''))
    await failureOf('ERR_INVALID_ARGUMENT', () => databases.archive('a', { timeoutMs: 0 }))
    const reason = new Error('enough')
    const signal = AbortSignal.abort(reason)
    expect(await failure(() => databases.archive(databases.name(), { signal }))).to.equal(reason)
  })

  it('refuses slips of the app, warns about odd names, and takes the timestamps of others', async () => {
    const warnings = await warningsOf(async () => {
      const archive = await databases.archive('waku-light-test-slips\r')
      await archive.putMany([stored(1_700_000_000n, 'in seconds')])
      await collect(archive.walk({ contentTopics: ['/app/1/a/proto\r', '/app/1/undefined/proto'] }))
      for (const slip of [
        () => databases.archive('waku-light-test-slips', { timeout: 1 } as never),
        () => archive.prune({ maxCount: 0, contentTopics: [] } as never),
        () => archive.prune({ before: BigInt(Date.now()) }),
        () => collect(archive.walk({ timeStart: BigInt(Date.now()) }))
      ]) {
        await failureOf('ERR_INVALID_ARGUMENT', slip)
      }
      expect(await collect(archive.walk())).to.have.length(1)
    })
    expect(warnings).to.have.length(2)
    expect(warnings.join()).to.match(/different database.*different topic/)
  })

  describe('with another connection to the same database', () => {
    it('reports messages that the other one adds, each once', async () => {
      const name = databases.name()
      const [first, second] = [await databases.archive(name), await databases.archive(name)]
      const [atFirst, atSecond] = [new Reported(first), new Reported(second)]
      const many = history(150)
      const added = await Promise.all([
        first.putMany(many.slice(0, 100)),
        second.putMany(many.slice(50)),
        first.putMany(many)
      ])
      expect(added.flat()).to.have.length(150)
      await Promise.all([atFirst.reaches(150), atSecond.reaches(150)])
      // Messages that were reported twice would arrive before these.
      await first.putMany([stored(1n, 'from first')])
      await second.putMany([stored(2n, 'from second')])
      await Promise.all([atFirst.reaches(152), atSecond.reaches(152)])
      const expected = [...textsOf(many), 'from first', 'from second'].sort()
      expect(atFirst.texts.toSorted()).to.deep.equal(expected)
      expect(atSecond.texts.toSorted()).to.deep.equal(expected)
    })

    it('reports messages that the other one confirms', async () => {
      const name = databases.name()
      const [first, second] = [await databases.archive(name), await databases.archive(name)]
      const many = history(30)
      await first.putMany(many)
      const reported = new Promise<readonly StoredMessage[]>((resolve) => {
        second.onConfirm(resolve)
      })
      await first.putMany([], { confirmed: many.slice(3, 5) })
      expect(await reported).to.deep.equal(
        await second.get(many.slice(3, 5).map((one) => one.messageHash))
      )
      expect(await reported).to.have.nested.property('[0].isConfirmed', true)
    })

    it('finds messages that the other one stored, and does not store them again', async () => {
      const name = databases.name()
      const [first, second] = [await databases.archive(name), await databases.archive(name)]
      const many = history(30)
      await first.putMany(many, { marks: { a: 1 } })
      expect(await second.putMany(many)).to.deep.equal([])
      expect(await second.count()).to.equal(30)
      expect(await second.getMark('a')).to.equal(1)
      await second.prune({ maxCount: 5 })
      expect(await collect(first.walk())).to.deep.equal(many.slice(25))
    })

    it('continues a walk while the other one adds messages', async () => {
      const name = databases.name()
      const [first, second] = [await databases.archive(name), await databases.archive(name)]
      const many = history(300)
      await first.putMany(many.slice(0, 200))
      const walking = first.walk()
      const start = (await walking.next()).value as StoredMessage
      await second.putMany(many)
      const rest = await collect(walking)
      expect([start, ...rest]).to.deep.equal(many)
    })
  })

  describe('schema', () => {
    it('is upgraded from version 1 without losing messages', async () => {
      const name = databases.name()
      const old = history(45)
      ;(await writeOldVersion(databases, name, old, 1)).close()
      const archive = await databases.archive(name)
      expect(await collect(archive.walk())).to.deep.equal(old)
      expect(await collect(archive.walk({ direction: 'backward' }))).to.deep.equal(old.toReversed())
      const many = history(60)
      expect(await archive.putMany(many, { marks: { a: 1 } })).to.deep.equal(many.slice(45))
      expect(await archive.getMark('a')).to.equal(1)
    })

    it('is rejected if a newer version of the package created it', async () => {
      const name = databases.name()
      ;(await databases.connect(name, 99)).close()
      const error = await failureOf('ERR_STORAGE', () => databases.archive(name))
      expect(error.reason).to.equal('newer-schema')
      expect(error.cause).to.have.property('name', 'VersionError')
    })

    it('is upgraded once an old tab has closed the database, and not before', async () => {
      const name = databases.name()
      const old = await databases.connect(name, 1, (database) => {
        database
          .createObjectStore('chunks', { keyPath: 'start' })
          .createIndex('hashes', 'hashes', { unique: true, multiEntry: true })
      })
      const error = await failureOf('ERR_STORAGE', () =>
        databases.archive(name, { timeoutMs: 500 })
      )
      expect(error.reason).to.equal('blocked')
      expect(hasErrorCode(error.cause, 'ERR_TIMEOUT')).to.equal(true)
      old.close()
      // The connection that timed out closes itself as soon as it opens.
      const archive = await databases.archive(name)
      expect(await archive.count()).to.equal(0)
    })
  })

  describe('when the database is lost', () => {
    const lost = async (
      take: (name: string) => Promise<unknown>
    ): Promise<{ error: StorageError; calls: number }> => {
      const name = databases.name()
      const errors: StorageError[] = []
      const archive = await databases.archive(name, { onLost: (error) => errors.push(error) })
      await archive.putMany(history(100))
      const walking = archive.walk()
      await walking.next()
      await take(name)
      const error = await failureOf('ERR_STORAGE', () => archive.putMany(history(1)))
      expect(error.reason).to.equal('lost')
      for (const call of [
        () => collect(walking),
        () => archive.count(),
        () => archive.has([]),
        () => archive.onAdd(() => {}),
        () => archive.prune({ maxCount: 1 })
      ]) {
        expect(await failure(call)).to.equal(error)
      }
      expect(errors).to.deep.equal([error])
      await archive.close()
      await failureOf('ERR_CLOSED', () => archive.count())
      return { error, calls: errors.length }
    }

    it('closes it when another tab deletes it', async () => {
      const { error } = await lost((name) => settled(indexedDB.deleteDatabase(name)))
      expect(error.message).to.contain('deleted')
    })

    it('closes it when another tab upgrades it', async () => {
      const { error } = await lost((name) => databases.connect(name, 99))
      expect(error.message).to.contain('upgraded')
    })

    it('settles all pending puts', async () => {
      const name = databases.name()
      const archive = await databases.archive(name)
      const deleting = settled(indexedDB.deleteDatabase(name))
      const puts = history(50).map((message) => archive.putMany([message]))
      const results = await Promise.allSettled(puts)
      await deleting
      for (const result of results) {
        if (result.status === 'rejected') {
          expect(hasErrorCode(result.reason, 'ERR_STORAGE')).to.equal(true)
        }
      }
      await failureOf('ERR_STORAGE', () => archive.count())
    })
  })
})

describe('a walk of the IndexedDB archive', () => {
  it('keeps its signal if the caller reuses the options', async () => {
    const archive = await create()
    const signal = AbortSignal.abort()
    const walking = callAndWipe(archive.walk.bind(archive), {}, { signal })
    expect(await failure(() => collect(walking).finally(() => archive.close()))).to.equal(
      signal.reason
    )
  })
})
