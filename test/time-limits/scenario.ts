import type { Random } from './random.ts'
import type { Refusal, Service } from './records.ts'

/** The number of files that the nodes have from the start. */
export const FILE_COUNT = 10

const SPEEDS = [50, 50, 100, 240, 400, 1_000, 10_000, 10_000]
const HOUR_MS = 3_600_000

/** Something that the app does. `sizes` has the bytes of each message or file. */
export type Action =
  | { kind: 'push'; sizes: number[]; hasOwnClients: boolean; isRepeated: boolean }
  | { kind: 'query' | 'last' | 'has' | 'lookup' | 'sync'; sizes: number[] }
  | { kind: 'subscribe' | 'upload' | 'outbox' | 'channel'; sizes: number[] }
  | { kind: 'download'; count: number }

/** Something that happens to the link, the nodes or the device. */
export type Fault =
  | { kind: 'death'; nodes: number[]; outageMs: number }
  | { kind: 'speed'; kbit: number }
  | {
      kind: 'refusal'
      nodes: number[]
      service: Service
      by: Refusal
      perTenSeconds: number
      forMs: number
    }
  | { kind: 'sleep'; forMs: number }
  | { kind: 'step'; errorMs: number }

/** Everything that a seed decides in advance. */
export interface Scenario {
  /** `libp2p` is the light node of `waku-light/node`. */
  readonly host: 'mini' | 'libp2p'
  readonly nodeCount: number
  readonly kbit: number
  readonly latencyMs: number
  readonly maxFrameBytes: number
  /** True if the nodes are like logos-delivery: they keep a dead connection, and turn another one of its peer id away. */
  readonly keepsDeadConnections: boolean
  /** How far the device's clock is ahead for the whole run, besides any step. */
  readonly skewMs?: number
  /** True if the nodes say so when they do not store a message because of its timestamp, as ours does. */
  readonly reportsClock?: boolean
  readonly actions: readonly (Action & { atMs: number })[]
  readonly faults: readonly (Fault & { atMs: number })[]
}

export function drawScenario(random: Random): Scenario {
  const nodeCount = random.pick([1, 1, 2, 3])
  const kbit = random.pick(SPEEDS)
  const actions: (Action & { atMs: number })[] = []
  const faults: (Fault & { atMs: number })[] = []
  let atMs = random.pick([0, 3_000, 3_000])
  for (let rest = random.integer(1, 4); rest > 0; rest--) {
    actions.push({ ...drawAction(random), atMs })
    atMs += random.integer(0, random.pick([0, 2_000, 10_000, 40_000]))
  }
  for (let rest = random.pick([0, 1, 1, 1, 2, 2, 3, 4]); rest > 0; rest--) {
    // Most faults strike just before an action, or while it runs.
    const near = random.pick(actions)
    const busyMs = Math.ceil((8 * countBytes(near)) / kbit) + 300
    const offsetMs = random.integer(
      0,
      random.pick([-3_000, busyMs, busyMs, busyMs, 10_000, 60_000])
    )
    const fault = drawFault(random, nodeCount, near)
    faults.push({ ...fault, atMs: Math.max(0, near.atMs + offsetMs) })
  }
  if (random.chance(0.08)) {
    // A clock that is wrong from the start, and is corrected later.
    faults.push({ kind: 'step', errorMs: random.pick([HOUR_MS, -HOUR_MS]), atMs: 0 })
    faults.push({ kind: 'step', errorMs: 0, atMs: random.integer(4_000, 4_000 + atMs) })
  }
  if (random.chance(0.06)) {
    // A budget that has room for short texts, but not for a photo.
    const nodes = Array.from({ length: nodeCount }, (_, node) => node)
    const push = { kind: 'push', hasOwnClients: false, isRepeated: false } as const
    faults.push({
      kind: 'refusal',
      nodes,
      service: 'push',
      by: 'bytes',
      perTenSeconds: 0,
      forMs: 90_000,
      atMs
    })
    actions.push({ kind: random.pick(['outbox', 'upload']), sizes: [100_000], atMs })
    for (const afterMs of [5_000, 15_000, 25_000, 40_000]) {
      actions.push({ ...push, sizes: [100], atMs: atMs + afterMs })
    }
  }
  if (random.chance(0.15)) {
    // Short and long texts, of which the nodes limit only the number.
    const nodes = Array.from({ length: nodeCount }, (_, node) => node)
    const perTenSeconds = random.pick([5, 10, 37])
    const sizes = Array.from({ length: random.integer(20, 60) }, () => random.pick([300, 2_000]))
    faults.push({
      kind: 'refusal',
      nodes,
      service: 'push',
      by: 'count',
      perTenSeconds,
      forMs: 120_000,
      atMs
    })
    actions.push({ kind: 'push', sizes, hasOwnClients: false, isRepeated: false, atMs })
  }
  return {
    host: random.pick(['mini', 'mini', 'libp2p']),
    nodeCount,
    kbit,
    latencyMs: random.pick([5, 25, 60, 150]),
    maxFrameBytes: random.pick([65_536, 262_144]),
    keepsDeadConnections: random.chance(0.5),
    skewMs: random.pick([0, 0, -15_000, 15_000, random.integer(0, 30_000) - 15_000]),
    reportsClock: random.chance(0.5),
    actions,
    faults
  }
}

