import { execFile } from 'node:child_process'
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { createProver, type ProverOptions } from 'waku-light-rln'
import { FILES } from '../src/files.ts'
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
      files: ''
    }
    for (const [name, value] of Object.entries(wrong)) {
      expect(
        (await expectCode(createProver({ ...options, [name]: value }), 'ERR_RLN_ARGUMENT')).message
      ).to.include(name)
    }
  })

  it('starts offline with lazy, and refuses missing and changed files', async () => {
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

  it('has a command that writes nothing from a wrong crate', async () => {
    expect(await writeFiles(folder, import.meta.filename).catch(String)).to.include(
      'is not the crate rln'
    )
    expect(await readdir(folder)).to.eql([])
  })

  it('shares its counter file between processes, also with one that is killed while it holds the lock', async () => {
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
