import { SharedTask } from '../../base/lib/async/concurrency.ts'

/**
 * Joins calls that are made at about the same time into one. Its work begins after the last of them, and is aborted when nobody waits
 * for it any more.
 *
 * @param gather - waits for more calls
 */
export function shareCalls<Input, Result>(
  gather: (signal: AbortSignal) => Promise<void>,
  work: (inputs: readonly Input[], signal: AbortSignal) => Promise<Result>
): (input: Input, signal: AbortSignal) => Promise<Result> {
  let next: { readonly inputs: Input[]; readonly task: SharedTask<Result> } | undefined
  return async (input, signal) => {
    signal.throwIfAborted()
    if (next?.task.isRunning !== true) {
      const inputs: Input[] = []
      const task = new SharedTask(async (shared) => {
        await gather(shared)
        shared.throwIfAborted()
        next = undefined
        return await work(inputs, shared)
      })
      next = { inputs, task }
    }
    next.inputs.push(input)
    return await next.task.join(signal)
  }
}
