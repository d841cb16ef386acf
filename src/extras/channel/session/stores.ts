import { monotonicNow } from '../../../base/lib/async/clock.ts'
import { delay } from '../../../base/lib/async/deadline.ts'
import { isSame, randomBytes } from '../../../base/lib/bytes.ts'
import { isBytes } from '../../../base/lib/checks.ts'
import { Listeners } from '../../../base/lib/listeners.ts'
import type { StoredMessage } from '../../../base/message/message.ts'
import { hasErrorCode, StorageError } from '../../../errors.ts'
import { HAS_ALIASES } from '../../archive/aliases.ts'
import type { ChannelArchive, ChannelArchiveInit } from '../../archive/channel-archive.ts'
import { openChannelArchive } from '../../archive/indexed-db-channel-archive.ts'
import { createMemoryChannelArchive } from '../../archive/memory-channel-archive.ts'
import { keepLock, type TabLocks } from '../../lib/locks.ts'
import { createIndexedDbStorage } from '../../outbox/indexed-db-storage.ts'
import { memoryStorage, type OutboxStorage } from '../../outbox/storage.ts'
import type { Limits } from './limits.ts'
import { Reserve } from './reserve.ts'

const SECRET = 'waku-light/channel/secret'
const SECRET_BYTES = 32
const PROBE = 'waku-light/channel/probe'
/** A full disk may still take a few bytes. */
const PROBE_BYTES = 65_536
const RETRY_MS = 2_000

/**
 * A storage backend that channels can use instead of IndexedDB, such as the one returned by
 * `sqliteStorage`.
 */
export interface ChannelStorage {
  /**
   * The name that identifies the storage. Storages with the same name are treated as one, so the
   * channels that use them share their data.
   */
  readonly name: string
  /** Opens the storage. Called by `openChannel`. */
  open(
    init: ChannelArchiveInit
  ): Promise<{ readonly archive: ChannelArchive; readonly outbox: OutboxStorage }>
  /**
   * Runs a task on the data, whether channels have it open or not. Results in undefined if there is no data yet.
   *
   * @internal
   */
  visit?<T>(task: (contents: StorageContents) => Promise<T>): Promise<T | undefined>
}

/** What `listTopics`, `forgetTopic` and `deleteConsumer` work on. */
export interface StorageContents {
  readonly archive: ChannelArchive
  readonly outbox: Pick<OutboxStorage, 'entries'>
  /** Deletes the outbox entries of a content topic, with their content and their keys. */
  forgetEntries(contentTopic: string): Promise<void>
  /** Deletes the messages, receipts and coverage of a content topic, and some marks, in one transaction. */
  forgetMessages(contentTopic: string, marks: readonly string[]): Promise<void>
}

/** Opens a storage: IndexedDB for a name, and memory if there is none. */
export async function openStorage(
  storage: string | ChannelStorage | undefined,
  init: ChannelArchiveInit,
  mustExist?: boolean,
  ended?: AbortSignal
): ReturnType<ChannelStorage['open']> {
  if (typeof storage === 'string') {
    return {
      archive: await openChannelArchive(storage, init, mustExist),
      outbox: createIndexedDbStorage(`${storage}/outbox`, init, ended)
    }
  }
  return (
    (await storage?.open(init)) ?? {
      archive: createMemoryChannelArchive(),
      outbox: memoryStorage()
    }
  )
}

export interface StoresInit {
  readonly storage?: string | ChannelStorage | undefined
  /** Identifies the storage. */
  readonly name: string
  readonly locks: TabLocks | undefined
  readonly openStorage: typeof openStorage
  /** Fails with the reason `lost` instead of creating a storage in IndexedDB. */
  readonly mustExist?: boolean
  readonly limits: Limits
}

/** The archive and the outbox storage of this tab. Notices when they fail, work again, or were emptied by the browser. */
export class Stores {
  readonly archive: ChannelArchive
  readonly outbox: OutboxStorage
  /** Called when {@link Stores.error} or {@link Stores.cleared} has changed. */
  readonly changes = new Listeners<void>()
  /** Marks the messages of this browser. A new one also shows that the storage was emptied. */
  secret: Uint8Array = new Uint8Array()
  /** Set from a failed call until the storage can be written again. */
  error: Error | undefined
  /** How long {@link Stores.check} has taken lately. */
  checkMs = 0
  /** A lack of room for it is no {@link Stores.error}. */
  readonly reserve: Reserve
  readonly #init: StoresInit
  readonly #ended: AbortSignal
  #cleared = new AbortController()
  #unsaved: readonly StoredMessage[] = []
  #measuredAtMs = 0

