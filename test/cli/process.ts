// The command as a process, from the sources. With MEMORY_FILE, it writes there how much memory it has kept at most.
import { writeFileSync } from 'node:fs'
import { main } from '../../src/cli/main.ts'

const { MEMORY_FILE } = process.env
if (MEMORY_FILE !== undefined) {
  let keptBytes = 0
  const measure = (): void => {
    globalThis.gc!()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    keptBytes = Math.max(keptBytes, heapUsed + arrayBuffers)
  }
  setInterval(measure, 2_000)
  process.on('exit', () => {
    measure()
    const peakBytes = 1024 * process.resourceUsage().maxRSS
    writeFileSync(MEMORY_FILE, JSON.stringify({ keptBytes, peakBytes }))
  })
}
await main(process.argv.slice(2))
