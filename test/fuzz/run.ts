import { fuzzDecoder } from './decoders.ts'
import { fuzzAnswer, fuzzExchange } from './exchanges.ts'
import { fuzzFilter } from './filter.ts'
import { fuzzPush } from './pushes.ts'
import { Random } from './random.ts'
import { fuzzWalk } from './walks.ts'

/** One round of a target: sends some frames and returns how many. */
export type Round = (random: Random) => number | Promise<number>

/** Frames per round for the decoders. */
const DECODED_FRAMES = 500

/** All targets, by name. */
export const ROUNDS: Readonly<Record<string, Round>> = {
  decoders: (random) => {
    for (let count = 0; count < DECODED_FRAMES; count++) {
      fuzzDecoder(random)
    }
    return DECODED_FRAMES
  },
  exchange: fuzzExchange,
  answer: fuzzAnswer,
  push: fuzzPush,
  filter: fuzzFilter,
  walk: fuzzWalk
}

/** Result of a fuzzing run. */
export interface FuzzReport {
  readonly rounds: number
  /** Number of frames sent to each target. */
  readonly frames: Readonly<Record<string, number>>
}

export interface FuzzOptions {
  readonly seed: number
  /** Total number of frames for all targets. */
  readonly frames: number
  /** Targets to fuzz; repeat a name to fuzz it more often. @default all */
  readonly targets?: readonly string[]
  readonly onRound?: (report: FuzzReport) => void
}

/**
 * Sends a number of mutated frames to the targets. The seed of each round is that of the previous
 * round plus one, so a failing round can be repeated as the first round of another run.
 *
 * @throws an error that names the seed and the target
 */
export async function fuzz({ seed, frames, targets, onRound }: FuzzOptions): Promise<FuzzReport> {
  const names = targets ?? Object.keys(ROUNDS)
  const sent = Object.fromEntries(names.map((name) => [name, 0]))
  const report = { rounds: 0, frames: sent }
  for (let total = 0; total < frames; report.rounds++) {
    const roundSeed = seed + report.rounds
    const random = new Random(roundSeed)
    const name = random.pick(names)
    try {
      const count = (await ROUNDS[name]?.(random)) ?? 0
      sent[name] = (sent[name] ?? 0) + count
      total += Math.max(1, count)
    } catch (error) {
      throw new Error(`--seed ${roundSeed} --frames 1: ${name}: ${formatError(error)}`, {
        cause: error
      })
    }
    onRound?.(report)
  }
  return report
}

function formatError(error: unknown): string {
  if (!(error instanceof Error)) {
    return String(error)
  }
  return error.cause === undefined ? error.message : `${error.message}: ${formatError(error.cause)}`
}
