import { expect } from 'chai'
import { StorageFullError } from 'waku-light/errors'
import { LIMITS } from '../../../src/extras/channel/session/limits.ts'
import { openStorage, openStores } from '../../../src/extras/channel/session/stores.ts'
import { Random } from '../../fuzz/random.ts'
import { collect } from '../../helpers/collect.ts'
import { runs, seed } from '../../helpers/property.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { stored } from '../archive/messages.ts'
import { about, DELETED, deletion, signed, signerOf } from './related-texts.ts'
import { prepare, storedTexts } from './related-world.ts'
import { HOUR, MINUTE, numbered, type Options, SECOND, textsOf, World } from './simulated-world.ts'

const RESERVE = 'waku-light/channel/reserve'

/** A disk whose only free room is that of the reserve, once `isFull` is set. */
function watchDisk({ browser: { archive } }: World) {
  const disk = { isFull: false, hasReserve: false, onRelease: () => {} }
  const { putMany, setMark, updateReceipts } = archive
  const refuseIfFull =
    <Args extends unknown[], T>(write: (...args: Args) => Promise<T>) =>
    (...args: Args) =>
      disk.isFull && disk.hasReserve ? Promise.reject(new StorageFullError()) : write(...args)
  Object.assign(archive, {
    reserveBytes: 16_384,
    setMark: refuseIfFull(setMark),
    updateReceipts: refuseIfFull(updateReceipts),
    putMany(...args: Parameters<typeof putMany>) {
      const marks = args[1]?.marks ?? {}
      if (!(RESERVE in marks)) return refuseIfFull(putMany)(...args)
      disk.hasReserve = marks[RESERVE] !== undefined
      if (!disk.hasReserve) disk.onRelease()
      return putMany(...args)
    }
  })
  return disk
}

type Parts = Awaited<ReturnType<typeof fill>>

/** Runs a test with two tabs that show twelve messages, on a full disk. */
async function onFullDisk(test: (parts: Parts) => Promise<void>, options?: Options) {
  const world = new World()
  await fill(world, options).then(test).finally(world.end)
}

async function fill(world: World, options?: Options) {
  const disk = watchDisk(world)
  world.store(numbered('text', 12), HOUR)
  const chats = [await world.open(options), await world.open(options)] as const
  await world.finish(Promise.all(chats.map((chat) => chat.synced())))
  expect(disk.hasReserve).to.equal(true)
  disk.isFull = true
  return { world, disk, chats, ids: chats[0].messages.map(({ id }) => id) }
}

/** Freezes the second tab while it has the turn, and lets something else use up the room. */
async function freezeSecondTab({ world, disk, chats, ids }: Parts): Promise<void> {
  const [, second] = world.browser.tabs
  disk.onRelease = () => {
    disk.onRelease = () => {}
    second!.freeze(HOUR)
  }
  chats[1].remove(ids[0]!).catch(() => {})
  await world.pass(SECOND)
  disk.hasReserve = true
}

