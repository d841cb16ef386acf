import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { openChannel, text } from 'waku-light/channel'
import {
  type ConversationKeys,
  createKey,
  createKeyPair,
  decrypt,
  deriveKey,
  encrypt,
  encrypted,
  formatKey,
  type RoomKeys
} from 'waku-light/encryption'
import { ConnectionError } from 'waku-light/errors'
import { loadKeyFile } from 'waku-light/key-file'
import { createLightNode } from 'waku-light/node'
import { USE_NEW_KEY } from '../../src/base/lib/shared-texts.ts'
import type { Context } from '../../src/cli/context.ts'
import { describeError } from '../../src/cli/failures.ts'
import { parseCommandLine } from '../../src/cli/flags.ts'
import { readCipher } from '../../src/cli/keys.ts'
import { encodeWrongly } from '../helpers/encodings.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { warningsOf } from '../helpers/warnings.ts'
import {
  cleanUp,
  command,
  createFolder,
  onCleanUp,
  parseLines,
  start,
  startNode,
  TOPIC
} from './command.ts'

function save(content: string | Buffer, mode = 0o644): string {
  const file = join(createFolder(), 'key')
  writeFileSync(file, content, { mode })
  return file
}

/** Returns the codec that the command makes of its flags. */
async function openCodec(...args: string[]) {
  const context = { line: parseCommandLine(args), environment: { env: {} } }
  const { signal } = new AbortController()
  return (await readCipher({ ...context, signal } as Context, [TOPIC]))!(TOPIC)
}

const PAYLOAD = Uint8Array.of(1, 2, 3)
const WRITING = { contentTopic: TOPIC, writtenAt: 1n }

