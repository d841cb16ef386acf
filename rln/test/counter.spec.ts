import { expect } from 'chai'
import * as fc from 'fast-check'
import { runs, seed } from '../../test/helpers/property.ts'
import { Counter, type CounterStore, type MessageIdRange } from '../src/counter.ts'
import { KEPT_EPOCHS } from '../src/counter-record.ts'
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

  it('waits by the corrected clock if the correction comes after the first call', async () => {
    await open().quota(toNs(nowMs), 3)
    expect(await nextEpoch(open().take(toNs(1060.5 * EPOCH_MS), 3))).to.equal(1061)
  })

  it('remembers its ids if a backup is restored, or the record is lost while the clock is behind', async () => {
    const [running, backup] = [open(), new Map(records)]
    const takeAt = (epoch: number): Promise<number> => {
      nowMs = epoch * EPOCH_MS
      return running.take(toNs(nowMs), 3)
    }
    expect(await takeAt(1001)).to.equal(0)
    for (const [key, record] of backup) {
      records.set(key, record)
    }
    expect(await takeAt(1001)).to.equal(1)
    records.clear()
    await nextEpoch(takeAt(1000))
    expect(await takeAt(1001)).to.equal(2)
  })

  it('counts epochs of different lengths together, since a proof has only their number', async () => {
    const longer = new Counter(
      memoryStore(records),
      { commitment: 1n, epochSeconds: 61 },
      () => nowMs
    )
    const takeLonger = (epoch: number): Promise<number> => {
      nowMs = epoch * 61_000
      return longer.take(toNs(nowMs), 3)
    }
    await longer.start()
    for (let epoch = 1001; epoch <= 1001 + KEPT_EPOCHS; epoch++) {
      await take(epoch)
    }
    expect([await takeLonger(1000), await takeLonger(1002)]).to.eql([0, 1])
    await expectCode(takeLonger(1001), 'ERR_RLN_NO_QUOTA')
  })

  it('keeps used ids when the limit changes', async () => {
    await take(1001)
    expect(await nextEpoch(open().take(toNs(nowMs), 1))).to.equal(1002)
    expect(await open().take(toNs(nowMs), 600)).to.equal(1)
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

  it('opens a record of version 1', async () => {
    records.set(
      '1',
      '{"version":1,"startedAtMs":{"all":0},"ledgers":{"60":{"used":{"1001":"5"},"forgotten":[7,1000]}}}'
    )
    expect(await nextEpoch(take(900))).to.equal(1001)
    expect(await take(1001)).to.equal(1)
    expect(await nextEpoch(take(1001))).to.equal(1002)
  })

  it('refuses a damaged or newer record, and leaves it as it is', async () => {
    await take(1001)
    const good = records.get('1')!
    for (const record of [
      '',
      'null',
      '{"version":1}',
      good.replace('"version":1', '"version":2'),
      good.replace(/"all":\d+/, '"all":null'),
      good.replace('"1001":"1"', '"1001":null'),
      good.replace('{"1001":"1"}', '"x"')
    ]) {
      records.set('1', record)
      await expectCode(take(1001), 'ERR_RLN_COUNTER')
      expect(records.get('1')).to.equal(record)
    }
  })

  it(`gives out no id twice, across devices, tabs, crashes and clock changes (seed ${seed}) [long]`, async () => {
    const step = fc.record({
      device: fc.nat(1),
      jumpMs: fc.oneof(fc.constant(0), fc.integer({ min: -2 * EPOCH_MS, max: 3 * EPOCH_MS })),
      fault: fc.constantFrom('none', 'none', 'none', 'not saved', 'killed after saving', 'cleared')
    })
    let total = 0
    const property = fc.property(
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
