// Opens a file as a second process, writes to it, and prints `opened` or the reason of the error.
// `earlier` uses only the lock of SQLite, as earlier releases do. `stay` runs until it is killed, `leave` ends without closing.
import { DatabaseSync } from 'node:sqlite'
import { sqliteStorage } from '../../../src/extras/sqlite/index.ts'
import { encode } from '../../../src/extras/sqlite/records.ts'

const [path = '', ...flags] = process.argv.slice(2)

async function write(): Promise<{ close(): unknown }> {
  if (flags.includes('earlier')) {
    const database = new DatabaseSync(path)
    database.exec('PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE; COMMIT')
    database.prepare('REPLACE INTO marks VALUES (?, ?)').run('"visitor"', encode(true))
    return database
  }
  const { archive } = await sqliteStorage(path).open({})
  await archive.setMark('visitor', true)
  return archive
}

try {
  const opened = await write()
  if (flags.includes('stay')) setInterval(() => opened, 60_000)
  else if (!flags.includes('leave')) await opened.close()
  console.log('opened')
} catch (error) {
  const { reason, message } = error as Error & { reason?: string }
  console.log(reason ?? message)
}
