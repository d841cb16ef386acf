// Measures how many messages of 300 bytes per second are pushed and read, and the memory that
// reading takes, compared with @waku/sdk at the same service node. Clients and node run in separate
// processes. The rates depend on the machine, so compare the ratios. The clients take five turns
// each, or as many as RUNS says, and the table shows medians and the range of the ratios.
import {
  keepResults,
  medians,
  packageVersion,
  printTable,
  type Row,
  toRange
} from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

const COUNT = Number(process.env.COUNT ?? 10_000)
const RUNS = Number(process.env.RUNS ?? 5)
const SDK = 'test/interop/js-waku/node_modules/@waku/sdk'

type Rates = {
  /** One after the other. */
  readonly pushesPerSecond: number
  readonly pushesPerSecondAt32: number
  /** CPU time of the client for each push, with 32 at a time. */
  readonly pushCpuUs: number
  /** Pushes that failed and were repeated. */
  readonly failedPushes?: number
  /** With the client's defaults. */
  readonly messagesPerSecond: number
  readonly messageCpuUs: number
  /** In the client's fastest way. */
  readonly fastestMessagesPerSecond: number
  readonly fastestMessageCpuUs: number
  readonly memoryPeakMiB: number
}

const sdkVersion = packageVersion(`${SDK}/package.json`)
const ours: Rates[] = []
const theirs: Rates[] = []
const ratios: ReturnType<typeof compare>[] = []
for (let run = 0; run < RUNS; run++) {
  const light = await measure('waku-light')
  ours.push(light)
  if (sdkVersion !== undefined) {
    const sdk = await measure('@waku/sdk')
    theirs.push(sdk)
    ratios.push(compare(light, sdk))
  }
}
const rows: Row[] = [{ client: 'waku-light', ...medians(ours) }]
if (sdkVersion === undefined) {
  console.log('@waku/sdk is not installed: npm ci in test/interop/js-waku')
} else {
  rows.push(
    { client: '@waku/sdk', ...medians(theirs) },
    { client: 'ratio', ...medians(ratios) },
    {
      client: 'range of the ratio',
      pushCpuUs: toRange(ratios.map((one) => one.pushCpuUs)),
      fastestMessagesPerSecond: toRange(ratios.map((one) => one.fastestMessagesPerSecond))
    }
  )
}
printTable(rows)
keepResults('throughput', { count: COUNT, payloadBytes: 300, runs: RUNS }, rows, {
  '@waku/sdk': sdkVersion
})

/** Divides the figures of waku-light by those of @waku/sdk. The goals are at most 0.2 and at least 1.3. */
function compare(light: Rates, sdk: Rates) {
  return {
    pushCpuUs: light.pushCpuUs / sdk.pushCpuUs,
    fastestMessagesPerSecond: light.fastestMessagesPerSecond / sdk.fastestMessagesPerSecond
  }
}

/** Starts a new node for each client, so that neither reads the other's messages. */
async function measure(client: string): Promise<Rates> {
  const node = await runScript<string>('service-node.ts')
  try {
    const args = [client, node.message, String(COUNT)]
    const options = { execArgv: ['--expose-gc'] }
    return (await runScript<Rates>('throughput-client.js', args, options)).message
  } finally {
    node.child.kill()
  }
}
