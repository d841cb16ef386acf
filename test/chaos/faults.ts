import { setTimeout as delay } from 'node:timers/promises'
import { Random } from '../fuzz/random.ts'
import { varyBandwidth } from './capacity.ts'
import { type World } from './clients.ts'
import type { Member } from './fleet.ts'

/** Takes the whole network down for a while, in one of four runs. */
export async function injectOutage({ fleet }: World, random: Random): Promise<void> {
  const isDown = random.chance(0.25)
  const atMs = random.int(500)
  const forMs = 200 + random.int(500)
  if (isDown) {
    await delay(atMs)
    for (const { proxy } of fleet.members) {
      proxy.refuseAll(true)
      proxy.cutAll()
    }
    await delay(forMs)
    for (const { proxy } of fleet.members) {
      proxy.refuseAll(false)
    }
  }
}

/** Varies the bandwidth of the link to each node until `isOver` returns true, and counts the nodes with rate limits. */
export async function injectScarcity(
  { fleet, results }: World,
  capacity: Random,
  maxPauseMs: number,
  isOver: () => boolean
): Promise<void> {
  await Promise.all(
    fleet.members.map(async ({ link, limits }) => {
      const own = new Random(capacity.int(2 ** 32))
      results.counts.add('faults: bandwidths', await varyBandwidth(link, own, maxPauseMs, isOver))
      results.counts.add('faults: rate limits', Object.keys(limits).length)
    })
  )
}

/** Injects faults into one node and its proxy until `isOver` returns true. */
export async function injectNodeFaults(
  world: World,
  member: Member,
  random: Random,
  isOver: () => boolean
): Promise<void> {
  const { proxy, link, file } = member
  const isFaultless = random.chance(0.3)
  while (!isOver()) {
    await delay(80 + random.int(400))
    const event = isFaultless
      ? 'nothing'
      : random.pick(['nothing', 'cut', 'freeze', 'refuse', 'restart', 'switch'] as const)
    const forMs = random.int(300)
    if (isOver() || event === 'nothing') {
      continue
    }
    if (event === 'cut') {
      proxy.cutAll()
    } else if (event === 'freeze') {
      proxy.freezeAll()
    } else if (event === 'switch') {
      link.switchNetwork('reset') // A silent one would outlast the run. `freeze` is that kind, and ends with the faults.
      world.results.counts.add('faults: network switches')
    } else if (event === 'refuse') {
      proxy.refuseAll(true)
      await delay(forMs)
      proxy.refuseAll(false)
    } else if (file !== undefined && world.fleet.mayRestart) {
      world.results.hasRestarts = true
      await world.fleet.stop(member)
      await delay(forMs)
      await world.fleet.start(member, random.chance(0.3))
    }
  }
}
