import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { createProver, type ProverOptions } from 'waku-light-rln'
import { callAndWipe } from '../../test/helpers/wipe.ts'
import { FILES } from '../src/files.ts'
import { createCounterStore } from '../src/platform.ts'
import { writeFiles } from '../src/setup/cli.ts'
import { Chain, KEYSTORE } from './helpers/chain.ts'
import { expectCode } from './helpers/member.ts'

describe('createProver in Node', () => {
  let chain: Chain
  let folder: string
  let options: ProverOptions

  beforeEach(async () => {
    chain = await Chain.start()
    folder = await mkdtemp(join(tmpdir(), 'rln-'))
    options = {
      ...KEYSTORE,
      messageIds: 'all',
      rpcUrl: chain.url,
      files: folder,
      counterFile: join(folder, 'counters')
    }
  })
  afterEach(() => Promise.all([chain.close(), rm(folder, { recursive: true })]))

  it('names a wrong option', async () => {
    const wrong = {
      messageIDs: {},
      messageIds: [0, 9],
      password: undefined,
      rpcUrl: 'ws://127.0.0.1',
      epochSeconds: '60',
      files: 'http://',
      counterFile: '~/counters'
    }
    for (const [name, value] of [...Object.entries(wrong), ['messageIds', undefined] as const]) {
      expect(
        (await expectCode(createProver({ ...options, [name]: value }), 'ERR_RLN_ARGUMENT')).message
      ).to.include(name)
    }
  })

  it('names what an older browser lacks', async () => {
    const kept = Object.getOwnPropertyDescriptor(AbortSignal, 'any')!
    Reflect.deleteProperty(AbortSignal, 'any')
    const creating = createProver({ ...options, lazy: true })
    Object.defineProperty(AbortSignal, 'any', kept)
    const error = await creating.catch((reason) => reason)
    expect(`${error.code} ${error.message}`).to.match(/^ERR_RLN_UNSUPPORTED .*AbortSignal.any/)
  })

  it('uses its options as they were at the time of the call', async () => {
    const { keystore } = options
    const parsed = (
      typeof keystore === 'string' ? JSON.parse(keystore) : structuredClone(keystore)
    ) as object
    const proof = await callAndWipe(createProver, { ...options, keystore: parsed, lazy: true })
    proof.close()
    expect(chain.calls).to.eql([])
  })

  it('starts offline with lazy, and refuses missing and changed files [slow]', async () => {
    const proof = await createProver({ ...options, lazy: true })
    expect(chain.calls).to.eql([])
    expect((await expectCode(proof.prepare(), 'ERR_RLN_FILES')).message).to.include('ENOENT')
    await Promise.all(
      Object.values(FILES).map(({ name, bytes }) =>
        writeFile(join(folder, name), Buffer.alloc(bytes))
      )
    )
    expect((await expectCode(proof.prepare(), 'ERR_RLN_FILES')).message).to.include('SHA-256')
  })

  it("says that it got the app's page instead of a file, with or without a slash after the folder [slow]", async () => {
    const server = createServer((_, response) => response.end('<!DOCTYPE html><title>App</title>'))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/base/rln`
    try {
      for (const files of [url, `${url}/`]) {
        const { message } = await expectCode(createProver({ ...options, files }), 'ERR_RLN_FILES')
        expect(message).to.match(/\/base\/rln\/\w+\.\w+: received an HTML page/)
      }
    } finally {
      server.close().closeAllConnections()
    }
  })

  it('names a damaged counter file, and waits for the next epoch once it is deleted', async () => {
    const proof = await createProver({ ...options, lazy: true })
    await writeFile(options.counterFile!, 'damaged'.repeat(100))
    expect((await expectCode(proof.quota(), 'ERR_RLN_COUNTER')).message).to.include(
      options.counterFile
    )
    await rm(options.counterFile!)
    expect(await proof.quota()).to.include({ remaining: 0 })
  })

  it('lets the process run on while the counter file is locked', async () => {
    const other = new DatabaseSync(options.counterFile!)
    other.exec('BEGIN EXCLUSIVE')
    const saving = createCounterStore(options.counterFile)('key', () => ['text', 'saved'])
    await setTimeout(200)
    other.close()
    expect(await saving).to.equal('saved')
  })

  it('has a command that writes nothing from a wrong crate', async () => {
    expect(await writeFiles(folder, import.meta.filename).catch(String)).to.include(
      'is not a valid rln'
    )
    expect(await readdir(folder)).to.eql([])
  })

  it('shares its counter file between processes, also with one that is killed while it holds the lock [slow]', async () => {
    const script = `import { createCounterStore } from '${import.meta.resolve('../src/platform.ts')}'
      import { writeSync } from 'node:fs'
      const store = createCounterStore(process.argv[1])
      for (let i = 0; i < 10; i++) writeSync(1, await store('key', (saved = '') => [saved + '.', saved.length + ' ']))
      await store('key', () => process.kill(process.pid, 'SIGKILL'))`
    const outputs = await Promise.all(
      [1, 2, 3].map(() =>
        promisify(execFile)(process.execPath, [
          '--input-type=module',
          '-e',
          script,
          options.counterFile!
        ]).catch((killed: unknown) => killed as { stdout: string })
      )
    )
    expect(outputs.flatMap(({ stdout }) => stdout.trim().split(' ').map(Number))).to.have.members([
      ...Array(30).keys()
    ])
  })
})
