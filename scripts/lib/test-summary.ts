// What a run of the tests prints at its end.
import { relative } from 'node:path'
import { PARTS, type Part } from '../../test/parts.cjs'
import { findPart } from '../../test/specs.cjs'
import type { Counts, SpecResult } from './spec-progress.ts'

export interface JobResult extends Counts {
  readonly name: string
  /** Empty if the job does not report its files. */
  readonly specs: readonly SpecResult[]
}

const SLOWEST_COUNT = 5

export function sumCounts(all: readonly Counts[]): Counts {
  const sum = (name: keyof Counts): number => all.reduce((total, one) => total + one[name], 0)
  return { passed: sum('passed'), failed: sum('failed'), skipped: sum('skipped') }
}

export function formatCounts({ passed, failed, skipped }: Counts): string {
  return `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`
}

/** One line for each part of the product that has run in Node.js, and one for Chromium. */
export function listParts(results: readonly JobResult[]): string[] {
  const specs = results.flatMap((job) => job.specs)
  const specsOf = (part: Part): Counts[] => specs.filter(({ file }) => findPart(file).part === part)
  const rows = [
    ...PARTS.map((part) => ({ name: part.name, all: specsOf(part) })),
    { name: 'in Chromium', all: results.filter(({ name }) => name === 'chromium') },
    { name: 'outside of tests', all: results.flatMap(countOtherFailures) }
  ].filter(({ all }) => all.length > 0)
  const width = Math.max(...rows.map(({ name }) => name.length))
  const lines = rows.map(({ name, all }) => {
    const counts = sumCounts(all)
    const indent = ' '.repeat(Math.max(0, 4 - String(counts.passed).length))
    return `  ${name.padEnd(width)}  ${indent}${formatCounts(counts)}`
  })
  return withHeading('Tests by part:', lines)
}

/** A failed hook, a file that does not load and a warning fail a job, even if each of its tests has passed. */
function countOtherFailures({ name, failed, specs }: JobResult): Counts[] {
  const others = name === 'chromium' ? 0 : failed - sumCounts(specs).failed
  return others > 0 ? [{ passed: 0, failed: others, skipped: 0 }] : []
}

export function listSlowest(results: readonly JobResult[]): string[] {
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1).padStart(5)} s`
  const lines = results
    .flatMap(({ specs }) => specs)
    .sort((a, b) => b.elapsedMs - a.elapsedMs)
    .slice(0, SLOWEST_COUNT)
    .map(
      ({ file, elapsedMs, cpuMs }) =>
        `  ${seconds(elapsedMs)}  ${seconds(cpuMs)} CPU  ${relative('.', file)}`
    )
  return withHeading('Slowest files:', lines)
}

function withHeading(heading: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ['', heading, ...lines]
}
