import { ClosedError, hasErrorCode, StorageError, type WakuLightError } from '../errors.ts'
import { assertText } from '../lib/checks.ts'
import { withDeadline, withSignals } from '../lib/deadline.ts'
import {
  type DatabaseInit,
  openDatabase,
  resultOf,
  storeOf,
  toStorageError
} from '../lib/indexed-db.ts'
import { Listeners, report } from '../lib/listeners.ts'
import type { StoredMessage } from '../message/message.ts'
import { compareMessages } from '../message/order.ts'
import type { Archive, ArchiveCallOptions, ArchivedMessage, PutOptions } from './archive.ts'
import { fromChunk } from './chunk.ts'
import {
  addMessages,
  countMessages,
  findKeys,
  pruneMessages,
  type Run,
  readChunks,
  readMessages,
  upgradeSchema,
  walkMessages
} from './chunk-store.ts'
import { GroupCommit } from './group-commit.ts'
import {
  type PutInput,
  type Selection,
  toArchiveKeys,
  toHashes,
  toPruneLimits,
  toPutInput,
  toSelection
} from './input.ts'

const SCHEMA_VERSION = 3

/** Options of {@link createIndexedDbArchive}. */
export interface IndexedDbArchiveOptions {
  /** How long to wait until another tab closes an older version of the database, in milliseconds. @default 10000 */
  readonly timeoutMs?: number | undefined
  /** Aborts the opening. */
  readonly signal?: AbortSignal | undefined
  /** Called once if the database is deleted or upgraded by a newer version of the app. Afterwards every call rejects with this error. */
  readonly onLost?: ((error: StorageError) => void) | undefined
}

/** Default options of {@link createIndexedDbArchive}. */
export const INDEXED_DB_DEFAULTS = { timeoutMs: 10_000 } as const

/**
 * Opens an archive in IndexedDB, in a page or a worker. Any number of tabs can share it.
 *
 * @param name - of the database; use a different one for each network and account
 * @throws {@link StorageError} if the database cannot be opened; `reason` is `unavailable`, `newer-schema`, `blocked` or `failed`
 * @throws {@link TimeoutError} if the database does not open in time
 * @throws the signal's reason
 *
 * @example
 * ```ts
 * const archive = await createIndexedDbArchive('my-chat')
 * const fresh = await archive.putMany(page.messages, { marks: { lobby: page.position } })
 * archive.onAdd((messages) => messages.forEach(show))
 * ```
 */
export async function createIndexedDbArchive(
  name: string,
  options: IndexedDbArchiveOptions = {}
): Promise<Archive> {
  assertText('name', name)
  const ended = new AbortController()
  const connection = new Connection(name, options, (error) => {
    if (!ended.signal.aborted) {
      ended.abort(error)
      report(options.onLost, error)
    }
  })
  await connection.open(options.signal)
  return toArchive(connection, new BroadcastChannel(`waku-light/archive/${name}`), ended)
}

/** Opens the database again when the browser has closed it, as iOS does in the background. */
class Connection {
  readonly #name: string
  readonly #options: IndexedDbArchiveOptions
  readonly #onLost: (error: StorageError) => void
  #opening: Promise<IDBDatabase> | undefined
  #hasOpened = false

  constructor(
    name: string,
    options: IndexedDbArchiveOptions,
    onLost: (error: StorageError) => void
  ) {
    this.#name = name
    this.#options = options
    this.#onLost = onLost
  }

  async open(signal?: AbortSignal): Promise<IDBDatabase> {
    this.#opening ??= this.#connect(signal)
    return await this.#opening
  }

  close(): void {
    this.#opening?.then((database) => database.close()).catch(() => {})
  }

  /** Makes the next call open the database again. */
  forget(): void {
    this.#opening = undefined
  }

  async #connect(signal: AbortSignal | undefined): Promise<IDBDatabase> {
    try {
      const database = await openArchive(this.#name, {
        timeoutMs: this.#options.timeoutMs,
        signal,
        upgrade: (request, oldVersion) => {
          if (this.#hasOpened && oldVersion === 0) {
            // The user has cleared the site data.
            this.#onLost(toLostError(null))
            request.transaction?.abort()
          } else {
            upgradeSchema(request, oldVersion)
          }
        },
        onLost: (newVersion) => {
          this.forget()
          if (newVersion !== undefined) {
            this.#onLost(toLostError(newVersion))
          }
        }
      })
      this.#hasOpened = true
      return database
    } catch (error) {
      this.forget()
      throw error
    }
  }
}

/** Notifies other tabs of a transaction. */
interface Notice {
  /** Keys of new chunks. */
  readonly added: readonly Uint8Array<ArrayBuffer>[]
  /** Hashes of newly confirmed messages. */
  readonly confirmed: readonly Uint8Array<ArrayBuffer>[]
}

async function openArchive(
  name: string,
  {
    timeoutMs = INDEXED_DB_DEFAULTS.timeoutMs,
    signal,
    ...init
  }: Pick<IndexedDbArchiveOptions, 'timeoutMs' | 'signal'> &
    Pick<DatabaseInit, 'upgrade' | 'onLost'>
): Promise<IDBDatabase> {
  let isBlocked = false
  try {
    return await withDeadline('open', { timeoutMs, signal }, timeoutMs, async (ended) => {
      const database = await openDatabase(name, {
        ...init,
        version: SCHEMA_VERSION,
        onBlocked: () => {
          isBlocked = true
        }
      })
      if (ended.aborted) {
        database.close()
      }
      return database
    })
  } catch (error) {
    if (isBlocked && hasErrorCode(error, 'ERR_TIMEOUT')) {
      throw new StorageError('blocked', 'another tab has an older version of the database open', {
        cause: error
      })
    }
    if (signal?.aborted) {
      throw error
    }
    throw toStorageError(error)
  }
}

