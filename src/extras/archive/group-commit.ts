import { withSignals } from '../../base/lib/async/deadline.ts'
import { toHex } from '../../base/lib/bytes.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { PutInput } from './input.ts'

/** Calls are grouped up to this many messages. A larger call gets a transaction of its own. */
const MAX_GROUP_MESSAGES = 2_000

/** Stores the input of several calls in one transaction. Returns the `messageHash` objects of the entries that were new. */
type Commit = (input: Omit<PutInput, 'messages'>) => Promise<ReadonlySet<Uint8Array>>

interface Put extends PutInput {
  readonly signal: AbortSignal
  readonly resolve: (added: StoredMessage[]) => void
  readonly reject: (error: unknown) => void
}

/**
 * Combines the puts that arrive during a transaction into the next one. A transaction takes about two milliseconds, whether it
 * stores one message or twenty.
 */
export class GroupCommit {
  readonly #commit: Commit
  readonly #waiting: Put[] = []
  #running: Promise<void> | undefined

  constructor(commit: Commit) {
    this.#commit = commit
  }

  /**
   * Stores the input of one call.
   *
   * @param signals - abort the call; if its transaction has not started, nothing is stored
   * @returns the messages that were new
   */
  async put(
    input: PutInput,
    signals: readonly (AbortSignal | undefined)[]
  ): Promise<StoredMessage[]> {
    return await withSignals(signals, async (signal) => {
      const { promise, resolve, reject } = Promise.withResolvers<StoredMessage[]>()
      this.#waiting.push({ ...input, signal, resolve, reject })
      this.#running ??= this.#run()
      return await promise
    })
  }

  /** Resolves when all puts so far have settled. */
  async idle(): Promise<void> {
    await this.#running
  }

  async #run(): Promise<void> {
    await Promise.resolve() // Lets the other puts of this turn join the first transaction.
    while (this.#waiting.length > 0) {
      await this.#settle(this.#nextGroup())
    }
    this.#running = undefined
  }

  #nextGroup(): Put[] {
    let size = 0
    const end = this.#waiting.findIndex(({ entries }, index) => {
      size += entries.length
      return index > 0 && size > MAX_GROUP_MESSAGES
    })
    const group = this.#waiting.splice(0, end === -1 ? this.#waiting.length : end)
    return group.filter(({ signal }) => !signal.aborted)
  }

  async #settle(group: readonly Put[]): Promise<void> {
    if (group.length === 0) {
      return
    }
    // Only the first put with a new message gets it as its result.
    const unique = new Map<string, StoredMessage>()
    for (const entry of group.flatMap(({ entries }) => entries)) {
      const hash = toHex(entry.messageHash)
      unique.set(hash, unique.get(hash) ?? entry)
    }
    try {
      const added = await this.#commit({
        entries: [...unique.values()],
        confirmed: group.flatMap(({ confirmed }) => confirmed),
        marks: group.flatMap(({ marks }) => marks),
        coverage: group.flatMap(({ coverage }) => coverage)
      })
      for (const { messages, entries, resolve } of group) {
        resolve(messages.filter((_, index) => added.has(entries[index]?.messageHash as Uint8Array)))
      }
    } catch (error) {
      if (group.length === 1) {
        group[0]?.reject(error)
        return
      }
      // One put may be too large for the disk. Try each alone, so that the others succeed.
      for (const put of group) {
        await this.#settle([put])
      }
    }
  }
}
