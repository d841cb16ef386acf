import type { PruneLimits } from 'waku-light/archive'
import { later } from '../../../src/base/lib/ranges.ts'
import { compareMessages } from '../../../src/base/message/order.ts'
import type { ChannelArchive } from '../../../src/extras/archive/channel-archive.ts'
import { cutCoverage, toPruneLimits } from '../../../src/extras/archive/input.ts'
import { isKept } from '../../../src/extras/archive/receipts.ts'

/** Removes the oldest messages from an archive of channels through their receipts, as retention does. Returns their number. */
export async function prune(archive: ChannelArchive, limits: PruneLimits): Promise<number> {
  const { before, maxCount } = toPruneLimits(limits)
  const kept = (await archive.receipts()).filter(isKept).sort(compareMessages)
  const old = kept.filter(({ timestamp }, at) => timestamp < before || at < kept.length - maxCount)
  const start = old.map(({ timestamp }) => timestamp + 1n).reduce(later, before)
  let removed = 0
  await archive.updateReceipts(
    old,
    (receipt) => {
      removed += Number(isKept(receipt))
      return { prunedAtMs: Date.now(), ...receipt }
    },
    (coverage) => cutCoverage(coverage, start)
  )
  return removed
}
