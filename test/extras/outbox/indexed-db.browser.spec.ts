import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import { createOutbox, indexedDbStorage, type Outbox } from 'waku-light/outbox'
import { failureOf } from '../../helpers/collect.ts'
import { scriptLightPush } from '../../helpers/scripted-clients.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { describeStorage, draft } from './storages.ts'
import { type LightPush, text } from './world.ts'

let count = 0
const names: string[] = []

function newName(): string {
  const name = `outbox-test-${Date.now()}-${count++}`
  names.push(name)
  return name
}

function remove(name: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.deleteDatabase(name)
    request.onsuccess = () => resolve()
    request.onerror = () => reject(request.error ?? new Error('not removed'))
  })
}

/** Publishes every message, unless it is offline. */
class Pushes implements LightPush {
  readonly texts: string[] = []
  readonly client = scriptLightPush(this)
  isOffline = false

  readonly push: LightPush['push'] = async (message, options) => {
    if (this.isOffline) {
      throw new ConnectionError('offline')
    }
    await options?.proof?.(
      {
        ...message,
        payload: new Uint8Array(message.payload),
        timestamp: message.timestamp as bigint,
        meta: undefined
      },
      '/waku/2/rs/1/0'
    )
    this.texts.push(new TextDecoder().decode(message.payload))
    return { status: 'published', attempts: [] }
  }
}

function finished(outbox: Outbox, id: string): Promise<void> {
  return new Promise((resolve) => {
    const look = (): void => {
      if (outbox.get(id)?.finishedAtMs !== undefined) {
        end()
        resolve()
      }
    }
    const end = outbox.onChange(look)
    look()
  })
}

function changed(outbox: Outbox, id: string, reason: string): Promise<void> {
  return new Promise((resolve) => {
    const end = outbox.onChange(({ entry }) => {
      if (entry.id === id && entry.reason === reason) {
        end()
        resolve()
      }
    })
  })
}

/** A browser tells the holder of a stolen lock some time later. So this waits until the outbox has asked for its lock again. */
async function stealLock(name: string, until: Promise<void>): Promise<{ thief: Promise<void> }> {
  const lock = `waku-light/outbox/${indexedDbStorage(name).scope}`
  const thief = navigator.locks.request(lock, { steal: true }, () => until)
  await waitFor('the outbox waits for its lock', async () => {
    const { pending = [] } = await navigator.locks.query()
    return pending.some((one) => one.name === lock)
  })
  return { thief }
}

