// `bot.js N` is the Nth start of a bot. Before it connects, its files must have its key and the messages of all earlier starts.
// It then adds a message of 100 kB. `bot.js 0` tries to open the file as a second process, and prints why it cannot.
import { deepEqual, equal, rejects } from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { mkdirSync, readFileSync } from 'node:fs'
import { sqliteStorage } from 'waku-light/sqlite'

const { SERVICE_NODE, NAME, OTHER_RUNTIME } = process.env
const start = Number(process.argv[2])
const folder = `out/${NAME}`
const storage = sqliteStorage(`${folder}/bot.db`)

if (start === 0) {
  console.log(await storage.open({}).catch(({ reason }) => reason))
  process.exit()
}

const { openChannel, text } = await import('waku-light/channel')
const { loadKeyFile } = await import('waku-light/key-file')
const { createLightNode } = await import('waku-light/node')

mkdirSync(folder, { recursive: true })
const { publicKey } = await loadKeyFile(`${folder}/bot.key`)
const toText = (number) => `${number} ${publicKey}`.padEnd(100_000, '.')
const checked = Promise.withResolvers()
const channel = await openChannel(`/reach/1/${NAME}/plain`, {
  codec: text(),
  storage,
  connect: () => checked.promise.then(() => createLightNode({ serviceNodes: [SERVICE_NODE] }))
})
deepEqual(
  channel.messages.map(({ data }) => data),
  Array.from({ length: start - 1 }, (_, index) => toText(index + 1))
)
checked.resolve()
await channel.send(toText(start))
await channel.flush()

// This target has only the lock of SQLite.
const { DatabaseSync } = await import('node:sqlite')
const busy = new DatabaseSync(`${folder}/busy.db`)
busy.exec('BEGIN EXCLUSIVE')
await rejects(storage.backup(`${folder}/busy.db`), { reason: 'blocked' })
busy.close()
await storage.backup(`${folder}/backup.db`)

if (OTHER_RUNTIME !== undefined) {
  readFileSync(`${folder}/bot.db`) // drops the lock of SQLite, which leaves ours
  equal(execSync(`${OTHER_RUNTIME} bot.js 0`, { encoding: 'utf8' }), 'blocked\n')
}
await channel.close()
