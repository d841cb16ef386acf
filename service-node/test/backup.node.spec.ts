import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  copyFileSync,
  linkSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { DatabaseSync } from 'node:sqlite'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { messageHash, toHex } from 'waku-light/message'
import { decodeWakuMessage } from 'waku-light/wire'
import { SYMBOLIC_LINKS, skipWithout } from '../../test/helpers/needs.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import type { Archive } from '../src/archive/archive.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { runBackup } from '../src/cli/backup.ts'
import { runCli } from './helpers/cli.ts'
import { failureOf } from './helpers/failure.ts'
import { encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { makeRows, readTimestamps } from './helpers/rows.ts'
import { query } from './helpers/store.ts'

/** How a node of an earlier release opens its database. */
const EARLIER = `const database = new (require('node:sqlite').DatabaseSync)(process.argv[1])
  database.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; BEGIN EXCLUSIVE; COMMIT')`

describe('the SQLite file of a node', () => {
  const resources = new Resources()
  let directory: string
  let file: string
  let copy: string

  beforeEach(() => {
    directory = resources.directory()
    file = join(directory, 'messages.sqlite')
    copy = join(resources.directory(), 'backup.sqlite')
  })
  afterEach(() => resources.release())

  async function open(database = file): Promise<Archive> {
    const retention = { maxAgeMs: Infinity, maxCount: Infinity }
    const archive = await openArchive({ database, retention, now: () => NOW })
    resources.add(() => archive.close())
    return archive
  }

  async function fill(count: number): Promise<Archive> {
    const archive = await open()
    await archive.insertAll(makeRows(count))
    return archive
  }

  const backUp = (to = copy, from = file): Promise<string> =>
    runBackup(['--database', from, '--to', to])

  /** Copies the files as `kill -9` would leave them. Another process does it, so that the locks of this one stay. */
  function crash(endings: readonly string[], to = join(resources.directory(), 'crashed')): string {
    const script = 'fs.copyFileSync(process.argv[1], process.argv[2])'
    for (const ending of endings) {
      expect(
        spawnSync(process.execPath, ['-e', script, file + ending, to + ending]).status
      ).to.equal(0)
    }
    return to
  }

  async function sqlite3(context: Mocha.Context, command: string): Promise<string> {
    if (spawnSync('sqlite3', ['-version']).error !== undefined) {
      context.skip()
    }
    return (await promisify(execFile)('sqlite3', [file, command])).stdout.trim()
  }

  describe('backup', () => {
    it('is readable only by its owner, as are its log and a backup, unless the operator has changed that', async function () {
      if (process.platform === 'win32') {
        this.skip()
      }
      const archive = await fill(1)
      await backUp()
      const modes = [file, `${file}-wal`, `${file}-shm`, copy].map(
        (one) => statSync(one).mode & 0o777
      )
      expect(modes).to.deep.equal([0o600, 0o600, 0o600, 0o600])
      await archive.close()
      chmodSync(file, 0o640)
      await open()
      expect(statSync(file).mode & 0o777).to.equal(0o640)
    })

    it('has every message that was acknowledged before it, while pushes go on [slow]', async () => {
      const node = await resources.node({ database: file, standalone: true })
      const client = await resources.client()
      const acknowledged: string[] = []
      const done = new AbortController()
      const pushing = [1, 2, 3].map(async () => {
        while (!done.signal.aborted) {
          const encoded = encodeMessage()
          const { statusCode } = await push(client, node.multiaddrs[0], encoded)
          expect(statusCode).to.be.oneOf([200, 429])
          if (statusCode === 200) {
            acknowledged.push(toHex(messageHash(TOPIC, decodeWakuMessage(encoded))))
          }
        }
      })
      await waitFor('some pushes', () => acknowledged.length >= 30)
      const before = acknowledged.slice(-100)
      const run = await runCli(['backup', '--database', file, '--to', copy])
      done.abort()
      await Promise.all(pushing)
      expect(run).to.include({ code: 0, stderr: '' })
      expect(readdirSync(join(copy, '..'))).to.deep.equal(['backup.sqlite'])
      const restored = await resources.node({ database: copy })
      expect(run.stdout).to.equal(`backed up ${restored.messageCount()} messages to ${copy}\n`)
      const { hashes } = await query(client, restored.multiaddrs[0], {
        messageHashes: before.map((hash) => Uint8Array.from(Buffer.from(hash, 'hex'))),
        paginationLimit: 100n
      })
      expect(hashes).to.have.members(before)
    })

    it('copies a stopped or killed node, and creates no file beside it', async () => {
      const archive = await fill(7)
      const sources = [crash(['', '-wal', '-shm']), crash(['', '-wal']), file]
      await archive.close()
      for (const source of sources) {
        const names = readdirSync(join(source, '..'))
        expect(await backUp(copy, source)).to.equal(`backed up 7 messages to ${copy}`)
        expect(readdirSync(join(source, '..'))).to.deep.equal(names)
        expect(readdirSync(join(copy, '..'))).to.deep.equal(['backup.sqlite'])
        expect(process.platform === 'win32' ? 0 : statSync(copy).mode & 0o077).to.equal(0)
      }
      expect((await open(copy)).count).to.equal(7)
    })

    it('works for a user who may only read the database of a running node', async function () {
      if (process.getuid?.() !== 0) {
        this.skip()
      }
      await fill(7)
      chmodSync(directory, 0o755)
      for (const ending of ['', '-wal', '-shm']) {
        chmodSync(file + ending, 0o644)
      }
      chmodSync(join(copy, '..'), 0o777)
      const module = new URL('../dist/archive/sqlite-backup.js', import.meta.url)
      const script = `const { backUp } = await import('${module}'); process.setuid(65534); console.log(backUp(...process.argv.slice(1)))`
      const { stdout } = await promisify(execFile)(process.execPath, ['-e', script, file, copy])
      expect(Number(stdout)).to.equal(7)
    })

    it('replaces no database, none of its files and no other file', async function () {
      skipWithout(SYMBOLIC_LINKS, this)
      await (await fill(3)).close()
      await backUp()
      const at = (name: string): string => join(directory, name)
      symlinkSync(file, at('link'))
      symlinkSync(`${file}-wal`, at('log-link'))
      symlinkSync(directory, at('same'))
      linkSync(file, at('hard'))
      writeFileSync(at('node.key'), 'a key')
      const [names, bytes] = [readdirSync(directory), readFileSync(file)]
      for (const name of [
        ...['', '-wal', '-shm', '-journal', '-lock'].map(
          (ending) => `same/messages.sqlite${ending}`
        ),
        ...['link', 'log-link', 'hard', 'node.key', 'same', 'new/', 'missing/backup']
      ]) {
        expect(await failureOf(backUp(at(name))), name).to.include({ parameter: '--to' })
      }
      expect((await failureOf(backUp(file, copy))).message).to.include(
        "looks like a node's database"
      )
      expect(readdirSync(directory)).to.deep.equal(names)
      expect(readFileSync(file).equals(bytes)).to.equal(true)
    })

    it('replaces neither the database of an earlier release nor that of another program', async () => {
      await (await fill(3)).close()
      await backUp()
      rmSync(`${file}-lock`) // Earlier releases have none.
      const foreign = join(directory, 'users.db')
      const database = new DatabaseSync(foreign)
      database.exec('CREATE TABLE users (name)')
      database.close()
      for (const target of [file, foreign]) {
        const bytes = readFileSync(target)
        expect(await failureOf(backUp(target, copy)), target).to.include({ parameter: '--to' })
        expect(readFileSync(target).equals(bytes)).to.equal(true)
      }
      expect(readdirSync(directory)).to.deep.equal(['messages.sqlite', 'users.db'])
    })

    it('keeps the last backup if the source is missing, damaged or not of a node', async () => {
      await (await fill(300)).close()
      await backUp()
      const bytes = readFileSync(copy)
      const other = new DatabaseSync(join(directory, 'other'))
      other.exec('CREATE TABLE messages (text)')
      other.close()
      writeFileSync(join(directory, 'empty'), '')
      writeFileSync(join(directory, 'damaged'), readFileSync(file).fill(0xff, 60_000, 90_000))
      const names = readdirSync(directory)
      for (const name of ['mistyped', 'empty', 'other', 'damaged', '.']) {
        expect(await failureOf(backUp(copy, join(directory, name))), name).to.include({
          code: 'ERR_DATABASE'
        })
      }
      expect(readdirSync(directory)).to.deep.equal(names)
      expect(readdirSync(join(copy, '..'))).to.deep.equal(['backup.sqlite'])
      expect(readFileSync(copy).equals(bytes)).to.equal(true)
    })

    it('names pg_dump for PostgreSQL, and a flag that is wrong', async () => {
      const run = await runCli(['backup', '--database', 'postgres://u:hunter2@localhost/waku'])
      expect(run.code).to.equal(2)
      expect(run.stderr)
        .to.match(/^[^\n]*pg_dump\n$/)
        .and.not.include('hunter2')
      expect((await failureOf(runBackup(['--database', file]))).message).to.include('requires --to')
      expect((await failureOf(runBackup(['--too', copy]))).message).to.include("'--too'")
    })

    it('is restored whole, also beside the log of the database that it replaces', async () => {
      const first = await fill(200)
      await first.close()
      await backUp()
      await fill(500)
      const restored = crash(['', '-wal', '-shm'])
      copyFileSync(copy, restored)
      expect(await backUp(copy, restored)).to.include('backed up 200 messages')
      const archive = await open(restored)
      expect(archive.count).to.equal(200)
      expect(await readTimestamps(archive)).to.have.length(200)
    })
  })

  describe('locks', () => {
    it('let sqlite3 make a backup, and change the database', async function () {
      const archive = await fill(7)
      await sqlite3(this, `.backup ${copy}`)
      expect((await open(copy)).count).to.equal(7)
      await sqlite3(this, `VACUUM INTO '${copy}2'`)
      expect((await open(`${copy}2`)).count).to.equal(7)
      await sqlite3(this, 'DELETE FROM messages')
      await archive.insertAll(makeRows(2))
      expect(archive.count).to.equal(2)
    })

    it('let a node start and write while a backup reads', async () => {
      await (await fill(7)).close()
      const reader = new DatabaseSync(file, { readOnly: true })
      resources.add(() => reader.close())
      reader.exec('BEGIN; SELECT count(*) FROM messages')
      expect((await fill(2)).count).to.equal(9)
    })

    it('keep a second node out under every name, also after a copy of all files [slow]', async function () {
      skipWithout(SYMBOLIC_LINKS, this)
      await fill(1)
      for (const name of readdirSync(directory)) {
        readFileSync(join(directory, name))
      }
      symlinkSync(file, `${file}.link`)
      linkSync(file, `${file}.hard`)
      for (const name of [file, `${file}.link`, `${file}.hard`]) {
        expect(await failureOf(open(name))).to.include({ code: 'ERR_DATABASE_IN_USE' })
      }
      expect((await runCli(['--database', file])).stderr).to.include('in use by another')
    })

    it('lose no message if sqlite3 closes the database after a copy', async function () {
      const archive = await fill(7)
      copyFileSync(file, copy)
      expect(await sqlite3(this, 'SELECT count(*) FROM messages')).to.equal('7')
      await archive.insertAll(makeRows(2))
      expect((await open(crash(['', '-wal']))).count).to.equal(9)
    })

    it('keep the log of an earlier release that was killed', async () => {
      const script = `${EARLIER}; database.exec('CREATE TABLE kept (a)'); process.kill(process.pid, 'SIGKILL')`
      spawnSync(process.execPath, ['-e', script, file])
      expect(statSync(`${file}-wal`).size).to.be.above(0)
      await open()
      const reader = new DatabaseSync(file, { readOnly: true })
      resources.add(() => reader.close())
      expect(reader.prepare('SELECT * FROM kept').all()).to.deep.equal([])
    })

    it('exclude a node of an earlier release, whichever is first, until it is killed', async () => {
      const archive = await fill(7)
      expect(String(spawnSync(process.execPath, ['-e', EARLIER, file]).stderr)).to.include('locked')
      await archive.close()
      const script = `${EARLIER}; console.log(); process.stdin.on('data', () => database)`
      const earlier = spawn(process.execPath, ['-e', script, file])
      resources.add(() => earlier.kill('SIGKILL'))
      await once(createInterface(earlier.stdout), 'line')
      expect(await failureOf(open())).to.include({ code: 'ERR_DATABASE_IN_USE' })
      earlier.kill('SIGKILL')
      await once(earlier, 'exit')
      expect((await open()).count).to.equal(7)
    })
  })
})
