// The command as a process, from the sources. With MEMORY_FILE, it writes there how much memory it has kept at most.
import { writeFileSync } from 'node:fs'
import { main } from '../../src/cli/main.ts'

const { MEMORY_FILE } = process.env
if (MEMORY_FILE !== undefined) {
  let keptBytes = 0
  const measure = (): void => {
    globalThis.gc!()
    globalThis.gc!() // the first one frees buffers only later
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    keptBytes = Math.max(keptBytes, heapUsed + arrayBuffers)
  }
  setInterval(measure, 2_000)
  process.on('exit', () => {
    measure()
    writeFileSync(MEMORY_FILE, String(keptBytes))
  })
}
await main(process.argv.slice(2))
