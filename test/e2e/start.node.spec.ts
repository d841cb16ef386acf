import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { waitFor } from '../helpers/wait-for.ts'
import { readFirstProgram } from '../samples/first-programs.ts'
import { type SeededNode, startSeededNode } from '../samples/seeded-node.ts'

describe('npm start [slow]', () => {
  const slips = [
    [['--node', ''], {}, '--node is empty'],
    [['--fleet', '2.5'], {}, 'a whole number'],
    [[], { npm_config_once: 'true' }, 'npm start -- --once']
  ] as const
  for (const [args, env, advice] of slips) {
    it(`answers a slip with "${advice}"`, () => {
      const { status, stderr } = spawnSync(
        process.execPath,
        ['scripts/start.js', '--once', ...args],
        {
          env: { ...process.env, ...env },
          encoding: 'utf8'
        }
      )
      expect(stderr).to.contain(advice)
      expect(status).to.equal(2)
    })
  }

  /** Runs the script to its end, after `preload` has changed its process. */
  function runOnce(preload: string): string {
    const module = `data:text/javascript,${encodeURIComponent(preload)}`
    const args = ['--import', module, 'scripts/start.js', '--once']
    const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    return stdout + stderr
  }

  it('waits until its nodes relay, and says so', () => {
    // The first socket is the one between the nodes.
    const output = runOnce(`
      import { Socket } from 'node:net'
      const { connect } = Socket.prototype
      Socket.prototype.connect = function (...args) {
        Socket.prototype.connect = connect
        this.connecting = true
        setTimeout(() => connect.apply(this, args), 5_000)
        return this
      }`)
    expect(output).to.include('All 30 messages arrived').and.include('wait until the nodes relay')
  })

  it('gives each message a current timestamp, even if the pushes take half a minute', () => {
    const output = runOnce(`
      const [{ encode }, { now }] = [TextEncoder.prototype, Date]
      let seconds = 0
      Date.now = () => now() + 1_000 * seconds
      TextEncoder.prototype.encode = function (text) {
        if (/^message [0-9]+$/.test(text)) seconds++
        return encode.call(this, text)
      }
      process.on('exit', () => console.log('skipped', seconds + ' s'))`)
    expect(output).to.include('skipped 30 s').and.include('All 30 messages arrived')
  })

  for (const taken of [[8100], [8101], []]) {
    it(`says which of the samples' ports is taken, and goes on: ${taken[0] ?? 'none'}`, () => {
      // The real ports may belong to another test, or to the developer's own `npm start`.
      const output = runOnce(`
        import { once } from 'node:events'
        import { createServer, Server } from 'node:net'
        const other = createServer().listen(0, '127.0.0.1')
        await once(other, 'listening')
        const { listen } = Server.prototype
        Server.prototype.listen = function (options, ...rest) {
          const port = [${taken.join()}].includes(options.port) ? other.address().port : 0
          return listen.call(this, { ...options, port }, ...rest)
        }`)
      expect(output).to.include('All 30 messages arrived')
      expect(output.match(/(?<=Port )\d+(?= is in use)/g) ?? []).to.deep.equal(taken.map(String))
      for (const port of taken) {
        const [, used] = new RegExp(`replace ${port} with (\\d+)`).exec(output) ?? []
        expect(output).to.include(`/tcp/${used}/ws`).and.include('stop the other program')
      }
    })
  }

  it("gives the README's program two pages, when it runs in the clone", async () => {
    await whileServing([], async (output) => {
      const [, port] = /tcp\/(\d+)/.exec(output) ?? []
      const messages = Array.from({ length: 30 }, (_, index) => `message ${index + 1}`)
      expect(await runReadme(`ws://127.0.0.1:${port}`)).to.eql(['published', ...messages, 'hello'])
    })
  })

  describe('with --node', () => {
    let node: SeededNode
    before(async () => {
      node = await startSeededNode()
    })
    after(() => node.close())

    it("leaves the README's topic alone", async () => {
      await whileServing(['--node', node.address], async () => {
        const earlier = JSON.stringify({ nick: 'Grace', text: 'earlier' })
        expect(await runReadme(node.address)).to.eql(['published', earlier, 'hello'])
      })
    })

    // So it cannot disturb `npm run site`, `npm run check` or another `npm start`, nor they it.
    it('serves its pages without writing or needing a file', async () => {
      await whileServing(['--node', node.address], async (output, cwd) => {
        expect(readdirSync(cwd)).to.deep.equal(['examples'])
        rmSync(join(cwd, 'examples'), { recursive: true })

        const links = output.match(/http:\S+/g) ?? []
        expect(links).to.have.length(6)
        expect(links[0], 'the history viewer').to.include('?topic=/waku-light-start/')
        for (const link of links) {
          const [, script = ''] = /src="(.+?)"/.exec(await (await fetch(link)).text()) ?? []
          const response = await fetch(new URL(script, link))
          expect(response.headers.get('content-type')).to.include('text/javascript')
          expect(await response.text()).to.include('a small example')
          expect((await fetch(new URL('missing.js', link))).status).to.equal(404)
        }
      })
    })
  })
})

/** Calls `use` once the script has printed its links. */
async function whileServing(args: string[], use: (output: string, cwd: string) => Promise<void>) {
  const cwd = createSmallExamples()
  const child = spawn(process.execPath, [resolve('scripts/start.js'), ...args], { cwd })
  const closed = once(child, 'close')
  try {
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text) => (output += text))
    }
    await waitFor('the last link', () => {
      expect(child.exitCode, output).to.equal(null)
      return output.includes('examples/bot.ts')
    })
    await use(output, cwd)
  } finally {
    child.kill()
    await closed
    rmSync(cwd, { recursive: true, force: true })
  }
}

/** Returns the lines that the README's program prints. */
async function runReadme(address: string): Promise<string[]> {
  const program = readFirstProgram('clients', `'${address}'`)
  const { stdout } = await promisify(execFile)(process.execPath, ['--eval', program])
  return stdout.trim().split('\n')
}

/** Returns a folder with a stand-in for each example page, which builds at once. */
function createSmallExamples(): string {
  const root = mkdtempSync(join(tmpdir(), 'waku-light-start-'))
  for (const page of globSync('examples/*/index.html')) {
    const folder = join(root, page, '..')
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(root, page), '<script type="module" src="main.js"></script>')
    writeFileSync(join(folder, 'main.js'), "console.log('a small example')")
  }
  return root
}
