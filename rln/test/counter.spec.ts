import { expect } from 'chai'
import fc from 'fast-check'
import { runs, seed } from '../../test/helpers/property.ts'
import { Counter, type CounterStore, KEPT_EPOCHS, type MessageIdRange } from '../src/counter.ts'
import { isRlnError } from '../src/errors.ts'
import { expectCode, memoryStore, toNs } from './helpers/member.ts'

const EPOCH_MS = 60_000

describe('RLN counter', () => {
  let nowMs: number
  let records: Map<string, string>
  const open = (messageIds?: MessageIdRange, store = memoryStore(records)): Counter =>
    new Counter(store, { commitment: 1n, epochSeconds: 60, messageIds }, () => nowMs)
  const take = (epoch: number, messageIds?: MessageIdRange): Promise<number> => {
    nowMs = epoch * EPOCH_MS
    return open(messageIds).take(toNs(nowMs), 3)
  }
  const nextEpoch = async (taking: Promise<number>): Promise<number> =>
    (await expectCode(taking, 'ERR_RLN_NO_QUOTA')).waitUntilMs! / EPOCH_MS

  beforeEach(async () => {
    nowMs = 1000.5 * EPOCH_MS
    records = new Map()
    await open().start()
  })

  it('waits for the next epoch at first, at the limit, and after the storage was cleared', async () => {
    expect(await nextEpoch(take(1000.75))).to.equal(1001)
    expect([await take(1001), await take(1001), await take(1001)]).to.eql([0, 1, 2])
    expect(await nextEpoch(take(1001))).to.equal(1002)
    expect(await take(1002)).to.equal(0)
    records.clear()
    expect(await nextEpoch(take(1002))).to.equal(1003)
  })

  it('waits by the corrected clock if that of the device is behind', async () => {
    expect(await nextEpoch(open().take(toNs(1060.5 * EPOCH_MS), 3))).to.equal(1061)
  })

  it('continues an epoch when the clock returns to it, and refuses forgotten ones', async () => {
    expect([await take(1001), await take(900_000), await take(1001)]).to.eql([0, 0, 1])
    for (let epoch = 1002; epoch <= 1000 + KEPT_EPOCHS; epoch++) {
      await take(epoch)
    }
    expect(await nextEpoch(take(1001))).to.equal(1002)
    expect(await take(1002)).to.equal(1)
  })

  it('keeps to its range, and waits before it uses a new one', async () => {
    const range = { first: 1, last: 1 }
    expect(await nextEpoch(take(1001, range))).to.equal(1002)
    expect(await take(1002, range)).to.equal(1)
    expect(await nextEpoch(take(1002, range))).to.equal(1003)
    expect([await take(1002), await take(1002)]).to.eql([0, 2])
    await expectCode(take(1002, { first: 0, last: 3 }), 'ERR_RLN_ARGUMENT')
  })

  it('refuses a damaged or newer record, and leaves it as it is', async () => {
    const good = records.get('1/60')!
    for (const record of [
      '',
      'null',
      '{"version":1}',
      good.replace('"version":1', '"version":2'),
      good.replace('atMs', 'at')
    ]) {
      records.set('1/60', record)
      await expectCode(take(1001), 'ERR_RLN_COUNTER')
      expect(records.get('1/60')).to.equal(record)
    }
  })

  it(`gives out no id twice, across devices, tabs, crashes and clock changes (seed ${seed})`, async () => {
    const step = fc.record({
      device: fc.nat(1),
      jumpMs: fc.oneof(fc.constant(0), fc.integer({ min: -2 * EPOCH_MS, max: 3 * EPOCH_MS })),
      fault: fc.constantFrom('none', 'none', 'none', 'not saved', 'killed after saving', 'cleared')
    })
    let total = 0
    const property = fc.asyncProperty(
      fc.array(step, { minLength: 40, maxLength: 80 }),
      async (steps) => {
        const disks = [new Map<string, string>(), new Map<string, string>()]
        const given: string[] = []
        nowMs = 1000 * EPOCH_MS
        let latestMs = nowMs
        for (const { device, jumpMs, fault } of steps) {
          const disk = disks[device]!
          nowMs += jumpMs
          latestMs = Math.max(latestMs, nowMs)
          if (fault === 'cleared') {
            disk.clear()
          }
          if (disk.size === 0) {
            nowMs = latestMs // Nothing tells a device without a counter that its clock was set back.
          }
          const store: CounterStore = async (key, change) => {
            const result = await memoryStore(fault === 'not saved' ? new Map(disk) : disk)(
              key,
              change
            )
            return fault.includes('sav') ? Promise.reject(new Error(fault)) : result
          }
          const tab = (): Promise<number> =>
            open({ first: 3 * device, last: 3 * device + 2 }, store).take(toNs(nowMs), 6)
          for (const result of await Promise.allSettled([tab(), tab()])) {
            if (result.status === 'fulfilled') {
              given.push(`${Math.floor(nowMs / EPOCH_MS)}/${result.value}`)
            } else {
              expect(isRlnError(result.reason)).to.equal(true)
            }
          }
        }
        total += given.length
        expect(new Set(given).size).to.equal(given.length)
      }
    )
    await fc.assert(property, { seed, numRuns: runs(300) })
    expect(total).to.be.above(0)
  })
})
