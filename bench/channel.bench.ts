// What many or large channels cost at two sizes, in Chromium (SIZES=1 for the small one only, CASES=rooms,missed for some cases).
import { measureCosts } from './lib/channel-costs.ts'
import { keepResults, printTable } from './lib/results.ts'

const { SIZES, CASES } = process.env
const costs = await measureCosts((SIZES ?? '1,10').split(',').map(Number), CASES?.split(','))
printTable(costs)
if (SIZES === undefined && CASES === undefined) {
  keepResults('channel-costs', { nodes: 1, heapLimitMb: 256 }, costs)
}
