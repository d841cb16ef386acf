// Options and results of the first release, translated to and from today's.
import type { TimeRange } from 'waku-light/archive'
import type { SourceState, StoreClient, StoreProgress } from 'waku-light/store'

/** Deprecated names for service node options. */
export interface DeprecatedOptions {
  /** @deprecated Use `database`. */
  readonly databaseFile?: string
  /**
   * @deprecated Use `handshakeTimeoutMs` instead. `metadataTimeoutMs` only limits the metadata
   * exchange.
   */
  readonly metadataTimeoutMs?: number
}

/** Deprecated names for the `resume` options. */
export interface DeprecatedResumeOptions {
  /** @deprecated Use `intervalMs`. */
  readonly markIntervalMs?: number
}

interface RenamedOptions extends DeprecatedOptions {
  readonly database?: string
  readonly resume?: boolean | (DeprecatedResumeOptions & { readonly intervalMs?: number })
}

interface Defaults {
  readonly database: string
  readonly handshakeTimeoutMs: number
  readonly resume: { readonly intervalMs: number }
  readonly rateLimits: Record<'lightPush' | 'store', { readonly perAddress: object }>
}

/** The defaults under their earlier names. */
export interface DeprecatedDefaults extends Required<DeprecatedOptions> {
  readonly resume: Required<DeprecatedResumeOptions>
  readonly rateLimits: Record<
    'lightPush' | 'store',
    {
      /** @deprecated Use `perAddress`. */
      readonly perPeer: { readonly count: number; readonly periodMs: number }
    }
  >
}

/** Renames options. A default yields to an earlier name, as in `{ ...DEFAULT_OPTIONS, databaseFile }`. */
export function fromDeprecatedOptions<Options extends RenamedOptions>(
  { databaseFile, ...options }: Options,
  defaults: Defaults
): Omit<Options, 'databaseFile'> {
  const choose = <T>(current: T, earlier: T, usual: T): T =>
    current === undefined || current === usual ? (earlier ?? current) : current
  let resume: RenamedOptions['resume'] = options.resume
  if (resume && typeof resume === 'object') {
    const { markIntervalMs, intervalMs, ...others } = resume
    resume = {
      ...others,
      intervalMs: choose(intervalMs, markIntervalMs, defaults.resume.intervalMs)
    }
  }
  return { ...options, resume, database: choose(options.database, databaseFile, defaults.database) }
}

export function withDeprecatedDefaults<T extends Defaults>(defaults: T): T & DeprecatedDefaults {
  const { database, handshakeTimeoutMs, resume, rateLimits } = defaults
  addHidden(resume, { markIntervalMs: resume.intervalMs })
  for (const limits of [rateLimits.lightPush, rateLimits.store]) {
    addHidden(limits, { perPeer: limits.perAddress })
  }
  addHidden(defaults, { databaseFile: database, metadataTimeoutMs: handshakeTimeoutMs })
  return defaults as T & DeprecatedDefaults
}

/**
 * Deprecated fields of the `resumed` result. Use `status` and `added`, or the service node's
 * metrics, instead. All times are in nanoseconds.
 */
export interface DeprecatedResumed {
  /**
   * The start of the time range for which messages were fetched.
   *
   * @deprecated There is no replacement.
   */
  readonly resumedFrom: bigint
  /**
   * The time at which the last query for new messages started.
   *
   * @deprecated There is no replacement.
   */
  readonly resumedTo: bigint
  /**
   * The part of the downtime that wasn't fetched because it is older than `resume.windowMs`.
   *
   * @deprecated There is no replacement.
   */
  readonly gap?: TimeRange
  /**
   * Whether the peers confirmed that the end of their history was reached.
   *
   * @deprecated There is no replacement.
   */
  readonly completeness: 'complete' | 'unverifiable'
  /**
   * Whether the clock appears to have been set back: the database was marked as complete up to a
   * time that is still in the future.
   *
   * @deprecated There is no replacement.
   */
  readonly clockSetBack: boolean
  /**
   * @deprecated This field is never set, because the service node reads from one peer at a time.
   */
  readonly sources?: readonly SourceState[]
  /**
   * The number of messages received from peers.
   *
   * @deprecated Use `added` instead.
   */
  readonly fetched: number
  /**
   * The total size of the peers' responses, in bytes.
   *
   * @deprecated There is no replacement.
   */
  readonly bytes: number
  /**
   * The number of messages that a peer listed but didn't deliver.
   *
   * @deprecated There is no replacement.
   */
  readonly missing: number
}

type Store = Pick<StoreClient, 'queryPages' | 'queryHashes' | 'lookup'>

/** Watches the queries of the first resume, for {@link DeprecatedResumed}. */
export class ResumeObserver {
  readonly #now: () => bigint
  #missing: Set<string> | undefined = new Set()
  #completeness: DeprecatedResumed['completeness'] = 'complete'
  #fetched = 0
  #bytes = 0
  #queriedAt: bigint
  #start: Pick<DeprecatedResumed, 'resumedFrom' | 'gap' | 'clockSetBack'> | undefined

  constructor(now: () => bigint) {
    this.#now = now
    this.#queriedAt = now()
  }

  /** Takes the start of the window, and the time until which the database was complete. */
  onLoad(start: bigint, until = start): void {
    const clockSetBack = until > this.#now()
    const gap = until < start ? { from: until, to: start } : undefined
    this.#start ??= { resumedFrom: gap || clockSetBack ? start : until, gap, clockSetBack }
  }

  watch(store: Store): Store {
    const counting = <T extends { onProgress?(event: StoreProgress): void }>(options?: T) => ({
      ...options,
      onProgress: (event: StoreProgress): void => {
        this.#bytes += event.type === 'store:page' ? event.detail.bytes : 0
        options?.onProgress?.(event)
      }
    })
    return {
      queryHashes: (criteria, options) => store.queryHashes(criteria, counting(options)),
      queryPages: (criteria, options) => {
        this.#queriedAt = criteria.timeEnd === undefined ? this.#now() : this.#queriedAt
        return tap(store.queryPages(criteria, counting(options)), ({ messages, completeness }) => {
          this.#fetched += messages.length
          this.#completeness = completeness === 'unverifiable' ? completeness : this.#completeness
        })
      },
      lookup: (hashes, options) => {
        for (const hash of hashes) {
          this.#missing?.add(String(hash))
        }
        return tap(store.lookup(hashes, counting(options)), ({ messageHash }) => {
          this.#fetched++
          this.#missing?.delete(String(messageHash))
        })
      }
    }
  }

  /** Adds the earlier fields to a result. */
  finish<T extends object>(result: T): T & DeprecatedResumed {
    const missing = this.#missing?.size ?? 0
    this.#missing = undefined
    return addHidden(result, {
      ...(this.#start ?? { resumedFrom: this.#queriedAt, clockSetBack: false }),
      resumedTo: this.#queriedAt,
      completeness: this.#completeness,
      fetched: this.#fetched,
      bytes: this.#bytes,
      missing
    })
  }
}

async function* tap<T>(items: AsyncIterable<T>, see: (item: T) => void): AsyncGenerator<T, void> {
  for await (const item of items) {
    see(item)
    yield item
  }
}

/** The fields are not enumerable, so that programs that copy the object or turn it into JSON see no change. */
function addHidden<T extends object, Fields extends object>(target: T, fields: Fields): T & Fields {
  for (const [name, value] of Object.entries(fields)) {
    Object.defineProperty(target, name, { value })
  }
  return target as T & Fields
}
