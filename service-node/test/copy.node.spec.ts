import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  copyFileSync,
  existsSync,
  linkSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect } from 'chai'
import { Client } from 'pg'
import { decodeWakuMessage } from 'waku-light/wire'
import {
  createDatabase,
  findPgBouncer,
  findPostgres,
  type Postgres,
  startPgBouncer,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import type { Archive } from '../src/archive/archive.ts'
import { type ArchivedMessage, toArchivedMessage } from '../src/archive/archived-message.ts'
import { copyMessages } from '../src/archive/copy-messages.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { runCopy } from '../src/cli/copy.ts'
import { runCli } from './helpers/cli.ts'
import { failureOf } from './helpers/failure.ts'
import { encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'
import { makeRows, readTimestamps } from './helpers/rows.ts'

const resources = new Resources()
const newFile = () => join(resources.directory(), 'a b?#%.sqlite')
const copy = (from: string, to: string) => runCopy(['--database', from, '--to', to], () => {})
const copied = (added: number, had = 0) => `copied ${added} messages; the target already had ${had}`

async function open(database: string, rows: readonly ArchivedMessage[] = []): Promise<Archive> {
  const retention = { maxAgeMs: Infinity, maxCount: Infinity }
  const archive = await openArchive({ database, retention, now: () => NOW })
  resources.add(() => archive.close())
  await archive.insertAll(rows)
  return archive
}

async function fill(database: string, rows: readonly ArchivedMessage[]): Promise<string> {
  await (await open(database, rows)).close()
  return database
}

/** The files of a directory, with their content. */
const filesBeside = (file: string) =>
  readdirSync(dirname(file)).map((name) => [name, readFileSync(join(dirname(file), name), 'hex')])

/** Every field of every message in an SQLite file. */
function dump(file: string): unknown[] {
  const database = new DatabaseSync(file)
  const statement = database.prepare(`SELECT hash, timestamp, received_time, digest, pubsub_topic,
    hex(content_topic), message FROM messages ORDER BY hash`)
  statement.setReadBigInts(true)
  const rows = statement.all()
  database.close()
  return rows
}

function makeOddRows(): ArchivedMessage[] {
  const topics = ['/a/1/nul\0/b', '/a/1/größe 😀/b', `/a/1/${'x'.repeat(9000)}/b`, '\x01', '']
  return topics.map((contentTopic, nth) => {
    const timestamp = nth === 0 ? -5n : NOW + 1n
    const encoded = encodeMessage({ contentTopic, timestamp, meta: Uint8Array.of(nth) })
    return toArchivedMessage(
      `${TOPIC}${nth}`,
      decodeWakuMessage(encoded),
      encoded,
      NOW * BigInt(nth)
    )
  })
}

describe('the command copy', () => {
  afterEach(() => resources.release())

  it('copies every field of a stopped node, and leaves its files as they are', async () => {
    const [from, to] = [await fill(newFile(), makeOddRows()), newFile()]
    const before = filesBeside(from)
    expect(await copy(from, to)).to.equal(copied(5))
    expect(filesBeside(from)).to.deep.equal(before)
    expect(dump(to)).to.deep.equal(dump(from))
    expect(process.platform === 'win32' ? 0 : statSync(to).mode & 0o077).to.equal(0)
  })

  it('reads beside a running node, and then adds only what is missing, also if it is older', async () => {
    const [from, to] = [newFile(), await fill(newFile(), makeRows(1))]
    const [older, newer] = [makeRows(2), makeRows(3)]
    const archive = await open(from, newer)
    expect(await copy(from, to)).to.equal(copied(3))
    await archive.insertAll(older)
    await archive.close()
    expect(await copy(from, to)).to.equal(copied(2, 3))
    expect(dump(to)).to.have.length(6)
  })

  it('refuses a source or a target that is wrong, and changes nothing', async () => {
    const from = await fill(newFile(), makeRows(2))
    const beside = (name: string) => join(dirname(from), name)
    linkSync(from, beside('link'))
    writeFileSync(beside('text'), 'notes')
    const foreign = new DatabaseSync(beside('foreign'))
    foreign.exec('CREATE TABLE messages (text)')
    foreign.close()
    copyFileSync(from, beside('newer'))
    const newer = new DatabaseSync(beside('newer'))
    newer.exec('PRAGMA user_version = 2')
    newer.close()
    const before = filesBeside(from)
    for (const [source, target, reason] of [
      [beside('missing'), beside('new'), 'cannot read the source database: no such file'],
      [beside('text'), beside('new'), 'not an SQLite database'],
      [beside('foreign'), beside('new'), 'not a service node database'],
      [beside('newer'), beside('new'), 'Install a newer release'],
      [from, from, '--to is the same database'],
      [from, beside('link'), '--to is the same database'],
      [from, `${from}-wal`, 'must not end in'],
      [from, beside('text'), 'Choose another name'],
      [from, beside('foreign'), 'Choose another name'],
      [from, beside('missing/new'), 'an existing directory'],
      [from, dirname(from), 'must be a file path'],
      [from, ':memory:', 'must be a file path'],
      [from, 'mysql://me:secret@host/name', '--to must be a URL'],
      [from, '', '--to is empty']
    ] as const) {
      expect((await failureOf(copy(source, target))).message).to.include(reason)
    }
    expect(filesBeside(from)).to.deep.equal(before)
  })

  it('refuses a target that a node is using', async () => {
    const [from, to] = [await fill(newFile(), makeRows(2)), newFile()]
    await open(to)
    const error = await failureOf(copy(from, to))
    expect(error).to.have.property('code', 'ERR_DATABASE_IN_USE')
    expect(error.message).to.include(`${to} is in use`)
  })

  it('stops if a node starts on a file that it reads without locks', async () => {
    const from = await fill(newFile(), makeRows(2))
    const copying = copyMessages(from, newFile(), () => writeFileSync(`${from}-wal`, ''))
    expect((await failureOf(copying)).message).to.include('a node opened the database while')
  })

  it('reads the log that a crashed node of an earlier release has left [slow]', async () => {
    const [from, to] = [await fill(newFile(), makeRows(3)), newFile()]
    const script = `const database = new (require('node:sqlite').DatabaseSync)(process.argv[1])
      database.exec('PRAGMA locking_mode = EXCLUSIVE; DROP TABLE marks; DELETE FROM messages WHERE id = 1')
      process.kill(process.pid, 'SIGKILL')`
    await once(spawn(process.execPath, ['-e', script, from]), 'exit')
    const before = filesBeside(from)
    expect(await copy(from, to)).to.equal(copied(2))
    expect(filesBeside(from)).to.deep.equal(before)
  })

  describe('with PostgreSQL [slow]', () => {
    let postgres: Postgres
    before(async function () {
      postgres = await startPostgres(findPostgres() ?? this.skip())
    })
    after(() => postgres?.stop())

    async function run(database: string, sql: string): Promise<unknown[]> {
      const client = new Client(database)
      await client.connect()
      return (await client.query(sql).finally(() => client.end())).rows as unknown[]
    }

    it('keeps every field in all directions, also where the encoding lacks a character', async () => {
      const from = await fill(newFile(), [...makeOddRows(), ...makeRows(4000)])
      const latin = await createDatabase(postgres, "ENCODING 'LATIN1' TEMPLATE template0")
      const [other, to] = [await createDatabase(postgres), newFile()]
      expect(await copy(from, latin)).to.equal(copied(4005))
      await run(latin, 'CREATE ROLE reader LOGIN; GRANT SELECT ON messages, marks TO reader')
      expect(await copy(latin.replace('postgres@', 'reader@'), other)).to.equal(copied(4005))
      expect(await copy(other, to)).to.equal(copied(4005))
      expect(await copy(to, latin)).to.equal(copied(0, 4005))
      expect(dump(to)).to.deep.equal(dump(from))
    })

    it('holds only a few large messages at a time', async () => {
      const [from, shared] = [
        await fill(newFile(), makeRows(9, 1_100_000)),
        await createDatabase(postgres)
      ]
      for (const [source, target] of [
        [from, shared],
        [shared, newFile()]
      ] as const) {
        const steps: number[] = []
        await copyMessages(source, target, ({ done }) => steps.push(done))
        expect(steps).to.deep.equal([0, 4, 8, 9])
      }
    })

    it('says that the target is full, and continues where it has stopped', async () => {
      const rows = makeRows(2500)
      const [from, to] = [
        await fill(newFile(), rows),
        await fill(await createDatabase(postgres), [])
      ]
      await run(
        to,
        `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$;
        CREATE TRIGGER fail BEFORE INSERT ON messages FOR EACH ROW WHEN (NEW.timestamp = ${rows[2400]!.timestamp})
        EXECUTE FUNCTION fail()`
      )
      const args = ['copy', '--database', from, '--to', to]
      const failed = await runCli(args)
      expect(failed).to.include({ code: 1, stdout: '' })
      expect(failed.stderr).to.match(/^0 of 2500 messages processed$[^]*the target's disk is full/m)
      await run(to, 'DROP TRIGGER fail ON messages')
      expect(await runCli(args)).to.include({ code: 0, stdout: `${copied(500, 2000)}\n` })
    })

    it('refuses the same database under another URL, but not another schema', async function () {
      const database = await fill(await createDatabase(postgres), makeRows(2))
      const pooler = await startPgBouncer(findPgBouncer() ?? this.skip(), database, [
        'pool_mode = transaction'
      ])
      resources.add(pooler.stop)
      expect((await failureOf(copy(database, pooler.url))).message).to.include('same database')
      await run(database, 'CREATE SCHEMA other')
      const other = `${database}&options=-c%20search_path%3Dother`
      expect(await copy(pooler.url, other)).to.equal(copied(2))
    })

    it('creates nothing for a source without tables, and prints no password', async () => {
      const [empty, file] = [await createDatabase(postgres), newFile()]
      expect((await failureOf(copy(empty, file))).message).to.include('not a service node database')
      expect(await run(empty, "SELECT FROM pg_tables WHERE schemaname = 'public'")).to.be.empty
      expect(existsSync(file)).to.equal(false)
      await fill(file, makeRows(1))
      const down = `postgres://me:secret@localhost/name?host=${encodeURIComponent(dirname(file))}`
      const unknown = empty.replace('postgres@', 'nobody:secret@')
      for (const [args, reason] of [
        [['--database', down, '--to', file], 'cannot read the source database: connect ENOENT'],
        [['--database', file, '--to', down], 'cannot write to the target: connect ENOENT'],
        [['--database', file, '--to', unknown], 'cannot write to the target: role'],
        [['--database', file, down], 'Unexpected argument']
      ] as const) {
        const { code, stdout, stderr } = await runCli(['copy', ...args])
        expect(code).to.be.above(0)
        expect(stdout + stderr)
          .to.include(reason)
          .and.not.include('secret')
      }
    })

    it('opens the databases of earlier releases', async () => {
      for (const release of readdirSync('test/releases')) {
        const data = `test/releases/${release}/data`
        const sources: string[] = []
        if (existsSync(`${data}/sqlite.db`)) {
          sources.push(newFile())
          copyFileSync(`${data}/sqlite.db`, sources[0]!)
        }
        if (existsSync(`${data}/postgres.sql`)) {
          sources.push(await createDatabase(postgres))
          await run(sources[1]!, readFileSync(`${data}/postgres.sql`, 'utf8'))
        }
        for (const from of sources) {
          const to = await createDatabase(postgres)
          await copy(from, to)
          const timestamps = await readTimestamps(await open(to))
          expect(timestamps).to.deep.equal(await readTimestamps(await open(from))).and.not.be.empty
        }
      }
    })
  })
})
