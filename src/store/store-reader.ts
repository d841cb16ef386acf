import { InvalidArgumentError } from '../errors.ts'
import { toHex } from '../lib/bytes.ts'
import { assertInteger, assertKnownKeys, assertMethod } from '../lib/checks.ts'
import { assertTimeoutMs, delay } from '../lib/deadline.ts'
import type { StoredMessage } from '../message/message.ts'
import { upgradePeers } from '../peers/deprecated.ts'
import { createPaces } from '../peers/pace.ts'
import type { ClientComponents } from '../peers/service-peers.ts'
import { assertStoreKeys, digestCriteria, type StoreCriteria, toCriteria } from './criteria.ts'
import { STORE_DEFAULTS } from './defaults.ts'
import { upgradeInit, upgradeWalker, type Walker } from './deprecated.ts'
import { lookUp, selectLookUpVersions } from './look-up.ts'
import {
  CALL_OPTIONS,
  type LookupOptions,
  type PagesOptions,
  type StoreClientInit,
  type StorePlatform,
  type WalkOptions
} from './options.ts'
import type { MessagePage } from './page.ts'
import { decodePosition } from './position.ts'
import { type RequestContext, withCandidates } from './session.ts'
import { STORE_BETA4 } from './store-beta4.ts'
import { STORE_QUERY_3 } from './store-query-3.ts'
import { walk } from './walk.ts'

/** Largest page that may be requested. */
const MAX_PAGE_LIMIT = 1_000

/** The methods of `StoreClient` that channels use. A bundler cannot remove the others from a class. */
export class StoreReader {
  /** @internal */
  protected readonly platform: StorePlatform
  readonly #context: RequestContext

  /**
   * Creates a client. You do not need to close it.
   *
   * @param components - a light node, or anything else with service peers
   * @throws {@link InvalidArgumentError} if an option is invalid or the service peers are missing
   */
  constructor(components: ClientComponents, options: StoreClientInit = {}) {
    const init = upgradeInit(options)
    assertKnownKeys(init, ['protocols', 'requestTimeoutMs', 'platform'])
    const { protocols = [STORE_QUERY_3, STORE_BETA4], requestTimeoutMs, platform } = init
    if (protocols.length === 0) {
      throw new InvalidArgumentError('protocols', 'must not be empty')
    }
    assertTimeoutMs(requestTimeoutMs === undefined ? 1 : requestTimeoutMs, 'requestTimeoutMs')
    assertMethod('components.servicePeers', components?.servicePeers, 'request')
    this.platform = { now: Date.now, sleep: delay, ...platform }
    this.#context = {
      servicePeers: upgradePeers(components.servicePeers),
      paceOf: createPaces(this.platform),
      protocols: [...protocols],
      requestTimeoutMs
    }
  }

  /** Keeps Vue from wrapping the client in a proxy, which cannot reach private fields. */
  get [Symbol.toStringTag](): string {
    return 'StoreClient'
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
    const found = this.#lookUp(hashes, false, options)
    const wanted = hashes.map(toHex)
    const present = new Set<string>()
    for await (const { messageHash } of found) {
      present.add(toHex(messageHash))
    }
    return wanted.map((hash) => present.has(hash))
  }

  #walk(
    criteria: StoreCriteria,
    options: WalkOptions,
    includeData: boolean,
    context = this.#context
  ): AsyncGenerator<MessagePage> {
    const checked = toCriteria(criteria)
    assertStoreKeys(options, [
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
    const forward = direction === 'forward'
    const digest = digestCriteria(checked, forward, includeData)
    const { protocols } = context
    return (options.strategy?.begin ?? walk)({
      ...options,
      ...context,
      // Without timestamps, the order of hashes cannot be checked.
      protocols: includeData
        ? protocols
        : selectLookUpVersions(protocols).map((version) => ({ ...version, strictOrder: false })),
      sleep: this.platform.sleep,
      includeData,
      criteria: checked,
      forward,
      pageLimit,
      position:
        options.position === undefined ? { digest } : decodePosition(options.position, digest)
    })
  }

  #lookUp(
    hashes: readonly Uint8Array[],
    includeData: boolean,
    options: LookupOptions
  ): AsyncGenerator<StoredMessage> {
    assertKnownKeys(options, [...CALL_OPTIONS, 'within', 'exceptPeerIds'])
    assertPriority(options)
    const { within, exceptPeerIds, ...rest } = options
    let context = this.#context
    if (exceptPeerIds !== undefined) {
      const excluded = exceptPeerIds.slice()
      const servicePeers = withCandidates(context.servicePeers, (peers) =>
        peers.filter(({ peerId }) => !excluded.includes(peerId))
      )
      context = { ...context, servicePeers }
    }
    return lookUp(
      {
        ...rest,
        ...context,
        sleep: this.platform.sleep,
        includeData,
        within:
          within === undefined ? undefined : flatten(this.#walk(within, rest, true, context), rest)
      },
      hashes
    )
  }
}

function assertPriority({ priority = 'auto' }: LookupOptions): void {
  if (priority !== 'auto' && priority !== 'low') {
    throw new InvalidArgumentError('priority', "must be 'auto' or 'low'")
  }
}

async function* flatten(
  pages: AsyncGenerator<MessagePage>,
  { direction, signal }: WalkOptions
): AsyncGenerator<StoredMessage> {
  for await (const { messages } of pages) {
    for (const message of direction === 'backward' ? messages.toReversed() : messages) {
      signal?.throwIfAborted()
      yield message
    }
  }
}