describe('removing messages from a full disk', () => {
  it(`works at any moment and from any tab, and leaves the reserve in place (seed ${seed}) [long]`, async () => {
    for (let next = seed; next < seed + runs(50); next++) {
      await onFullDisk(async ({ world, disk, chats, ids }) => {
        const random = new Random(next)
        world.browser.archiveMs = 1 + Math.floor(random.next() * 100)
        const removals = []
        for (const id of ids) {
          removals.push(chats[random.next() < 0.5 ? 0 : 1].remove(id).catch(String))
          await world.pass(Math.floor(random.next() * 5 * world.browser.archiveMs))
        }
        const failures = (await world.finish(Promise.all(removals))).filter(Boolean)
        await world.pass(5 * SECOND)
        expect([failures, ...chats.map(textsOf), disk.hasReserve], `FC_SEED=${next}`).to.deep.equal(
          [[], [], [], true]
        )
      })
    }
  })

  it('waits for a browser that is slow to count the freed room, but not for ever', () =>
    onFullDisk(async ({ world, disk, chats: [chat], ids }) => {
      let freedAtMs = world.time.nowMs + SECOND
      disk.onRelease = () => (disk.hasReserve = world.time.nowMs < freedAtMs)
      await world.finish(chat.remove(ids[0]!))
      expect([textsOf(chat).length, disk.hasReserve]).to.deep.equal([11, true])
      freedAtMs = Infinity
      const error = await world.finish(chat.remove(ids[1]!).catch((one) => one))
      expect(error).to.include({ code: 'ERR_STORAGE_FULL' })
    }))

  it('does not take the room of the reserve for a sign that the disk has room again', () =>
    onFullDisk(async ({ world, chats: [chat], ids }) => {
      await world.finish(chat.remove(ids[0]!))
      const errors = new Set([chat.status.error?.name])
      chat.onChange(() => errors.add(chat.status.error?.name))
      world.browser.archiveMs = 500
      for (const id of ids.slice(1)) {
        await world.finish(chat.remove(id))
      }
      expect([...errors]).to.deep.equal(['StorageFullError'])
    }))

  it('waits only once for a tab that has frozen in the middle of its removal [slow]', () =>
    onFullDisk(async (parts) => {
      const { world, chats, ids } = parts
      await freezeSecondTab(parts)
      const startMs = world.time.nowMs
      await world.finish(Promise.all(ids.slice(1).map((id) => chats[0].remove(id))))
      expect(world.time.nowMs - startMs).to.be.below(20 * SECOND)
      expect(textsOf(chats[0])).to.deep.equal(['text 0'])
    }))

  it('rejects the waiting calls at once when the channel is closed, and keeps no lock', () =>
    onFullDisk(async (parts) => {
      const { world, chats, ids } = parts
      const [first] = world.browser.tabs
      await freezeSecondTab(parts)
      const codes: unknown[] = []
      for (const id of ids.slice(1, 4)) {
        chats[0].remove(id).catch(({ code }) => codes.push(code))
      }
      await world.pass(SECOND)
      const closing = chats[0].close()
      await world.pass(SECOND)
      expect(codes).to.deep.equal(Array(3).fill('ERR_CLOSED'))
      await world.finish(closing)
      expect(world.browser.locks.isUsedBy(first!)).to.equal(false)
    }))

  it('is not disturbed by a tab that starts, and finds the reserve missing', () =>
    onFullDisk(async ({ world, disk, chats, ids }) => {
      const [first] = world.browser.tabs
      disk.onRelease = () => first!.freeze(SECOND)
      const removing = chats[0].remove(ids[0]!)
      await world.pass(100)
      expect(disk.hasReserve).to.equal(false)
      await world.open()
      await world.finish(removing)
      expect(disk.hasReserve).to.equal(true)
    }))
})