  constructor(
    opened: Awaited<ReturnType<typeof openStorage>>,
    init: StoresInit,
    ended: AbortSignal
  ) {
    this.archive = watch(opened.archive, this.report)
    this.outbox = watch(opened.outbox, this.report)
    this.reserve = new Reserve(opened.archive, init.locks, init.name)
    this.#init = init
    this.#ended = ended
  }

  /** Aborted when the data that is stored now turns out to be gone. */
  get cleared(): AbortSignal {
    return this.#cleared.signal
  }

  /** Notes an error if it is one of the storage, and starts to recover. */
  readonly report = (error: unknown): void => {
    if (this.error === undefined && hasErrorCode(error, 'ERR_STORAGE', 'ERR_STORAGE_FULL')) {
      this.error = error
      this.changes.emit()
      this.#recover().catch(() => {}) // The session has ended.
    }
  }

  /** Saves messages as soon as the storage works again. */
  saveLater(messages: readonly StoredMessage[]): void {
    if (messages.length > 0) {
      this.#unsaved = [...this.#unsaved, ...messages].slice(-this.#init.limits.maxUnsaved)
    }
  }

  /** Drops the unsaved messages of a topic, and waits for the writes so far. */
  async discard(topic: string): Promise<void> {
    this.#unsaved = this.#unsaved.filter(({ contentTopic }) => contentTopic !== topic)
    await this.archive.setMark(PROBE, undefined)
  }

  /** Reads the secret, which shows that the storage works. Creates it under a lock, because two tabs may start at the same time. */
  async check(): Promise<void> {
    const { name, locks } = this.#init
    const startMs = monotonicNow()
    const load = async (): Promise<Uint8Array | undefined> => {
      const saved = await this.archive.getMark(SECRET)
      return isBytes(saved) ? saved : undefined
    }
    const secret =
      (await load()) ??
      (await keepLock(locks, `${SECRET}/${name}`, this.#ended, async () => {
        const created = (await load()) ?? randomBytes(SECRET_BYTES)
        await this.archive.putMany([], { marks: { [SECRET]: created, [HAS_ALIASES]: true } })
        return created
      }))
    // Calls that wait behind a long write end together. The oldest one shows how long that was.
    if (startMs >= this.#measuredAtMs) {
      this.#measuredAtMs = monotonicNow()
      this.checkMs = this.#measuredAtMs - startMs
    }
    if (!isSame(secret, this.secret)) {
      const cleared = this.#cleared
      this.secret = secret
      this.#cleared = new AbortController()
      cleared.abort(new StorageError('lost', 'the browser cleared the database'))
      this.changes.emit()
    }
  }

  async #recover(): Promise<void> {
    while (this.error !== undefined) {
      await delay(RETRY_MS, this.#ended)
      try {
        await this.check()
        await this.outbox.entry(PROBE)
        const saving = await this.reserve.inTurn(async () => {
          const saving = this.#unsaved
          await this.archive.putMany(saving, { marks: { [PROBE]: randomBytes(PROBE_BYTES) } })
          await this.archive.setMark(PROBE, undefined)
          return saving
        }, this.#ended)
        if (saving === this.#unsaved) {
          this.#unsaved = []
          this.error = undefined
          this.reserve.fill(this.#ended)
        }
      } catch {
        // It still fails.
      }
    }
    this.changes.emit()
  }
}

/**
 * Opens the storage of a session.
 *
 * @param ending - aborted here if a script deletes the storage, or a newer version of the app upgrades it
 */
export async function openStores(init: StoresInit, ending: AbortController): Promise<Stores> {
  const clearings = new Listeners<Error>()
  const opened = await init.openStorage(
    init.storage,
    {
      onLost: (error, loss) => (loss === 'cleared' ? clearings.emit(error) : ending.abort(error))
    },
    init.mustExist,
    ending.signal
  )
  const stores = new Stores(opened, init, ending.signal)
  clearings.add((error) => {
    stores.report(error)
    stores.check().catch(() => {}) // Recovery tries again.
  })
  return stores
}

/** Reports the rejections of all methods of an object, whoever calls them. */
function watch<T extends object>(target: T, onError: (error: unknown) => void): T {
  return new Proxy(target, {
    get(_, name) {
      const member: unknown = Reflect.get(target, name)
      return typeof member !== 'function'
        ? member
        : (...args: unknown[]): unknown => {
            const result: unknown = member.apply(target, args)
            Promise.resolve(result).catch(onError)
            return result
          }
    }
  })
}
