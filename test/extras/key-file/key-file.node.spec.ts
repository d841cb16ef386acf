import { execFile } from 'node:child_process'
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { createKeyPair, formatKey } from 'waku-light/encryption'
import { loadKeyFile, saveKeyFile } from 'waku-light/key-file'
import { toHex } from 'waku-light/message'
import { encodeWrongly } from '../../helpers/encodings.ts'
import { SYMBOLIC_LINKS, skipWithout } from '../../helpers/needs.ts'

const itOnPosix = process.platform === 'win32' ? it.skip : it

describe('a key file', () => {
  const keys = createKeyPair()
  const text = formatKey(keys.privateKey)
  let folder: string
  let file: string

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'waku-light-key-'))
    file = join(folder, 'bot.key')
  })
  afterEach(() => rmSync(folder, { recursive: true }))

  const write = (content: string | Uint8Array) => writeFileSync(file, content, { mode: 0o600 })

  async function expectFailure(task: Promise<unknown>, code: string, words: string) {
    const error = (await task.catch((one) => one)) as Error & { code?: string }
    expect(error.code).to.equal(code)
    expect(error.message).to.include(words).and.not.include(text.slice(0, 20))
  }

  it('is created on first use, and gives the same key pair from then on', async () => {
    const created = await loadKeyFile(file)
    expect(readFileSync(file, 'utf8')).to.equal(`${formatKey(created.privateKey)}\n`)
    expect(await loadKeyFile(pathToFileURL(file))).to.deep.equal(created)
    expect(readdirSync(folder)).to.deep.equal(['bot.key'])
  })

  itOnPosix('is private, and the same for processes that start together [slow]', async () => {
    const code = `process.umask(0)
      const { loadKeyFile } = await import('waku-light/key-file')
      const pairs = await Promise.all(Array.from({ length: 20 }, () => loadKeyFile(process.argv[1])))
      console.log([...new Set(pairs.map(({ publicKey }) => publicKey.join()))].join('|'))`
    const args = ['--import=./scripts/use-sources.js', '--input-type=module', '-e', code, file]
    const results = await Promise.all([1, 2].map(() => promisify(execFile)(process.execPath, args)))
    const expected = (await loadKeyFile(file)).publicKey.join()
    expect(results.map(({ stdout }) => stdout.trim())).to.deep.equal([expected, expected])
    expect(statSync(file).mode & 0o777).to.equal(0o600)
    expect(readdirSync(folder)).to.deep.equal(['bot.key'])
  })

  it('is read as people save it', async () => {
    for (const content of [
      text,
      `\ufeff${text}\r\n\r\n`,
      `  "${text}"\n`,
      `#${text}\n`,
      `# the key of the bot\r\n'${text}'\r\n`,
      `0x${toHex(keys.privateKey).toUpperCase()}\n`
    ]) {
      write(content)
      expect(await loadKeyFile(file), String(content)).to.deep.equal(keys)
    }
  })

  it('stays as it is if it is not UTF-8', async () => {
    for (const content of encodeWrongly(text)) {
      write(content)
      await expectFailure(loadKeyFile(file), 'ERR_STORAGE', 'save it as UTF-8')
      await expectFailure(saveKeyFile(file, keys.privateKey), 'ERR_STORAGE', 'save it as UTF-8')
      expect(readFileSync(file)).to.deep.equal(content)
    }
  })

  it('stays as it is if it is damaged', async () => {
    for (const content of [
      '',
      '\0'.repeat(44),
      text.slice(0, -1),
      `${text}\n${text}\n`,
      formatKey(keys.publicKey),
      'f'.repeat(64)
    ]) {
      write(content)
      await expectFailure(loadKeyFile(file), 'ERR_STORAGE', 'does not contain a valid private key')
      await expectFailure(
        saveKeyFile(file, keys.privateKey),
        'ERR_STORAGE',
        'does not contain a valid private key'
      )
      expect(readFileSync(file, 'utf8')).to.equal(content)
    }
  })

  itOnPosix('is refused while other users have access to it', async () => {
    write(text)
    for (const mode of [0o644, 0o640, 0o602]) {
      chmodSync(file, mode)
      await expectFailure(loadKeyFile(file), 'ERR_STORAGE', 'chmod 600')
    }
    chmodSync(file, 0o400)
    expect(await loadKeyFile(file)).to.deep.equal(keys)
  })

  it('takes the key of another device, but never in place of a different one', async () => {
    expect(await saveKeyFile(file, keys.privateKey)).to.deep.equal(keys)
    expect(await saveKeyFile(file, keys.privateKey)).to.deep.equal(keys)
    await expectFailure(
      saveKeyFile(file, createKeyPair().privateKey),
      'ERR_STORAGE',
      'a different key'
    )
    await expectFailure(saveKeyFile(file, text as never), 'ERR_INVALID_ARGUMENT', 'parseKey')
    expect(await loadKeyFile(file)).to.deep.equal(keys)
  })

  itOnPosix('says what is wrong with a path', async function () {
    skipWithout(SYMBOLIC_LINKS, this)
    for (const path of ['', undefined, '~/bot.key', 'file:///a%2Fb', 'file:///%']) {
      await expectFailure(loadKeyFile(path as never), 'ERR_INVALID_ARGUMENT', 'plain path')
    }
    await expectFailure(loadKeyFile(join(file, 'key')), 'ERR_STORAGE', 'folder does not exist')
    symlinkSync(join(folder, 'missing'), file)
    await expectFailure(loadKeyFile(file), 'ERR_STORAGE', 'is a symbolic link')
    mkdirSync(join(folder, 'missing'))
    await expectFailure(loadKeyFile(file), 'ERR_STORAGE', 'not a key file')
  })
})
