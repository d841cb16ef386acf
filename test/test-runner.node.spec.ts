import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import Mocha from 'mocha'
import { type Job, runJobs } from '../scripts/lib/jobs.ts'
import { listParts, listSlowest } from '../scripts/lib/test-summary.ts'
import { PARTS } from './parts.cjs'
import { select } from './selection.ts'
import { findPart, isInRun, LONG_TITLES, listNodeSpecs, listSpecs, type Run } from './specs.cjs'

async function run(jobs: Record<string, Job>, onLine = (_: string) => {}) {
  const lines: string[] = []
  const print = (text: string) => (lines.push(...text.split('\n')), onLine(text))
  const counts = await runJobs(jobs, { lanes: 2, intervalMs: 20, print })
  return { counts, lines }
}

/** A job that prints a text, and exits with a code. */
const printing = (text: string, code = 0): Job => ({
  command: `"${process.execPath}" -e "console.log(process.env.TEXT); process.exitCode = ${code}"`,
  env: { TEXT: text }
})

describe('the runner of the tests', () => {
  it('sums up all jobs, and shows the output of only those that have failed', async () => {
    const { lines } = await run({
      first: printing('all is well\n  3 passing\n  1 pending'),
      second: printing('  4 passing\n  2 failing\nexpected 1 to equal 2', 2),
      third: printing('  1 passing\n  2 passing')
    })
    expect(lines.at(-1)).to.equal('10 passed, 2 failed, 1 skipped')
    expect(lines).to.include('expected 1 to equal 2').and.not.include('all is well')
  })

  for (const [what, job, failed] of [
    ['breaks after its tests have passed', printing('  3 passing', 1), 1],
    ['runs no test', printing('  0 passing'), 1],
    ['prints a warning', printing('waku-light: take care\n  3 passing'), 1],
    ['may warn', { ...printing('waku-light: take care\n  3 passing'), mayWarn: true }, 0]
  ] as const) {
    it(`counts ${failed} failures for a job that ${what}`, async () => {
      expect((await run({ job })).counts.failed).to.equal(failed)
    })
  }

  it('names the running file and a failed test before mocha has ended', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'waku-light-runner-'))
    try {
      const specs = ['empty', 'waiting'].map((name) => join(folder, `${name}.cjs`))
      const seen = join(folder, 'seen')
      writeFileSync(specs[0]!, '')
      writeFileSync(
        specs[1]!,
        `it('is wrong', () => { throw new Error('wrong') })
        it('waits', async () => {
          while (!require('fs').existsSync(${JSON.stringify(seen)})) await require('timers/promises').setTimeout(10)
        })`
      )
      const mocha = `"${process.execPath}" node_modules/mocha/bin/mocha.js --no-config --timeout 100000`
      const command = `${mocha} --require test/progress.ts "${specs.join('" "')}"`
      let hasFailed = false
      const { counts } = await run({ node: { command, specs } }, (line) => {
        hasFailed ||= line.endsWith('FAILED is wrong: Error: wrong')
        if (hasFailed && /1 of 2 files, now \S*waiting/.test(line)) writeFileSync(seen, '')
      })
      expect(counts).to.include({ passed: 1, failed: 1 })
    } finally {
      rmSync(folder, { recursive: true })
    }
  })
})

describe('the summary of the tests', () => {
  const counts = { passed: 2, failed: 0, skipped: 0 }
  const spec = (file: string, changes = {}) => ({
    file,
    ...counts,
    elapsedMs: 0,
    cpuMs: 0,
    ...changes
  })

  it('has a line for each part that has run, and one for Chromium', () => {
    const specs = [
      spec('test/extras/sync/sync.spec.ts', { skipped: 1 }),
      spec('test/light-push/first.spec.ts', { failed: 1 }),
      spec('test/conformance/light-push.spec.ts', { passed: 10 })
    ]
    const results = [
      { name: 'chromium', ...counts, specs: [] },
      { name: 'node', ...counts, specs }
    ]
    expect(listParts(results).slice(2)).to.deep.equal([
      '  light push     12 passed, 1 failed',
      '  sync            2 passed, 0 failed, 1 skipped',
      '  in Chromium     2 passed, 0 failed'
    ])
  })

  it('has a line for failures that belong to no test', () => {
    const node = { name: 'node', ...counts, failed: 1, specs: [spec('test/store/any.spec.ts')] }
    expect(listParts([node]).at(-1)).to.equal('  outside of tests     0 passed, 1 failed')
  })

  it('names the five slowest files', () => {
    const specs = [3, 1, 20, 6, 5, 4].map((seconds) =>
      spec(`${seconds}.ts`, { elapsedMs: seconds * 1_000, cpuMs: 1_500 })
    )
    const lines = listSlowest([{ name: 'node', ...counts, specs }]).slice(2)
    expect(lines[0]).to.equal('   20.0 s    1.5 s CPU  20.ts')
    expect(lines.map((line) => parseInt(line, 10))).to.deep.equal([20, 6, 5, 4, 3])
  })
})

describe('the parts of the product', () => {
  const found = listSpecs('{test,*/test}/**/*.spec.ts').map(findPart)

  it('each have a spec in npm test', () => {
    const parts = listNodeSpecs('quick').map((spec) => findPart(spec).part)
    expect([...new Set(parts)]).to.have.members([...PARTS])
  })

  it('list only specs that exist', () => {
    const stale = PARTS.flatMap((part) =>
      (part.quick ?? part.long ?? []).filter(
        (name) => !found.some((one) => one.part === part && one.name === name)
      )
    )
    expect(stale).to.deep.equal([])
  })

  it('take no spec from an unknown folder', () => {
    expect(() => findPart('test/new/first.spec.ts')).to.throw('add its folder to test/parts.cjs')
  })
})

describe('the tags of tests', () => {
  const titles = ['a [FI-5]', 'a [long]', 'suite [slow] a', 'suite [long] a [slow]']
  const runsOf = (file: string) =>
    titles.map((title) =>
      (['quick', 'long'] as const).filter((run) => isInRun(run, file, title)).join()
    )

  it('put each test into at least one run', () => {
    expect(runsOf('test/store/any.spec.ts')).to.deep.equal(['quick', 'quick,long', 'long', 'long'])
    expect(runsOf('test/cli/unlisted.spec.ts')).to.deep.equal(['long', 'long', 'long', 'long'])
  })

  it('decide what mocha keeps of a file', () => {
    const keep = (run: Run): string[] => {
      const root = new Mocha.Suite('')
      const suite = Mocha.Suite.create(root, 'suite')
      for (const title of ['a', 'b [long]', 'c [slow]']) {
        suite.addTest(Object.assign(new Mocha.Test(title), { file: 'test/store/any.spec.ts' }))
      }
      select(root, run)
      return suite.tests.map(({ title }) => title)
    }
    expect(keep('quick')).to.deep.equal(['a', 'b [long]'])
    expect(keep('long')).to.deep.equal(['b [long]', 'c [slow]'])
  })

  it('are in each spec that has a long form, which would otherwise never run', () => {
    const untagged = listSpecs('{test,*/test}/**/*.spec.ts').filter((spec) => {
      const text = readFileSync(spec, 'utf8')
      const hasLongForm = /import {[^}]*\b(isLong|runs|check)\b[^}]*} from '[^']*\/property\.ts'/
      return hasLongForm.test(text) && !RegExp(LONG_TITLES).test(text)
    })
    expect(untagged).to.deep.equal([])
  })
})
