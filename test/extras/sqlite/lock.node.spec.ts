import { createReadStream, linkSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { copyFile, cp, readFile } from 'node:fs/promises'
import { relative } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect } from 'chai'
import { hasErrorCode } from '../../../src/errors.ts'
import { openChannel, text } from '../../../src/extras/channel/index.ts'
import { sqliteStorage } from '../../../src/extras/sqlite/index.ts'
import { failureOf } from '../../helpers/collect.ts'
import { history } from '../archive/messages.ts'
import { useFiles } from './files.ts'

const onLinux = process.platform === 'linux' ? it : it.skip
const onPosix = process.platform === 'win32' ? it.skip : it

describe('the lock of an SQLite file', () => {
  const { at, open, visit, end } = useFiles()

  onLinux(
    'holds under every name after the process has copied the file and its folder [slow]',
    async () => {
      const path = at('data/bot.db')
      const archive = await open(path)
      await copyFile(path, at('copy.db'))
      await readFile(path)
      await buffer(createReadStream(path))
      await cp(at('data'), at('copy'), { recursive: true })
      symlinkSync(path, at('symbolic.db'))
      linkSync(path, at('hard.db'))
      for (const name of [relative('.', path), at('symbolic.db'), at('hard.db')]) {
        expect(await visit(name), name).to.equal('blocked')
      }
      expect(await archive.putMany(history(5))).to.have.length(5)
      await open(at('copy/bot.db'))
    }
  )

  onPosix('does not hold for another file at the same path', async () => {
    await open(at('data/bot.db'))
    await cp(at('data'), at('copy'), { recursive: true })
    rmSync(at('data'), { recursive: true })
    renameSync(at('copy'), at('data'))
    await open(at('data/bot.db'))
  })

  it('keeps out an earlier release, also after a refused open and a backup', async () => {
    await open(at('bot.db'))
    await failureOf('ERR_STORAGE', () => open(at('bot.db')))
    await sqliteStorage(at('bot.db')).backup(at('backup.db'))
    expect(await visit(at('bot.db'), 'earlier')).to.equal('database is locked')
  })

  it('is free again after an earlier release has blocked the file', async () => {
    await (await open(at('bot.db'))).close()
    expect(await visit(at('bot.db'), 'earlier', 'stay')).to.equal('opened')
    expect((await failureOf('ERR_STORAGE', () => open(at('bot.db')))).reason).to.equal('blocked')
    await end()
    await open(at('bot.db'))
  })

  it('does not keep a process alive', async () => {
    expect(await visit(at('bot.db'), 'leave')).to.equal('opened')
    await open(at('bot.db'))
  })

  describe('when a process has got past it', () => {
    onPosix('fails the next write, and keeps what both have stored', async () => {
      const archive = await open(at('bot.db'))
      await archive.putMany(history(5), { marks: { owner: true } })
      readFileSync(at('bot.db'))
      expect(await visit(at('bot.db'), 'earlier')).to.equal('opened')
      const error = await failureOf('ERR_STORAGE', () => archive.putMany(history(10)))
      expect(error.reason).to.equal('lost')
      await archive.close()
      const again = await open(at('bot.db'))
      expect(await again.count()).to.equal(5)
      expect([...(await again.getMarks('')).keys()]).to.have.members(['owner', 'visitor'])
    })

    onPosix('ends the channel, also while that process runs', async () => {
      const channel = await openChannel('/lock/1/room/plain', {
        codec: text(),
        storage: sqliteStorage(at('bot.db')),
        connect: () => new Promise(() => {})
      })
      try {
        const consuming = failureOf('ERR_STORAGE', () => channel.consume('bot', () => {}))
        await channel.send('first')
        await channel.send('second') // By now, the consumer has saved its start.
        readFileSync(at('bot.db'))
        expect(await visit(at('bot.db'), 'earlier', 'stay')).to.equal('opened')
        // On a busy machine, a write in the background may be the first to notice.
        const hasEnded = hasErrorCode(channel.status.error, 'ERR_STORAGE')
        await failureOf(hasEnded ? 'ERR_CLOSED' : 'ERR_STORAGE', () => channel.send('third'))
        expect((await consuming).reason).to.equal('lost')
        expect(channel.status.error).to.include({ reason: 'lost' })
      } finally {
        await channel.close()
      }
    })

    onPosix('fails the next write if the log was deleted, and keeps what was stored', async () => {
      const archive = await open(at('bot.db'))
      await archive.putMany(history(5))
      rmSync(at('bot.db-wal'))
      await failureOf('ERR_STORAGE', () => archive.putMany(history(10)))
      await archive.close()
      expect(await (await open(at('bot.db'))).count()).to.equal(5)
    })

    onPosix('raises no false alarm when the log starts over or the folder moves', async () => {
      const archive = await open(at('data/bot.db'))
      renameSync(at('data'), at('moved'))
      for (let round = 0; round < 4; round++) {
        await archive.setMark('large', new Uint8Array(3_000_000).fill(round))
      }
    })
  })
})