describe('indexedDbStorage in a browser', () => {
  after(async () => {
    await Promise.all(names.splice(0).map(remove))
  })

  describeStorage(() => indexedDbStorage(newName()))

  it('shares entries between all storages with the same name', async () => {
    const name = newName()
    const [one, two] = [indexedDbStorage(name), indexedDbStorage(name)]
    const [first, second] = await Promise.all([
      one.add(draft('x'), text('x')),
      two.add(draft('x'), text('x'))
    ])
    expect(first).to.deep.equal(second)
    expect(await two.entries()).to.deep.equal([first])
    await Promise.all([one.close(), two.close()])
  })

  it('stores nothing if the content of an entry cannot be stored', async () => {
    const storage = indexedDbStorage(newName())
    const content = { ...text('x'), meta: (() => {}) as unknown as Uint8Array }
    await failureOf('ERR_STORAGE', () => storage.add(draft('x'), content))
    expect(await storage.entries()).to.deep.equal([])
    await storage.close()
  })

  it('closes the database when it is deleted, and creates a new one', async () => {
    const name = newName()
    const storage = indexedDbStorage(name)
    await storage.add(draft('x'), text('x'))
    await remove(name)
    expect(await storage.entries()).to.deep.equal([])
    await storage.close()
  })

  it('does not create a deleted database again if the app listens for its loss', async () => {
    const name = newName()
    const losses: string[] = []
    const storage = indexedDbStorage(name, { onLost: (_, loss) => losses.push(loss) })
    await storage.add(draft('x'), text('x'))
    await remove(name)
    await failureOf('ERR_STORAGE', () => storage.add(draft('y'), text('y')))
    expect(losses).to.deep.equal(['deleted'])
    expect((await indexedDB.databases()).map((database) => database.name)).not.to.include(name)
  })

  it('learns what another tab has done before it noticed the loss of its lock', async () => {
    const storage = indexedDbStorage(newName())
    const outbox = await createOutbox({
      lightPush: scriptLightPush({ push: () => new Promise(() => {}) }),
      storage
    })
    const entry = await outbox.enqueue(text('x'))
    await waitFor('the outbox has its lock', async () => {
      const { held = [] } = await navigator.locks.query()
      return held.some(({ name }) => name?.endsWith(storage.scope))
    })
    await storage.put({ ...entry, revision: 9, state: 'stored', finishedAtMs: 1 }, true)
    // The thief answers as a working tab does, so the outbox doesn't take the lock back.
    const tabs = new BroadcastChannel(`waku-light/outbox/${storage.scope}/ping`)
    tabs.onmessage = () => tabs.postMessage('pong')
    await navigator.locks.request(`waku-light/outbox/${storage.scope}`, { steal: true }, () =>
      waitFor('the entry is stored', () => outbox.get(entry.id)?.state === 'stored')
    )
    tabs.close()
    await outbox.close()
  })

  it('sends the entries of version 1, while a tab of that version holds its lock', async () => {
    const name = newName()
    const request = indexedDB.open(name, 1)
    request.onupgradeneeded = () => {
      const entries = request.result.createObjectStore('entries', {
        keyPath: 'seq',
        autoIncrement: true
      })
      entries.createIndex('id', 'id', { unique: true })
      entries.add({ ...draft('old'), enqueuedAtMs: Date.now() })
      request.result.createObjectStore('messages').put(text('old'), 'old')
      request.result.onversionchange = () => request.result.close()
    }
    const lightPush = new Pushes()
    await navigator.locks.request(`waku-light/outbox/indexed-db/${name}`, async () => {
      const outbox = await createOutbox({
        lightPush: lightPush.client,
        storage: indexedDbStorage(name)
      })
      await outbox.enqueue(text('new'), { key: 'a' })
      await waitFor('both messages', () => lightPush.texts.length === 2)
      await outbox.close()
    })
    expect(lightPush.texts).to.deep.equal(['old', 'new'])
  })

  it('rejects with reason unavailable where IndexedDB is not allowed, as in a sandboxed iframe', async () => {
    const { open } = IDBFactory.prototype
    IDBFactory.prototype.open = () => {
      throw new DOMException('access is denied in this context', 'SecurityError')
    }
    try {
      const storage = indexedDbStorage(newName())
      const error = await failureOf('ERR_STORAGE', () =>
        createOutbox({ lightPush: new Pushes().client, storage })
      )
      expect(error.reason).to.equal('unavailable')
    } finally {
      IDBFactory.prototype.open = open
    }
  })

  it('rejects with reason newer-schema if a newer version of the package created it', async () => {
    const name = newName()
    await new Promise<void>((resolve, reject) => {
      const request = indexedDB.open(name, 99)
      request.onsuccess = () => {
        request.result.close()
        resolve()
      }
      request.onerror = () => reject(request.error ?? new Error('not opened'))
    })
    const storage = indexedDbStorage(name)
    expect(await failureOf('ERR_STORAGE', () => storage.entries())).to.include({
      reason: 'newer-schema'
    })
    await failureOf('ERR_STORAGE', () => createOutbox({ lightPush: new Pushes().client, storage }))
  })
})

