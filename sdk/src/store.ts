import type {
  IDecodedMessage,
  IDecoder,
  IStore,
  QueryRequestParams,
  StoreCursor
} from '@waku/interfaces'
import { hasErrorCode } from 'waku-light/errors'
import type { ShardLookupOptions } from 'waku-light/internal'
import { toNanoseconds } from 'waku-light/internal'
import { toHex } from 'waku-light/message'
import type { StoredMessage } from 'waku-light/store'
import { STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { copyValue } from './copy-value.ts'
import { messageHash } from './core.ts'
import { decode, hashes } from './messages.ts'
import { channelQueries } from './reliable-channel.ts'
import { refuseIf, reword } from './reword.ts'
import type { GetSession, Session } from './session.ts'
import { warn } from './unsupported.ts'

type Query = Partial<QueryRequestParams>
/**
 * A callback that receives each message of a query. Return `true` to end the query after the
 * current page; the callback is still called for the rest of that page.
 */
type Visitor<T> = (message: T) => Promise<void | boolean> | boolean | void

const DEFAULT_PAGE = 20
const MAX_PAGE = 100
const HASH_BYTES = 32
const NO_PEERS = 'No peers available to query'

/**
 * The store client, available as `node.store`. If a store node fails during a query, the query
 * continues on another node. A query that can't be completed throws.
 */
export class Store implements IStore {
  readonly multicodec: string = STORE_QUERY_3_PROTOCOL
  readonly [Symbol.toStringTag]: string = 'Store'
  readonly #getSession: GetSession

  constructor(getSession: GetSession) {
    this.#getSession = getSession
  }

  /**
   * Creates a pagination cursor for a message. The cursor is the message's hash, so it works on any
   * store node that has the message.
   */
  createCursor(message: IDecodedMessage): StoreCursor {
    return hashes.get(message) ?? message.hash ?? messageHash(message.pubsubTopic, message)
  }

  /**
   * Runs a query and yields the results page by page, with each page sorted oldest first. The
   * promise for a message that can't be decoded resolves with `undefined`.
   */
  queryGenerator<T extends IDecodedMessage>(
    decoders: IDecoder<T>[],
    options: Query = {}
  ): AsyncGenerator<Promise<T | undefined>[]> {
    // A generator reads its arguments only when the first page is pulled.
    const fields = Object.entries(options ?? {}).map(([name, value]) => [name, copyValue(value)])
    return this.#pages([decoders].flat(), Object.fromEntries(fields) as Query)
  }

  async *#pages<T extends IDecodedMessage>(
    decoders: IDecoder<T>[],
    options: Query
  ): AsyncGenerator<Promise<T | undefined>[]> {
    const { contentTopics, messageHashes, peerId } = options
    const byTopic = new Map(decoders.map((decoder) => [decoder.contentTopic, decoder]))
    const pubsubTopic = decoders[0]?.pubsubTopic
    const isMixed = decoders.some((one) => one.pubsubTopic !== pubsubTopic)
    refuseIf(decoders.length === 0, 'No decoders provided')
    if (!messageHashes?.length) {
      refuseIf(isMixed, 'API does not support querying multiple pubsub topics at once')
      refuseIf(
        byTopic.size < decoders.length,
        'API does not support different decoder per content topic'
      )
      refuseIf(
        contentTopics?.some((topic) => !byTopic.has(topic)),
        "Internal error, the decoders should match the query's content topics",
        'contentTopics'
      )
    }
    const limit = options.paginationLimit || DEFAULT_PAGE
    const askChannelAgain = peerId && channelQueries.get(peerId)
    const query = {
      paginationForward: true, // An explicit undefined means backward, as in `@waku/sdk`.
      ...options,
      pubsubTopic: isMixed ? undefined : options.pubsubTopic || pubsubTopic,
      contentTopics: [...byTopic.keys()],
      paginationLimit: askChannelAgain
        ? Infinity
        : limit < 0 || limit > MAX_PAGE
          ? MAX_PAGE
          : limit,
      peerId: askChannelAgain ? undefined : peerId
    }
    const session = await this.#getSession().catch((error) => {
      throw reword(error, NO_PEERS)
    })
    const mayAnswer = session.node.peers.some(
      (peer) => peer.peerId === peerId?.toString() && peer.services?.includes('store') !== false
    )
    if (query.peerId && !mayAnswer) {
      warn('the query returned nothing because its peerId is not a known store node')
      return
    }
    const page: StoredMessage[] = []
    const takePage = (): Promise<T | undefined>[] =>
      (query.paginationForward ? page : page.reverse())
        .splice(0)
        .map((message) => decode(byTopic.get(message.contentTopic), message))
    let hasBegun = false
    try {
      for await (const message of read(session.store, query)) {
        hasBegun = true
        if (page.push(message) >= query.paginationLimit) {
          yield takePage()
        }
      }
    } catch (error) {
      if (!session.signal.aborted) {
        askChannelAgain?.()
      }
      const cause = (error as Error).cause ?? error
      throw hasErrorCode(cause, 'ERR_REMOTE_STATUS')
        ? reword(error, toStatusText(cause.statusCode, cause.statusDesc))
        : hasBegun || session.offers('store')
          ? error
          : reword(error, NO_PEERS)
    }
    if (page.length > 0) {
      yield takePage()
    }
  }

  /**
   * Runs a query and calls `callback` for each message in order, awaiting each call before making
   * the next.
   */
  async queryWithOrderedCallback<T extends IDecodedMessage>(
    decoders: IDecoder<T>[],
    callback: Visitor<T>,
    options?: Query
  ): Promise<void> {
    for await (const page of this.queryGenerator(decoders, options)) {
      const results = []
      for (const message of await Promise.all(page)) {
        results.push(message && (await callback(message)))
      }
      if (results.some(Boolean)) {
        return
      }
    }
  }

  /**
   * Runs a query and calls `callback` with a promise for each message. All calls for a page are
   * made at once, without waiting for the messages to be decoded.
   */
  async queryWithPromiseCallback<T extends IDecodedMessage>(
    decoders: IDecoder<T>[],
    callback: Visitor<Promise<T | undefined>>,
    options?: Query
  ): Promise<void> {
    for await (const page of this.queryGenerator(decoders, options)) {
      if ((await Promise.all(page.map(async (message) => callback(message)))).some(Boolean)) {
        return
      }
    }
  }
}

