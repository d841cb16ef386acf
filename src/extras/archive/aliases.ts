import { aliasOf, replayId } from '../../base/message/identity.ts'
import type { ChannelArchive, Receipt } from './channel-archive.ts'

/** This mark says that each receipt can be found by the public id of its message. Releases before archive 6 did not index that. */
export const HAS_ALIASES = 'waku-light/channel/has-aliases'

/** Returns the receipts that have a public id. In the storage of an earlier release, the first miss completes the index. */
export async function findCopies(
  archive: ChannelArchive,
  contentTopic: string,
  id: string
): Promise<Receipt[]> {
  const hasAliases = await archive.getMark(HAS_ALIASES) // First, because another call may set it in between.
  const found = await archive.findReceipts(contentTopic, [id])
  if (found.length > 0 || hasAliases) {
    return found
  }
  const aliases = new Map<string, string>()
  for await (const message of archive.walk()) {
    const alias = aliasOf(message)
    if (alias !== undefined) {
      aliases.set(replayId(message), alias)
    }
  }
  await archive
    .updateReceipts(
      (await archive.receipts()).filter((receipt) => aliases.has(receipt.id)),
      (receipt) => addName(receipt, aliases.get(receipt.id) as string),
      undefined,
      { [HAS_ALIASES]: () => true }
    )
    .catch(() => {}) // The disk may be full. The next miss tries again.
  return await archive.findReceipts(
    contentTopic,
    [...aliases.keys()].filter((key) => aliases.get(key) === id).concat(id)
  )
}

/** Returns a receipt that is also found by a name. */
export function addName(receipt: Receipt, name: string): Receipt {
  return { ...receipt, names: [...new Set(receipt.names).add(name)] }
}
