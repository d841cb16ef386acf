import type { StoredMessage } from '../../base/message/message.ts'
import type { Archive, ArchiveCallOptions } from './archive.ts'

/** @deprecated Use the listener of {@link Archive.onAdd}. */
export type AdditionListener = (messages: readonly StoredMessage[]) => void

/** The archives of this package also have these methods of an earlier release. */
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
