// Tells scripts/test.js what mocha's workers are doing. A reporter would hear of a file only when it has ended.
import { readFileSync } from 'node:fs'
import { formatEvent, type SpecEvent } from '../scripts/lib/spec-progress.ts'

/** Bound now, because some specs replace them. */
const write = process.stdout.write.bind(process.stdout)
const now = performance.now.bind(performance)

/** The readings at the end of the worker's previous file, so that the times of a file include loading it. */
let previous = { elapsedMs: now(), cpuMs: readCpuMs() }

function tell(event: SpecEvent): void {
  write(formatEvent(event)) // Unlike `writeSync`, this does not fail if the pipe is full.
}

/** The processor time of this process. On Linux, it includes that of child processes which have ended. */
function readCpuMs(): number {
  const { user, system } = process.cpuUsage()
  const ownMs = (user + system) / 1_000
  if (process.platform !== 'linux') {
    return ownMs
  }
  // See cutime and cstime in proc(5), which count hundredths of a second.
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)?.split(' ') ?? []
  return ownMs + 10 * (Number(fields[13]) + Number(fields[14]))
}

function fileOf({ suites, tests }: Mocha.Suite): string {
  return (suites[0] ?? tests[0])?.file ?? ''
}

function count(root: Mocha.Suite) {
  const counts = { passed: 0, failed: 0, skipped: 0 }
  root.eachTest((test) => {
    // A test without a state has not run, because a hook has failed.
    counts[test.isPending() ? 'skipped' : test.isPassed() ? 'passed' : 'failed']++
  })
  return counts
}

let file = ''

export const mochaHooks = {
  beforeAll(this: Mocha.Context): void {
    file = fileOf(this.test?.parent as Mocha.Suite)
    tell({ type: 'start', file })
  },
  afterEach(this: Mocha.Context): void {
    if (this.currentTest?.isFailed()) {
      const text = `${this.currentTest.fullTitle()}: ${String(this.currentTest.err).slice(0, 300)}`
      tell({ type: 'failure', text })
    }
  },
  afterAll(this: Mocha.Context): void {
    const start = previous
    previous = { elapsedMs: now(), cpuMs: readCpuMs() }
    tell({
      type: 'end',
      ...count(this.test?.parent as Mocha.Suite),
      elapsedMs: previous.elapsedMs - start.elapsedMs,
      cpuMs: previous.cpuMs - start.cpuMs,
      file
    })
  }
}
