import { expect } from 'chai'
import { StorageFullError } from 'waku-light/errors'
import { Random } from '../fuzz/random.ts'
import { runs, seed } from '../helpers/property.ts'
import { HOUR, MINUTE, numbered, SECOND, textsOf, World } from './simulated-world.ts'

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

/** Runs a test with two tabs that show twelve messages, on a full disk. */
async function onFullDisk(test: (parts: Awaited<ReturnType<typeof fill>>) => Promise<void>) {
  const world = new World()
  await fill(world).then(test).finally(world.end)
}

async function fill(world: World) {
  const disk = watchDisk(world)
  world.store(numbered('text', 12), HOUR)
  const chats = [await world.open(), await world.open()] as const
  await world.finish(Promise.all(chats.map((chat) => chat.synced())))
  expect(disk.hasReserve).to.equal(true)
  disk.isFull = true
  return { world, disk, chats, ids: chats[0].messages.map(({ id }) => id) }
}

describe('removing messages from a full disk', () => {
  it(`works at any moment and from any tab, and leaves the reserve in place (seed ${seed})`, async () => {
    for (let next = seed; next < seed + runs(100); next++) {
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

  it('goes on if another tab has frozen in the middle of its removal', () =>
    onFullDisk(async ({ world, disk, chats, ids }) => {
      const [, frozen] = world.browser.tabs
      disk.onRelease = () => {
        disk.onRelease = () => {}
        frozen!.freeze(HOUR)
      }
      chats[1].remove(ids[0]!).catch(() => {})
      await world.pass(SECOND)
      Object.assign(disk, { hasReserve: true }) // Something else has used the room.
      const startMs = world.time.nowMs
      await world.finish(chats[0].remove(ids[1]!))
      expect(world.time.nowMs - startMs).to.be.below(MINUTE)
      expect(textsOf(chats[0])).not.to.include('text 1')
    }))

  it('rejects the waiting calls of a channel that is closed, and leaves the turn to others', () =>
    onFullDisk(async ({ world, disk, chats, ids }) => {
      world.browser.archiveMs = 100
      const removals = ids.slice(1).map((id) => chats[1].remove(id).catch(({ code }) => code))
      await world.pass(SECOND)
      await world.finish(chats[1].close())
      expect([...new Set(await world.finish(Promise.all(removals)))]).to.include('ERR_CLOSED')
      expect([undefined, 'ERR_CLOSED']).to.include.members(await Promise.all(removals))
      const startMs = world.time.nowMs
      await world.finish(chats[0].remove(ids[0]!))
      expect(world.time.nowMs - startMs).to.be.below(5 * SECOND)
      expect(disk.isFull && textsOf(chats[0])).not.to.include('text 0')
    }))
})