describe('waku-light: keys', () => {
  afterEach(cleanUp)

  /** A channel and the command each write a message. Returns what the command reads. */
  async function talk(keys: RoomKeys | ConversationKeys, args: string[], env = {}) {
    const { url } = await startNode()
    const channel = await openChannel(TOPIC, {
      codec: encrypted(text(), keys),
      connect: () => createLightNode({ serviceNodes: [url] })
    })
    onCleanUp(() => channel.close())
    await channel.send('from the app')
    await channel.flush()
    expect(await command(['pub', TOPIC, 'from the shell', '-n', url, ...args], { env })).to.include(
      { code: 0 }
    )
    await waitFor('the channel has it', () =>
      channel.messages.some(({ data }) => data === 'from the shell')
    )
    const lines = parseLines(
      (await command(['history', TOPIC, '--json', '-n', url, ...args], { env })).stdout
    )
    expect(lines.map((line) => line.text)).to.deep.equal(['from the app', 'from the shell'])
    return lines
  }

  it('talks in a room, and signs with the key of a key file', async () => {
    const key = createKey()
    const file = join(createFolder(), 'me.key')
    const { publicKey } = await loadKeyFile(file)
    const lines = await talk({ key }, [
      '--key-file',
      save(`\ufeff"${formatKey(key)}"\r\n`),
      '--private-key-file',
      file
    ])
    expect(lines.map(({ signer }) => signer)).to.deep.equal([undefined, formatKey(publicKey)])
    expect(lines[1]).to.include({ decrypted: btoa('from the shell'), version: 1 })
    expect(lines[1]!.writtenAt).to.match(/^\d{19}$/)
  })

  it('talks with a passphrase that has a byte order mark and CRLF [slow]', async () => {
    const file = save('\ufeffcorrect hörse\r\n')
    await talk({ key: await deriveKey('correct hörse', TOPIC) }, ['--passphrase-file', file])
  })

  it('reads for each flag the files that loadKeyFile reads, and a wrapped key from a link', async () => {
    const { privateKey, publicKey } = createKeyPair()
    const sealed = await encrypt(PAYLOAD, { publicKey })
    const expectRead = async (write: (key: string) => string | Buffer) => {
      const [secret, open] = [privateKey, publicKey].map((key) => save(write(formatKey(key))))
      const room = await openCodec('pub', '--key-file', secret!)
      await decrypt((await room.encode(PAYLOAD, WRITING)) as never, { key: privateKey })
      const letters = await openCodec('pub', '--public-key-file', open!)
      await decrypt((await letters.encode(PAYLOAD, WRITING)) as never, { privateKey })
      const inbox = await openCodec('sub', '--private-key-file', secret!)
      expect((await inbox.decode(sealed as never)).data).to.deep.equal(PAYLOAD)
    }
    for (const write of [
      (key: string) => `# the support bot\r\n${key}\r\n  # keep it safe`,
      (key: string) => `# ${'x'.repeat(44)}\n${key}`, // with its comment, as long as a public key
      (key: string) => `\ufeff# Schlüssel\r\n${key}\r\n`,
      (key: string) => `#${key}\n`
    ]) {
      const loaded = await loadKeyFile(save(write(formatKey(privateKey)), 0o600))
      expect(loaded.privateKey).to.deep.equal(privateKey)
      await expectRead(write)
    }
    await expectRead(
      (key) => `#${key.slice(0, -43) || key.slice(0, 20)}\n${key.slice(key.length > 43 ? -43 : 20)}`
    )
  })

  it('sends with the plain passphrase, and also reads what earlier releases sent with spaces around it [slow]', async () => {
    const codec = await openCodec('pub', '--passphrase-file', save(' blue kettle \r\n'))
    const sent = await codec.encode(PAYLOAD, WRITING)
    await decrypt(sent as never, { key: await deriveKey('blue kettle', TOPIC) })
    await warningsOf(async () => {
      const old = await encrypt(PAYLOAD, { key: await deriveKey(' blue kettle ', TOPIC) })
      for (const message of [sent, old, sent]) {
        expect((await codec.decode({ ...message, ...WRITING } as never)).data).to.deep.equal(
          PAYLOAD
        )
      }
    })
  })

  it('refuses a key or a passphrase in a file that is not UTF-8', async () => {
    for (const flag of ['--key-file', '--passphrase-file']) {
      for (const content of encodeWrongly(formatKey(createKey()))) {
        const args = ['pub', TOPIC, 'hi', '-n', 'ws://127.0.0.1:2', flag, save(content)]
        const { code, stderr } = await command(args)
        expect(stderr).to.include(`${flag} is not valid UTF-8; save the file as UTF-8`)
        expect(code).to.equal(2)
      }
    }
  })

  it('talks to one person, with keys from the environment', async () => {
    const [app, shell] = [createKeyPair(), createKeyPair()]
    const env = {
      WAKU_LIGHT_PRIVATE_KEY: formatKey(shell.privateKey),
      WAKU_LIGHT_PUBLIC_KEY: formatKey(app.publicKey)
    }
    await talk({ privateKey: app.privateKey, publicKey: shell.publicKey }, [], env)
  })

  it('reports each message that it cannot decrypt, and fails if it can read none', async () => {
    const { url } = await startNode()
    const { privateKey, publicKey } = createKeyPair()
    const env = { WAKU_LIGHT_PRIVATE_KEY: formatKey(privateKey) }
    const listening = start(['sub', TOPIC, '-n', url, '-c', '1', '-v'], { env })
    await listening.says('listening on')
    await command(['pub', TOPIC, 'spam', '-n', url])
    await listening.says('the message is not encrypted')
    await command(['pub', TOPIC, 'secret', '-n', url], {
      env: { WAKU_LIGHT_PUBLIC_KEY: formatKey(publicKey) }
    })
    expect((await listening.ended).stdout).to.match(/^\S+ \/app\/1\/lobby\/json unsigned secret\n$/)
    const mixed = await command(['history', TOPIC, '-n', url, '--json'], { env })
    expect(mixed.code).to.equal(0)
    expect(mixed.stderr).to.include('1 of 2 messages could not be decrypted')
    expect(parseLines(mixed.stdout)[0])
      .to.include({ payload: btoa('spam'), error: 'the message is not encrypted' })
      .and.not.have.property('text')
    const wrong = await command(['history', TOPIC, '-n', url], {
      env: { WAKU_LIGHT_KEY: formatKey(createKey()) }
    })
    expect(wrong).to.include({ code: 1, stdout: '' })
    expect((await command(['history', TOPIC, '-n', url])).stdout).to.match(
      /^spam\n\[encrypted, \d+ bytes\]\n$/
    )
  })

  it('names its own flag and variable if a node has locked the peer key out', () => {
    expect(describeError(new ConnectionError(`to reconnect now, ${USE_NEW_KEY}`))).to.equal(
      'to reconnect now, omit --peer-key-file and unset WAKU_LIGHT_PEER_KEY'
    )
  })

  it('refuses keys in arguments and keys that do not fit, and never shows them', async () => {
    const key = `k${formatKey(createKey()).slice(1)}`
    const cases: [string[], Record<string, string>, string][] = [
      [['--key', key], {}, 'use --key-file'],
      [[`--private-key=${key}`], {}, 'use --private-key-file'],
      [['--peer-key-file', key], {}, 'cannot read the file passed to --peer-key-file'],
      [['--peer-key-file', save('')], {}, '--peer-key-file is empty'],
      [['--peer-key-file', join(createFolder(), 'a', 'b')], {}, 'its folder does not exist'],
      [['--key-file', key], {}, 'cannot read the file passed to --key-file'],
      [['--key-file', save(key.slice(0, 40))], {}, 'the key in --key-file has 40 characters'],
      [['--key-file', save(key.repeat(100))], {}, '--key-file is too large'],
      [['--passphrase-file', save(Buffer.from('hörse', 'latin1'))], {}, 'is not valid UTF-8'],
      [[], { WAKU_LIGHT_PASSPHRASE: 'h\ufffdrse' }, 'WAKU_LIGHT_PASSPHRASE is not valid UTF-8'],
      [['--passphrase-file', save(Buffer.from('þorn', 'latin1'))], {}, 'is not valid UTF-8'],
      [['--key-file', save(`# room\n${key.slice(0, 40)}`)], {}, 'has 40 characters'],
      [[], { WAKU_LIGHT_KEY: '' }, 'WAKU_LIGHT_KEY is empty'],
      [[], { WAKU_LIGHT_PUBLIC_KEY: key }, 'WAKU_LIGHT_PUBLIC_KEY must be a secp256k1 public key'],
      [[], { WAKU_LIGHT_PRIVATE_KEY: key }, 'a private key alone cannot encrypt'],
      [[], { WAKU_LIGHT_KEY: key, WAKU_LIGHT_PASSPHRASE: key }, 'pass only one']
    ]
    for (const [args, env, named] of cases) {
      const { code, stderr } = await command(
        ['pub', TOPIC, 'hi', '-n', 'ws://127.0.0.1:2', ...args],
        { env }
      )
      expect(stderr).to.include(named).and.not.include(key.slice(0, 20))
      expect(code).to.equal(2)
    }
  })
})