/** Draws what goes on when the app closes its node, and how long after the start of that it does. */
export function drawEnding(
  random: Random,
  nodeCount: number
): { action: Action; fault: Fault; afterMs: number } {
  const action = drawAction(random)
  const fault = drawFault(random, nodeCount, action)
  return { action, fault, afterMs: random.integer(1, random.pick([100, 2_000, 15_000])) }
}

function drawAction(random: Random): Action {
  const small = (): number => random.integer(20, 600)
  const large = (): number => random.integer(20_000, 145_000)
  const mixed = (): number => (random.chance(0.3) ? large() : small())
  const some = (max: number, draw: () => number): number[] =>
    Array.from({ length: random.integer(1, max) }, draw)
  const push = (sizes: number[], isRepeated = false): Action => ({
    kind: 'push',
    sizes,
    hasOwnClients: random.chance(0.4),
    isRepeated
  })
  const history = (): number[] =>
    random.pick([() => some(220, small), () => some(80, () => 6_000), () => some(8, large)])()
  return random.pick<() => Action>([
    () => push([small()]),
    () => push([large()]),
    () => push(some(40, small)),
    () => push(some(10, large)),
    () => push(some(12, mixed)),
    () =>
      push(
        some(20, () => 20),
        true
      ),
    () => ({ kind: random.pick(['query', 'last']), sizes: history() }),
    () => ({ kind: random.pick(['has', 'lookup']), sizes: history() }),
    () => ({ kind: 'sync', sizes: history() }),
    () => ({ kind: 'subscribe', sizes: some(4, random.pick([small, small, mixed])) }),
    () => ({ kind: 'subscribe', sizes: [] }),
    () => ({ kind: 'upload', sizes: some(3, () => random.integer(1_000, 700_000)) }),
    () => ({ kind: 'download', count: random.pick([1, 3, FILE_COUNT]) }),
    () => ({ kind: 'outbox', sizes: some(8, mixed) }),
    () => ({ kind: 'channel', sizes: some(5, random.pick([small, small, mixed])) })
  ])()
}

function drawFault(random: Random, nodeCount: number, near: Action): Fault {
  const all = Array.from({ length: nodeCount }, (_, node) => node)
  const nodes = random.chance(0.7) ? all : [random.pick(all)]
  const death = (): Fault => ({
    kind: 'death',
    nodes,
    outageMs: random.pick([0, 0, 0, 5_000, 45_000, 250_000])
  })
  const speed = (): Fault => ({ kind: 'speed', kbit: random.pick([50, ...SPEEDS]) })
  const refusal = (): Fault => {
    const service = random.pick(servicesOf(near))
    return {
      kind: 'refusal',
      nodes,
      service,
      by: random.pick(['count', 'count', service === 'push' ? 'bytes' : 'count', 'forbidden']),
      perTenSeconds: random.pick([0, 0, 2, 10]),
      forMs: random.pick([5_000, 40_000, 300_000])
    }
  }
  return random.pick<() => Fault>([
    ...[death, death, death, speed, speed, refusal, refusal, refusal],
    () => ({ kind: 'sleep', forMs: random.pick([10_000, 600_000, 8 * HOUR_MS]) }),
    () => ({ kind: 'step', errorMs: random.pick([5_000, 60_000, HOUR_MS]) * random.pick([1, -1]) })
  ])()
}

/** Roughly. */
function countBytes(action: Action): number {
  return action.kind === 'download'
    ? 200_000 * action.count
    : action.sizes.reduce((a, b) => a + b, 0)
}

function servicesOf({ kind }: Action): Service[] {
  switch (kind) {
    case 'push':
    case 'outbox':
      return ['push']
    case 'subscribe':
      return ['filter']
    case 'upload':
      return ['push', 'push', 'store']
    case 'channel':
      return ['push', 'store', 'filter']
    default:
      return ['store']
  }
}
