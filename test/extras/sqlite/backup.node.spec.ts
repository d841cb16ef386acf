import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { expect } from 'chai'
import { openChannel, text } from '../../../src/extras/channel/index.ts'
import { sqliteStorage } from '../../../src/extras/sqlite/index.ts'
import { failureOf } from '../../helpers/collect.ts'
import { SYMBOLIC_LINKS, skipWithout } from '../../helpers/needs.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { history } from '../archive/messages.ts'
import { useFiles } from './files.ts'

describe('the backup of an SQLite file', () => {
  const { at, open, visit, end } = useFiles()
  const backup = (target: string): Promise<void> => sqliteStorage(at('bot.db')).backup(at(target))

  it('restores messages, unsent messages, keys and the position of a consumer', async () => {
    const topic = '/backup/1/room/plain'
    const run = async (name: string) => {
      const storage = sqliteStorage(at(name))
      const connect = () => new Promise<never>(() => {})
      const channel = await openChannel(topic, { codec: text(), storage, connect })
      const consumed: string[] = []
      const consume = () => channel.consume('bot', ({ data }) => void consumed.push(data))
      return { storage, channel, consumed, consume }
    }
    const archive = await open(at('bot.db'))
    await archive.putMany(
      history(2).map((message, index) => ({
        ...message,
        contentTopic: topic,
        payload: new TextEncoder().encode(`received ${index}`)
      }))
    )
    await archive.close()

    const first = await run('bot.db')
    const sent = await first.channel.send('unsent', { key: 'reply' })
    await first.channel
      .consume('bot', ({ data }) => {
        if (data !== 'received 0') throw new Error('stop')
      })
      .catch(() => {})
    await first.storage.backup(at('backup.db'))
    await first.channel.send('too late')
    await first.channel.close()

    const { channel, consumed, consume } = await run('backup.db')
    const consuming = consume()
    try {
      expect(await channel.send('again', { key: 'reply' })).to.deep.equal(sent)
      expect(channel.messages.map(({ data, status }) => [data, status])).to.deep.equal([
        ['received 0', undefined],
        ['received 1', undefined],
        ['unsent', 'sending']
      ])
      await waitFor('the consumer', () => consumed.length > 0)
      expect(consumed[0]).to.equal('received 1')
    } finally {
      await channel.close()
      await consuming.catch(() => {})
    }
  })

  it('is one consistent, private file while another object writes', async function () {
    skipWithout(SYMBOLIC_LINKS, this)
    symlinkSync(at('data'), at('link'), 'junction')
    const archive = await open(at('link/bot.db'))
    const write = (count: number) => archive.putMany(history(count), { marks: { count } })
    await write(10)
    mkdirSync(at('backups'))
    writeFileSync(at('backups/bot.db'), 'a damaged backup', { mode: 0o644 })
    const copy = () => sqliteStorage(at('data/bot.db')).backup(at('backups/bot.db'))
    await Promise.all([write(20).then(() => write(30)), copy(), copy()])
    expect(readdirSync(at('backups'))).to.deep.equal(['bot.db'])
    const mode = statSync(at('backups/bot.db')).mode & 0o777
    expect(mode).to.equal(process.platform === 'win32' ? 0o666 : 0o600)
    const restored = await open(at('backups/bot.db'))
    expect(await restored.count()).to.be.at.least(10)
    expect(await restored.getMark('count')).to.equal(await restored.count())
  })

  it('works when no channel is open, and lets one open meanwhile', async () => {
    await (await open(at('bot.db'))).putMany(history(5))
    await end()
    await Promise.all([backup('backup.db'), open(at('bot.db'))])
    expect(await (await open(at('backup.db'))).count()).to.equal(5)
  })

  it('refuses files of another process, and leaves no log of a killed one beside the backup', async () => {
    await (await open(at('bot.db'))).putMany(history(5))
    expect(await visit(at('other.db'), 'stay')).to.equal('opened')
    const ofOther = () => sqliteStorage(at('other.db')).backup(at('backup.db'))
    for (const call of [() => backup('other.db'), ofOther]) {
      expect((await failureOf('ERR_STORAGE', call)).reason).to.equal('blocked')
    }
    await end()
    await backup('other.db')
    expect(existsSync(at('other.db-wal'))).to.equal(false)
    expect(await (await open(at('other.db'))).count()).to.equal(5)
  })

  it('refuses the file itself, its log and another open storage as the target', async function () {
    skipWithout(SYMBOLIC_LINKS, this)
    const archives = [await open(at('bot.db')), await open(at('other.db'))]
    symlinkSync(at('.'), at('link'), 'junction')
    for (const target of ['bot.db', 'link/bot.db', 'bot.db-wal']) {
      await failureOf('ERR_INVALID_ARGUMENT', () => backup(target))
    }
    expect((await failureOf('ERR_STORAGE', () => backup('other.db'))).reason).to.equal('blocked')
    for (const archive of archives) await archive.putMany(history(1))
    await end()
    await failureOf('ERR_INVALID_ARGUMENT', () => backup('bot.db'))
    await failureOf('ERR_INVALID_ARGUMENT', () => sqliteStorage(at('bot.db')).backup(':memory:'))
  })

  it('leaves the older backup whole if the source is missing, empty or damaged', async () => {
    await (await open(at('good.db'))).putMany(history(200))
    await end()
    await sqliteStorage(at('good.db')).backup(at('data/backup.db'))
    const older = readFileSync(at('data/backup.db'))
    for (const content of [undefined, '', readFileSync(at('good.db')).fill(0xff, 4_096)]) {
      if (content !== undefined) writeFileSync(at('bot.db'), content)
      const error = await failureOf('ERR_STORAGE', () => backup('data/backup.db'))
      expect(error.reason).to.equal('failed')
      expect(existsSync(at('bot.db'))).to.equal(content !== undefined)
      expect(readdirSync(at('data'))).to.deep.equal(['backup.db'])
      expect(readFileSync(at('data/backup.db')).equals(older)).to.equal(true)
    }
  })

  it('names a target that cannot be written', async () => {
    await open(at('bot.db'))
    for (const target of ['missing/backup.db', 'data']) {
      expect((await failureOf('ERR_STORAGE', () => backup(target))).message).to.contain(at(target))
    }
  })
})