function toStatusText(code: number, description: string): string {
  return `Store query failed with status code: ${code}, description: ${description}`
}

/** Yields the matches in the direction of the query. */
async function* read(store: Session['store'], query: Query): AsyncGenerator<StoredMessage> {
  const { contentTopics, pubsubTopic, messageHashes, paginationCursor, paginationForward } = query
  const peerId = query.peerId?.toString()
  const lookUp = async (wanted: Uint8Array[]): Promise<StoredMessage[]> => {
    const found: StoredMessage[] = []
    const options: ShardLookupOptions = { peerId, pubsubTopic }
    for await (const message of store.lookup(wanted, options)) {
      found.push(message)
    }
    return found.sort(inStoreOrder)
  }
  // A cursor becomes a time, so that the query can move to another node.
  const [cursor] = paginationCursor?.length === HASH_BYTES ? await lookUp([paginationCursor]) : []
  refuseIf(
    paginationCursor && !cursor,
    toStatusText(300, 'BAD_RESPONSE: archive error: DRIVER_ERROR: cursor not found'),
    'paginationCursor'
  )
  let timeStart = query.timeStart && toNanoseconds(query.timeStart, 'timeStart')
  // Apps expect the end to be included, as logos-delivery did before v0.39.1. Our store client excludes it.
  // `send` adds a nanosecond for each further message of a millisecond.
  let timeEnd = query.timeEnd && toNanoseconds(query.timeEnd, 'timeEnd') + 1_000n
  const time = cursor?.timestamp
  if (time && paginationForward && time >= (timeStart ?? time)) {
    timeStart = time
  } else if (time && !paginationForward && time < (timeEnd ?? Infinity)) {
    timeEnd = time + 1n
  }
  if ((timeStart ?? -Infinity) >= (timeEnd ?? Infinity)) {
    return
  }
  const pages = messageHashes?.length
    ? [{ messages: await lookUp(messageHashes) }]
    : store.queryPages(
        { contentTopics, pubsubTopic, timeStart, timeEnd },
        {
          direction: paginationForward ? 'forward' : 'backward',
          pageLimit: Math.min((query.paginationLimit ?? MAX_PAGE) + (cursor ? 1 : 0), MAX_PAGE),
          peerId
        }
      )
  for await (const { messages } of pages) {
    yield* (paginationForward ? messages : [...messages].reverse()).filter(
      (message) => !cursor || (paginationForward ? 1 : -1) * inStoreOrder(message, cursor) > 0
    )
  }
}

/** By timestamp, then by hash (13/WAKU2-STORE). */
function inStoreOrder(a: StoredMessage, b: StoredMessage): number {
  const [first, second] = [toHex(a.messageHash), toHex(b.messageHash)]
  return (
    Number((a.timestamp ?? 0n) - (b.timestamp ?? 0n)) ||
    Number(first > second) - Number(first < second)
  )
}
