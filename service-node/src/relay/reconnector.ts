import { setTimeout as delay } from 'node:timers/promises'
import { errorMessage } from '../errors.ts'
import type { Logger } from '../logger.ts'

export interface ReconnectorInit {
  readonly logger: Logger
  /** Connects to a peer. `disconnected` resolves when the peer disconnects. */
  connect(address: string, signal: AbortSignal): Promise<{ disconnected: Promise<void> }>
}

const MIN_BACKOFF_MS = 250
const MAX_BACKOFF_MS = 30_000
const STABLE_MS = 10_000

/** Keeps connections to peers. Dials them again after a disconnection, with growing pauses and jitter. */
export class Reconnector {
  readonly #init: ReconnectorInit
  readonly #stop = new AbortController()
  #loops: Promise<void>[] = []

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
    for (let failures = 0; !signal.aborted; ) {
      const startedAtMs = performance.now()
      try {
        const { disconnected } = await this.#init.connect(address, signal)
        this.#init.logger.info({ address }, 'peer connected')
        await Promise.race([disconnected, stopped])
      } catch (error) {
        if (!signal.aborted) {
          this.#init.logger.warn({ address, reason: errorMessage(error) }, 'cannot connect to peer')
        }
      }
      failures = performance.now() - startedAtMs > STABLE_MS ? 0 : failures + 1
      await delay(backoffMs(failures), undefined, { signal }).catch(() => undefined)
    }
  }
}

function backoffMs(failures: number): number {
  const fullMs = Math.min(MAX_BACKOFF_MS, MIN_BACKOFF_MS * 2 ** failures)
  return fullMs * (0.5 + Math.random() / 2)
}
