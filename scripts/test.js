// `npm test`: runs the specs in Node and in browsers at the same time, and ends with one line that sums up both.
// With --long, it runs the long form of the specs that have one.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { stripVTControlCharacters } from 'node:util'
import { findChromium } from '../test/helpers/browsers.ts'

/** A warning of our packages or of Node.js, or one in a browser's console. A test that expects one catches it. */
const WARNING = /(?<![\w'"`-])(waku-light[a-z-]*: |\(node:\d+\) |WARN: ).*/g

const long = { TEST_LONG: '1', SPECS: 'test/**/*.browser.spec.ts' }
const env = {
  ...process.env,
  ...(process.argv.includes('--long') && long),
  CHROME_BIN: findChromium() // before the runners start, because only one can install it
}

const [node, browsers] = await Promise.all([
  run('mocha/bin/mocha.js', [], (text) => process.stdout.write(text)),
  run('karma/bin/karma', ['start', 'karma.conf.cjs', '--short'], () => {})
])
const [passed, failed, skipped] = ['passed', 'failed', 'skipped'].map(
  (name) => node[name] + browsers[name]
)
console.log(browsers.output)
console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`)
process.exitCode = failed === 0 ? 0 : 1

/**
 * Runs a test runner, and reads its counts. A runner that breaks without a failing test counts as one failure, and so does each warning.
 *
 * @param {string} script
 * @param {string[]} args
 * @param {(text: string) => void} onOutput
 * @returns {Promise<{ output: string, passed: number, failed: number, skipped: number }>}
 */
async function run(script, args, onOutput) {
  const file = fileURLToPath(new URL(`../node_modules/${script}`, import.meta.url))
  const child = spawn(process.execPath, [file, ...args], { env })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => {
      output += text
      onOutput(text)
    })
  }
  const [code] = await once(child, 'close')
  const warnings = code === 0 ? (output.match(WARNING) ?? []) : []
  for (const warning of warnings) console.log(`A test has printed a warning: ${warning}`)
  const count = (word) =>
    Number(new RegExp(`^ +(\\d+) ${word}`, 'm').exec(stripVTControlCharacters(output))?.[1] ?? 0)
  return {
    output,
    passed: count('passing'),
    failed: Math.max(count('failing'), code === 0 ? warnings.length : 1),
    skipped: count('pending')
  }
}
