// Measures uploads and downloads of files over a link of 10 Mbit/s, beside the time that their bytes alone need on it, and the memory
// that they take. Each transfer is the first of a new process, whose node is connected already. The service node has no rate limits.
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SlowLink } from '../test/helpers/slow-link.ts'
import { keepResults, medians, printTable, type Row } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

interface Outcome {
  readonly ms: number
  readonly addedBytes: number
  readonly reference: string
}

const KBIT_PER_SECOND = 10_000
const ROUND_TRIP_MS = Number(process.env.ROUND_TRIP_MS ?? 40)
const MAX_TIMES_LIMIT = 1.3
const SIZES_MB = process.env.SIZES?.split(',').map(Number) ?? [1, 10, 25]

const folder = mkdtempSync(join(tmpdir(), 'waku-light-files-'))
const path = join(folder, 'file')
const node = await runScript<string>('service-node.ts')
const rows: Row[] = []
try {
  for (const sizeMB of SIZES_MB) {
    writeFileSync(path, randomBytes(sizeMB * 1e6))
    const runs = {
      upload: [] as Record<string, number>[],
      download: [] as Record<string, number>[]
    }
    for (let count = sizeMB <= 1 ? 5 : 1; count > 0; count--) {
      const { reference, figures } = await measure(sizeMB)
      runs.upload.push(figures)
      runs.download.push((await measure(sizeMB, reference)).figures)
    }
    rows.push(...Object.entries(runs).map(([task, all]) => ({ task, sizeMB, ...medians(all) })))
  }
} finally {
  node.child.kill()
  rmSync(folder, { recursive: true })
}
printTable(rows)
keepResults('files', { kbitPerSecond: KBIT_PER_SECOND, roundTripMs: ROUND_TRIP_MS }, rows)
if (rows.some(({ timesLimit }) => Number(timesLimit) > MAX_TIMES_LIMIT)) {
  console.error(`a transfer took more than ${MAX_TIMES_LIMIT} times the link's limit`)
  process.exitCode = 1
}

/** Uploads the file, or downloads it if there is a reference. */
async function measure(
  sizeMB: number,
  reference?: string
): Promise<{ reference: string; figures: Record<string, number> }> {
  const link = new SlowLink({ kbitPerSecond: KBIT_PER_SECOND, roundTripMs: ROUND_TRIP_MS })
  try {
    const run = async (address: string, env = process.env): Promise<Outcome> => {
      const args = [address, path, ...(reference ? [reference] : [])]
      return (await runScript<Outcome>('files-client.js', args, { execArgv: ['--expose-gc'], env }))
        .message
    }
    const message = await run(await link.relay(node.message))
    const collected = await run(node.message, { ...process.env, COLLECT: '1' })
    const limitSeconds = (sizeMB * 8_000) / KBIT_PER_SECOND
    const seconds = message.ms / 1_000
    const figures = {
      limitSeconds,
      seconds,
      timesLimit: seconds / limitSeconds,
      timesPayload: (link.bytes.up + link.bytes.down) / (sizeMB * 1e6),
      addedMB: message.addedBytes / 1e6,
      heldMB: collected.addedBytes / 1e6
    }
    return { reference: message.reference, figures }
  } finally {
    await link.close()
  }
}
