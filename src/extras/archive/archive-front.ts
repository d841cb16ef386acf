import { Listeners } from '../../base/lib/listeners.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { ClosedError } from '../../errors.ts'
import type { Archive, ArchiveCallOptions, ArchivedMessage, Coverage } from './archive.ts'
import {
  type PutInput,
  type Selection,
  toArchiveKeys,
  toHashes,
  toPutInput,
  toSelection
} from './input.ts'

type Messages = readonly ArchivedMessage[]
type Hashes = readonly Uint8Array<ArrayBuffer>[]
type Call<Argument, Result> = (argument: Argument, options?: ArchiveCallOptions) => Result

/** The data of an archive: in memory, in IndexedDB or in SQLite. It gets checked arguments, and only while the archive is usable. */
export interface Backend extends Pick<Archive, 'count' | 'close'> {
  readonly put: Call<PutInput, Promise<StoredMessage[]>>
  readonly has: Call<Hashes, Promise<boolean[]>>
  readonly get: Call<Hashes, Promise<(ArchivedMessage | undefined)[]>>
  readonly walk: Call<Selection, Iterable<ArchivedMessage> | AsyncIterable<ArchivedMessage>>
  read(table: 'marks' | 'coverage', key: string, options?: ArchiveCallOptions): Promise<unknown>
}

/** What all archives share: their listeners, the checks before each call, and the methods that follow from others. */
export class ArchiveFront {
  /** The listeners of {@link Archive.onAdd}. */
  readonly added = new Listeners<Messages>()
  /** The listeners of {@link Archive.onConfirm}. */
  readonly confirmed = new Listeners<Messages>()
  readonly #lost: AbortSignal | undefined
  #closing: Promise<void> | undefined

  /** @param lost - aborted when the data is gone. Calls then reject with its reason */
  constructor(lost?: AbortSignal) {
    this.#lost = lost
  }

  /** Throws if the archive is closed or lost, or the call aborted. */
  assertUsable({ signal }: ArchiveCallOptions = {}): void {
    if (this.#closing !== undefined) {
      throw new ClosedError('the archive')
    }
    this.#lost?.throwIfAborted()
    signal?.throwIfAborted()
  }

  toArchive(backend: Backend): Omit<Archive, 'prune'> {
    const use = (options: ArchiveCallOptions | undefined): Backend => {
      this.assertUsable(options)
      return backend
    }
    async function* walk(
      selection: Selection,
      { signal }: ArchiveCallOptions = {}
    ): AsyncGenerator<ArchivedMessage> {
      for await (const message of use({ signal }).walk(selection, { signal })) {
        yield message
        use({ signal })
      }
    }
    const putMany: Archive['putMany'] = async (messages, options = {}) =>
      await use(options).put(toPutInput(messages, options), options)
    return {
      putMany,
      has: async (hashes, options) => await use(options).has(toHashes(hashes), options),
      get: async (hashes, options) => await use(options).get(toHashes(hashes), options),
      walk: (criteria, options) => walk(toSelection(criteria), options),
      walkKeys: (criteria, options) => toArchiveKeys(walk(toSelection(criteria), options)),
      count: async (options) => await use(options).count(options),
      getCoverage: async (name, options) =>
        (await use(options).read('coverage', name, options)) as Coverage | undefined,
      getMark: async (key, options) => await use(options).read('marks', key, options),
      async setMark(key, value, options) {
        await putMany([], { ...options, marks: { [key]: value } })
      },
      onAdd: (listener) => this.#listen(this.added, listener),
      onConfirm: (listener) => this.#listen(this.confirmed, listener),
      close: async () => await (this.#closing ??= backend.close())
    }
  }

  clearListeners(): void {
    this.added.clear()
    this.confirmed.clear()
  }

  #listen(to: Listeners<Messages>, listener: (messages: Messages) => void): () => void {
    this.assertUsable()
    // Each listener gets copies, which it may change.
    return to.add(
      (messages) => messages.length > 0 && listener(messages.map((one) => ({ ...one })))
    )
  }
}
