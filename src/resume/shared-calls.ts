import { withSignals } from '../lib/deadline.ts'
import { markProgress, watchProgress } from '../lib/progress.ts'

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
    readonly stop: AbortController
    readonly done: Promise<void>
    /** The signals of the calls that wait. */
    readonly waiting: AbortSignal[]
  }
  let next: Batch | undefined

  const begin = (): Batch => {
    const inputs: Input[] = []
    const stop = new AbortController()
    const done = gather(stop.signal).then(() => {
      stop.signal.throwIfAborted()
      next = undefined
      return work(inputs, stop.signal)
    })
    const waiting: AbortSignal[] = []
    watchProgress(stop.signal, () => waiting.forEach(markProgress))
    return { inputs, stop, done, waiting }
  }

  return async (input, signal) => {
    signal.throwIfAborted()
    const batch = next?.waiting.length ? next : begin()
    next = batch
    batch.inputs.push(input)
    batch.waiting.push(signal)
    try {
      await withSignals([signal], () => batch.done)
    } finally {
      batch.waiting.splice(batch.waiting.indexOf(signal), 1)
      if (batch.waiting.length === 0) {
        batch.stop.abort()
      }
    }
  }
}
