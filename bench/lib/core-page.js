// The page of core.bench.ts. Each task returns how many messages it has handled.
import { load } from './clients.js'

let client

export async function start(name, address, contentTopic) {
  client = await (await load(name))(address, contentTopic)
}

export async function push(count, bytes) {
  for (let index = 0; index < count; index++) {
    const payload = new Uint8Array(bytes)
    crypto.getRandomValues(payload.subarray(0, 200))
    await client.push(payload)
  }
  return count
}

export async function read(way, count) {
  let total = 0
  for await (const length of client.pages(way)) {
    total += length
    if (total >= count) break
  }
  return total
}
