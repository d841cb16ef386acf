import { groupBy } from '../../../base/lib/group-by.ts'
import type { Receipt } from '../../archive/channel-archive.ts'
import { isKept } from '../../archive/receipts.ts'
import { isOnTopic } from '../topics.ts'
import { type ChannelMessage, fromCopy } from '../view/channel-message.ts'
import { toCopy } from '../view/decoder.ts'
import { haveSameSigner } from '../view/signers.ts'
import { namesWholeSigner, toName, toShortName } from './names.ts'
import type { Parts } from './parts.ts'

/** A quote only needs the last edit, but that may be deleted or undecodable. */
const MAX_EDITS = 10

/** Gives a message from outside the list the newest edits of its author, which may be older than the list too. */
export async function addEdits<T>(
  { context: { stores, topic }, view }: Parts<T>,
  message: ChannelMessage<T>,
  ids: readonly string[]
): Promise<ChannelMessage<T>> {
  if (message.isDeleted) {
    return message
  }
  const { archive, secret } = stores
  const find = (name: typeof toName): Promise<Receipt[]> =>
    archive.findReceipts(
      topic.contentTopic,
      ids.map((id) => name('edit', id, message))
    )
  const [whole, short] = await Promise.all([find(toName), find(toShortName)])
  // On a full disk, edits may still have only their short names.
  const receipts = [...whole, ...short.filter((one) => !namesWholeSigner(one))]
  // Anybody can send an old edit again, so each counts with its earliest copy.
  const edits = groupBy(
    receipts
      .filter((one) => isKept(one) && !one.erased && isOnTopic(topic, one))
      .sort((a, b) => Number(a.timestamp - b.timestamp)),
    ({ id }) => id
  )
  const related = [...(message.related ?? [])]
  for (const [replayId, copies] of [...edits].slice(-MAX_EDITS)) {
    const hashes = view.list.get(replayId) ? [] : copies.slice(0, 1).map((one) => one.messageHash)
    for (const stored of (await archive.get(hashes)).filter((one) => one !== undefined)) {
      const copy = toCopy(stored, secret)
      const content = await view.decode(stored, copy)
      if (content !== undefined && !content.isDeleted && haveSameSigner(content, message)) {
        related.push(fromCopy(copy, content))
      }
    }
  }
  return { ...message, related: related.sort((a, b) => a.sentAt.getTime() - b.sentAt.getTime()) }
}
