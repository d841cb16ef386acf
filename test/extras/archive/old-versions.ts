import type { StoredMessage } from 'waku-light/store'
import type { Databases } from './databases.ts'

/** Creates a database with the schema of an earlier version, whose chunks mix topics. Returns its connection. */
export async function writeOldVersion(
  databases: Databases,
  name: string,
  messages: readonly StoredMessage[],
  version: number
): Promise<IDBDatabase> {
  const database = await databases.connect(name, version, (fresh) => {
    const chunks = fresh.createObjectStore('chunks', { keyPath: 'start' })
    chunks.createIndex('hashes', 'hashes', { unique: true, multiEntry: true })
    if (version >= 2) {
      chunks.createIndex('end', 'end', { unique: true })
      fresh.createObjectStore('marks').put('kept', 'old')
    }
    if (version >= 3) {
      fresh.createObjectStore('coverage').put({ since: 1n, compared: [], settled: [] }, 'old')
    }
  })
  const transaction = database.transaction('chunks', 'readwrite')
  const done = new Promise((resolve, reject) => {
    transaction.oncomplete = resolve
    transaction.onabort = () => reject(new Error('not stored', { cause: transaction.error }))
  })
  for (let index = 0; index < messages.length; index += 20) {
    const part = messages.slice(index, index + 20)
    transaction.objectStore('chunks').add({
      start: key(part[0] as StoredMessage),
      end: key(part.at(-1) as StoredMessage).map((byte) => byte ^ 0xff),
      hashes: part.map(({ messageHash }) => messageHash),
      contents: part.map(({ messageHash: _, ...content }) => content)
    })
  }
  await done
  return database
}

function key({ timestamp = 0n, messageHash }: StoredMessage): Uint8Array {
  const bytes = new Uint8Array(40)
  new DataView(bytes.buffer).setBigUint64(0, timestamp + 2n ** 63n)
  bytes.set(messageHash, 8)
  return bytes
}
