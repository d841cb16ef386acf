import { Databases } from './databases.ts'
import { mixedHistory } from './messages.ts'
import { writeOldVersion } from './old-versions.ts'

export { collect } from '../../helpers/collect.ts'
export { history, TOPICS } from './messages.ts'
export { Databases }

/** Starts to migrate a database of version 3 that is named like the method, and stops in the debugger at its 50th chunk. */
export async function migrateUntilPaused(method: 'add' | 'put', count: number): Promise<void> {
  const databases = new Databases()
  const old = await writeOldVersion(databases, method, mixedHistory(count), 3)
  old.close()
  const write = IDBObjectStore.prototype[method]
  let writes = 0
  IDBObjectStore.prototype[method] = function (...args) {
    if (this.name === 'chunks' && ++writes === 50) {
      // biome-ignore lint/suspicious/noDebugger: the test kills the tab here
      debugger
    }
    return write.apply(this, args)
  }
  databases.channelArchive(method).catch(reportError)
}
