// Measures an outbox that sends many messages over a link with a delay, to a node without a rate limit.
import { openDelayedLink } from './lib/delayed-link.ts'
import { keepResults, printTable, type Row } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

const ROUND_TRIP_MS = 150

const link = await openDelayedLink(ROUND_TRIP_MS / 2)
if (link === undefined) {
  console.log(
    'skipped: needs Linux, root, and the packages iproute2, vde-switch and vde-wirefilter'
  )
} else {
  const { child, message: address } = await runScript<string>('service-node.ts', [], link.server)
  const rows: Row[] = []
  for (const [messages, ordered] of [
    [100, 'true'],
    [100, 'false'],
    [1_000, 'false']
  ] as const) {
    const { message } = await runScript<{ ms: number; lookUps: number }>(
      'sending-client.js',
      [address, `${messages}`, ordered],
      link.client
    )
    rows.push({
      ordered,
      messages,
      roundTripsToPublish: message.ms / ROUND_TRIP_MS,
      storeRequests: message.lookUps
    })
  }
  child.kill()
  link.close()
  printTable(rows)
  keepResults('sending', { roundTripMs: ROUND_TRIP_MS }, rows)
}
