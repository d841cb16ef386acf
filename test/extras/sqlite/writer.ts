// Writes to a file until it is killed, and prints how many messages are stored.
import { sqliteStorage } from '../../../src/extras/sqlite/index.ts'
import { history } from '../archive/messages.ts'

const { archive } = await sqliteStorage(process.argv[2] ?? '').open({})
for (let count = 10; ; count += 10) {
  await archive.putMany(history(10, BigInt(count)), { marks: { count } })
  process.stdout.write(`${count}\n`)
}
