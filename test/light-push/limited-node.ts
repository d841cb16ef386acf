import { ConnectionError } from 'waku-light/errors'
import { LightPushClient } from 'waku-light/light-push'
import type { WakuMessage } from 'waku-light/message'
import { createOutbox, memoryStorage, type Outbox, type OutboxOptions } from 'waku-light/outbox'
import { StoreClient } from 'waku-light/store'
import {
  decodeLightPushRequest,
  decodeWakuMessage,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { ReferenceLimiter } from '../../service-node/test/reference-node/limiter.ts'
import { toDate } from '../../src/base/lib/time.ts'
import { Archive } from '../helpers/archive.ts'
import type { FakeClock } from '../helpers/fake-clock.ts'
import { FakePeers, type FakeRequest } from '../helpers/fake-peers.ts'
import { push3Peer } from '../helpers/push-peers.ts'
import { usePushClock } from './push-clock.ts'

export const START = 1_700_000_000_000

/** Installs the clock of a {@link LimitedNode} for each test of a suite. */
export function useNodeClock(): FakeClock {
  return usePushClock({ startMs: START }, 0.5)
}

/** A node in simulated time that limits pushes and stores only fresh messages, with real clients. */
export class LimitedNode {
  readonly time: FakeClock
  readonly peers: FakePeers
  readonly lightPush: LightPushClient
  readonly stored: WakuMessage[] = []
  readonly counts = { pushes: 0, lookUps: 0 }
  perSecond = 5
  /** False for a node that has just started. */
  startsFull = true
  roundTripMs = 150
  dialMs = 0
  lostAnswers = 0
  /** How far the node's clock is ahead of the client's. */
  aheadMs = 0
  /** The answer to a valid push. */
  statusCode = 200
  checkProof: (message: WakuMessage) => boolean = () => true
  readonly #archive = new Archive()
  #limiter: { readonly perSecond: number; readonly limiter: ReferenceLimiter } | undefined

  /** @param deadNodes - how many other nodes the clients know that cannot be reached */
  constructor(time: FakeClock, deadNodes = 0) {
    this.time = time
    const node = {
      peerId: 'node',
      protocols: [LIGHT_PUSH_3_PROTOCOL, STORE_QUERY_3_PROTOCOL],
      dial: () => (this.dialMs > 0 ? this.time.sleep(this.dialMs) : undefined),
      answer: (request: FakeRequest) => this.#answer(request)
    }
    const dead = Array.from({ length: deadNodes }, (_, index) => ({
      ...push3Peer({}, `dead ${index}`),
      dial: () => Promise.reject(new ConnectionError('down'))
    }))
    this.peers = new FakePeers([node, ...dead])
    this.lightPush = new LightPushClient(this.peers)
  }

  openOutbox(options: OutboxOptions = {}): Promise<Outbox> {
    const { lightPush, time } = this
    return createOutbox(
      { lightPush, store: new StoreClient(this.peers), storage: memoryStorage() },
      {
        confirm: 'stored',
        clock: time.now,
        ...options,
        platform: { locks: undefined, createChannel: undefined, ...options.platform }
      }
    )
  }

  pass(ms: number): Promise<void> {
    return this.time.pass(ms)
  }

  /** Lets time pass for a call that has started. */
  async finish<T>(call: Promise<T>): Promise<T> {
    return (await Promise.all([call, this.pass(600_000)]))[0]
  }

  async #answer(request: FakeRequest): Promise<Uint8Array> {
    await this.time.sleep(this.roundTripMs)
    if (request.protocol === STORE_QUERY_3_PROTOCOL) {
      this.counts.lookUps++
      return this.#archive.answer(request.protocol, request.bytes)
    }
    const response = this.#push(request.bytes)
    if (this.lostAnswers-- > 0) {
      throw new ConnectionError('lost')
    }
    return await push3Peer(response).answer(request)
  }

  #push(bytes: Uint8Array): { statusCode: number; statusDesc?: string } {
    this.counts.pushes++
    const { perSecond, startsFull } = this
    if (this.#limiter?.perSecond !== perSecond) {
      const rate = { count: perSecond, periodMs: 1000, startsFull }
      this.#limiter = { perSecond, limiter: new ReferenceLimiter(rate, this.time.now) }
    }
    if (!this.#limiter.limiter.admit('client')) {
      return { statusCode: 429 }
    }
    const request = decodeLightPushRequest(bytes)
    const message = decodeWakuMessage(request.message)
    if (!this.checkProof(message)) {
      return { statusCode: 420, statusDesc: 'RLN validation failed' }
    }
    if (this.statusCode !== 200) {
      return { statusCode: this.statusCode }
    }
    if (
      Math.abs(this.time.nowMs + this.aheadMs - toDate(message.timestamp ?? 0n).getTime()) <= 20_000
    ) {
      this.stored.push(message)
      this.#archive.add(message, request.pubsubTopic ?? '')
    }
    return { statusCode: 200 }
  }
}
