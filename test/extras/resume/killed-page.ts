import { createIndexedDbArchive } from 'waku-light/archive'
import { createResume, type ResumeComponents } from 'waku-light/resume'
import { HOUR_MS, MINUTE_MS, START_MS, World } from './world.ts'

/** Kills a page before, during or after one of its calls to the archive. */
export interface Death {
  readonly calls: number
  readonly when: 'before' | 'during' | 'after'
}

/** The result of a page that was not killed. */
export interface Outcome {
  /** Hashes in the archive, in its order. */
  readonly stored: readonly string[]
  /** Hashes that should be there. */
  readonly expected: readonly string[]
}

/** Two nodes with random messages of two periods. The same seed gives the same messages. */
function createWorld(seed: number): World {
  const random = toRandom(seed)
  const world = new World(2)
  for (const from of [START_MS - 5 * HOUR_MS, START_MS]) {
    const count = 3 + Math.floor(random() * 20)
    for (let index = 0; index < count; index++) {
      const ms = from + Math.floor(random() * 4 * HOUR_MS)
      world.time.nowMs = ms
      const delaysMs = [0, 0].map(() => (random() < 0.2 ? Math.floor(random() * HOUR_MS) : 0))
      world.send(0, `${from} ${index}`, undefined, delaysMs)
    }
  }
  // Proves to the last page that all other messages are too old to arrive late.
  world.time.nowMs = START_MS + 4 * HOUR_MS + 66 * MINUTE_MS
  world.send(0, 'last')
  return world
}

/** Opens the archive and reads what was missed. */
export async function openPage(
  name: string,
  seed: number,
  nowMs: number,
  death: Death | null,
  die: () => Promise<never>
): Promise<Outcome> {
  const world = createWorld(seed)
  world.time.nowMs = nowMs
  const local = await createIndexedDbArchive(name)
  let calls = 0
  const guard = async <T>(run: () => Promise<T>): Promise<T> => {
    const when = ++calls === death?.calls ? death.when : undefined
    if (when === 'before') {
      await die()
    }
    const running = run()
    if (when === 'during') {
      await die()
    }
    const result = await running
    if (when === 'after') {
      await die()
    }
    return result
  }
  const archive: ResumeComponents['archive'] = {
    putMany: (messages, options) => guard(() => local.putMany(messages, options)),
    has: (hashes, options) => guard(() => local.has(hashes, options)),
    getCoverage: (name, options) => guard(() => local.getCoverage(name, options)),
    walkKeys: (criteria, options) => local.walkKeys(criteria, options)
  }
  const random = toRandom(seed + nowMs)
  await createResume(world.components(archive), world.options({ platform: { random } })).run()
  const stored = await world.hashes(local)
  await local.close()
  return { stored, expected: world.sent().map(({ hash }) => hash) }
}

/** When pages are opened. At the last time, all nodes have had all messages for long enough. */
export const OPENED_MS: readonly number[] = [
  START_MS,
  START_MS + 4 * HOUR_MS,
  START_MS + 4 * HOUR_MS + 66 * MINUTE_MS
]

/** Random numbers from 0 to 1 (mulberry32). */
export function toRandom(seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}
