import { App } from './app.ts'
import { describe } from './call-rules.ts'
import { Random } from './random.ts'
import type { Records } from './records.ts'
import { drawEnding, drawScenario, type Scenario } from './scenario.ts'
import type { StoredFiles } from './stored-files.ts'
import { World } from './world.ts'

/** No scenario has work for this long, even at the lowest speed. */
const MAX_WORK_MS = 3_600_000

/** A dead link takes up to 60 s to notice, and the next dial may be 30 s away. */
const RECOVERY_MS = 100_000

/** A node that has refused a subscription again and again, or has forbidden an outbox's look-up, is left alone for this long. */
const REFUSED_MS = 300_000

export interface Run {
  readonly scenario: Scenario
  readonly records: Records
}

/** Plays the scenario of a seed. Then it corrects the clock, waits for the end of the faults, and tries whether everything works. */
export async function simulate(seed: number, stored: StoredFiles): Promise<Run> {
  const random = new Random(seed)
  const scenario = drawScenario(random)
  const world = new World(scenario, random)
  try {
    const startMs = performance.now()
    world.network.archive.rows.push(...stored.rows)
    const app = new App(await world.createNode(), world.network, stored.files)
    await play(scenario, world, app)
    const broken = await recover(world, app)
    const records = structuredClone({
      startMs,
      endMs: performance.now(),
      nodeCount: scenario.nodeCount,
      skewMs: scenario.skewMs ?? 0,
      reportsClock: scenario.reportsClock ?? false,
      sockets: world.link.sockets.map(({ record }) => record),
      exchanges: world.network.exchanges,
      calls: app.calls,
      incidents: world.incidents,
      steps: world.steps,
      broken
    })
    const unended = await closeAtWork(drawEnding(random, scenario.nodeCount), world, app)
    return { scenario, records: { ...records, unended } }
  } finally {
    world.restore()
  }
}

async function play({ actions, faults }: Scenario, world: World, app: App): Promise<void> {
  let pending = actions.length + faults.length
  const start = async (atMs: number, run: () => unknown): Promise<void> => {
    await world.clock.sleep(atMs)
    await run()
    pending--
  }
  await Promise.race([
    world.passUntil(() => pending === 0, MAX_WORK_MS),
    Promise.all([
      ...faults.map((fault) => start(fault.atMs, () => world.apply(fault))),
      ...actions.map((action) => start(action.atMs, () => app.act(action))),
      new Promise(() => undefined) // Only an error ends this side of the race.
    ])
  ])
}

/** Closes the app while calls are running. Returns those that go on after that. */
async function closeAtWork(
  { action, fault, afterMs }: ReturnType<typeof drawEnding>,
  world: World,
  app: App
): Promise<string[]> {
  world.apply(fault)
  Promise.all([app.act(action), app.wait()]).catch(() => undefined) // It may be closed between two calls.
  await world.clock.pass(afterMs)
  await world.waitFor(app.close(), 60_000)
  await world.clock.pass(100)
  return app.calls.filter(({ endedAtMs }) => endedAtMs === undefined).map(describe)
}

/** Returns what does not work again. */
async function recover(world: World, app: App): Promise<string[]> {
  const { clock, incidents, link } = world
  world.apply({ kind: 'step', errorMs: 0 })
  const calmAtMs = Math.max(0, ...incidents.map(({ atMs, untilMs }) => untilMs ?? atMs))
  await clock.pass(Math.max(0, calmAtMs + RECOVERY_MS - performance.now()))
  link.kbit = Math.max(link.kbit, 1_000) // An outbox may still have a lot to send.
  let waiting = app.watched
  const check = (): boolean => (waiting = waiting.filter((one) => !one.works())).length === 0
  const wasRefused = world.network.exchanges.some(
    ({ service, refusedBy }) =>
      (service === 'filter' && refusedBy) || (service === 'store' && refusedBy === 'forbidden')
  )
  await world.passUntil(check, wasRefused ? REFUSED_MS : RECOVERY_MS, 5_000)

  const { length } = app.calls
  const acting = Promise.all([
    app.act({ kind: 'push', sizes: [50], hasOwnClients: false, isRepeated: false }),
    app.act({ kind: 'last', sizes: [50] })
  ])
  await world.waitFor(acting, RECOVERY_MS).catch(() => undefined)
  const failed = app.calls.slice(length).filter(({ outcome }) => outcome?.kind !== 'ok')
  return [...waiting, ...failed].map(({ name }) => name)
}
