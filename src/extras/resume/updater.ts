import {
  addRange,
  cutRanges,
  earlier,
  intersectRanges,
  subtractRanges
} from '../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { ResumeComponents } from './options.ts'
import { markLate, type Part, type SavedCoverage, type Scope } from './scope.ts'
import type { NodeRequest } from './store-nodes.ts'

/** Longest history that is read on the first start, because `Infinity` is not a time. */
const MAX_WINDOW_MS = 1e13

/** A part that was compared with one node. */
export interface Compared extends Part {
  /**
   * It was `listed` by hash while we were listening, or read because it was `missed`, or because somebody wants `older` messages. The
   * last extends the history that the archive should contain.
   */
  readonly source: 'listed' | 'missed' | 'older'
}

type Change<P> = (coverage: SavedCoverage | undefined, part: P) => SavedCoverage | undefined

/**
 * Writes messages from store nodes to the archive, and in the same transaction the ranges that they complete. Each record is a fact
 * that stays true, so several tabs may write at the same time.
 */
export class ArchiveUpdater {
  readonly #archive: ResumeComponents['archive']
  readonly #window: bigint
  readonly #onChange: (scope: Scope) => void

  constructor(
    archive: ResumeComponents['archive'],
    windowMs: number,
    onChange: (scope: Scope) => void
  ) {
    this.#archive = archive
    this.#window = fromMilliseconds(Math.min(windowMs, MAX_WINDOW_MS))
    this.#onChange = onChange
  }

  /** Reads the coverage again, because pruning or another tab may have changed it. */
  async load(scope: Scope, signal: AbortSignal | undefined): Promise<void> {
    const known = scope.saved
    const coverage = await this.#archive.getCoverage(scope.name, { signal })
    if (scope.saved === known) {
      scope.saved = coverage // Otherwise a write has brought a newer one.
    }
    this.#onChange(scope)
  }

  /** Stores messages, and records that the parts have been compared with a node. */
  async record(
    parts: readonly Compared[],
    messages: readonly StoredMessage[],
    { peerId, signal }: NodeRequest
  ): Promise<void> {
    const change: Change<Compared> = (coverage, part) => {
      const { scope, source, from, to } = part
      if (from >= to) {
        return coverage
      }
      const {
        since = earlier(to, scope.openedAt) - this.#window,
        compared = [],
        settled = [],
        unverified = [],
        firstFrom = coverage || scope.isEmpty ? 0n : from
      } = coverage ?? {}
      const start = (source === 'older' || coverage === undefined) && from < since ? from : since
      let doubtful = subtractRanges([{ from, to }], compared)
      if (source === 'listed') {
        doubtful = intersectRanges(doubtful, scope.noted('tail'))
      } else {
        // Notes about a range that was pruned and is read again are void. Forgetting them twice, or in vain, does no harm.
        scope.forget(doubtful)
      }
      // Cut, because messages may have been pruned since they were compared.
      return {
        since: start,
        compared: cutRanges(addRange(compared, part), start),
        settled,
        firstFrom,
        unverified: cutRanges(doubtful.reduce(addRange, unverified), start)
      }
    }
    await this.put(parts, messages, signal, change)
    for (const part of parts.filter(({ source }) => source !== 'listed')) {
      part.scope.note(`verified ${peerId}`, [part])
    }
  }

  /**
   * Stores the messages that belong to the scopes of the parts. No scope may occur twice.
   *
   * @returns the messages that were new
   */
  async put<P extends Part>(
    given: readonly P[],
    messages: readonly StoredMessage[],
    signal: AbortSignal,
    change?: Change<P>
  ): Promise<readonly StoredMessage[]> {
    const parts = given.filter(({ scope }) => !scope.isClosed)
    const wanted = messages.flatMap((message) => {
      const part = parts.find(({ scope }) => scope.matches(message))
      return part === undefined ? [] : markLate(message, part.scope.comparedBefore)
    })
    const changed = new Map<Scope, SavedCoverage | undefined>()
    const coverage =
      change &&
      Object.fromEntries(
        parts.map((part) => [
          part.scope.name,
          (before: SavedCoverage | undefined) =>
            changed.set(part.scope, changeBoth(before, part, change)).get(part.scope)
        ])
      )
    const added = await this.#archive.putMany(wanted, { confirmed: wanted, coverage, signal })
    for (const [scope, after] of changed) {
      scope.saved = after
      scope.isEmpty &&= scope.compared.length === 0
      this.#onChange(scope)
    }
    return added
  }
}

/** Changes a coverage, and the one within it that consumers go by. */
function changeBoth<P extends Part>(
  before: SavedCoverage | undefined,
  part: P,
  change: Change<P>
): SavedCoverage | undefined {
  const { backlog } = part.scope
  const after = change(before, part)
  let seen = before?.seen && change(before.seen, part)
  if (after && backlog) {
    seen ??= { ...after, since: before ? after.since : earlier(after.since, backlog.since) }
  }
  return after && seen ? { ...after, seen } : after
}
