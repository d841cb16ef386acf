// Options and results of the first release, translated to and from today's.
import type { TimeRange } from 'waku-light/archive'
import type { SourceState, StoreClient, StoreProgress } from 'waku-light/store'

/** Earlier names of options. */
export interface DeprecatedOptions {
  /** @deprecated Use `database`. */
  readonly databaseFile?: string
  /** @deprecated Use `handshakeTimeoutMs`. This one limits only the exchange of metadata. */
  readonly metadataTimeoutMs?: number
}

/** Earlier names of the options of resume. */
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

/** Earlier fields of `resumed`. Use `status` and `added`, or the node's metrics. Times are in nanoseconds. */
export interface DeprecatedResumed {
  /** @deprecated No replacement. The time from which messages were fetched. */
  readonly resumedFrom: bigint
  /** @deprecated No replacement. The time at which the last query for new messages began. */
  readonly resumedTo: bigint
  /** @deprecated No replacement. The part of the absence that is older than `resume.windowMs`. */
  readonly gap?: TimeRange
  /** @deprecated No replacement. Whether the peers confirmed the end of their history. */
  readonly completeness: 'complete' | 'unverifiable'
  /** @deprecated No replacement. Whether the database was complete until a time in the future. */
  readonly clockSetBack: boolean
  /** @deprecated Always absent, because the node reads from one peer at a time. */
  readonly sources?: readonly SourceState[]
  /** @deprecated Messages that peers sent. Use `added`. */
  readonly fetched: number
  /** @deprecated No replacement. Bytes of the peers' answers. */
  readonly bytes: number
  /** @deprecated No replacement. Messages that a peer listed, but did not deliver. */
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
