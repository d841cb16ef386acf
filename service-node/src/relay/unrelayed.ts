import {
  type ArchivedMessage,
  estimateDiskBytes,
  isArchivable
} from '../archive/archived-message.ts'
import type { Clock } from '../clock.ts'
import { compact } from '../limits/chunks.ts'

/** A peer gets all of them at once, so this stays well below what its stream holds. */
const MAX_BYTES = 4 * 1024 * 1024

/**
 * Archived messages that no relay peer has got. Clients find them in the archive and stop pushing, so readers at other nodes would miss
 * them. That is common after a restart, when waiting clients are back before the peers.
 */
export class Unrelayed {
  readonly #now: Clock
  readonly #rows = new Map<string, ArchivedMessage>()
  #bytes = 0

  constructor(now: Clock) {
    this.#now = now
  }

  /** Keeps a message if there is room. */
  add(key: string, row: ArchivedMessage): void {
    const bytes = this.#bytes + estimateDiskBytes(row)
    if (bytes <= MAX_BYTES && !this.#rows.has(key)) {
      this.#rows.set(key, { ...row, encoded: compact(row.encoded) })
      this.#bytes = bytes
    }
  }

  /** Tries the messages in their order, until one of a pubsub topic fails. Drops those that other nodes would no longer archive. */
  async retry(relay: (row: ArchivedMessage) => Promise<boolean>): Promise<void> {
    const blocked = new Set<string>()
    for (const [key, row] of this.#rows) {
      const isOver =
        !isArchivable(row, this.#now()) || (!blocked.has(row.pubsubTopic) && (await relay(row)))
      if (!isOver) {
        blocked.add(row.pubsubTopic)
      } else if (this.#rows.delete(key)) {
        this.#bytes -= estimateDiskBytes(row)
      }
    }
  }
}
