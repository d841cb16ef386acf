import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { DatabaseSync } from 'node:sqlite'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { sqliteStorage } from '../../../src/extras/sqlite/index.ts'
import { openFile } from '../../../src/extras/sqlite/open-file.ts'
import { createSqliteArchive } from '../../../src/extras/sqlite/sqlite-archive.ts'
import { failureOf } from '../../helpers/collect.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { channelArchiveContract } from '../archive/channel-contract.ts'
import { history } from '../archive/messages.ts'
import { describeStorage } from '../outbox/storages.ts'

type Opening = ReturnType<ReturnType<typeof sqliteStorage>['open']>

describe('sqliteStorage', () => {
  let folder: string
  const newPath = (): string => join(folder, `${crypto.randomUUID()}.db`)
  const open = (path = newPath()): Opening => sqliteStorage(path).open({})

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'waku-light-sqlite-'))
  })
  after(() => rmSync(folder, { recursive: true, force: true }))

  channelArchiveContract('SQLite', async () => (await open()).archive)

  describe('as the storage of an outbox', () => {
    let opened: Awaited<Opening>
    beforeEach(async () => {
      opened = await open()
    })
    afterEach(() => opened.archive.close())
    describeStorage(() => opened.outbox)
  })

  it('refuses a second process, and has everything that the first reported when it is killed [slow]', async () => {
    const path = newPath()
    const writer = spawn(process.execPath, [
      '--import=./scripts/use-sources.js',
      'test/extras/sqlite/writer.ts',
      path
    ])
    const closed = once(writer, 'close')
    let reported = 0
    createInterface(writer.stdout).on('line', (line) => {
      reported = Number(line)
    })
    try {
      await waitFor('100 messages', () => reported >= 100)
      const error = await failureOf('ERR_STORAGE', () => open(path))
      expect(error.reason).to.equal('blocked')
      expect(error.message).to.contain(`${path} is in use by another process`)
    } finally {
      writer.kill('SIGKILL')
      await closed
    }
    const { archive } = await open(path)
    expect(await failureOf('ERR_STORAGE', () => open(path))).to.include({ reason: 'blocked' })
    const count = await archive.count()
    expect(count).to.be.at.least(reported)
    expect(await archive.getMark('count')).to.equal(count)
    expect(await archive.receipts()).to.have.length(count)
    await archive.close()
    expect(statSync(path).mode & 0o777).to.equal(process.platform === 'win32' ? 0o666 : 0o600)
  })

  it('reports a full disk, and goes on when there is room', async () => {
    const file = await openFile(newPath())
    const archive = createSqliteArchive(file)
    await archive.putMany(history(5))
    file.run('PRAGMA max_page_count = 1')
    await failureOf('ERR_STORAGE_FULL', () => archive.putMany(history(200)))
    file.run('PRAGMA max_page_count = 100000')
    expect(await archive.putMany(history(200))).to.have.length(195)
    await archive.close()
  })

  it('leaves files alone that are newer, of another program, or no database', async () => {
    const [newer, foreign, notes] = [newPath(), newPath(), newPath()]
    await (await open(newer)).archive.close()
    for (const path of [newer, foreign]) {
      const database = new DatabaseSync(path)
      database.exec('CREATE TABLE more (a); PRAGMA user_version = 6')
      database.close()
    }
    writeFileSync(notes, 'Buy milk')
    const problems = {
      [newer]: 'newer version',
      [foreign]: 'another program',
      [notes]: 'not a database'
    }
    for (const [path, problem] of Object.entries(problems)) {
      const before = readFileSync(path)
      expect((await failureOf('ERR_STORAGE', () => open(path))).message).to.contain(problem)
      expect(readFileSync(path).equals(before)).to.equal(true)
    }
    const error = await failureOf('ERR_STORAGE', () => open(join(folder, 'missing', 'bot.db')))
    expect(error.message).to.contain('its folder does not exist')
  })

  it('takes a path as people write it, and refuses what is none', async () => {
    for (const file of ['./bot.db', '"bot.db"\r\n', resolve('bot.db'), pathToFileURL('bot.db')]) {
      expect(sqliteStorage(file).name).to.equal(sqliteStorage('bot.db').name)
    }
    for (const file of [
      undefined,
      ' ',
      ':memory:',
      '~/bot.db',
      'sqlite:bot.db',
      'postgres://a:secret@db/b'
    ]) {
      const error = await failureOf('ERR_INVALID_ARGUMENT', () => sqliteStorage(file as string))
      expect(error.message).not.to.contain('secret')
    }
  })
})
