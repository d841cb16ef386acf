import type { MessageDecoder } from '../../base/decoding/message-decoder.ts'
import { toHex } from '../../base/lib/bytes.ts'
import { definedOnly } from '../../base/lib/checks.ts'
import type { DecodedMessage, Skipped } from '../../base/message/decoded-message.ts'
import type { MessagePage, RejectedEntry } from './page.ts'
import type { TrackedWalk } from './skips.ts'

/** A {@link RejectedEntry} on a decoded page, which has its hash as a hex string. */
export type PlainRejectedEntry = Omit<RejectedEntry, 'messageHash'> & {
  readonly messageHash?: string | undefined
}

/**
 * A page that {@link StoreClient.queryPages} yields if you pass a codec. `undecodable` and `error`
 * describe the messages that were skipped on this page. If your data is JSON, so is the page, which
 * therefore lacks the extra fields of the `sources` strategy.
 */
export interface DecodedQueryPage<T = unknown>
  extends Skipped,
    Pick<MessagePage, 'position' | 'completeness' | 'missingPeerIds' | 'peerId' | 'protocol'> {
  /** The decoded messages, oldest first. The list can be empty although more pages follow. */
  readonly messages: readonly DecodedMessage<T>[]
  /** The entries that the store node sent but the client rejected, each with a reason. */
  readonly rejected: readonly PlainRejectedEntry[]
}

/** Decodes each page as it is pulled. */
export async function* decodePages(
  { pages, mark }: TrackedWalk,
  decoder: MessageDecoder
): AsyncGenerator<DecodedQueryPage> {
  for await (const page of pages) {
    const { position, completeness, missingPeerIds, peerId, protocol } = page
    yield {
      ...(await decoder.decodeAll(page.messages)),
      rejected: page.rejected.map(toPlainRejected),
      ...definedOnly({ position: mark(position), completeness, missingPeerIds, peerId, protocol })
    }
  }
}

export function toPlainRejected(entry: RejectedEntry): PlainRejectedEntry {
  return definedOnly({ ...entry, messageHash: entry.messageHash && toHex(entry.messageHash) })
}
