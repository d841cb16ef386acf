import { InvalidArgumentError } from '../errors.ts'
import { assertInteger, assertKnownKeys, assertNode, isBytes } from '../lib/checks.ts'
import { CLOSING_SIGNALS } from '../lib/closing.ts'
import { assertTimeoutMs, type Deadline, withDeadline } from '../lib/deadline.ts'
import { fromMilliseconds } from '../lib/time.ts'
import { causeOf } from '../lib/verdict.ts'
import { MESSAGE_HASH_BYTES, type StoredMessage } from '../message/message.ts'
import { upgradePeers } from '../peers/deprecated.ts'
import type { ClientComponents } from '../peers/service-peers.ts'
import {
  type ClientContext,
  createContext,
  flatten,
  STORE_PROTOCOLS,
  toLookUpInit,
  toPresence,
  toWalkInit
} from './calls.ts'
import { countMatches } from './count.ts'
import { type Criteria, digestCriteria, type StoreCriteria } from './criteria.ts'
import { STORE_DEFAULTS } from './defaults.ts'
import { upgradeInit, upgradeWalker, type Walker } from './deprecated.ts'
import { follow } from './follow.ts'
import { type HistoryPage, readHistoryPage } from './history-page.ts'
import { lookBack } from './look-back.ts'
import { lookUp } from './look-up.ts'
import {
  CALL_OPTIONS,
  type CountOptions,
  type FollowOptions,
  type LastOptions,
  type LookupOptions,
  type PageOptions,
  type PagesOptions,
  type StoreClientInit,
  type WalkOptions
} from './options.ts'
import type { MessagePage } from './page.ts'
import { decodePosition, encodePosition } from './position.ts'
import { splitByShard } from './shards.ts'
import { checkCall } from './slips.ts'
import { walk } from './walk.ts'

/** Largest page that may be requested. */
const MAX_PAGE_LIMIT = 1_000

/**
 * Reads history from service nodes. Each match is delivered once and in order, and its hash is verified; or the call
 * throws with the position to continue from.
 *
 * A walk ends when the node says so. A node that withholds messages cannot be detected: read several nodes with
 * {@link sources} if that matters.
 *
 * @see 13/WAKU2-STORE
 *
 * @example
 * ```ts
 * const store = new StoreClient(node)
 * for await (const message of store.query({ contentTopics: ['/chat/1/lobby/proto'] })) render(message)
 * ```
 */
export class StoreClient {
  readonly #context: ClientContext

