import { setTimeout as delay } from 'node:timers/promises'
import { findPeerId } from '../access/access.ts'
import type { Clock } from '../clock.ts'
import { errorMessage } from '../errors.ts'
import type { Logger } from '../logger.ts'

export interface ReconnectorInit {
  readonly logger: Logger
  readonly now: Clock
  /** Connects to a peer. `disconnected` resolves when the peer disconnects or goes silent. */
  connect(address: string, signal: AbortSignal): Promise<{ disconnected: Promise<void> }>
}

const MIN_BACKOFF_MS = 250
const MAX_BACKOFF_MS = 30_000
/** Until a dial has told the peer id of an address, a restricted node takes that peer for a stranger. */
const MAX_BACKOFF_WITHOUT_ID_MS = 5_000
const STABLE_MS = 10_000

/** Each address is in the log at most once in this time while it cannot be dialed, in nanoseconds. */
const LOG_INTERVAL = 60_000_000_000n

/** An address is this node's own once it has led here so often in a row. A name that several nodes share soon leads to another. */
const MAX_SELF_DIALS = 8

/** Keeps connections to peers. Dials them again after a disconnection, with growing pauses and jitter. */
export class Reconnector {
  readonly #init: ReconnectorInit
  readonly #stop = new AbortController()
  #loops: Promise<void>[] = []
  #ownAddresses = 0
  /** The addresses whose last dial has failed. */
  readonly failing = new Set<string>()

  constructor(init: ReconnectorInit) {
    this.#init = init
  }

  /** Connects to a peer, and reconnects until `close()` is called. */
  add(address: string): void {
    this.#loops.push(this.#loop(address))
  }

  /** Stops dialing and waits for running dials. */
  async close(): Promise<void> {
    this.#stop.abort()
    await Promise.all(this.#loops)
    this.#loops = []
  }

  async #loop(address: string): Promise<void> {
    const { signal } = this.#stop
    const stopped = new Promise<void>((resolve) =>
      signal.addEventListener('abort', () => resolve(), { once: true })
    )
    const { logger, now } = this.#init
    let warnedAt: bigint | undefined
    const maxMs = findPeerId(address) === undefined ? MAX_BACKOFF_WITHOUT_ID_MS : MAX_BACKOFF_MS
    for (let failures = 0, selfDials = 0; !signal.aborted && selfDials < MAX_SELF_DIALS;) {
      const startedAtMs = performance.now()
      try {
        const { disconnected } = await this.#init.connect(address, signal)
        selfDials = 0
        this.failing.delete(address)
        logger.info({ address }, 'peer connected')
        await Promise.race([disconnected, stopped])
      } catch (error) {
        const reason = errorMessage(error)
        const isDue = warnedAt === undefined || now() < warnedAt || now() - warnedAt >= LOG_INTERVAL
        if (reason === 'Can not dial self') {
          selfDials++ // All nodes may be given the same list, also without peer ids.
          this.failing.delete(address)
        } else {
          this.failing.add(address)
          if (isDue && !signal.aborted) {
            warnedAt = now()
            logger.warn({ address, reason }, 'cannot connect to peer')
          }
        }
      }
      failures = performance.now() - startedAtMs > STABLE_MS ? 0 : failures + 1
      await delay(backoffMs(failures, maxMs), undefined, { signal }).catch(() => undefined)
    }
    if (!signal.aborted && ++this.#ownAddresses === this.#loops.length) {
      const text =
        'every --peer address points to this node or to a node with the same peer id. If an address belongs to another machine, give that machine its own --key-file'
      logger.warn({}, text)
    }
  }
}

function backoffMs(failures: number, maxMs: number): number {
  const fullMs = Math.min(maxMs, MIN_BACKOFF_MS * 2 ** failures)
  return fullMs * (0.5 + Math.random() / 2)
}
