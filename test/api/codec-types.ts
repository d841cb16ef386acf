// Never runs. `npm run check` compiles it with both of our compilers.
import { type } from 'arktype'
import * as v from 'valibot'
import {
  type Codec,
  type DecodedMessage,
  type DecodedPage,
  type HistoryPage,
  json,
  LightPushClient,
  type OutgoingMessage,
  type PageOptions,
  type PushOptions,
  StoreClient,
  type StoreCriteria,
  type StoredMessage,
  text,
  type WalkOptions
} from 'waku-light'
import { type Channel, type ChannelOptions, openChannel } from 'waku-light/channel'
import { encrypted } from 'waku-light/encryption'
import type { FilterClient } from 'waku-light/filter'
import type { LightNode } from 'waku-light/node'
import { useChannel, useFeed } from 'waku-light/react'
import type { Receiver } from 'waku-light/resume'
import type { FollowOptions, FollowProgress, StoreProgress } from 'waku-light/store'
import { z } from 'zod'

declare const store: StoreClient
declare const lightPush: LightPushClient
declare const filter: FilterClient
declare const receiver: Receiver
declare const connect: () => Promise<LightNode>
declare const node: LightNode
declare const key: Uint8Array
declare const stored: StoredMessage

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
/** `is<X>()(value)` compiles only if the value has exactly that type. */
declare function is<Wanted>(): <T>(
  value: T,
  ...error: Same<T, Wanted> extends true ? [] : [never]
) => void

const contentTopic = '/app/1/a/json'
const criteria = { contentTopics: [contentTopic] }
const codec = encrypted(json(z.string().transform(Number)), { key })

export async function infersTypes() {
  is<Codec<number, string>>()(codec)
  is<Codec<number, string>>()(json(v.pipe(v.string(), v.transform(Number))))
  is<Codec<number, string>>()(json(type('string.numeric.parse')))
  is<Codec<Date>>()(json<Date>((value) => value !== null))

  await lightPush.push({ contentTopic, data: '1' }, { codec })
  await lightPush.push({ contentTopic, data: { any: 'thing' } }, { codec: json() })
  await lightPush.push(
    { contentTopic, data: { kind: 'a' } },
    { codec: json<{ kind: 'a' | 'b' }>() }
  )
  // @ts-expect-error senders pass the input
  await lightPush.push({ contentTopic, data: 1 }, { codec })
  // @ts-expect-error data needs a codec
  await lightPush.push({ contentTopic, data: '1' })
  // @ts-expect-error a codec needs data
  await lightPush.push({ contentTopic, payload: key }, { codec })

  const page = await store.page(criteria, { codec })
  is<DecodedPage<number>>()(page)
  is<DecodedPage<unknown>>()(await store.page(criteria, { codec: json() }))
  is<DecodedPage<string>>()(await store.page(criteria, { codec: text(), around: page.messages[0] }))
  // @ts-expect-error a misspelt option
  await store.page(criteria, { codec, limit: 1 })
  is<DecodedMessage<number>[]>()(await store.last(criteria, 1, { codec }))
  is<AsyncGenerator<DecodedMessage<number>>>()(
    store.query(criteria, { codec, direction: 'backward' })
  )
  is<AsyncGenerator<DecodedMessage<number>>>()(
    store.follow(criteria, {
      codec,
      filter,
      after: page,
      onProgress: (event) => event.type === 'codec:undecodable' && event.detail.error?.code
    })
  )
  await filter.subscribe(criteria, ({ data }) => is<number>()(data), { codec })
  await filter.subscribe(criteria, ({ data }) => is<string>()(data), {
    onProgress: ({ type }) => type === 'codec:undecodable',
    codec: json(z.string())
  })
  receiver.subscribe({ contentTopic }, ({ data }) => is<number>()(data), {
    codec,
    onProgress: ({ detail }) => detail.undecodable
  })
  is<Channel<number, string>>()(await openChannel(contentTopic, { codec, connect }))
}

export const addsCodec = (paging: PageOptions, walking: WalkOptions) => [
  is<Promise<DecodedPage<number>>>()(store.page(criteria, { ...paging, codec })),
  is<AsyncGenerator<DecodedMessage<number>>>()(store.query(criteria, { ...walking, codec }))
]

export const useInput = () => useChannel(contentTopic, { codec, connect }).send('1')

export async function wrapsAnyCodec<T>(codec: Codec<T>, data: T): Promise<T | undefined> {
  await lightPush.push({ contentTopic, data }, { codec })
  return (await store.page(criteria, { codec })).messages[0]?.data
}

// The rest compiled before the clients took a codec.

