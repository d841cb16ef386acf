import { setTimeout as delay } from 'node:timers/promises'
import { InvalidArgumentError } from 'waku-light/errors'
import { errorMessage } from '../errors.ts'
import { type ImportRules, type Named, toImported } from '../input/imported-message.ts'
import { nextTurn } from '../next-turn.ts'
import type { Awaitable, Removals, Room, Tables } from './archive.ts'
import type { ArchivedMessage } from './archived-message.ts'
import { toDatabaseError } from './database-errors.ts'
import { findMissing } from './find-stored.ts'
import { isPartOf, NETWORK_KEY, type Network, readSetting } from './settings.ts'
import { StagedMessages } from './staged-messages.ts'

/** The result of {@link ServiceNode.import}. The three numbers add up to the number of messages that you passed. */
export interface ImportResult {
  readonly added: number
  /** The messages that the database already had, or that the input repeats. */
  readonly known: number
  /** The messages that were skipped because they had been removed. */
  readonly removed: number
}

/** How far an import has got, in messages. It checks all of them before it stores the first. */
export interface ImportProgress {
  readonly checked: number
  /** The messages that have been added or skipped. */
  readonly done: number
}

/** Options for {@link ServiceNode.import}. */
export interface ImportOptions {
  /** Called after every few hundred messages. */
  readonly onProgress?: ((progress: ImportProgress) => void) | undefined
}

/** The part of a database that imports messages. A node may be using the database meanwhile. */
export interface ImportTarget extends Tables, Pick<Removals, 'pages' | 'findRemoved'> {
  insertAll(messages: readonly ArchivedMessage[]): Awaitable<readonly boolean[]>
  measureRoom(maxBytes: number): Awaitable<Room>
}

export interface ImportCall extends ImportOptions {
  readonly rules: ImportRules
  readonly signal?: AbortSignal
}

const CHECKED_PER_TURN = 250
const MAX_PAUSE_MS = 1_000
/** This part of `maxBytes` stays free, so that the next pushes do not delete anything. */
const SPARE_SHARE = 0.05

/**
 * Checks all messages, and then adds those that are new, oldest first. Leaves the database to its nodes for a third of the time.
 *
 * @throws an {@link InvalidArgumentError} that names the first bad message. Nothing is added then
 * @throws a {@link ServiceNodeError} `ERR_DATABASE` if the database fails, or the signal's reason. Earlier batches stay
 */
export async function importMessages(
  target: ImportTarget,
  input: AsyncIterable<Named>,
  call: ImportCall
): Promise<ImportResult> {
  const { signal, onProgress } = call
  let [checked, done, added, removed] = [0, 0, 0, 0]
  const using = async <T>(run: () => T | Promise<T>): Promise<T> => {
    try {
      return await run()
    } catch (cause) {
      signal?.throwIfAborted()
      const progress = added > 0 ? ` (${added} added before the error)` : ''
      throw cause instanceof InvalidArgumentError
        ? cause
        : toDatabaseError(`cannot import messages${progress}`, cause)
    }
  }
  const saved = await using(() => readSetting<Network>(target, NETWORK_KEY))
  const isPart = saved !== undefined && isPartOf(call.rules.network, saved)
  const rules = isPart ? { ...call.rules, network: saved } : call.rules
  const staged = new StagedMessages()
  try {
    for await (const [name, value] of input) {
      signal?.throwIfAborted()
      const { pubsubTopic, message } = check(name, value, rules)
      await using(() => staged.add(name, pubsubTopic, message))
      if (++checked % CHECKED_PER_TURN === 0) {
        onProgress?.({ checked, done })
        await nextTurn()
      }
    }
    await using(() => assertRoom(target, staged, call))
    for (const batch of staged.read('ASC')) {
      const startedAtMs = performance.now()
      const { missing, removedCount } = await using(() => findMissing(target, batch))
      const areNew = missing.length > 0 ? await using(() => target.insertAll(missing)) : []
      added += areNew.filter(Boolean).length
      removed += removedCount
      done += batch.length
      onProgress?.({ checked, done })
      const pauseMs = areNew.length > 0 ? (performance.now() - startedAtMs) / 2 : 0
      await using(() => delay(Math.min(pauseMs, MAX_PAUSE_MS), undefined, { signal }))
    }
  } finally {
    staged.close()
  }
  return { added, known: checked - added - removed, removed }
}

function check(name: string, value: unknown, rules: ImportRules): ReturnType<typeof toImported> {
  try {
    return toImported(value, rules)
  } catch (error) {
    throw toBadMessage(name, errorMessage(error))
  }
}

export function toBadMessage(name: string, problem: string): InvalidArgumentError {
  return new InvalidArgumentError(name, `is invalid, so nothing was imported: ${problem}`)
}

/** Beyond a limit, the node would delete the oldest messages, whether they are imported or not. */
async function assertRoom(
  target: ImportTarget,
  staged: StagedMessages,
  { rules, signal }: ImportCall
): Promise<void> {
  const { maxCount, maxBytes = Infinity } = rules.retention
  if (maxCount === Infinity && maxBytes === Infinity) {
    return
  }
  const [row] = await target.select<{ n: number | bigint }>(
    'SELECT count(*) AS n FROM messages',
    []
  )
  const room = await target.measureRoom(maxBytes * (1 - SPARE_SHARE))
  let [count, bytes] = [Number(row?.n), 0]
  for (const batch of staged.read('DESC')) {
    for (const message of (await findMissing(target, batch)).missing) {
      count++
      bytes += room.costOf(message)
      if (count > maxCount || bytes > room.bytes) {
        const flag = count > maxCount ? '--retention-count' : '--retention-bytes'
        const problem = `it and the older ones do not fit within ${flag}. Restart the node with a higher limit`
        throw toBadMessage(message.name, problem)
      }
    }
    await delay(0, undefined, { signal })
  }
}
