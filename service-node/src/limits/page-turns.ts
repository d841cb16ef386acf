import type { Stream } from '@libp2p/interface'
import { setImmediate } from '../next-turn.ts'

/** Room for one page of the store. */
export interface Turn {
  /** Replaces the reserved size with the real one. */
  resize(bytes: number): void
  /** Call it once, when the page has been read or dropped. */
  end(): void
}

/** A connection: the same object for all its queries. */
interface Asker {
  readonly network: string
}

interface Share {
  bytes: number
  /** Whether the last page was large. Then only one is built at a time, because building one takes several times its size. */
  isHeavy: boolean
  /** The number of pages that are being built. */
  building: number
  /** The number of pages of each connection that has some. */
  readonly pages: Map<Asker, number>
  /** Oldest first. */
  readonly waiting: Map<() => void, Asker>
}

/** An address may have this many of the largest pages on their way, for each hundred connections that it may have. */
const PAGES_PER_ADDRESS = 8

/** Only for connections without a page, so that a slow client does not block the others behind its router. */
const SPARE_PAGES = 4

const LARGE_PAGE_BYTES = 512 * 1024

/**
 * Lets the store queries of an address wait while it has many pages that it has not read. A query of a few bytes asks for megabytes, so
 * one address could otherwise fill `maxUnreadBytes`, and push out the pages of all others.
 */
export class PageTurns {
  readonly #maxPageBytes: number
  readonly #maxPages: number
  readonly #byNetwork = new Map<string, Share>()

  constructor(maxPageBytes: number, maxConnectionsPerAddress: number) {
    this.#maxPageBytes = maxPageBytes
    this.#maxPages = PAGES_PER_ADDRESS * Math.max(1, maxConnectionsPerAddress / 100)
  }

  /**
   * Waits until an address has room for the largest page, and reserves it.
   *
   * @throws the abort reason of the signal, or an error if the stream closes meanwhile
   */
  take(asker: Asker, stream: Stream, signal: AbortSignal): Promise<Turn> {
    const { network } = asker
    const share = this.#byNetwork.get(network) ?? {
      bytes: 0,
      isHeavy: false,
      building: 0,
      pages: new Map(),
      waiting: new Map()
    }
    this.#byNetwork.set(network, share)
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        share.waiting.delete(start)
        stream.removeEventListener('close', giveUp)
        signal.removeEventListener('abort', giveUp)
      }
      const start = (): void => {
        leave()
        resolve(this.#reserve(asker, share))
      }
      const giveUp = (): void => {
        leave()
        reject(signal.reason ?? new Error('the stream was closed'))
      }
      share.waiting.set(start, asker)
      stream.addEventListener('close', giveUp)
      signal.addEventListener('abort', giveUp)
      if (stream.status !== 'open' || signal.aborted) {
        giveUp()
      }
      this.#admit(network, share)
    })
  }

  #reserve(asker: Asker, share: Share): Turn {
    let heldBytes = this.#maxPageBytes
    let isBuilt = false
    share.bytes += heldBytes
    share.building++
    share.pages.set(asker, (share.pages.get(asker) ?? 0) + 1)
    const resize = (bytes: number): void => {
      if (!isBuilt) {
        isBuilt = true
        share.building--
        share.isHeavy = bytes > LARGE_PAGE_BYTES
      }
      share.bytes += bytes - heldBytes
      heldBytes = bytes
      // In a later turn of the event loop, so that other clients are served between the pages of this address.
      setImmediate(() => this.#admit(asker.network, share))
    }
    const end = (): void => {
      const pages = (share.pages.get(asker) ?? 0) - 1
      if (pages > 0) {
        share.pages.set(asker, pages)
      } else {
        share.pages.delete(asker)
      }
      resize(0)
    }
    return { resize: (bytes) => resize(Math.max(1, bytes)), end }
  }

  #admit(network: string, share: Share): void {
    const hasRoom = (pages: number): boolean => share.bytes <= (pages - 1) * this.#maxPageBytes
    for (const [start, asker] of share.waiting) {
      if (!hasRoom(this.#maxPages + SPARE_PAGES) || (share.isHeavy && share.building > 0)) {
        return
      }
      if (hasRoom(this.#maxPages) || !share.pages.has(asker)) {
        start()
      }
    }
    if (share.bytes === 0 && this.#byNetwork.get(network) === share) {
      this.#byNetwork.delete(network)
    }
  }
}
