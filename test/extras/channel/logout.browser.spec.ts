import { expect } from 'chai'
import { deleteStorage, forgetTopic, listTopics, openChannel, text } from 'waku-light/channel'
import { openedAtOf } from '../../../src/extras/channel/calls/channel.ts'
import { reopenChannel } from '../../../src/extras/channel/calls/reopen.ts'
import { visitStorage } from '../../../src/extras/channel/calls/visit-storage.ts'
import { Database } from '../../../src/extras/lib/database.ts'
import { failureOf } from '../../helpers/collect.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { Databases, settled } from '../archive/databases.ts'
import { history } from '../archive/messages.ts'

const TOPIC = '/logout/1/lobby/plain'

describe('the name of a storage', () => {
  const databases = new Databases()
  const { open, databases: list } = IDBFactory.prototype
  const { request } = LockManager.prototype
  let name: string

  beforeEach(() => {
    name = databases.name()
  })
  afterEach(async () => {
    Object.assign(IDBFactory.prototype, { open, databases: list })
    LockManager.prototype.request = request
    await databases.clear()
  })

  const connect = () => Promise.reject(new Error('offline'))
  const options = () => ({ codec: text(), storage: name, connect })

  const listNames = async (): Promise<unknown[]> =>
    (await list.call(indexedDB)).map((one) => one.name).filter((one) => one?.startsWith(name))

  async function failToCreate(meanwhile = (): void => {}): Promise<void> {
    const upgrade = (): never => {
      meanwhile()
      throw new Error('no')
    }
    await failureOf('ERR_STORAGE', () =>
      new Database(name, { version: 1, upgrade }).use(async () => {})
    )
  }

  it('is not even opened by calls that create nothing', async () => {
    IDBFactory.prototype.open = () => expect.fail('a database was opened')
    expect(await listTopics(name)).to.deep.equal([])
    await forgetTopic(name, TOPIC)
  })

  it('is found in a browser that cannot list its databases', async () => {
    await (await databases.channelArchive(name)).putMany(history(1))
    Object.assign(IDBFactory.prototype, { databases: undefined })
    expect(await listTopics(name)).to.have.length(1)
    await deleteStorage(name)
  })

  it('is gone if a logout comes just before several calls open it', async () => {
    await databases.channelArchive(name)
    IDBFactory.prototype.open = (...args) => {
      IDBFactory.prototype.open = open
      indexedDB.deleteDatabase(name)
      return indexedDB.open(...args)
    }
    expect(await Promise.all([name, name, name].map(listTopics))).to.deep.equal([[], [], []])
    expect(await listNames()).to.deep.equal([])
  })

  it('is deleted without waiting for locks, since the page may be closing', async () => {
    const held = Promise.withResolvers<void>()
    const locking = navigator.locks.request(`waku-light/database/${name}`, () => held.promise)
    const opening = new Database(name, { version: 1, upgrade() {} }).use(async () => {})
    await deleteStorage(name).finally(held.resolve)
    await Promise.allSettled([locking, opening])
    expect(await listNames()).to.deep.equal([])
  })

  it('is gone if a logout comes in the middle of a call', async () => {
    await databases.channelArchive(name)
    await visitStorage(name, async ({ outbox, forgetEntries, forgetMessages }) => {
      await deleteStorage(name)
      expect(await outbox.entries()).to.deep.equal([])
      await forgetEntries(TOPIC)
      await forgetMessages(TOPIC, [])
    })
    expect(await listNames()).to.deep.equal([])
  })

  describe('if a logout comes between the check of a late send and its opening', () => {
    async function failToReopen(afterLogout = (): void => {}): Promise<void> {
      const last = await openChannel(TOPIC, options())
      await openedAtOf(last)
      await last.close()
      let opened = 0
      IDBFactory.prototype.open = (...args) => {
        if (++opened === 2) {
          indexedDB.deleteDatabase(name)
          indexedDB.deleteDatabase(`${name}/outbox`)
          afterLogout()
        }
        return open.apply(indexedDB, args)
      }
      const error = await failureOf('ERR_STORAGE', () => reopenChannel(TOPIC, options(), last))
      expect(error.reason).to.equal('lost')
    }

    it('is gone', async () => {
      await failToReopen()
      expect(await listNames()).to.deep.equal([])
    })

    it('can be used by a login at that moment', async () => {
      let login: Promise<void> | undefined
      await failToReopen(() => {
        login = openChannel(TOPIC, options()).then((channel) => channel.close())
      })
      await login
      expect(await listTopics(name)).to.have.length(1)
      await deleteStorage(name)
    })
  })

  it('is gone if another tab logs out between the opening of the archive and of the outbox', async () => {
    const otherTab = new BroadcastChannel(`waku-light/deleted/${name}`)
    let deleted: Promise<unknown> | undefined
    LockManager.prototype.request = (...args: unknown[]) => {
      if (args[0] === `waku-light/database/${name}/outbox`) {
        LockManager.prototype.request = request
        otherTab.postMessage('') // The notice for the outbox comes too early to be heard.
        deleted = Promise.all(
          [name, `${name}/outbox`].map((one) => settled(indexedDB.deleteDatabase(one)))
        )
      }
      return Reflect.apply(request, navigator.locks, args)
    }
    const error = await failureOf('ERR_STORAGE', () => openChannel(TOPIC, options()))
    await deleted
    otherTab.close()
    expect([error.reason, await listNames()]).to.deep.equal(['lost', []])
  })

  it('can be used by a login that does not wait for the logout', async () => {
    const logout = deleteStorage(name)
    await Promise.resolve() // The deletion starts.
    await (await openChannel(TOPIC, options())).close()
    await logout
    expect(await listNames()).to.have.length(2)
    await deleteStorage(name)
  })

  it('is not reported as deleted to another tab whose login starts just after the logout', async () => {
    const logout = deleteStorage(name)
    const otherTab = new BroadcastChannel(`waku-light/deleted/${name}`)
    const first = new Promise((resolve) => {
      otherTab.onmessage = ({ data }) => resolve(data)
    })
    await logout
    const sender = new BroadcastChannel(otherTab.name)
    sender.postMessage('end')
    const heard = await first
    sender.close()
    otherTab.close()
    expect(heard).to.equal('end')
  })

  it('is gone if a logout follows the first write at once', async () => {
    const database = new Database(name, { version: 1, upgrade: () => {} })
    await Promise.all([database.use(async () => {}), deleteStorage(name)])
    expect(await listNames()).to.deep.equal([])
  })

  it('is gone if a login has given up behind a blocked logout', async () => {
    const blocker = await databases.connect(name, 1)
    const deleted = settled(indexedDB.deleteDatabase(name))
    const aborted = new Promise((resolve) => {
      IDBFactory.prototype.open = (...args) => {
        const request = open.apply(indexedDB, args)
        request.addEventListener('error', resolve)
        return request
      }
    })
    const database = new Database(name, { version: 1, upgrade: () => {}, timeoutMs: 10 })
    await failureOf('ERR_STORAGE', () => database.use(async () => {}))
    blocker.close()
    await Promise.all([deleted, aborted])
    await waitFor('the name is gone', async () => (await listNames()).length === 0)
  })

  it('is gone if its database could not be created', async () => {
    await failToCreate()
    expect(await listNames()).to.deep.equal([])
  })

  for (const step of [0, 1, 2]) {
    it(`stays if a login comes at step ${step} of cleaning up after that`, async () => {
      let login: ReturnType<Databases['archive']> | undefined
      let steps = 0
      const next = (): void => {
        if (steps++ === step) login = databases.archive(name)
      }
      IDBFactory.prototype.databases = async () => {
        const listed = await list.call(indexedDB)
        next()
        await navigator.locks.query() // By now, the login has got its lock if that is free.
        return listed
      }
      await failToCreate(next)
      const archive = await (login ?? databases.archive(name)) // Only WebKit has the last step.
      await archive.putMany(history(1))
      expect(await (await databases.archive(name)).count()).to.equal(1)
    })
  }
})
