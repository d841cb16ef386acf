import { toHex } from '../../base/lib/bytes.ts'
import { replayId } from '../../base/message/identity.ts'
import type { ArchivedMessage } from './archive.ts'
import type { ChannelArchive, Receipt } from './channel-archive.ts'
import { isKept } from './receipts.ts'

/** How many receipts are read on each side of one that had to be looked up. */
const NEIGHBOURS = 50

/** Finds the receipts of the messages of one walk. Neighbours in time have mostly arrived together, so it needs few requests. */
export class ReceiptFinder {
  readonly #archive: ChannelArchive
  readonly #byHash = new Map<string, Receipt>()

  constructor(archive: ChannelArchive) {
    this.#archive = archive
  }

  /** Returns undefined if the message has been removed meanwhile. */
  async find(message: ArchivedMessage): Promise<Receipt | undefined> {
    const archive = this.#archive
    const { contentTopic } = message
    const hash = toHex(message.messageHash)
    if (!this.#byHash.has(hash)) {
      this.#remember(await archive.findReceipts(contentTopic, [replayId(message)]))
      const found = this.#byHash.get(hash)
      if (found !== undefined) {
        const afterSeq = Math.max(0, found.seq - NEIGHBOURS - 1)
        this.#remember(await archive.receipts({ contentTopic, afterSeq, limit: 2 * NEIGHBOURS }))
      }
    }
    return this.#byHash.get(hash)
  }

  #remember(receipts: readonly Receipt[]): void {
    for (const receipt of receipts.filter(isKept)) {
      this.#byHash.set(toHex(receipt.messageHash), receipt)
    }
  }
}
