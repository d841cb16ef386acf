import { expect } from 'chai'
import type { StorageError } from 'waku-light/errors'
import { collect, failure, failureOf } from '../../helpers/collect.ts'
import { Databases } from './databases.ts'
import { history, stored, textsOf } from './messages.ts'

/** Only the message that does not fit on the disk has this size. */
const LARGE = new Uint8Array(100_000)

describe('createIndexedDbArchive, when the database fails', () => {
  const databases = new Databases()
  let restore: (() => void)[] = []

  afterEach(async () => {
    for (const back of restore) back()
    restore = []
    await databases.clear()
  })

  /** Replaces a method for the rest of the test. */
  function replace<Target, Name extends keyof Target>(
    target: Target,
    name: Name,
    make: (original: Target[Name]) => Target[Name]
  ): void {
    const original = target[name]
    restore.push(() => {
      target[name] = original
    })
    target[name] = make(original)
  }

  /** Simulates a disk that is too full for large messages. Like a real one, it fails when the transaction is committed. */
  function fillDisk(): void {
    replace(
      IDBObjectStore.prototype,
      'add',
      (add) =>
        function (this: IDBObjectStore, value: { contents: { payload: Uint8Array }[] }) {
          const request = add.call(this, value)
          if (value.contents.some(({ payload }) => payload.length === LARGE.length)) {
            const { transaction } = this
            Object.defineProperty(transaction, 'error', {
              value: new DOMException('full', 'QuotaExceededError')
            })
            request.addEventListener('success', () => transaction.abort())
          }
          return request
        }
    )
  }

  it('rejects when the disk is full, stores nothing of that call, and keeps earlier messages', async () => {
    const archive = await databases.archive()
    const many = history(50)
    await archive.putMany(many, { marks: { a: 1 } })
    fillDisk()
    const more = [...history(30, 1_800_000_000n), stored(1n, '', { payload: LARGE })]
    const reported: unknown[] = []
    archive.onAdd((messages) => reported.push(messages))
    const error = await failureOf('ERR_STORAGE_FULL', () =>
      archive.putMany(more, { marks: { a: 2 } })
    )
    expect(error.cause).to.have.property('name', 'QuotaExceededError')
    expect(reported).to.deep.equal([])
    expect(await archive.getMark('a')).to.equal(1)
    expect(await collect(archive.walk())).to.deep.equal(many)
    expect(await archive.putMany(more.slice(0, 30), { marks: { a: 3 } })).to.have.length(30)
  })

  it('stores concurrent puts that fit when another one does not', async () => {
    const archive = await databases.archive()
    fillDisk()
    const [first, large, second] = await Promise.allSettled([
      archive.putMany([stored(1n, 'a'), stored(2n, 'b')]),
      archive.putMany([stored(3n, '', { payload: LARGE })]),
      archive.putMany([stored(2n, 'b'), stored(4n, 'c')])
    ])
    expect(large.status).to.equal('rejected')
    expect(first).to.have.property('value').with.length(2)
    expect(second).to.have.property('value').with.length(1)
    expect(textsOf(await collect(archive.walk()))).to.deep.equal(['a', 'b', 'c'])
  })

  it('opens the database again when the browser has closed it', async () => {
    const connections: IDBDatabase[] = []
    replace(
      IDBFactory.prototype,
      'open',
      (open) =>
        function (this: IDBFactory, ...args: Parameters<IDBFactory['open']>) {
          const request = open.apply(this, args)
          request.addEventListener('success', () => connections.push(request.result))
          return request
        }
    )
    const errors: StorageError[] = []
    const archive = await databases.archive(undefined, { onLost: (error) => errors.push(error) })
    const reported: string[] = []
    archive.onAdd((messages) => reported.push(...textsOf(messages)))
    const many = history(7)
    await archive.putMany(many.slice(0, 5))
    connections[0]?.close()
    connections[0]?.dispatchEvent(new Event('close'))
    expect(await archive.putMany(many)).to.deep.equal(many.slice(5))
    expect(reported).to.deep.equal(textsOf(many))
    connections[1]?.close() // without an event
    expect(await failureOf('ERR_STORAGE', () => archive.count())).to.include({ reason: 'lost' })
    expect(await archive.count()).to.equal(7)
    expect(connections).to.have.length(3)
    expect(errors).to.deep.equal([])
  })

  it('rejects with reason lost when the connection closed without an event', async () => {
    replace(IDBDatabase.prototype, 'transaction', () => () => {
      throw new DOMException('closing', 'InvalidStateError')
    })
    const archive = await databases.archive()
    for (const call of [
      () => archive.putMany(history(1)),
      () => archive.count(),
      () => archive.get([]),
      () => collect(archive.walk())
    ]) {
      const error = await failureOf('ERR_STORAGE', call)
      expect(error.reason).to.equal('lost')
      expect(error.cause).to.have.property('name', 'InvalidStateError')
    }
  })

  it('keeps any other platform error as the cause', async () => {
    const archive = await databases.archive()
    replace(IDBIndex.prototype, 'count', () => () => {
      throw new DOMException('disk', 'UnknownError')
    })
    const error = await failureOf('ERR_STORAGE', () => archive.count())
    expect(error.reason).to.equal('failed')
    expect(error.cause).to.have.property('name', 'UnknownError')
  })

  it('rejects when IndexedDB is missing or not allowed', async () => {
    const forbidden = {
      open: () => {
        throw new DOMException('no', 'SecurityError')
      }
    }
    const own = Object.getOwnPropertyDescriptor(globalThis, 'indexedDB')
    restore.push(() => {
      Reflect.deleteProperty(globalThis, 'indexedDB')
      if (own !== undefined) Object.defineProperty(globalThis, 'indexedDB', own)
    })
    const name = databases.name()
    for (const value of [undefined, forbidden]) {
      Object.defineProperty(globalThis, 'indexedDB', { value, configurable: true })
      const error = await failureOf('ERR_STORAGE', () => databases.archive(name))
      expect(error.reason).to.equal('unavailable')
    }
  })

  it('rejects as soon as the signal is aborted, without waiting for the database', async () => {
    const archive = await databases.archive()
    const controller = new AbortController()
    const reason = new Error('enough')
    const put = archive.putMany(history(500), { signal: controller.signal })
    const waiting = archive.putMany([stored(1n, 'never')], { signal: controller.signal })
    controller.abort(reason)
    expect(await failure(() => put)).to.equal(reason)
    expect(await failure(() => waiting)).to.equal(reason)
    await archive.putMany([stored(2n, 'after')])
    expect(textsOf(await collect(archive.walk()))).to.deep.equal(['after'])
  })
})
