import { Deadline } from '../lib/deadline.ts'

/**
 * Joins calls that are made at about the same time into one. Its work begins after the last of them, and is aborted when nobody waits
 * for it any more.
 *
 * @param gather - waits for more calls
 */
export function shareCalls<Input>(
  gather: (signal: AbortSignal) => Promise<void>,
  work: (inputs: readonly Input[], signal: AbortSignal) => Promise<void>
): (input: Input, signal: AbortSignal) => Promise<void> {
  interface Batch {
    readonly inputs: Input[]
    readonly stop: Deadline
    readonly done: Promise<void>
    /** How many calls wait. */
    waiting: number
  }
  let next: Batch | undefined

  const begin = (): Batch => {
    const inputs: Input[] = []
    const stop = new Deadline()
    const done = gather(stop.signal).then(() => {
      stop.signal.throwIfAborted()
      next = undefined
      return work(inputs, stop.signal)
    })
    return { inputs, stop, done, waiting: 0 }
  }

  return async (input, signal) => {
    signal.throwIfAborted()
    const batch = next?.waiting ? next : begin()
    next = batch
    batch.inputs.push(input)
    batch.waiting++
    try {
      await new Deadline([signal]).follow(batch.stop).run(() => batch.done)
    } finally {
      if (--batch.waiting === 0) {
        batch.stop.abort()
      }
    }
  }
}