export async function keepsPlainTypes(
  result: ReturnType<StoreClient['page']>,
  [message]: Parameters<LightPushClient['push']>
) {
  is<Promise<HistoryPage>>()(result)
  is<OutgoingMessage>()(message)
  is<HistoryPage>()(await store.page(criteria, { size: 1, onProgress: (event) => event.type }))
  await filter.subscribe(criteria, (one) => is<StoredMessage>()(one), { redundancy: 1 })
  receiver.subscribe({ contentTopic }, (one) => is<StoredMessage>()(one))
  const channel: Channel<Date> = await openChannel(contentTopic, {
    codec: encrypted(json(), { key }),
    connect
  })
  return channel
}

export function callsByName(
  name: 'query' | 'follow',
  wanted: StoreCriteria,
  following: FollowOptions
) {
  is<AsyncGenerator<StoredMessage>>()(store[name](wanted))
  store[name](criteria, { timeoutMs: 1, pageLimit: 1, onProgress: (event) => event.type })
  store[name](criteria, following)
  // @ts-expect-error only follow has this option
  store.query(criteria, { intervalMs: 1 })
  // @ts-expect-error only query has this option
  store.follow(criteria, { direction: 'backward' })
  // @ts-expect-error follow has no end
  store.follow({ ...criteria, timeEnd: new Date() })
  store.query(criteria, { onProgress: (event) => is<StoreProgress>()(event) })
  store.follow(criteria, { onProgress: (event) => is<FollowProgress>()(event) })
}

export const callsOthersByName = (channel: Channel<string>, isFirst: boolean) => [
  store[isFirst ? 'query' : 'queryHashes'](criteria),
  store[isFirst ? 'follow' : 'queryHashes'](criteria),
  store[isFirst ? 'queryPages' : 'queryHashes'](criteria),
  store[isFirst ? 'page' : 'count'](criteria),
  store[isFirst ? 'has' : 'lookup']([key]),
  channel[isFirst ? 'retry' : 'cancel']('id'),
  (isFirst ? store : new LoggingStore(node)).query(criteria),
  (isFirst ? lightPush : new LoggingPush(node)).push({ contentTopic, payload: key })
]

export function keepsParameters(
  query: Parameters<StoreClient['query']>,
  follow: Parameters<StoreClient['follow']>
) {
  is<WalkOptions | undefined>()(query[1])
  is<FollowOptions | undefined>()(follow[1])
}

export const mockThatReadsOptions: Pick<StoreClient, 'follow' | 'query'> = {
  query: (wanted, options) =>
    store.query(
      { ...wanted, timeEnd: wanted.timeEnd },
      { ...options, direction: options?.direction }
    ),
  follow: (wanted, options) => store.follow(wanted, { ...options, intervalMs: options?.intervalMs })
}

export const mockThatForwards: Pick<StoreClient, 'follow' | 'query'> = {
  query: (wanted, options) => store.query(wanted, options),
  follow: (wanted, options) => store.follow(wanted, options)
}

export class LoggingStore extends StoreClient {
  override async page(wanted: StoreCriteria, options?: PageOptions): Promise<HistoryPage> {
    return await super.page(wanted, options)
  }

  override query(wanted: StoreCriteria, options?: WalkOptions) {
    return super.query(wanted, options)
  }
}

export class LoggingPush extends LightPushClient {
  override push(message: OutgoingMessage, options?: PushOptions) {
    return super.push(message, options)
  }
}

export const storeMock: Pick<StoreClient, 'page' | 'last' | 'follow' | 'query'> = {
  page: (wanted, options) => store.page(wanted, { ...options, size: options?.size ?? 1 }),
  last: async (_, count) => [stored].slice(0, count),
  follow: (...args) => store.follow(...args),
  async *query() {
    yield stored
  }
}

export const pushMocks: Pick<LightPushClient, 'push'>[] = [
  { push: (message, options) => lightPush.push({ ...message, meta: message.payload }, options) },
  {
    push: async ({ payload }) => ({
      status: payload.length > 0 ? 'published' : 'failed',
      attempts: []
    })
  }
]

export const filterMock: Pick<FilterClient, 'subscribe'> = {
  subscribe: (wanted, onMessage, options) =>
    filter.subscribe(wanted, (one) => onMessage(one), options)
}

export const receiverMock: Receiver = {
  subscribe: (topic, onMessage) => receiver.subscribe(topic, onMessage),
  close() {}
}

export async function initialPages(
  shared: Omit<ChannelOptions<unknown>, 'codec' | 'about' | 'deletion'>
) {
  const initialPage = await store.page({}, { codec: text() })
  await openChannel('', { ...shared, codec: text() })
  useChannel('', { ...shared, codec: text(), initialPage }).messages[0]!.data satisfies string
  // @ts-expect-error -- the page was read with another codec
  useChannel('', { ...shared, codec: json<number>(), initialPage })
  useFeed(undefined, {}, { codec: text(), initialPage }).messages[0]!.data satisfies string
  // @ts-expect-error -- the same
  useFeed(undefined, {}, { codec: json<number>(), initialPage })
}
