import { Listeners } from '../../base/lib/listeners.ts'
import type { Archive, ArchivedMessage } from './archive.ts'

type Messages = readonly ArchivedMessage[]

/** The listeners of {@link Archive.onAdd} and {@link Archive.onConfirm}. */
export class ArchiveListeners {
  readonly added = new Listeners<Messages>()
  readonly confirmed = new Listeners<Messages>()

  /** Returns the methods of the archive. They call `assertUsable` first. */
  toMethods(assertUsable: () => void): Pick<Archive, 'onAdd' | 'onConfirm'> {
    const add = (to: Listeners<Messages>, listener: (messages: Messages) => void): (() => void) => {
      assertUsable()
      // Each listener gets copies, which it may change.
      return to.add(
        (messages) => messages.length > 0 && listener(messages.map((one) => ({ ...one })))
      )
    }
    return {
      onAdd: (listener) => add(this.added, listener),
      onConfirm: (listener) => add(this.confirmed, listener)
    }
  }

  clear(): void {
    this.added.clear()
    this.confirmed.clear()
  }
}
