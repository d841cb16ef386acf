// Runs one transfer of the files bench: `files-client.js ADDRESS FILE [REFERENCE]`. Uploads the file, or downloads the reference and
// compares it with the file. Sends its parent process the time, and by how much the resident memory grew at most. With `COLLECT=1`,
// collects garbage after each part, which leaves the memory that the transfer holds.
import { openAsBlob, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { LightPushClient, StoreClient } from 'waku-light'
import { downloadFile, uploadFile } from 'waku-light/files'
import { createLightNode } from 'waku-light/node'

const [address, path, given] = process.argv.slice(2)
const network = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
const node = await createLightNode({ serviceNodes: [address], network })
const clients = { lightPush: new LightPushClient(node), store: new StoreClient(node) }
const file = await openAsBlob(path)
await node.servicePeers.connect(AbortSignal.timeout(30_000))
await delay(300) // The node says what it offers.
globalThis.gc()

const startBytes = process.memoryUsage.rss()
let peakBytes = startBytes
const onProgress = () => {
  if (process.env.COLLECT) globalThis.gc()
  peakBytes = Math.max(peakBytes, process.memoryUsage.rss())
}
const startMs = performance.now()
const result = given
  ? await downloadFile(clients, given, { onProgress })
  : await uploadFile(clients, file, { contentTopic: '/bench/1/files/json', onProgress })
const ms = performance.now() - startMs
onProgress()

if (given && !readFileSync(path).equals(await result.bytes())) {
  throw new Error('the download differs from the file')
}
await node.close()
process.send({ ms, addedBytes: peakBytes - startBytes, reference: given ?? result }, () =>
  process.exit()
)
