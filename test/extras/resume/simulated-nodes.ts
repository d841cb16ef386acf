import { ConnectionError, UnsupportedError } from 'waku-light/errors'
import type { StoreReader } from 'waku-light/internal'
import { toHex } from 'waku-light/message'
import type { StoredMessage } from 'waku-light/store'
import { compareMessages } from '../../../src/base/message/order.ts'
import type { Random } from '../../fuzz/random.ts'
import type { FakeClock } from '../../helpers/fake-clock.ts'
import { FakePeers, listedPeer } from '../../helpers/fake-peers.ts'

const HOUR = 3_600_000

interface Sent {
  readonly message: StoredMessage
  readonly sentMs: number
  /** When each node has it; Infinity for never. */
  readonly arrivalsMs: readonly number[]
  /** Nodes list it, but do not deliver it. */
  readonly isBroken: boolean
}

/** Store nodes with gaps that heal up to an hour later, and with outages. */
export class Nodes {
  readonly sent: Sent[] = []
  readonly time: FakeClock
  readonly random: Random
  readonly count: number
  readonly pageLimit: number
  faultRate: number
  requests = 0
  /** Until when each node does not answer. */
  readonly downUntilMs: number[]
  /** Nodes that were down. Messages that only they have may be missing. */
  readonly unreliable = new Set<number>()
  readonly withoutStore = new Set<number>()
  /** A rate limit, as the time between two requests to a node. The store client waits it out. */
  spacingMs = 0
  readonly #freeAtMs: number[] = []

  constructor(time: FakeClock, random: Random) {
    this.time = time
    this.random = random
    this.count = 1 + random.int(3)
    this.pageLimit = 2 + random.int(6)
    this.faultRate = random.pick([0, 0.02, 0.1])
    this.downUntilMs = Array.from({ length: this.count }, () => 0)
  }

  send(contentTopic: string): StoredMessage {
    const { random, time } = this
    const hasGap = random.chance(0.3)
    const arrivalMs = (): number =>
      hasGap && random.chance(0.6)
        ? random.chance(0.2)
          ? Number.POSITIVE_INFINITY
          : time.nowMs + random.int(HOUR)
        : time.nowMs + random.int(5_000)
    const skewMs = random.chance(0.5) ? 0 : random.int(20_000) - 10_000
    const last = this.sent.at(-1)
    const message = {
      messageHash: random.bytes(32),
      // Some messages have the same timestamp.
      timestamp:
        last !== undefined && last.sentMs > time.nowMs - 2_000 && random.chance(0.3)
          ? last.message.timestamp
          : BigInt(time.nowMs + skewMs) * 1_000_000n,
      pubsubTopic: '/waku/2/rs/1/0',
      contentTopic,
      payload: new Uint8Array(0)
    }
    this.sent.push({
      message,
      sentMs: time.nowMs,
      arrivalsMs: Array.from({ length: this.count }, arrivalMs),
      isBroken: random.chance(0.02)
    })
    return message
  }

  /** The list of these nodes. Their requests go through {@link Nodes.client}. */
  createPeers(): FakePeers {
    return new FakePeers(Array.from({ length: this.count }, (_, index) => listedPeer(`${index}`)))
  }

  /** A store client that a tab uses. */
  client(signal: AbortSignal): StoreReader {
    const request = async (peerId: string | undefined): Promise<Sent[]> => {
      const node = Number(peerId)
      this.requests++
      const waitMs = Math.max(0, (this.#freeAtMs[node] ?? 0) - this.time.nowMs)
      this.#freeAtMs[node] = this.time.nowMs + waitMs + this.spacingMs
      await this.time.sleep(waitMs + 50 + this.random.int(200), signal)
      if (this.withoutStore.has(node)) {
        throw new UnsupportedError('no store')
      }
      if ((this.downUntilMs[node] ?? 0) > this.time.nowMs || this.random.chance(this.faultRate)) {
        throw new ConnectionError('no answer')
      }
      return this.sent
        .filter(({ arrivalsMs }) => (arrivalsMs[node] ?? 0) <= this.time.nowMs)
        .sort((a, b) => compareMessages(a.message, b.message))
    }
    const { pageLimit } = this
    /** Pages as the node has them at the time of each request. */
    async function* walk(
      {
        timeStart,
        timeEnd,
        contentTopics
      }: { contentTopics?: string[]; timeStart?: unknown; timeEnd?: unknown },
      { peerId, direction }: { peerId?: string; direction?: string },
      listsBroken: boolean
    ): AsyncGenerator<{ messages: StoredMessage[]; completeness: 'more' | 'complete' }> {
      const isForward = direction !== 'backward'
      for (let last: StoredMessage | undefined; ;) {
        const rows = (await request(peerId))
          .filter(({ isBroken }) => listsBroken || !isBroken)
          .map(({ message }) => message)
          .filter(
            (message) =>
              contentTopics?.includes(message.contentTopic) &&
              (timeStart === undefined || (message.timestamp ?? 0n) >= (timeStart as bigint)) &&
              (timeEnd === undefined || (message.timestamp ?? 0n) < (timeEnd as bigint)) &&
              (last === undefined || compareMessages(message, last) * (isForward ? 1 : -1) > 0)
          )
        const messages = isForward ? rows.slice(0, pageLimit) : rows.slice(-pageLimit)
        const isLast = rows.length === messages.length
        yield { messages, completeness: isLast ? 'complete' : 'more' }
        if (isLast) {
          return
        }
        last = messages.at(isForward ? -1 : 0)
      }
    }
    return {
      queryPages: (criteria: object, options: object) => walk(criteria, options, false),
      async *queryHashes(criteria: object, options: { direction?: string }) {
        for await (const { messages } of walk(criteria, options, true)) {
          yield* options.direction === 'backward' ? messages.toReversed() : messages
        }
      },
      async *lookup(hashes: readonly Uint8Array[], { peerId }: { peerId?: string }) {
        const wanted = new Set(hashes.map(toHex))
        for (const { message, isBroken } of await request(peerId)) {
          if (!isBroken && wanted.has(toHex(message.messageHash))) {
            yield message
          }
        }
      }
    } as unknown as StoreReader
  }
}
