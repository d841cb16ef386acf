import { readFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { expect } from 'chai'
import { type Channel, forgetTopic, listTopics, openChannel, text } from 'waku-light/channel'
import { sqliteStorage } from 'waku-light/sqlite'
import * as records from '../../../src/extras/sqlite/records.ts'
import { collect, failureOf } from '../../helpers/collect.ts'
import { withV8Version } from '../../helpers/v8-version.ts'
import { history } from '../archive/messages.ts'
import { useFiles } from './files.ts'

const TOPIC = '/records/1/lobby/plain'

function openOffline(path: string): Promise<Channel<string>> {
  const connect = () => Promise.reject(new Error('offline'))
  return openChannel(TOPIC, { codec: text(), storage: sqliteStorage(path), connect })
}

/** Changes the records of all tables in a closed file. */
function rewrite(path: string, change: (record: Uint8Array, row: number) => Uint8Array): void {
  const database = new DatabaseSync(path)
  database.function('change', (record, row) => change(record as Uint8Array, Number(row)))
  const tables = database.prepare("SELECT name FROM sqlite_schema WHERE sql LIKE '%value BLOB%'")
  for (const { name } of tables.all()) {
    database.exec(`UPDATE ${String(name)} SET value = change(value, rowid)`)
  }
  database.close()
}

describe("the version of V8's format in an SQLite file", () => {
  const files = useFiles()
  const messages = history(4)
  const marks = { first: /only V8 keeps this/, second: /and this/ }

  async function createFile(): Promise<string> {
    const path = files.at('bot.db')
    const chat = await openOffline(path)
    await chat.send('one')
    await chat.send('two')
    await chat.close()
    await (await files.open(path)).putMany(messages, { marks })
    await files.end()
    return path
  }

  /** Returns a copy of the module that has not asked the runtime for its version yet. */
  const load = (): Promise<typeof records> =>
    import(`../../../src/extras/sqlite/records.ts?${crypto.randomUUID()}`)

  for (const version of [16, 17]) {
    it(`is 15 if the runtime has ${version}`, async () => {
      const { encode } = await load()
      const bytes = withV8Version(version, () => encode(messages))
      expect([...bytes.subarray(0, 2)]).to.deep.equal([0xff, 15])
      expect(records.decode(bytes)).to.deep.equal(messages)
    })
  }

  it('may be 15 in some records and 16 in others, also in a backup', async () => {
    const [original, backup] = [await createFile(), files.at('backup.db')]
    rewrite(original, (record, row) => record.with(1, 15 + (row % 2)))
    await sqliteStorage(original).backup(backup)
    for (const path of [original, backup]) {
      const archive = await files.open(path)
      expect(await collect(archive.walk())).to.deep.equal(messages)
      expect(Object.fromEntries(await archive.getMarks(''))).to.deep.include(marks)
      await files.end()
      const chat = await openOffline(path)
      const unsent = chat.messages.map(({ data }) => data)
      await chat.close()
      expect(unsent).to.deep.equal(['one', 'two'])
    }
  })

  it('is refused if it is unknown, and the file stays as it is', async () => {
    const path = await createFile()
    rewrite(path, (record) => record.with(1, 99))
    const before = readFileSync(path)
    for (const call of [
      () => openOffline(path),
      () => listTopics(sqliteStorage(path)),
      () => forgetTopic(sqliteStorage(path), TOPIC)
    ]) {
      const { reason, message } = await failureOf('ERR_STORAGE', call)
      expect(reason).to.equal('newer-schema')
      expect(message).to.include('version 99')
    }
    expect(readFileSync(path).equals(before)).to.equal(true)
  })

  it('is not blamed for a damaged record', async () => {
    const path = await createFile()
    rewrite(path, () => Uint8Array.of(1, 99))
    const { reason, message } = await failureOf('ERR_STORAGE', () => openOffline(path))
    expect(reason).to.equal('failed')
    expect(message).to.include(path)
  })
})
