// Measures the first and the tenth call of a new process next to a hung service node, and next to a healthy one, in milliseconds.
// Each run has its own link and two models of logos-delivery. RUNS=1 is shorter.
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { toPubsubTopic } from 'waku-light/message'
import { LIGHT_PUSH_3_PROTOCOL, STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { ReferenceNode } from '../service-node/test/reference-node/reference-node.ts'
import { SlowLink } from '../test/helpers/slow-link.ts'
import { keepResults, medians, packageVersion, printTable, type Row } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

type Call = 'push' | 'page'
/** A call that has not ended within the limit has `MAX_CALL_MS`. */
type Times = Readonly<Record<'first' | 'tenth', number>>

const ROUND_TRIP_MS = 100
const MAX_CALL_MS = 30_000
const RUNS = Number(process.env['RUNS'] ?? 3)
/** A run that takes longer is waiting for the hung node, so the next one starts beside it. */
const TURN_MS = 10_000
const NETWORK = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
const CONTENT_TOPIC = '/bench/1/failover/bytes'
const HISTORY_COUNT = 100

const sdkVersion = packageVersion('test/interop/js-waku/node_modules/@waku/sdk/package.json')
const measuring: Promise<Row>[] = []
for (const client of ['waku-light', ...(sdkVersion === undefined ? [] : ['@waku/sdk'])]) {
  for (const isHung of [true, false]) {
    const runs: Record<Call, Promise<Times>[]> = { push: [], page: [] }
    for (const call of ['push', 'page'] as const) {
      while (runs[call].length < RUNS) {
        const run = measure(client, call, isHung)
        runs[call].push(run)
        await Promise.race([run, sleep(TURN_MS, undefined, { ref: false })])
      }
    }
    measuring.push(toRow(client, isHung, runs))
  }
}
const rows = await Promise.all(measuring)
printTable(rows)
const conditions = { roundTripMs: ROUND_TRIP_MS, maxCallMs: MAX_CALL_MS, runs: RUNS }
keepResults('failover', conditions, rows, { '@waku/sdk': sdkVersion })

async function measure(client: string, call: Call, isHung: boolean): Promise<Times> {
  const nodes = await startNodes(call === 'page' ? HISTORY_COUNT : 0)
  if (isHung) {
    nodes[0].answer(LIGHT_PUSH_3_PROTOCOL, () => undefined)
    nodes[0].answer(STORE_QUERY_3_PROTOCOL, () => undefined)
  }
  const link = new SlowLink({ kbitPerSecond: Infinity, roundTripMs: ROUND_TRIP_MS })
  const addresses = await Promise.all(nodes.map(({ address }) => link.relay(address)))
  const args = [client, call, String(MAX_CALL_MS), CONTENT_TOPIC, ...addresses]
  const { message: times } = await runScript<Times>('failover-client.js', args)
  await link.close()
  await Promise.all(nodes.map((node) => node.stop()))

  // The nodes do not relay to each other, so a message that only the hung node got is missing here.
  const healthy = nodes.slice(isHung ? 1 : 0)
  const archived = healthy.flatMap(({ archive }) => archive.rows)
  // `@waku/sdk` can send a message again with a new timestamp, which gives the copy another hash.
  const stored = new Set(
    archived.map(({ hash, message }) => (client === '@waku/sdk' ? message.payload.join() : hash))
  )
  if (call === 'push' && stored.size !== 10) {
    throw new Error(`the healthy nodes have ${stored.size} messages after 10 pushes of ${client}`)
  }
  return times
}

async function startNodes(messageCount: number): Promise<[ReferenceNode, ReferenceNode]> {
  const options = { ...NETWORK, limits: { pushesPerSecond: Infinity } }
  const first = await ReferenceNode.start(options)
  const second = await ReferenceNode.start(options)
  for (let age = messageCount; age > 0; age--) {
    const timestamp = first.timeBefore(age * 60_000)
    const message = { contentTopic: CONTENT_TOPIC, payload: randomBytes(100), timestamp }
    for (const { archive } of [first, second]) {
      archive.add(message, toPubsubTopic(CONTENT_TOPIC, NETWORK))
    }
  }
  return [first, second]
}

async function toRow(
  client: string,
  isHung: boolean,
  runs: Record<Call, Promise<Times>[]>
): Promise<Row> {
  const [pushes, pages] = await Promise.all([Promise.all(runs.push), Promise.all(runs.page)])
  return {
    client,
    nodes: isHung ? 'hung, healthy' : 'both healthy',
    firstPush: toCell(pushes.map(({ first }) => first)),
    tenthPush: toCell(pushes.map(({ tenth }) => tenth)),
    firstPage: toCell(pages.map(({ first }) => first)),
    tenthPage: toCell(pages.map(({ tenth }) => tenth))
  }
}

/** Returns the median. If only some runs ended within the limit, it is theirs, and the others are counted. */
function toCell(times: readonly number[]): Row[string] {
  const ended = times.filter((ms) => ms < MAX_CALL_MS)
  const over = `over ${MAX_CALL_MS / 1_000} s`
  if (ended.length === 0) {
    return over
  }
  const median = Math.round(Number(medians([{ ended }])['ended']))
  return ended.length === times.length
    ? median
    : `${median.toLocaleString('en')}, but ${over} in ${times.length - ended.length} of ${times.length} runs`
}