describe('removing messages from a full disk while their author deletes some', () => {
  /** Ben has signed every message. */
  const decode: typeof signed.decode = async (message) => ({
    ...(await signed.decode(message)),
    signer: signerOf('ben-x')
  })
  const obeying = { codec: { ...signed, decode }, about, deletion }

  for (const closes of [false, true]) {
    it(`ends every call${closes ? ', also if a channel closes meanwhile' : ''} (seed ${seed}) [long]`, async () => {
      for (let next = seed; next < seed + runs(30); next++) {
        await onFullDisk(async ({ world, disk, chats, ids }) => {
          const random = new Random(next)
          const draw = (count: number) => Math.floor(random.next() * count)
          const [first] = world.browser.tabs
          const closesAt = closes ? draw(6) : -1
          const calls: Promise<unknown>[] = []
          world.browser.archiveMs = 1 + draw(100)
          for (const [index, id] of ids.slice(0, 6).entries()) {
            // A deletion arrives while a removal has the reserve. Some of the deleted messages are removed later.
            const message = prepare(world, `ben-gone deletes ${ids[index + 3]}`)
            disk.onRelease = () => {
              disk.onRelease = () => {}
              world.network.publish(message)
            }
            calls.push(...chats.map((chat) => chat.remove(id).catch(({ code }) => code)))
            if (index === closesAt) {
              await world.pass(draw(20 * world.browser.archiveMs))
              calls.push(chats[0].close())
            }
            await world.finish(Promise.race(calls.slice(-2)).then(() => disk.onRelease()))
          }
          const codes = (await world.finish(Promise.all(calls))).filter(Boolean)
          expect(
            codes.filter((code) => !closes || code !== 'ERR_CLOSED'),
            `FC_SEED=${next}`
          ).to.eql([])
          disk.isFull = false
          await world.pass(MINUTE)
          await world.finish(chats[1].send('sent'))
          await world.publish('later')
          await world.pass(10 * SECOND)
          for (const chat of chats.slice(Number(closes))) {
            expect(textsOf(chat), `FC_SEED=${next}`).to.have.members([
              DELETED,
              DELETED,
              DELETED,
              'text 9',
              'text 10',
              'text 11',
              'sent',
              'later'
            ])
          }
          expect((await storedTexts(world)).filter((word) => word === 'text')).to.have.length(3)
          expect([disk.hasReserve, world.browser.locks.isUsedBy(first!)]).to.eql([true, !closes])
        }, obeying)
      }
    })
  }

  it('removes an unread message that has yet to be erased', () =>
    onFullDisk(async ({ world, disk, chats: [chat], ids }) => {
      const { archive } = world.browser
      const { setMark } = archive
      // The deletion is saved, but erasing fails even in the room of the reserve.
      disk.isFull = false
      archive.setMark = () => Promise.reject(new StorageFullError())
      await world.publish(`ben-gone deletes ${ids[0]}`)
      expect(await world.failure(chat.remove(ids[0]!))).to.include({ code: 'ERR_STORAGE_FULL' })
      // The room of the reserve is enough for one check.
      disk.onRelease = () => {
        const refuse = archive.setMark
        archive.setMark = (...args) => ((archive.setMark = refuse), setMark(...args))
      }
      await world.finish(chat.remove(ids[0]!))
      expect(chat.messages).to.have.length(11)
    }, obeying))

  it('keeps the reserve free while a removal waits for a codec', async () => {
    const slow: typeof decode = (message) =>
      message.payload.length === 1 ? new Promise(() => {}) : decode(message)
    await onFullDisk(
      async ({ world, disk, chats: [chat], ids }) => {
        await world.publish('x')
        const removing = chat.remove(ids[0]!).catch(({ code }) => code)
        await world.pass(10 * SECOND)
        expect(disk.hasReserve).to.equal(true)
        await world.finish(chat.close())
        expect(await world.finish(removing)).to.equal('ERR_CLOSED')
      },
      { ...obeying, codec: { ...signed, decode: slow } }
    )
  })
})

describe('a storage that has room again', () => {
  it('does not save the messages that were discarded while it waited for its turn', async () => {
    const ending = new AbortController()
    const init = { name: 'memory', locks: undefined, openStorage, limits: LIMITS }
    const stores = await openStores(init, ending)
    const deleted = Promise.withResolvers<void>()
    const deleting = stores.reserve.inTurn(() => deleted.promise, ending.signal)
    const waits = Promise.withResolvers<void>()
    const inTurn = stores.reserve.inTurn.bind(stores.reserve)
    stores.reserve.inTurn = (...args) => (waits.resolve(), inTurn(...args))
    const [kept, forgotten] = ['/app/1/kept/text', '/app/1/forgotten/text']
    stores.saveLater([kept, forgotten].map((contentTopic) => stored(1n, 'a', { contentTopic })))
    stores.report(new StorageFullError())
    await waits.promise
    await stores.discard(forgotten)
    deleted.resolve()
    await deleting
    await waitFor('the recovery', () => stores.error === undefined)
    const saved = await collect(stores.archive.walk())
    expect(saved.map(({ contentTopic }) => contentTopic)).to.deep.equal([kept])
  })
})
