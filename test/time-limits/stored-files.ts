import { uploadFile } from 'waku-light/files'
import { LightPushClient } from 'waku-light/light-push'
import { StoreClient } from 'waku-light/store'
import type { Stored } from '../helpers/archive.ts'
import { type StoredFile, topicOf } from './app.ts'
import { Random } from './random.ts'
import { FILE_COUNT } from './scenario.ts'
import { World } from './world.ts'

/** Files that every run can download, and the messages that they consist of. */
export interface StoredFiles {
  readonly files: readonly StoredFile[]
  readonly rows: readonly Stored[]
}

/** Uploads the files in a world of its own. */
export async function storeFiles(): Promise<StoredFiles> {
  const random = new Random(0)
  const world = new World(
    {
      host: 'mini',
      keepsDeadConnections: false,
      nodeCount: 1,
      kbit: 100_000,
      latencyMs: 1,
      maxFrameBytes: 65_536
    },
    random
  )
  try {
    const node = await world.createNode()
    const clients = { lightPush: new LightPushClient(node), store: new StoreClient(node) }
    const uploads = Array.from({ length: FILE_COUNT }, async (_, index) => {
      const app = `file${index}`
      const blob = new Blob([new Uint8Array(random.integer(50_000, 400_000))])
      return { app, reference: await uploadFile(clients, blob, { contentTopic: topicOf(app) }) }
    })
    const files = await world.waitFor(Promise.all(uploads), 60_000)
    await world.waitFor(node.close(), 10_000)
    return { files, rows: world.network.archive.rows }
  } finally {
    world.restore()
  }
}
