import { wallNow } from '../../base/lib/async/clock.ts'
import { Deadline, until } from '../../base/lib/async/deadline.ts'
import { Listeners } from '../../base/lib/listeners.ts'
import { distinctTimes } from '../../base/lib/time.ts'
import { onConnect } from '../../base/peers/on-connect.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { createPusher, type Pusher } from '../../light-push/pusher.ts'
import type { Spread } from '../../light-push/sending/spread.ts'
import type { ClientReader } from '../../store/store-client.ts'
import { type Locks, requestLock } from '../lib/locks.ts'
import type { DurableOutbox } from '../outbox/durable-outbox.ts'
import { createSettings, type OutboxParts } from '../outbox/options.ts'
import { openOutbox } from '../outbox/outbox.ts'
import type { OutboxStorage } from '../outbox/storage.ts'

/** logos-delivery accepts a post with a wrong timestamp, and drops it without a word. A third copy would fare no better. */
const MAX_ABSENT = 2

interface Clients {
  readonly store: ClientReader
  readonly pusher: Pusher
}

/** Lets an outbox send through whichever light node was given last. Without one, the outbox only saves. */
export class PostSender {
  readonly createWrittenAt: () => bigint = distinctTimes(
    () => this.#clients?.pusher.nodeClock.now() ?? wallNow()
  )
  readonly #changes = new Listeners<void>()
  readonly #onClosed: () => void
  #clients: Clients | undefined

  /** @param onClosed - called when the light node of an open outbox is closed */
  constructor(onClosed: () => void) {
    this.#onClosed = onClosed
  }

  get peers(): ServicePeers | undefined {
    return this.#clients?.store.servicePeers
  }

  /** Switches to the light node of a client, unless that is closed and there is another one. */
  use(store: ClientReader | undefined): void {
    const isWorse = this.peers !== undefined && store?.servicePeers.closing.aborted
    if (store && store.servicePeers !== this.peers && !isWorse) {
      const pusher = createPusher(store.servicePeers, {})
      this.#clients = { store, pusher }
      this.#changes.emit()
    }
  }

  async open(storage: OutboxStorage, locks: Locks | undefined): Promise<DurableOutbox> {
    const clients = (): Clients => this.#clients as Clients // Only a holder of the lock calls them.
    const push: Pusher['push'] = (...args) => clients().pusher.push(...args)
    const spread: Spread = (...args) => clients().pusher.spread(...args)
    const components: OutboxParts = {
      lightPush: { push, spread, isConnected: () => clients().pusher.isConnected() },
      store: { has: (...args) => clients().store.has(...args) },
      storage
    }
    const request: Locks['request'] = (name, { signal }, callback) =>
      this.#whileOpen(
        signal,
        (open) => requestLock(locks, name, { signal: open }, callback),
        () => outbox.retryNow()
      )
    const settings = createSettings(
      { confirm: 'stored', restamp: true, maxMessageBytes: Infinity }, // Posts are checked when they are encoded.
      {
        locks: { request },
        maxAbsent: MAX_ABSENT,
        ...(locks === undefined && { createChannel: undefined })
      }
    )
    const outbox = await openOutbox(components, settings)
    return outbox
  }

  /** Waits for an open light node, and runs a task. Rejects once that node is closed or replaced. */
  async #whileOpen<T>(
    signal: AbortSignal | undefined,
    task: (signal: AbortSignal) => Promise<T>,
    onConnected: () => void
  ): Promise<T> {
    const changing = { onChange: (listener: () => void) => this.#changes.add(listener) }
    await until(changing, () => this.peers !== undefined && !this.peers.closing.aborted, signal)
    const peers = this.peers as ServicePeers
    const work = new Deadline([signal, peers.closing])
    const stops = [this.#changes.add(() => work.abort()), onConnect(peers, onConnected)]
    try {
      return await work.run(() => task(work.signal))
    } finally {
      stops.forEach((stop) => stop())
      if (this.peers?.closing.aborted) {
        this.#onClosed()
      }
    }
  }
}
