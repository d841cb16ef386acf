// What a Mac, Windows or a bare account does differently, imitated on this machine.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { expect } from 'chai'
import { useFolder } from '../../sdk/test/switch/sandbox.ts'
import { listSpecs, QUICK_TITLES } from '../specs.cjs'

const read = (file: string) => readFileSync(file, 'utf8')
const importing = (code: string) => `--import=data:text/javascript,${encodeURIComponent(code)}`

const WITHOUT_LINKS = importing(`
  import fs from 'node:fs'
  import { syncBuiltinESMExports } from 'node:module'
  fs.symlinkSync = () => {
    throw Object.assign(new Error('not permitted'), { code: 'EPERM' })
  }
  syncBuiltinESMExports()`)

describe('a clone on another machine', () => {
  const folder = useFolder()

  function write(name: string, text: string): string {
    const file = join(folder(), name)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text, { mode: 0o755 })
    return file
  }

  function run(args: string[], env: NodeJS.ProcessEnv = {}) {
    const { status, stdout, stderr } = spawnSync(process.execPath, args, {
      env: { ...process.env, CI: '', TEST_LONG: undefined, ...env },
      encoding: 'utf8'
    })
    return { status, output: (stdout + stderr).trim() }
  }

  it('keeps the bytes of text and binary files with the settings of Git for Windows', function () {
    if (spawnSync('git', ['cat-file', '-e', 'HEAD:.ci/run']).status !== 0) {
      this.skip() // It was unpacked from a ZIP file.
    }
    for (const file of ['README.md', '.ci/run', 'test/releases/65bfeb9/data/channel.db']) {
      const [checkedOut, stored] = ['--filters', 'blob'].map((mode) =>
        execFileSync('git', ['-c', 'core.autocrlf=true', 'cat-file', mode, `HEAD:${file}`])
      )
      expect(checkedOut!.equals(stored!), file).to.equal(true)
    }
  })

  describe('without a browser and symbolic links [slow]', () => {
    /** Runs the script of `npm test`, with a mocha that passes at once. */
    function runScript(args: string[], env?: NodeJS.ProcessEnv) {
      write('mocha', '#!/bin/sh\necho "  3 passing"')
      const PATH = folder() + delimiter + process.env.PATH
      return run([WITHOUT_LINKS, 'scripts/test.js', ...args], { CHROME_BIN: 'none', PATH, ...env })
    }

    it('passes or skips each quick test that might use them', () => {
      const specs = listSpecs('{test,*/test}/**/*.node.spec.ts').filter((spec) =>
        /playwright-core|freezable-chromium|itRuns|symlink/.test(read(spec))
      )
      const mocha = ['node_modules/mocha/bin/mocha.js', '--grep', QUICK_TITLES, ...specs]
      const { status, output } = run(mocha, { CHROME_BIN: 'none', NODE_OPTIONS: WITHOUT_LINKS })
      expect(status, output).to.equal(0)
      expect(output).to.include('Chromium were skipped').and.include('links were skipped')
    })

    it('ends npm test with what was skipped, and how to get it', () => {
      const { status, output } = runScript([])
      expect(output).to.match(/^3 passed, 0 failed$[^]*CHROME_BIN[^]*Developer Mode\.$/m)
      expect(status).to.equal(0)
    })

    it('fails in CI, in the long run, and if the browser was asked for', () => {
      for (const { status, output } of [
        runScript([], { CI: 'true' }),
        runScript(['--long', 'node']),
        runScript(['chromium'])
      ]) {
        expect(output).to.match(/^This run needs Chrome or Chromium\.\n.*CHROME_BIN.*$/)
        expect(status).to.equal(1)
      }
    })
  })
})
