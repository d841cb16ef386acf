// A protocol between our own nodes. A request is a position in the log of removals, in decimal, and the response is the next batches
// in JSON. The request "new" instead says that the sender's own log has grown.
import type { Access } from '../access/access.ts'
import type { Tables } from '../archive/archive.ts'
import { decodeBatch, encodeBatch, type RemovalBatch, readBatches } from '../archive/removal-log.ts'
import type { RateLimits } from '../limits/rate-limiter.ts'
import type { StorePeers } from '../resume/store-peers.ts'
import type { Service } from './service.ts'

const PROTOCOL = '/waku-light/store-removed/1'
const MAX_REQUEST_BYTES = 20
const MAX_RESPONSE_BYTES = 1_000_000

/** That is about 100 kB, which a slow link delivers within the time limit of a request. */
const BATCHES_PER_RESPONSE = 8

type Response = readonly (readonly [position: number, base64: string])[]

/** Tells peers which messages have been removed. It never deletes anything: `onNews` decides whether to ask the sender. */
export function removals(
  archive: Tables,
  access: Access,
  onNews: (peerId: string) => void,
  rateLimits?: RateLimits
): Service {
  return {
    protocol: PROTOCOL,
    maxRequestBytes: MAX_REQUEST_BYTES,
    rateLimits,
    async respond(bytes, _log, { peer }) {
      if (!access.isTrusted(peer)) {
        return { frame: undefined, status: '403' }
      }
      const request = Buffer.from(bytes).toString()
      if (request === 'new') {
        onNews(peer.toString())
        return { frame: Buffer.from('[]'), status: '200' }
      }
      const batches = await readBatches(archive, Number(request) || 0, BATCHES_PER_RESPONSE)
      const response: Response = batches.map((batch) => [
        batch.position,
        encodeBatch(batch).toString('base64')
      ])
      return { frame: Buffer.from(JSON.stringify(response)), status: '200' }
    }
  }
}

/** Returns a peer's batches after a position. Returns none for the request "new". */
export async function askRemovals(
  peers: Pick<StorePeers, 'request'>,
  peerId: string,
  request: number | 'new',
  signal: AbortSignal
): Promise<RemovalBatch[]> {
  const encode = (): Uint8Array => Buffer.from(String(request))
  const call = { protocols: [PROTOCOL], maxResponseBytes: MAX_RESPONSE_BYTES, encode }
  const { bytes } = await peers.request({ peerId }, call, signal)
  const response = JSON.parse(Buffer.from(bytes).toString()) as Response
  return response.map(([position, text]) => decodeBatch(position, Buffer.from(text, 'base64')))
}
