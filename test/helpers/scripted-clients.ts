// The library refuses mocks. These functions let a test script a client's internal interface instead.
import type { FilterClient, FilterCriteria, FilterOptions } from 'waku-light/filter'
import type { LightPushClient, PushDetails, RateLimitProver } from 'waku-light/light-push'
import type { StoreClient, StoredMessage } from 'waku-light/store'
import { internalsOf } from '../../src/base/lib/own-client.ts'
import { DEFAULT_MAX_MESSAGE_BYTES } from '../../src/base/message/message.ts'
import type { Pusher } from '../../src/light-push/pusher.ts'
import type { ClientReader } from '../../src/store/store-client.ts'

/** A script may leave out the fields of a result that the outbox doesn't read. */
export interface PushScript {
  push(...args: Parameters<Pusher['push']>): Promise<PushDetails>
}

function toClient<Client>(tag: string, internals: object): Client {
  return { [Symbol.toStringTag]: tag, internals: () => internals } as Client
}

export function readerOf(store: StoreClient): ClientReader {
  return internalsOf('store', store, 'StoreClient')
}

export function scriptStore(reader: Partial<ClientReader>): StoreClient {
  return toClient('StoreClient', reader)
}

export function scriptFilter(subscriber: {
  subscribe(
    criteria: FilterCriteria,
    onMessage: (message: StoredMessage) => void,
    options?: FilterOptions
  ): Promise<object>
}): FilterClient {
  return toClient('FilterClient', subscriber)
}

/** The script calls `proof` where a real push would stamp its message. That also lets the outbox save the message. */
export function scriptLightPush(script: PushScript): LightPushClient {
  const push: PushScript['push'] = (message, { proof: prover, sender, ...options } = {}) => {
    const proof: RateLimitProver = async (stamped, pubsubTopic, context) => {
      const rateLimitProof = new Uint8Array((await prover?.(stamped, pubsubTopic, context)) ?? [])
      await sender?.beforeSend?.({ ...stamped, rateLimitProof }, pubsubTopic)
      return rateLimitProof
    }
    return script.push(message, { ...options, proof })
  }
  const spread = async () => undefined
  return toClient('LightPushClient', {
    push,
    spread,
    isConnected: () => true,
    maxMessageBytes: DEFAULT_MAX_MESSAGE_BYTES
  })
}
