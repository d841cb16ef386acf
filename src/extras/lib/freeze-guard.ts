import { abort } from './indexed-db.ts'

/**
 * Keeps a frozen page out of a database. Such a page still handles messages of other tabs, but gets no results from IndexedDB. So each
 * transaction that it has or starts would stay open, and block the writes of all tabs.
 */
export class FreezeGuard {
  readonly #running = new Set<IDBTransaction>()
  /** Defined while the page is frozen. */
  #resumed: PromiseWithResolvers<void> | undefined
  #freezes = 0

  /** Watches the transactions of a connection until {@link FreezeGuard.stop}. */
  watch(database: IDBDatabase): void {
    globalThis.document?.addEventListener('freeze', this.#onFreeze)
    database.transaction = (...args) => {
      const transaction = IDBDatabase.prototype.transaction.apply(database, args)
      this.#running.add(transaction)
      for (const event of ['complete', 'abort']) {
        transaction.addEventListener(event, () => this.#running.delete(transaction))
      }
      return transaction
    }
  }

  stop(): void {
    globalThis.document?.removeEventListener('freeze', this.#onFreeze)
  }

  /** Runs an operation when the page is not frozen, and again if freezing has aborted its transaction. */
  async run<T>(operation: () => Promise<T>): Promise<T> {
    for (;;) {
      if (this.#resumed !== undefined) {
        await this.#resumed.promise
      }
      const freezes = this.#freezes
      try {
        return await operation()
      } catch (error) {
        if (freezes === this.#freezes) {
          throw error
        }
      }
    }
  }

  readonly #onFreeze = (): void => {
    this.#freezes++
    this.#resumed ??= Promise.withResolvers()
    const onResume = (): void => {
      this.#resumed?.resolve()
      this.#resumed = undefined
    }
    document.addEventListener('resume', onResume, { once: true })
    this.#running.forEach(abort)
  }
}
