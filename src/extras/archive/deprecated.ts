import type { StoredMessage } from '../../base/message/message.ts'
import type { Archive, ArchiveCallOptions } from './archive.ts'

/** @deprecated Use the listener type of {@link Archive.onAdd} instead. */
export type AdditionListener = (messages: readonly StoredMessage[]) => void

/** Methods from an earlier release that this package's archives still provide. */
export interface EarlierArchiveMethods {
  /** @deprecated Use {@link Archive.onAdd}. */
  subscribe(listener: AdditionListener, options?: ArchiveCallOptions): () => void
}

export function addEarlierMethods(archive: Archive): Archive & EarlierArchiveMethods {
  return {
    ...archive,
    subscribe(listener, { signal } = {}) {
      signal?.throwIfAborted()
      const remove = archive.onAdd(listener)
      const end = (): void => {
        remove()
        signal?.removeEventListener('abort', end)
      }
      signal?.addEventListener('abort', end)
      return end
    }
  }
}
