// Sockets and timers are real, so a seed repeats every choice (faults, calls, options) but not the
// exact interleaving. Reproducing a violation may take several runs of its seed.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Random } from '../fuzz/random.ts'
import { hostFor } from '../helpers/hosts.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { CallMonitor, formatError } from './call-monitor.ts'
import { createCapacityRandom } from './capacity.ts'
import { check } from './check.ts'
import { type ChaosClient, createClient, type World } from './clients.ts'
import { injectNodeFaults, injectOutage, injectScarcity } from './faults.ts'
import { Fleet } from './fleet.ts'
import { Follower } from './follower.ts'
import { makeHistory } from './history.ts'
import { lookUpOnce, readLastOnce } from './lookups.ts'
import { ChaosOutbox } from './outboxes.ts'
import { pushOnce } from './pushes.ts'
import { checkRecovery } from './recovery.ts'
import { Results } from './results.ts'
import { Subscriber } from './subscriber.ts'
import { walkOnce } from './walks.ts'

/** How long faults last, in milliseconds. Calls that are still running then are awaited. */
const FAULTS_MS = 1_100

/** Concurrent workers of each client. A worker makes one call at a time. */
const WORKERS = 4
const MAX_CALLS = 6

/** Time limit for {@link LightNode.close}, in milliseconds. */
const CLOSE_MS = 2_500

/** Result of one run. */
export interface ChaosReport {
  readonly results: Results
  /** Results that contradict the archives, and other violations; empty if the run passed. */
  readonly violations: readonly string[]
}

/**
 * Runs one seed: starts service nodes behind proxies, pushes and reads history during faults, ends
 * the faults, and checks every result against the archives.
 *
 * @throws an error that names the seed, if the nodes cannot be started
 */
export async function chaos(seed: number): Promise<ChaosReport> {
  const folder = mkdtempSync(join(tmpdir(), 'waku-light-chaos-'))
  const results = new Results()
  const onUnhandled = (error: unknown): void => {
    results.violations.push(`unhandled error: ${formatError(error)}`)
  }
  process.on('unhandledRejection', onUnhandled)
  process.on('uncaughtException', onUnhandled)
  let fleet: Fleet | undefined
  try {
    const random = new Random(seed)
    const capacity = createCapacityRandom(seed)
    fleet = await Fleet.start(random, capacity, folder)
    const world = { fleet, results, monitor: new CallMonitor(results) }
    await runClients(world, seed, random, capacity)
    await waitFor(
      'archives',
      async () => check(results, await world.fleet.readArchives()).length === 0
    ).catch(() => undefined) // the checks below report what went wrong
    const archives = await fleet.end()
    return { results, violations: check(results, archives) }
  } catch (cause) {
    throw new Error(`--seed ${seed}: ${formatError(cause)}`, { cause })
  } finally {
    await fleet?.close()
    process.off('unhandledRejection', onUnhandled)
    process.off('uncaughtException', onUnhandled)
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Runs the clients from the first message until the last socket is closed. */
async function runClients(
  world: World,
  seed: number,
  random: Random,
  capacity: Random
): Promise<void> {
  const { fleet, results, monitor } = world
  const timeStart = await makeHistory(world, random)
  const clients = [
    await createClient('first', hostFor(seed), random, fleet),
    ...(random.chance(0.6) ? [await createClient('second', hostFor(seed + 1), random, fleet)] : [])
  ]
  const [first] = clients as [ChaosClient]
  const closedEarly = random.chance(0.5) ? clients[1] : undefined
  const fork = (): Random => new Random(random.int(2 ** 32))
  const follower = random.chance(0.4) ? new Follower(world, first, fork(), timeStart) : undefined
  const subscriber = random.chance(0.5) ? new Subscriber(world, first, fork()) : undefined
  const outbox = random.chance(0.6) ? new ChaosOutbox(world, first, fork()) : undefined

  let isClosed = false
  const startedAt = performance.now()
  const isOver = (): boolean => performance.now() - startedAt > FAULTS_MS
  const injecting = fleet.members.map((member) => injectNodeFaults(world, member, fork(), isOver))
  const calls = clients.flatMap((client) =>
    Array.from({ length: WORKERS }, (_, worker) =>
      makeCalls(
        world,
        client,
        fork(),
        worker,
        () => isOver() || (client === closedEarly && isClosed)
      )
    )
  )
  const closeAt = random.int(FAULTS_MS)
  const closing =
    closedEarly &&
    delay(closeAt).then(async () => {
      isClosed = true // closing ends the calls that are still running
      await close(world, closedEarly)
    })
  await Promise.all([
    ...injecting,
    injectOutage(world, fork()),
    injectScarcity(world, capacity, FAULTS_MS, isOver),
    outbox?.run(first.name)
  ])
  for (const { proxy } of fleet.members) {
    proxy.stopFaults()
  }
  await fleet.join()
  await Promise.all([...calls, closing])

  for (const client of clients.filter((one) => one !== closedEarly)) {
    await checkRecovery(world, client, fork())
  }
  await Promise.all([follower?.finish(), subscriber?.finish(fork()), outbox?.finish()])
  await Promise.all(clients.map((client) => close(world, client)))
  for (const { link } of fleet.members) {
    link.endAbandoned()
  }
  const open = (): number => fleet.members.reduce((sum, { proxy }) => sum + proxy.openCount, 0)
  await waitFor('all sockets to close', () => open() === 0).catch(() =>
    monitor.addViolation(`${open()} sockets are open after all light nodes were closed`)
  )
  for (const { proxy } of fleet.members) {
    for (const [name, count] of Object.entries(proxy.faultCounts)) {
      results.counts.add(`faults: ${name}`, count)
    }
  }
  results.counts.add('faults: restarts', fleet.restarts)
}

/** Makes random calls, one after another. */
async function makeCalls(
  world: World,
  client: ChaosClient,
  random: Random,
  worker: number,
  isOver: () => boolean
): Promise<void> {
  for (let index = 0; index < MAX_CALLS; index++) {
    const own = new Random(random.int(2 ** 32))
    const kind = random.next()
    const pauseMs = random.int(40)
    if (isOver()) {
      return
    }
    const name = `${client.name} ${worker}.${index}`
    if (kind < 0.45) {
      await pushOnce(world, client, own, `${name} push`)
    } else if (kind < 0.8) {
      await walkOnce(world, client, own, `${name} walk`)
    } else if (kind < 0.92) {
      await lookUpOnce(world, client, own, `${name} lookup`)
    } else {
      await readLastOnce(world, client, own, `${name} walk`)
    }
    await delay(pauseMs)
  }
}

async function close({ monitor }: World, { name, node }: ChaosClient): Promise<void> {
  await monitor.waitForCall(`${name}: closing`, CLOSE_MS, node.close())
  if (node.connectedPeers.length > 0) {
    monitor.addViolation(`${name}: is connected after it was closed`)
  }
}
