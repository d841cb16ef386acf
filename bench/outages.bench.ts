// What subscribers lose when nothing passes between two nodes for a while. A proxy on loopback models the outage.
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeKind } from '../service-node/test/helpers/node-process.ts'
import { runOutage } from '../service-node/test/helpers/outage.ts'
import { Resources } from '../service-node/test/helpers/resources.ts'
import { keepResults, printTable, type Row } from './lib/results.ts'

/** Linux sends a lost packet again after 0.2 s, and doubles that pause each time. */
const OUTAGES = [
  { seconds: 15, backAfter: 25 },
  { seconds: 30, backAfter: 51 },
  { seconds: 60, backAfter: 102 }
]

/** The seconds after which each run's outage starts, so that it meets the nodes' timers at different points. */
const STARTS = [5, 35]

const PEERS = { 'the same version': 'this version', 'logos-delivery simulator': 'model' } as const

const rows: Row[] = []
for (const outage of OUTAGES) {
  const pair = Object.entries(PEERS).map(async ([peer, kind]) => {
    const [to, from] = await measure('this version', kind, outage)
    return { peer, seconds: outage.seconds, to, from }
  })
  rows.push(...(await Promise.all(pair)))
}
printTable(rows)
keepResults('outages', { runs: STARTS.length }, rows)

/** Returns how many published messages were lost on the way to the listener, and on the way back. */
async function measure(
  dialer: NodeKind,
  listener: NodeKind,
  outage: (typeof OUTAGES)[number]
): Promise<string[]> {
  const resources = new Resources()
  try {
    const runs = await Promise.all(
      STARTS.map((startsAfter) =>
        runOutage(resources, { dialer, listener, fault: 'outage', startsAfter, ...outage })
      )
    )
    await sleep(3000)
    return [0, 1].map((direction) => {
      const sides = runs.flatMap((run) => run[direction] ?? [])
      const lost = sides.flatMap(({ published, missing }) => missing(published))
      return `${lost.length} of ${sides.flatMap(({ published }) => published).length}`
    })
  } finally {
    await resources.release()
  }
}
