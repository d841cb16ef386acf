import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { type Job, runJobs } from '../scripts/lib/jobs.ts'
import { LONG_TITLES, listSpecs, QUICK_TITLES } from './specs.cjs'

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
  it('sums up all parts, and shows the output of only those that have failed', async () => {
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
    it(`counts ${failed} failures for a part that ${what}`, async () => {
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

describe('the tags of tests', () => {
  it('put each test into at least one run', () => {
    const runsOf = (title: string) =>
      [QUICK_TITLES, LONG_TITLES].map((one) => RegExp(one).test(title))
    expect(['a [FI-5]', 'a [long]', 'suite [slow] a', 'suite [long] a [slow]'].map(runsOf)).to.eql([
      [true, false],
      [true, true],
      [false, true],
      [false, true]
    ])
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
