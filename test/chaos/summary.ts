import type { Counts } from './results.ts'
import type { ChaosReport } from './run.ts'

/** Groups of the summary: prefixes of the names of counts. */
const GROUPS = [
  'pushes',
  'confirmed',
  'walks',
  'resumption',
  'lookups',
  'followers',
  'live',
  'entries'
] as const

/** Adds the results of one run to the totals. */
export function countReport({ results }: ChaosReport, total: Counts): void {
  for (const { status, stored } of results.pushes) {
    total.add(`pushes: ${status}`)
    if (stored !== undefined) {
      total.add(`confirmed: ${stored === true ? 'stored' : stored === false ? 'absent' : stored}`)
    }
  }
  for (const { end, resumed } of results.walks) {
    total.add(`walks: ${end}`)
    total.add(`resumption: ${resumed === 0 ? 'never resumed' : 'resumed'}`)
  }
  for (const { state } of results.entries) {
    total.add(`entries: ${state}`)
  }
  total.addAll(results.counts)
}

/**
 * Formats one line for each group with the share of each outcome, and then the number of faults.
 */
export function formatSummary(total: Counts): string {
  const lines = GROUPS.map((group) => {
    const counts = total.list(`${group}: `)
    const sum = counts.reduce((all, [, count]) => all + count, 0)
    const parts = counts
      .sort(([, a], [, b]) => b - a)
      .map(([name, count]) => {
        const percent = ((100 * count) / sum).toFixed(1)
        return `${name.slice(group.length + 2)} ${count} (${percent} %)`
      })
    return `  ${group.padEnd(12)}${sum}: ${parts.join(', ')}`
  })
  const faults = total.list('faults: ').map(([name, count]) => `${name.slice(8)} ${count}`)
  return [...lines, `  ${'faults'.padEnd(12)}${faults.join(', ')}`].join('\n')
}
