// The page of core.bench.ts. Each task returns how many messages it has handled.
import { load } from './clients.js'

const PAYLOAD_BYTES = 200

let client

export async function start(name, address, contentTopic) {
  client = await (await load(name))(address, contentTopic)
}

export async function push(count) {
  for (let index = 0; index < count; index++) {
    await client.push(crypto.getRandomValues(new Uint8Array(PAYLOAD_BYTES)))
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
