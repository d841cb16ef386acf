import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readSample } from './recipes.ts'

export const FEED_GUIDE = 'docs/feed.md'
const SERVER_FEED_GUIDE = 'docs/channels/server-feed.md'

/** Writes the three files of the guide's feed into a folder, with another service node and topic. */
export function writeFeedApp(folder: string, address: string, topic: string): void {
  mkdirSync(folder, { recursive: true })
  for (const name of ['room.ts', 'page.tsx', 'feed.tsx']) {
    const code = readSample(SERVER_FEED_GUIDE, `// app/${name}`)
      .replace('ws://127.0.0.1:8100', address)
      .replace('/team-chat/1/feed/json', topic)
    writeFileSync(join(folder, name), code)
  }
}

/** Writes the three files of the Next.js app of docs/feed.md into a folder, with another service node. */
export function writeLobbyApp(folder: string, address: string, application: string): void {
  mkdirSync(folder, { recursive: true })
  for (const name of ['page.tsx', 'lobby.tsx', 'feed.tsx']) {
    const code = readSample(FEED_GUIDE, `// app/${name}`).replace('ws://127.0.0.1:8100', address)
    writeFileSync(join(folder, name), code.replaceAll('/team-chat/', `/${application}/`))
  }
}
