// A protocol between our own nodes. The request is a version in decimal, and the response is `LateArrivals` in JSON.
import { hasErrorCode } from 'waku-light/errors'
import type { Access } from '../access/access.ts'
import type { Archive } from '../archive/archive.ts'
import { findLateArrivals, LATE_ARRIVALS_KEY, type LateArrivals } from '../archive/late-arrivals.ts'
import type { RateLimits } from '../limits/rate-limiter.ts'
import type { StorePeers } from '../resume/store-peers.ts'
import type { Service } from './service.ts'

const PROTOCOL = '/waku-light/store-late/1'
const MAX_BYTES = 100

/** Tells peers which part of the history has changed. */
export function lateArrivals(archive: Archive, access: Access, rateLimits?: RateLimits): Service {
  return {
    protocol: PROTOCOL,
    maxRequestBytes: MAX_BYTES,
    rateLimits,
    async respond(request, _log, { peer }) {
      if (!access.isTrusted(peer)) {
        return { frame: undefined, status: '403' }
      }
      const since = Number(Buffer.from(request).toString())
      const answer = findLateArrivals(await archive.getMark(LATE_ARRIVALS_KEY), since)
      return { frame: Buffer.from(JSON.stringify(answer)), status: '200' }
    }
  }
}

/** A peer without this protocol counts as unchanged. */
export async function askLateArrivals(
  peers: Pick<StorePeers, 'request'>,
  peerId: string,
  since: number,
  signal: AbortSignal
): Promise<LateArrivals> {
  const encode = (): Uint8Array => Buffer.from(String(since))
  try {
    const request = { protocols: [PROTOCOL], maxResponseBytes: MAX_BYTES, encode }
    const { bytes } = await peers.request({ peerId }, request, signal)
    return JSON.parse(Buffer.from(bytes).toString()) as LateArrivals
  } catch (error) {
    if (!hasErrorCode(error, 'ERR_UNSUPPORTED')) {
      throw error
    }
    return { version: since }
  }
}
