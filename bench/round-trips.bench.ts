// Measures the first and later requests of a new process over a link with a delay, in milliseconds.
// Each client connects to our service node and to a peer that behaves like the reference node.
// ROUNDS=9 takes the median of more processes.
import { openDelayedLink } from './lib/delayed-link.ts'
import { keepResults, medians, packageVersion, printTable, type Row } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

type Times = Readonly<Record<string, readonly number[]>>

const ROUND_TRIP_MS = 100
const ROUNDS = Number(process.env['ROUNDS'] ?? 5)
const NODES = { ours: 'service-node.ts', 'logos-delivery simulator': 'reference-node.ts' }
/**
 * The last one sends on streams that were negotiated before, which is the lower limit for any
 * client.
 */
const CLIENTS = ['waku-light', 'waku-light-sdk', '@waku/sdk', 'libp2p']

const sdkVersion = packageVersion('test/interop/js-waku/node_modules/@waku/sdk/package.json')
const link = sdkVersion === undefined ? undefined : await openDelayedLink(ROUND_TRIP_MS / 2)
if (link === undefined) {
  console.log('skipped: needs Linux, root, the packages iproute2, vde-switch and vde-wirefilter,')
  console.log('and npm ci in test/interop/js-waku')
} else {
  const rows: Row[] = []
  for (const [node, script] of Object.entries(NODES)) {
    const { child, message: address } = await runScript<string>(script, [], link.server)
    for (const client of CLIENTS) {
      const runs: Times[] = []
      while (runs.length < ROUNDS) {
        const args = [client, address]
        runs.push((await runScript<Times>('round-trips-client.js', args, link.client)).message)
      }
      rows.push({ node, client, ...medians(runs) })
    }
    child.kill()
  }
  link.close()
  printTable(rows)
  const conditions = { roundTripMs: ROUND_TRIP_MS, rounds: ROUNDS }
  keepResults('round-trips', conditions, rows, { '@waku/sdk': sdkVersion })
}
