// A bot on SQLite that consumes a room's history: `bot-client.ts FILE COUNT ADDRESS...`. Sends its parent process the bytes that it
// has passed to write calls meanwhile (Linux). Those to its sockets are among them.
import { readFileSync } from 'node:fs'
import { openChannel, text } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'
import { sqliteStorage } from 'waku-light/sqlite'
import { TOPIC } from './chat.ts'

const PATIENCE_MS = 60_000

const [file = '', count = '', ...serviceNodes] = process.argv.slice(2)
const before = writtenBytes()
const channel = await openChannel(TOPIC, {
  codec: text(),
  storage: sqliteStorage(file),
  connect: () => createLightNode({ serviceNodes })
})
const handled = new Set<string>()
const stalled = setTimeout(() => {
  throw new Error(`the bot got ${handled.size} of ${count} messages`, {
    cause: channel.status.error
  })
}, PATIENCE_MS)
const done = new AbortController()
const handle = ({ data }: { data: string }): void => {
  stalled.refresh()
  if (handled.add(data).size === Number(count)) {
    done.abort()
  }
}
await channel.consume('bench', handle, { signal: done.signal }).catch((error: unknown) => {
  if (error !== done.signal.reason) {
    throw error
  }
})
await channel.close()
process.send?.(writtenBytes() - before, () => process.exit())

function writtenBytes(): number {
  return Number(/^wchar: (\d+)/m.exec(readFileSync('/proc/self/io', 'utf8'))?.[1])
}
