// Runs in a page: writes all IndexedDB databases as JSON, and creates them from it. Uses nothing of the library.

/** Returns the schema and the records of every database, without reading the object stores that are named in `skipped`. */
export async function dumpDatabases(skipped: readonly string[] = []): Promise<string> {
  const dump = []
  for (const { name = '', version } of await indexedDB.databases()) {
    const database = await resultOf(indexedDB.open(name))
    const stores = []
    for (const storeName of database.objectStoreNames) {
      if (skipped.includes(storeName)) continue
      const store = database.transaction(storeName).objectStore(storeName)
      const indexes = [...store.indexNames].map((name) => {
        const { keyPath, unique, multiEntry } = store.index(name)
        return { name, keyPath, unique, multiEntry }
      })
      const [keys, values] = await Promise.all([store.getAllKeys(), store.getAll()].map(resultOf))
      const { keyPath, autoIncrement } = store
      stores.push({ name: storeName, keyPath, autoIncrement, indexes, keys, values })
    }
    database.close()
    dump.push({ name, version, stores })
  }
  return JSON.stringify(dump, toTagged)
}

/** Creates the databases of a dump. */
export async function restoreDatabases(json: string): Promise<void> {
  for (const { name, version, stores } of JSON.parse(json, fromTagged)) {
    const request = indexedDB.open(name, version)
    request.onupgradeneeded = () => {
      for (const { name, indexes, keys, values, ...options } of stores) {
        const store = request.result.createObjectStore(name, options)
        for (const index of indexes) store.createIndex(index.name, index.keyPath, index)
        for (const [at, value] of values.entries()) {
          store.put(value, options.keyPath === null ? keys[at] : undefined)
        }
      }
    }
    const database = await resultOf(request)
    database.close()
  }
}

function toTagged(_: string, value: unknown): unknown {
  if (typeof value === 'bigint') return { $type: 'bigint', data: String(value) }
  const $type = Object.prototype.toString.call(value).slice(8, -1)
  if (/^(Map|Set)$/.test($type)) throw new Error(`cannot dump a ${$type}`)
  const bytes = ArrayBuffer.isView(value)
    ? value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength)
    : value
  return bytes instanceof ArrayBuffer
    ? { $type, data: btoa(String.fromCharCode(...new Uint8Array(bytes))) }
    : value
}

function fromTagged(_: string, value: { $type?: string; data: string } | null): unknown {
  if (value?.$type === undefined) return value
  if (value.$type === 'bigint') return BigInt(value.data)
  const { buffer } = Uint8Array.from(atob(value.data), (character) => character.charCodeAt(0))
  return value.$type === 'ArrayBuffer' ? buffer : new (Reflect.get(globalThis, value.$type))(buffer)
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error!)
  })
}
