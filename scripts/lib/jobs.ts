// Runs test commands side by side, says how far they are, and sums up their results.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { stripVTControlCharacters } from 'node:util'
import { type Counts, parseEvent, SpecProgress } from './spec-progress.ts'
import { formatCounts, type JobResult, sumCounts } from './test-summary.ts'

/** A command that ends with the lines `N passing` and `N failing`, as mocha does. */
export interface Job {
  /** A line for the shell. */
  readonly command: string
  readonly env?: NodeJS.ProcessEnv
  /** The files that it gives to mocha, in their order. Without them, its last line shows how far it is. */
  readonly specs?: readonly string[]
  /** Lets it pass although it prints a warning, as other people's packages do. */
  readonly mayWarn?: boolean
}

export interface RunOptions {
  /** How many jobs run at a time. */
  readonly lanes: number
  /** How often the running jobs are listed. */
  readonly intervalMs: number
  readonly print: (text: string) => void
  /** Returns the lines that go before the sum. */
  readonly summarize?: (results: readonly JobResult[]) => readonly string[]
}

/** A warning of our packages or of Node.js, or one in a browser's console. A test that expects one catches it. */
const WARNING = /(?<![\w'"`-])(waku-light[a-z-]*: |\(node:\d+\) |WARN: ).*/g
const MAX_STATUS_LENGTH = 160
const LAST_LINES = 15

/** Runs the jobs in their order. Prints the output of one that fails at once and again at the end, and then the sum of all. */
export async function runJobs(
  jobs: Readonly<Record<string, Job>>,
  { lanes, intervalMs, print, summarize }: RunOptions
): Promise<Counts> {
  const startMs = performance.now()
  const width = Math.max(...Object.keys(jobs).map(({ length }) => length))
  const say = (name: string, text: string): void =>
    print(`${formatTime(performance.now() - startMs)}  ${name.padEnd(width)}  ${text}`)
  const waiting = Object.entries(jobs)
  const results: JobResult[] = []
  const reports: string[] = []
  const running = new Map<string, readonly string[]>()

  async function work(): Promise<void> {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const [name, job] = next
      const jobStartMs = performance.now()
      const lines: string[] = []
      running.set(name, lines)
      const progress = job.specs && new SpecProgress(job.specs)
      const code = await run(job, lines, progress, intervalMs, (text) => say(name, text))
      running.delete(name)
      const output = lines.join('\n')
      const warnings = (job.mayWarn ? undefined : output.match(WARNING)) ?? []
      const counts = count(output, code, warnings.length)
      results.push({ name, ...counts, specs: progress?.results ?? [] })
      const time = formatTime(performance.now() - jobStartMs).trim()
      const place = `${results.length} of ${Object.keys(jobs).length} jobs are done`
      say(
        name,
        `${counts.failed > 0 ? 'FAILED' : 'ok'} after ${time}: ${formatCounts(counts)}; ${place}`
      )
      if (counts.failed > 0) {
        const notes = warnings.map((warning) => `A test has printed a warning: ${warning}`)
        const report = [`\n--- ${name}: ${job.command}`, output, ...notes].join('\n')
        reports.push(report)
        if (running.size + waiting.length > 0) {
          print(report)
        }
      }
    }
  }

  // Ctrl-C and `timeout` send their signal to the jobs too.
  const onSignal = (signal: NodeJS.Signals): void => {
    for (const [name, lines] of running) {
      print([`\n--- ${name} had not ended`, ...lines.slice(-LAST_LINES)].join('\n'))
    }
    process.kill(process.pid, signal)
  }
  process.once('SIGINT', onSignal).once('SIGTERM', onSignal)
  await Promise.all(Array.from({ length: lanes }, work))
  process.off('SIGINT', onSignal).off('SIGTERM', onSignal)
  const total = sumCounts(results)
  print([...reports, ...(summarize?.(results) ?? []), formatCounts(total)].join('\n'))
  return total
}

/** Adds the output of a job to `lines`, and returns its exit code. */
async function run(
  { command, env }: Job,
  lines: string[],
  progress: SpecProgress | undefined,
  intervalMs: number,
  say: (text: string) => void
): Promise<unknown> {
  const child = spawn(command, {
    shell: true,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe']
  })
  for (const stream of [child.stdout, child.stderr]) {
    createInterface(stream).on('line', (raw) => {
      const line = stripVTControlCharacters(raw)
      const event = parseEvent(line)
      if (event?.type === 'failure') {
        say(`FAILED ${event.text}`)
      } else if (event !== undefined) {
        progress?.add(event)
      } else if (/[^\s.,!]/.test(line)) {
        lines.push(line) // Not the dots of mocha.
      }
    })
  }
  say('started')
  const timer = setInterval(() => {
    say(String(progress ?? lines.at(-1)?.trim().slice(0, MAX_STATUS_LENGTH) ?? 'running'))
  }, intervalMs)
  const [code] = (await once(child, 'close').finally(() => clearInterval(timer))) as unknown[]
  return code
}

/** Reads the counts. A job that breaks without a failing test, or that runs none, counts as one failure, and so does each warning. */
function count(output: string, code: unknown, warnings: number): Counts {
  const [passed = 0, failed = 0, skipped = 0] = ['passing', 'failing', 'pending'].map((word) =>
    [...output.matchAll(new RegExp(`^ +(\\d+) ${word}`, 'gm'))].reduce(
      (sum, [, number]) => sum + Number(number),
      0
    )
  )
  return { passed, skipped, failed: failed || (code === 0 && passed > 0 ? warnings : 1) }
}

function formatTime(ms: number): string {
  const seconds = Math.round(ms / 1_000)
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`.padStart(5)
}
