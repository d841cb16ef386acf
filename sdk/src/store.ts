import type {
  IDecodedMessage,
  IDecoder,
  IStore,
  QueryRequestParams,
  StoreCursor
} from '@waku/interfaces'
import { InvalidArgumentError } from 'waku-light/errors'
import { toHex, toNanoseconds } from 'waku-light/message'
import type { StoreClient, StoredMessage } from 'waku-light/store'
import { STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { copyValue } from './copy-value.ts'
import { messageHash } from './core.ts'
import { decode, hashes, toDecoders } from './messages.ts'
import { channelQueries } from './reliable-channel.ts'
import type { GetSession } from './session.ts'
import { warnAboutOthers, warnUnsupported } from './unsupported.ts'

type Query = Partial<QueryRequestParams>
/** Returns true to end the query. */
type Visitor<T> = (message: T) => Promise<void | boolean> | boolean | void

const DEFAULT_PAGE = 20
const MAX_PAGE = 100
const OPTIONS = [
  'includeData',
  'pubsubTopic',
  'contentTopics',
  'timeStart',
  'timeEnd',
  'messageHashes',
  'paginationCursor',
  'paginationForward',
  'paginationLimit',
  'peerId'
]

/** `node.store`. A query continues at another node if one fails, and throws if it cannot be completed. */
export class Store implements IStore {
  readonly multicodec: string = STORE_QUERY_3_PROTOCOL
  readonly [Symbol.toStringTag]: string = 'Store'
  readonly #getSession: GetSession

  constructor(getSession: GetSession) {
    this.#getSession = getSession
  }

  /** Returns the hash of a message. It is a cursor at every node that has the message. */
  createCursor(message: IDecodedMessage): StoreCursor {
    return hashes.get(message) ?? message.hash ?? messageHash(message.pubsubTopic, message)
  }

  /** Yields pages, each with its oldest message first. A message that cannot be decoded is undefined. */
  queryGenerator<T extends IDecodedMessage>(
    decoders: IDecoder<T>[],
    options: Query = {}
  ): AsyncGenerator<Promise<T | undefined>[]> {
    // A generator reads its arguments only when the first page is pulled.
    const fields = Object.entries(options ?? {}).map(([name, value]) => [name, copyValue(value)])
    return this.#pages(copyValue(decoders), Object.fromEntries(fields) as Query)
  }

  async *#pages<T extends IDecodedMessage>(
    decoders: IDecoder<T>[],
    options: Query
  ): AsyncGenerator<Promise<T | undefined>[]> {
    const list = toDecoders(decoders)
    const [{ pubsubTopic }] = list
    const byTopic = new Map(list.map((decoder) => [decoder.contentTopic, decoder]))
    if (byTopic.size < list.length || list.some((one) => one.pubsubTopic !== pubsubTopic)) {
      throw new InvalidArgumentError(
        'decoders',
        'must have one pubsub topic, and different content topics'
      )
    }
    if (options.contentTopics?.some((topic) => !byTopic.has(topic))) {
      throw new InvalidArgumentError('contentTopics', 'must be those of the decoders')
    }
    warnAboutOthers('', options, OPTIONS, `use ${OPTIONS.join(', ')}`)
    const askChannelAgain = options.peerId && channelQueries.get(options.peerId)
    const query = {
      ...options,
      pubsubTopic: options.pubsubTopic || pubsubTopic,
      contentTopics: [...byTopic.keys()],
      paginationForward: options.paginationForward ?? true,
      paginationLimit: askChannelAgain
        ? Infinity
        : Math.min(options.paginationLimit || DEFAULT_PAGE, MAX_PAGE),
      peerId: askChannelAgain ? undefined : options.peerId
    }
    if (options.includeData === false) {
      warnUnsupported('includeData: false', 'use queryHashes of waku-light/store')
    }
    const { store, signal } = await this.#getSession()
    const page: StoredMessage[] = []
    const takePage = (): Promise<T | undefined>[] =>
      (query.paginationForward ? page : page.reverse())
        .splice(0)
        .map((message) => decode(byTopic.get(message.contentTopic), message))
    try {
      for await (const message of read(store, query)) {
        if (page.push(message) >= query.paginationLimit) {
          yield takePage()
        }
      }
    } catch (error) {
      if (!signal.aborted) {
        askChannelAgain?.()
      }
      throw error
    }
    if (page.length > 0) {
      yield takePage()
    }
  }

  /** Calls back with one message after the other, until the callback returns true. */
  async queryWithOrderedCallback<T extends IDecodedMessage>(
    decoders: IDecoder<T>[],
    callback: Visitor<T>,
    options?: Query
  ): Promise<void> {
    for await (const page of this.queryGenerator(decoders, options)) {
      for (const message of await Promise.all(page)) {
        if (message && (await callback(message))) {
          return
        }
      }
    }
  }

  /** Calls back with all messages of a page at once, while they are decoded. Ends after a page for which the callback returns true. */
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

/** Yields the matches in the direction of the query. */
async function* read(store: StoreClient, query: Query): AsyncGenerator<StoredMessage> {
  const { contentTopics, pubsubTopic, messageHashes, paginationCursor, paginationForward } = query
  const peerId = query.peerId?.toString()
  const compare = (a: StoredMessage, b: StoredMessage): number =>
    (paginationForward ? 1 : -1) * inStoreOrder(a, b)
  const lookUp = async (wanted: Uint8Array[]): Promise<StoredMessage[]> => {
    const found: StoredMessage[] = []
    for await (const message of store.lookup(wanted, { peerId })) {
      found.push(message)
    }
    return found.sort(compare)
  }
  // A cursor becomes a time, so that the query can move to another node.
  const [cursor] = paginationCursor ? await lookUp([paginationCursor]) : []
  if (paginationCursor && !cursor) {
    throw new InvalidArgumentError(
      'paginationCursor',
      'is not the hash of a message that the node has'
    )
  }
  let timeStart = query.timeStart && toNanoseconds(query.timeStart, 'timeStart')
  let timeEnd = query.timeEnd && toNanoseconds(query.timeEnd, 'timeEnd')
  const time = cursor?.timestamp
  if (time && paginationForward && time >= (timeStart ?? time)) {
    timeStart = time
  } else if (time && !paginationForward && time < (timeEnd ?? Infinity)) {
    timeEnd = time + 1n
  }
  if ((timeStart ?? -Infinity) >= (timeEnd ?? Infinity)) {
    return
  }
  const messages = messageHashes?.length
    ? await lookUp(messageHashes)
    : store.query(
        { contentTopics, pubsubTopic, timeStart, timeEnd },
        {
          direction: paginationForward ? 'forward' : 'backward',
          pageLimit: Math.min((query.paginationLimit ?? MAX_PAGE) + (cursor ? 1 : 0), MAX_PAGE),
          peerId
        }
      )
  for await (const message of messages) {
    if (!cursor || compare(message, cursor) > 0) {
      yield message
    }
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