  /**
   * Creates a client. You do not need to close it.
   *
   * @param components - a light node, or anything else with service peers
   * @throws {@link InvalidArgumentError} if an option is invalid or the service peers are missing
   */
  constructor(components: ClientComponents, options: StoreClientInit = {}) {
    const init = upgradeInit(options)
    assertKnownKeys(init, ['protocols', 'requestTimeoutMs', 'platform'])
    const { protocols = STORE_PROTOCOLS, requestTimeoutMs, platform } = init
    if (protocols.length === 0) {
      throw new InvalidArgumentError('protocols', 'must not be empty')
    }
    assertTimeoutMs(requestTimeoutMs === undefined ? 1 : requestTimeoutMs, 'requestTimeoutMs')
    assertNode(components)
    CLOSING_SIGNALS.set(this, components.servicePeers.closing)
    this.#context = {
      ...createContext(upgradePeers(components.servicePeers), platform),
      protocols: [...protocols],
      requestTimeoutMs
    }
  }

  /** Keeps Vue from wrapping the client in a proxy, which cannot reach private fields. */
  get [Symbol.toStringTag](): string {
    return 'StoreClient'
  }

  /**
   * Reads one page of history: the newest, or the one next to an anchor, a time or a message. It has `size` messages unless history ends.
   * The call keeps no state, so you can repeat it after a failure.
   *
   * @throws {@link InvalidArgumentError} before any request, also for a damaged anchor
   * @throws {@link NoUsablePeerError} if no node answers, or the node's own error if there is only one
   * @throws {@link TimeoutError}, or the signal's own reason
   *
   * @example
   * ```ts
   * const page = await store.page({ contentTopics }, { size: 20 })
   * if (page.older) await store.page({ contentTopics }, { size: 20, before: page.older })
   * ```
   */
  async page(criteria: StoreCriteria, options: PageOptions = {}): Promise<HistoryPage> {
    const { size = STORE_DEFAULTS.size, before, after, around, ...others } = options
    const checked = checkCall(criteria, others, [
      'size',
      'before',
      'after',
      'around',
      'strategy',
      ...CALL_OPTIONS
    ])
    assertInteger('size', size, 1, MAX_PAGE_LIMIT)
    const { protocols } = this.#context
    return await withinTimeout(others, (limited) =>
      readHistoryPage({
        size,
        before,
        after,
        around,
        protocols,
        criteria: checked,
        walk: (range, forward, pageLimit) =>
          this.queryPages(range, {
            ...limited,
            direction: forward ? 'forward' : 'backward',
            pageLimit: Math.min(pageLimit, MAX_PAGE_LIMIT)
          })
      })
    ).catch(throwCause)
  }

  /**
   * Counts the matches that a node has, for each shard at a node that serves it. Transfers their hashes only.
   *
   * @returns the number of matches, or `limit` if there are at least that many
   * @throws {@link UnsupportedError} if the node is too old to list hashes, or does not serve one of the shards
   * @throws the same errors as {@link page}
   */
  async count(criteria: StoreCriteria, options: CountOptions = {}): Promise<number> {
    const { limit = Infinity, ...others } = options
    const checked = checkCall(criteria, others, ['limit', ...CALL_OPTIONS])
    assertInteger('limit', limit === Infinity ? 1 : limit, 1)
    return await withinTimeout(others, (limited) => this.#count(checked, limit, limited))
  }

  async #count(checked: Criteria, limit: number, others: WalkOptions): Promise<number> {
    const list: StoreClient['queryHashes'] = (range) => this.queryHashes(range, others)
    const split = async ({ signal }: Deadline): Promise<Criteria[]> =>
      splitByShard(checked, await this.#context.servicePeers.network(signal))
    const parts =
      checked.contentTopics.length > 1
        ? await withDeadline('query', others, STORE_DEFAULTS.timeoutMs, split)
        : [checked]
    const counting = parts.map((part) => countMatches(list, part, limit))
    await Promise.allSettled(counting) // No request outlasts the call.
    const counts = await Promise.all(counting)
    return Math.min(
      counts.reduce((sum, count) => sum + count),
      limit
    )
  }

  /** @deprecated Use `strategy` instead of `walker`. */
  queryPages<Page extends MessagePage>(
    criteria: StoreCriteria,
    options: Omit<PagesOptions<Page>, 'walker'> & { readonly walker: Walker<Page> }
  ): AsyncGenerator<Page>
  /**
   * Reads history page by page. Each page is requested when you pull it. There is always a last page, even if it is
   * empty, and its {@link MessagePage.completeness} says whether the history is complete.
   *
   * @param options - `timeoutMs` limits each page
   * @throws {@link InvalidArgumentError} before any request
   * @throws {@link IncompleteHistoryError} with the position to continue from
   * @throws the signal's own reason
   */
  queryPages<Page extends MessagePage = MessagePage>(
    criteria: StoreCriteria,
    options?: PagesOptions<Page>
  ): AsyncGenerator<Page>
  queryPages(criteria: StoreCriteria, options: WalkOptions = {}): AsyncGenerator<MessagePage> {
    return this.#walk(criteria, upgradeWalker(options), true)
  }

  /**
   * Reads history message by message: oldest first, or newest first if `direction` is `backward`. Requests nothing
   * more once you leave the loop.
   *
   * @throws the same errors as {@link queryPages}
   */
  query(criteria: StoreCriteria, options: WalkOptions = {}): AsyncGenerator<StoredMessage> {
    return flatten(this.queryPages(criteria, options), options)
  }

  /**
   * Lists the hashes of all matches without their content, for a tenth of the bytes. Use it to find out what an
   * archive lacks, and {@link lookup} to fetch it.
   *
   * Hashes cannot be verified. If the criteria need several requests (several shards, or more than ten content
   * topics), they come in no particular order. Reference nodes include messages with exactly the timestamp `timeEnd`.
   *
   * @param options - `position` must come from an error of this method; the only useful strategy is {@link readAhead}
   * @throws {@link UnsupportedError} if no configured protocol version lists hashes
   * @throws the same errors as {@link queryPages}. Only the node that started the list can continue it
   */
  queryHashes(
    criteria: StoreCriteria,
    options: WalkOptions = {}
  ): AsyncGenerator<Pick<StoredMessage, 'messageHash'>> {
    return flatten(this.#walk(criteria, upgradeWalker(options), false), options)
  }

  /**
   * Fetches messages by their hashes. Messages that the node does not have are left out.
   *
   * @param hashes - any number, 32 bytes each
   * @param options - `timeoutMs` limits each request
   * @throws {@link InvalidArgumentError} before any request
   * @throws {@link UnsupportedError} if no node looks up hashes and `within` is missing
   * @throws {@link NoUsablePeerError} if no node answers, or the node's own error if there is only one
   * @throws the signal's own reason
   */
  lookup(
    hashes: readonly Uint8Array[],
    options: LookupOptions = {}
  ): AsyncGenerator<StoredMessage> {
    return this.#lookUp(hashes, true, options)
  }

  /**
   * Checks which messages a node has, without transferring them. Another node may have a message for which the result
   * is `false`.
   *
   * @param hashes - any number, 32 bytes each
   * @returns one value for each hash, in the same order
   * @throws the same errors as {@link lookup}
   */
  async has(hashes: readonly Uint8Array[], options: LookupOptions = {}): Promise<boolean[]> {
    return await toPresence(this.#lookUp(hashes, false, options), hashes)
  }

  /**
   * Returns the newest messages, oldest first.
   *
   * @param count - largest number of messages
   * @throws the same errors as {@link StoreClient.queryPages}
   */
  async last(
    criteria: StoreCriteria,
    count: number,
    options: LastOptions = {}
  ): Promise<StoredMessage[]> {
    assertInteger('count', count, 1)
    checkCall(criteria, upgradeWalker(options), [...CALL_OPTIONS, 'pageLimit', 'strategy'])
    const pageLimit = options.pageLimit ?? Math.min(count, STORE_DEFAULTS.pageLimit)
    const messages: StoredMessage[] = []
    for await (const message of this.query(criteria, {
      ...options,
      pageLimit,
      direction: 'backward'
    })) {
      messages.push(message)
      if (messages.length === count) {
        break
      }
    }
    return messages.reverse()
  }

  /**
   * Reads all messages from `timeStart` on (default: now), then polls for new ones. Each message is delivered once;
   * messages that reached the node late are delivered late. Failed queries are repeated with growing pauses, and
   * reported to `onProgress`.
   *
   * @throws {@link InvalidArgumentError} before any request
   * @throws the signal's own reason, and errors that a retry cannot fix
   */
  follow(
    criteria: Omit<StoreCriteria, 'timeEnd'>,
    options: FollowOptions = {}
  ): AsyncGenerator<StoredMessage> {
    const checked = checkCall(criteria, upgradeWalker(options), [
      ...CALL_OPTIONS,
      ...['pageLimit', 'strategy', 'intervalMs', 'overlapMs']
    ])
    const {
      intervalMs = STORE_DEFAULTS.intervalMs,
      overlapMs = STORE_DEFAULTS.overlapMs,
      ...walkOptions
    } = options
    assertTimeoutMs(intervalMs, 'intervalMs')
    assertTimeoutMs(overlapMs, 'overlapMs')
    if (overlapMs === Infinity) {
      throw new InvalidArgumentError('overlapMs', 'must be finite')
    }
    const { now } = this.#context
    const { timeStart = fromMilliseconds(now()), timeEnd, ...topics } = checked
    if (timeEnd !== undefined) {
      throw new InvalidArgumentError('criteria.timeEnd', 'must not be given to follow()')
    }
    const query = (from: bigint, position?: string): AsyncGenerator<MessagePage> =>
      this.queryPages(
        { ...topics, timeStart: from },
        { ...walkOptions, direction: 'forward', position }
      )
    query(timeStart) // validates the other arguments
    return follow({
      ...options,
      query,
      timeStart,
      intervalMs,
      overlapMs,
      maxBackoffMs: Math.max(intervalMs, STORE_DEFAULTS.maxBackoffMs),
      now,
      closing: CLOSING_SIGNALS.get(this)
    })
  }

  #walk(
    criteria: StoreCriteria,
    options: WalkOptions,
    includeData: boolean,
    context = this.#context
  ): AsyncGenerator<MessagePage> {
    const checked = checkCall(criteria, options, [
      ...CALL_OPTIONS,
      ...['direction', 'pageLimit', 'position', 'strategy']
    ])
    const {
      direction = 'forward',
      pageLimit = STORE_DEFAULTS.pageLimit,
      timeoutMs = STORE_DEFAULTS.timeoutMs
    } = options
    if (direction !== 'forward' && direction !== 'backward') {
      throw new InvalidArgumentError('direction', "must be 'forward' or 'backward'")
    }
    assertInteger('pageLimit', pageLimit, 1, MAX_PAGE_LIMIT)
    assertTimeoutMs(timeoutMs)
    assertPriority(options)
    const init = toWalkInit(context, checked, options, includeData)
    const digest = digestCriteria(checked, init.forward, includeData)
    const position =
      options.position === undefined || options.position === null
        ? { digest }
        : decodePosition(options.position, digest)
    const begin = options.strategy?.begin ?? walk
    const start = { ...init, encodePosition, position }
    return init.forward && includeData ? lookBack({ begin }, start, context.now) : begin(start)
  }

  #lookUp(
    hashes: readonly Uint8Array[],
    includeData: boolean,
    options: LookupOptions
  ): AsyncGenerator<StoredMessage> {
    assertKnownKeys(options, [...CALL_OPTIONS, 'within', 'exceptPeerIds'])
    assertPriority(options)
    const init = toLookUpInit(this.#context, options, includeData, (...args) => this.#walk(...args))
    assertHashes(hashes)
    assertTimeoutMs(options.timeoutMs ?? STORE_DEFAULTS.timeoutMs)
    return lookUp(init, hashes)
  }
}

/** Makes the app's `timeoutMs` limit a whole call. Its walks keep the option, since it also replaces their default. */
async function withinTimeout<T>(
  options: WalkOptions,
  run: (options: WalkOptions) => Promise<T>
): Promise<T> {
  return await (options.timeoutMs === undefined
    ? run(options)
    : withDeadline('query', options, Infinity, ({ signal }) => run({ ...options, signal })))
}

/** For calls that are simply made again: the position in the error would be of no use. */
function throwCause(error: unknown): never {
  throw causeOf(error)
}

function assertHashes(hashes: readonly unknown[]): void {
  if (!Array.isArray(hashes)) {
    throw new InvalidArgumentError('hashes', 'must be an array')
  }
  if (hashes.some((hash) => !isBytes(hash) || hash.length !== MESSAGE_HASH_BYTES)) {
    const problem = `must hold Uint8Arrays of ${MESSAGE_HASH_BYTES} bytes; use fromHex for text`
    throw new InvalidArgumentError('hashes', problem)
  }
}

function assertPriority({ priority = 'auto' }: LookupOptions): void {
  if (priority !== 'auto' && priority !== 'low') {
    throw new InvalidArgumentError('priority', "must be 'auto' or 'low'")
  }
}
