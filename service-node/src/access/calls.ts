import { errorMessage } from '../errors.ts'

/** What became of a call. It is `busy` if there were too many, or the node is closing. */
export type CallResult = { readonly answer: unknown } | { readonly failure: string } | 'busy'

/** A filter client waits five seconds. Unless an answer reaches it by then, it asks again and again. */
const TIMEOUT_MS = 3000

/** Limits of the calls that have not answered yet. One network cannot use up the total. */
const MAX_PENDING = 2048
const MAX_PENDING_PER_NETWORK = 256

/** Calls a function of the operator, with limits on time and number. */
export class Calls {
  readonly #pending = new Set<(result: CallResult) => void>()
  readonly #pendingByNetwork = new Map<string, number>()
  #isClosed = false

  /** Never rejects. */
  run(call: () => unknown, network: string): Promise<CallResult> {
    const isFull =
      this.#pending.size >= MAX_PENDING ||
      (this.#pendingByNetwork.get(network) ?? 0) >= MAX_PENDING_PER_NETWORK
    if (isFull || this.#isClosed) {
      return Promise.resolve('busy')
    }
    const { promise, resolve } = Promise.withResolvers<CallResult>()
    const end = (result: CallResult): void => {
      if (this.#pending.delete(end)) {
        clearTimeout(timer)
        this.#count(network, -1)
        resolve(result)
      }
    }
    const timer = setTimeout(end, TIMEOUT_MS, { failure: `timed out after ${TIMEOUT_MS} ms` })
    this.#pending.add(end)
    this.#count(network, 1)
    new Promise<unknown>((answer) => answer(call())).then(
      (answer) => end({ answer }),
      (error: unknown) => end({ failure: describe(error) })
    )
    return promise
  }

  /** Stops waiting for answers. */
  close(): void {
    this.#isClosed = true
    for (const end of this.#pending) {
      end('busy')
    }
  }

  #count(network: string, change: number): void {
    const count = (this.#pendingByNetwork.get(network) ?? 0) + change
    if (count > 0) {
      this.#pendingByNetwork.set(network, count)
    } else {
      this.#pendingByNetwork.delete(network)
    }
  }
}

function describe(error: unknown): string {
  try {
    return errorMessage(error)
  } catch {
    return 'the function threw a value that cannot be converted to a string'
  }
}