function toLostError(newVersion: number | null): StorageError {
  const cause = newVersion === null ? 'deleted' : 'upgraded by another version of the app'
  return new StorageError('lost', `the database was ${cause}`)
}

/**
 * Implements the archive over a database.
 *
 * @param channel - sends a {@link Notice} to other tabs
 * @param ended - aborted here when the archive is closed, or by the caller when the database is lost
 */
function toArchive(
  connection: Connection,
  channel: BroadcastChannel,
  ended: AbortController
): Archive {
  const addListeners = new Listeners<readonly ArchivedMessage[]>()
  const confirmListeners = new Listeners<readonly ArchivedMessage[]>()
  const puts = new GroupCommit(commit)
  let closing: Promise<void> | undefined

  const release = (): void => {
    channel.close()
    addListeners.clear()
    confirmListeners.clear()
    connection.close()
  }
  ended.signal.addEventListener('abort', release)
  if (ended.signal.aborted) {
    release()
  }
  channel.onmessage = ({ data }) => {
    // Fails if the database is closed, or if a newer version of this package sent something else.
    handleNotice(data as Notice).catch(() => {})
  }

  function assertUsable({ signal }: ArchiveCallOptions = {}): void {
    if (closing !== undefined) {
      throw new ClosedError('the archive')
    }
    ended.signal.throwIfAborted()
    signal?.throwIfAborted()
  }

  function toError(error: unknown): WakuLightError {
    const converted = toStorageError(error)
    if (hasErrorCode(converted, 'ERR_STORAGE') && converted.reason === 'lost') {
      connection.forget() // Some browsers close the database without an event.
    }
    return converted
  }

  function runner(options?: ArchiveCallOptions): Run {
    return async (operation) => {
      assertUsable(options)
      return await withSignals([options?.signal, ended.signal], async () => {
        try {
          return await operation(await connection.open())
        } catch (error) {
          throw toError(error)
        }
      })
    }
  }

  async function commit(input: Omit<PutInput, 'messages'>): Promise<ReadonlySet<Uint8Array>> {
    const { added, confirmed } = await connection
      .open()
      .then((database) => addMessages(database, input))
      .catch((error: unknown) => {
        throw toError(error)
      })
    if (added.length + confirmed.length > 0 && !ended.signal.aborted) {
      channel.postMessage({
        added: added.map(({ start }) => start),
        confirmed: confirmed.map(({ messageHash }) => messageHash)
      } satisfies Notice)
      notify(addListeners, added.flatMap(fromChunk))
      notify(confirmListeners, confirmed)
    }
    return new Set(added.flatMap(({ hashes }) => hashes))
  }

  async function handleNotice({ added, confirmed }: Notice): Promise<void> {
    const database = await connection.open()
    if (addListeners.size > 0) {
      notify(
        addListeners,
        (await readChunks(storeOf(database, 'chunks'), added)).flatMap(fromChunk)
      )
    }
    if (confirmListeners.size > 0) {
      const messages = await readMessages(database, confirmed)
      notify(
        confirmListeners,
        messages.filter((message) => message !== undefined)
      )
    }
  }

  async function* walk(
    selection: Selection,
    options?: ArchiveCallOptions
  ): AsyncGenerator<ArchivedMessage> {
    for await (const message of walkMessages(runner(options), selection)) {
      yield message
      assertUsable(options)
    }
  }

  async function putMany(
    messages: readonly StoredMessage[],
    options: PutOptions = {}
  ): Promise<StoredMessage[]> {
    assertUsable(options)
    const input = toPutInput(messages, options)
    const { entries, confirmed, marks, coverage } = input
    return entries.length + confirmed.length + marks.length + coverage.length === 0
      ? []
      : await puts.put(input, [options.signal, ended.signal])
  }

  return {
    putMany,
    async has(hashes, options) {
      const wanted = toHashes(hashes)
      const keys = await runner(options)((opened) => findKeys(storeOf(opened, 'chunks'), wanted))
      return keys.map((key) => key !== undefined)
    },
    async get(hashes, options) {
      const wanted = toHashes(hashes)
      return await runner(options)((opened) => readMessages(opened, wanted))
    },
    walk: (criteria, options) => walk(toSelection(criteria), options),
    walkKeys: (criteria, options) => toArchiveKeys(walk(toSelection(criteria), options)),
    count: (options) => runner(options)(countMessages),
    prune: async (limits, options) => await pruneMessages(runner(options), toPruneLimits(limits)),
    getCoverage: (name, options) =>
      runner(options)((opened) => resultOf(storeOf(opened, 'coverage').get(name))),
    getMark: (key, options) =>
      runner(options)((opened) => resultOf(storeOf(opened, 'marks').get(key))),
    async setMark(key, value, options) {
      await putMany([], { ...options, marks: { [key]: value } })
    },
    onAdd(listener) {
      assertUsable()
      return addListeners.add(listener)
    },
    onConfirm(listener) {
      assertUsable()
      return confirmListeners.add(listener)
    },
    async close() {
      closing ??= puts.idle().then(() => ended.abort(new ClosedError('the archive')))
      await closing
    }
  }
}

function notify(
  listeners: Listeners<readonly ArchivedMessage[]>,
  messages: readonly ArchivedMessage[]
): void {
  if (messages.length > 0) {
    listeners.emit(messages.toSorted(compareMessages))
  }
}
