import * as Y from 'yjs'

/** Holds edits until the channel has saved them. Unlike a channel, `localStorage` saves at once, even while the page closes. */
export class Backup {
  readonly #prefix: string
  readonly #key: string

  constructor(name: string) {
    this.#prefix = `${name} `
    this.#key = this.#prefix + Math.random() // Each tab has its own entry.
  }

  /** Takes over the edits that other pages have left. They may have been sent, but Yjs ignores an update that it already has. */
  recover(): Uint8Array[] {
    const left = Object.entries<string>(localStorage).filter(([key]) =>
      key.startsWith(this.#prefix)
    )
    const updates = left.map(([, value]) => Uint8Array.from(JSON.parse(value) as number[]))
    for (const [key] of left) localStorage.removeItem(key)
    this.save(updates)
    return updates
  }

  save(updates: Uint8Array[]): void {
    try {
      if (updates.length === 0) localStorage.removeItem(this.#key)
      else localStorage.setItem(this.#key, JSON.stringify([...Y.mergeUpdates(updates)]))
    } catch {} // If the storage is full, the edits are still sent.
  }
}
