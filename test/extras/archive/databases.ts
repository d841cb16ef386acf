import {
  type Archive,
  createIndexedDbArchive,
  type IndexedDbArchiveOptions
} from 'waku-light/archive'
import type {
  ChannelArchive,
  ChannelArchiveInit
} from '../../../src/extras/archive/channel-archive.ts'
import { openChannelArchive } from '../../../src/extras/archive/indexed-db-channel-archive.ts'

/** Creates databases with unique names for a test, and deletes them all in {@link Databases.clear}. */
export class Databases {
  readonly #names = new Set<string>()
  readonly #archives: Pick<Archive, 'close'>[] = []
  readonly #connections: IDBDatabase[] = []

  /** Returns a new database name. */
  name(): string {
    const name = `waku-light-test-${crypto.randomUUID()}`
    this.#names.add(name)
    return name
  }

  /** Opens an archive, in a new database unless a name is given. */
  async archive(name = this.name(), options?: IndexedDbArchiveOptions): Promise<Archive> {
    const archive = await createIndexedDbArchive(name, options)
    this.#archives.push(archive)
    return archive
  }

  /** The same for the archive of channels. */
  async channelArchive(name = this.name(), init: ChannelArchiveInit = {}): Promise<ChannelArchive> {
    const archive = await openChannelArchive(name, init)
    this.#archives.push(archive)
    return archive
  }

  /** Opens a plain connection that does not close itself when another one wants to upgrade the database. */
  async connect(
    name: string,
    version: number,
    upgrade: (database: IDBDatabase) => void = () => {}
  ): Promise<IDBDatabase> {
    const request = indexedDB.open(name, version)
    request.onupgradeneeded = () => upgrade(request.result)
    const database = await settled(request)
    this.#connections.push(database)
    return database
  }

  async clear(): Promise<void> {
    for (const connection of this.#connections) {
      connection.close()
    }
    await Promise.all(this.#archives.map((archive) => archive.close()))
    await Promise.all([...this.#names].map((name) => settled(indexedDB.deleteDatabase(name))))
  }
}

/** Waits for the result of a request. */
export async function settled<T>(request: IDBRequest<T>): Promise<T> {
  return await new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(new Error('no answer', { cause: request.error }))
  })
}
