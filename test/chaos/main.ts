// `npm run chaos -- --seed N --count N` runs clients against real service nodes behind a hostile network. Without a seed, it
// picks and prints one. A seed repeats the choices, not the exact timing.
// Each seed also runs channels on a random deployment.
// `npm run chaos -- --channel --messages 1000` lets pages in real browsers write to each other instead.
import { parseArgs } from 'node:util'
import { runDeployment } from './deployment.ts'
import { Counts } from './results.ts'
import { chaos } from './run.ts'
import { countReport, formatSummary } from './summary.ts'

/** A seed that takes longer than this is reported as hanging, in milliseconds. */
const MAX_SEED_MS = 120_000

/** Deployments mostly wait for rate limits and timers. */
const PARALLEL_DEPLOYMENTS = 5

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    count: { type: 'string' },
    channel: { type: 'boolean' },
    messages: { type: 'string' }
  }
})
const seed = Number(values.seed ?? Date.now() % 1_000_000_000)
const count = Number(values.count ?? 1)
if (!Number.isInteger(seed) || !Number.isInteger(count) || count < 1) {
  console.error('chaos --seed N --count N')
  process.exit(2)
}

if (values.channel === true) {
  const { runConversation } = await import('./conversation.ts')
  let failing = 0
  for (let runSeed = seed; runSeed < seed + count; runSeed++) {
    const runStartedAt = performance.now()
    const { events, violations } = await runConversation(runSeed, Number(values.messages ?? 1_000))
    const faults = events.map(([name, times]) => `${times} ${name}`).join(', ')
    const seconds = Math.round((performance.now() - runStartedAt) / 1000)
    console.log(`--seed ${runSeed}: ${faults}, ${seconds} s`)
    for (const violation of violations) {
      console.log(`  ${violation}`)
    }
    failing += violations.length === 0 ? 0 : 1
  }
  console.log(`\n  ${count - failing} passing\n  ${failing} failing`)
  process.exit(failing === 0 ? 0 : 1)
}

const startedAt = performance.now()
const total = new Counts()
let violations = 0
const failed = new Set<number>()
for (let runSeed = seed; runSeed < seed + count; runSeed++) {
  const runStartedAt = performance.now()
  const timer = setTimeout(
    () => end(`--seed ${runSeed}: did not finish within ${MAX_SEED_MS} ms`),
    MAX_SEED_MS
  )
  const report = await chaos(runSeed)
  clearTimeout(timer)
  countReport(report, total)
  if (process.env['VERBOSE'] !== undefined) {
    console.error(`seed ${runSeed}: ${Math.round(performance.now() - runStartedAt)} ms`)
  }
  record(runSeed, report.violations)
}
const seeds = Array.from({ length: count }, (_, index) => seed + index)
while (seeds.length > 0) {
  await Promise.all(
    seeds.splice(0, PARALLEL_DEPLOYMENTS).map(async (one) => record(one, await runDeployment(one)))
  )
}
const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
console.log(`seeds ${seed} to ${seed + count - 1} in ${seconds} s: ${violations} violations`)
console.log(formatSummary(total))
console.log(`\n  ${count - failed.size} passing\n  ${failed.size} failing`)
process.exitCode = violations === 0 ? 0 : 1
// If the process does not exit by itself, something was left open.
setTimeout(() => end('the process does not end'), 5_000).unref()

function record(runSeed: number, found: readonly string[]): void {
  for (const violation of found) {
    console.error(`--seed ${runSeed}: ${violation}`)
    failed.add(runSeed)
    violations++
  }
}

function end(why: string): void {
  console.error(`${why}: ${process.getActiveResourcesInfo().join(', ')}`)
  process.exit(1)
}
