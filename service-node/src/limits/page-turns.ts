import type { Stream } from '@libp2p/interface'

/** Room for one page of the store. */
export interface Turn {
  /** Replaces the reserved size with the real one. */
  resize(bytes: number): void
  /** Call it once, when the page has been read or dropped. */
  end(): void
}

interface Share {
  bytes: number
  /** Whether the last page was large. Then only one is built at a time, because building one takes several times its size. */
  isHeavy: boolean
  /** The number of pages that are being built. */
  building: number
  /** Oldest first. */
  readonly waiting: Set<() => void>
}

/** One address may have this many of the largest pages on their way. */
const PAGES_PER_ADDRESS = 8

const LARGE_PAGE_BYTES = 512 * 1024

/**
 * Lets the store queries of an address wait while it has many pages that it has not read. A query of a few bytes asks for megabytes, so
 * one address could otherwise fill `maxUnreadBytes`, and push out the pages of all others.
 */
export class PageTurns {
  readonly #maxPageBytes: number
  readonly #byNetwork = new Map<string, Share>()

  constructor(maxPageBytes: number) {
    this.#maxPageBytes = maxPageBytes
  }

  /**
   * Waits until an address has room for the largest page, and reserves it.
   *
   * @throws the abort reason of the signal, or an error if the stream closes meanwhile
   */
  take(network: string, stream: Stream, signal: AbortSignal): Promise<Turn> {
    const share = this.#byNetwork.get(network) ?? {
      bytes: 0,
      isHeavy: false,
      building: 0,
      waiting: new Set()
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
        resolve(this.#reserve(network, share))
      }
      const giveUp = (): void => {
        leave()
        reject(signal.reason ?? new Error('the stream was closed'))
      }
      share.waiting.add(start)
      stream.addEventListener('close', giveUp)
      signal.addEventListener('abort', giveUp)
      if (stream.status !== 'open' || signal.aborted) {
        giveUp()
      }
      this.#admit(network, share)
    })
  }

  #reserve(network: string, share: Share): Turn {
    let heldBytes = this.#maxPageBytes
    let isBuilt = false
    share.bytes += heldBytes
    share.building++
    const resize = (bytes: number): void => {
      if (!isBuilt) {
        isBuilt = true
        share.building--
        share.isHeavy = bytes > LARGE_PAGE_BYTES
      }
      share.bytes += bytes - heldBytes
      heldBytes = bytes
      // In a later turn of the event loop, so that other clients are served between the pages of this address.
      setImmediate(() => this.#admit(network, share))
    }
    return { resize: (bytes) => resize(Math.max(1, bytes)), end: () => resize(0) }
  }

  #admit(network: string, share: Share): void {
    for (const start of share.waiting) {
      const isFull = share.bytes > (PAGES_PER_ADDRESS - 1) * this.#maxPageBytes
      if (isFull || (share.isHeavy && share.building > 0)) {
        return
      }
      start()
    }
    if (share.bytes === 0 && this.#byNetwork.get(network) === share) {
      this.#byNetwork.delete(network)
    }
  }
}
