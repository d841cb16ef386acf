// What links and nodes can carry. These choices have their own generator, so that they leave the faults and calls of a seed alone.
import { setTimeout as delay } from 'node:timers/promises'
import type { RateLimit } from 'waku-light-service-node'
import { Random } from '../fuzz/random.ts'
import type { SlowLink } from '../helpers/slow-link.ts'

/** In kbit/s. */
const BANDWIDTHS = [50, 400, 400, 1_600, 1_600, 1_600, Infinity, Infinity]

/** The limits of a service node for each peer. An absent limit leaves the node's default. */
export interface PeerLimits {
  readonly lightPush?: { readonly perPeer: RateLimit }
  readonly store?: { readonly perPeer: RateLimit }
}

/** Returns the generator for the bandwidths and rate limits of a seed. */
export function createCapacityRandom(seed: number): Random {
  return new Random(~seed)
}

function pickBandwidth(random: Random): number {
  return random.pick(BANDWIDTHS)
}

/** Picks the limits of several nodes. One of them has none for pushes, and takes the initial history. */
export function pickLimits(random: Random, count: number): PeerLimits[] {
  const unlimited = random.int(count)
  const pick = (counts: readonly number[]): { perPeer: RateLimit } => ({
    perPeer: { count: random.pick(counts), periodMs: random.pick([100, 250]) }
  })
  return Array.from({ length: count }, (_, index) => ({
    ...(random.chance(0.7) && index !== unlimited && { lightPush: pick([1, 2, 5]) }),
    ...(random.chance(0.5) && { store: pick([2, 4, 8]) })
  }))
}

/**
 * Gives a link another bandwidth every few moments, until `isOver` returns true. Then it lifts the limit.
 *
 * @returns the number of bandwidths that it has set
 */
export async function varyBandwidth(
  link: SlowLink,
  random: Random,
  maxPauseMs: number,
  isOver: () => boolean
): Promise<number> {
  let count = 0
  for (; !isOver(); count++) {
    link.kbitPerSecond = pickBandwidth(random)
    const endMs = performance.now() + random.int(maxPauseMs)
    do {
      await delay(50)
    } while (performance.now() < endMs && !isOver())
  }
  link.kbitPerSecond = Infinity
  return count
}