describe('createOutbox in a browser', () => {
  after(async () => {
    await Promise.all(names.splice(0).map(remove))
  })

  it('sends from one of two tabs, and from the other one when the first closes', async () => {
    const name = newName()
    const lightPush = [new Pushes(), new Pushes()] as const
    const one = await createOutbox({
      lightPush: lightPush[0].client,
      storage: indexedDbStorage(name)
    })
    const two = await createOutbox({
      lightPush: lightPush[1].client,
      storage: indexedDbStorage(name)
    })
    const a = await two.enqueue(text('a'))
    await Promise.all([finished(one, a.id), finished(two, a.id)])
    expect(lightPush[0].texts).to.deep.equal(['a'])
    await one.close()
    const b = await two.enqueue(text('b'))
    await finished(two, b.id)
    expect(lightPush[1].texts).to.deep.equal(['b'])
    await two.close()
    const { held = [] } = await navigator.locks.query()
    expect(held.filter((lock) => lock.name?.includes(name))).to.deep.equal([])
  })

  it('works when it is created, closed and created again at once, as in the strict mode of React', async () => {
    const name = newName()
    const lightPush = new Pushes()
    const mount = (): Promise<Outbox> =>
      createOutbox({ lightPush: lightPush.client, storage: indexedDbStorage(name) })
    const first = mount()
    const unmounted = first.then((outbox) => outbox.close())
    const outbox = await mount()
    const { id } = await outbox.enqueue(text('a'))
    await finished(outbox, id)
    await unmounted
    expect(lightPush.texts).to.deep.equal(['a'])
    await outbox.close()
  })

  it('continues with the entries of a previous outbox, immediately when the browser goes online', async () => {
    const name = newName()
    const lightPush = new Pushes()
    lightPush.isOffline = true
    const options = { platform: { minBackoffMs: 3_600_000, maxBackoffMs: 3_600_000 } }
    const before = await createOutbox(
      { lightPush: lightPush.client, storage: indexedDbStorage(name) },
      options
    )
    const entry = await before.enqueue(text('a'), { id: 'mine' })
    await before.close()
    const outbox = await createOutbox(
      { lightPush: lightPush.client, storage: indexedDbStorage(name) },
      options
    )
    expect(outbox.list().map(({ id, seq }) => [id, seq])).to.deep.equal([['mine', entry.seq]])
    await changed(outbox, 'mine', 'not-sent')
    lightPush.isOffline = false
    dispatchEvent(new Event('online'))
    await finished(outbox, 'mine')
    expect(lightPush.texts).to.deep.equal(['a'])
    await outbox.close()
    dispatchEvent(new Event('online'))
  })

  it('stops when its lock is stolen, and requests it again', async () => {
    const name = newName()
    const lightPush = new Pushes()
    const options = { platform: { minBackoffMs: 1 } }
    const outbox = await createOutbox(
      { lightPush: lightPush.client, storage: indexedDbStorage(name) },
      options
    )
    await finished(outbox, (await outbox.enqueue(text('a'))).id)
    const { promise, resolve } = Promise.withResolvers<void>()
    const { thief } = await stealLock(name, promise)
    const { id } = await outbox.enqueue(text('b'))
    expect(lightPush.texts).to.deep.equal(['a'])
    resolve()
    await thief
    await finished(outbox, id)
    expect(lightPush.texts).to.deep.equal(['a', 'b'])
    await outbox.close()
  })

  it('sends a message once if its lock is stolen between saving an attempt and making it', async () => {
    const name = newName()
    const lightPush = new Pushes()
    const storage = indexedDbStorage(name)
    const { promise, resolve } = Promise.withResolvers<void>()
    let stolen: Promise<unknown> | undefined
    const put: typeof storage.put = async (...args) => {
      const result = await storage.put(...args)
      stolen ??= stealLock(name, promise).then(() => resolve())
      await stolen
      return result
    }
    const outbox = await createOutbox({ lightPush: lightPush.client, storage: { ...storage, put } })
    const { id } = await outbox.enqueue(text('a'))
    await finished(outbox, id)
    expect([lightPush.texts, outbox.get(id)?.attempts]).to.deep.equal([['a'], 2])
    await outbox.close()
  })
})
