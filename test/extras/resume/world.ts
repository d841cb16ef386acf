import { createMemoryArchive, type Archive as LocalArchive } from 'waku-light/archive'
import { StorageFullError } from 'waku-light/errors'
import { toHex, toPubsubTopic } from 'waku-light/message'
import type { ResumeComponents, ResumeOptions } from 'waku-light/resume'
import { StoreClient } from 'waku-light/store'
import { decodeStoreQueryRequest, STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { Archive, inHashOrder, type Stored } from '../../helpers/archive.ts'
import { collect, messageAt } from '../../helpers/collect.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { FakePeers, NETWORK } from '../../helpers/fake-peers.ts'

export const MINUTE_MS = 60_000
export const HOUR_MS = 3_600_000
export const START_MS = 1_700_000_000_000

export const TOPIC = '/app/22/a/proto'
export const OTHER_TOPIC = '/app/27/a/proto'

/** A message, and when each node has it. */
interface Entry {
  readonly stored: Stored
  readonly arrivesMs: number[]
}

/** Store nodes, a clock, and an archive. */
export class World {
  readonly time = new FakeClock({ startMs: START_MS })
  readonly archive: LocalArchive = createMemoryArchive()
  /** Whether the archive is full. */
  isFull = false
  readonly peers: FakePeers
  readonly client: StoreClient
  /** Called before each answer. If it throws, the request fails with that error. */
  onRequest: (peerId: string) => Promise<void> | void = () => {}
  readonly #entries: Entry[] = []
  readonly nodes: Archive[]

  constructor(nodeCount = 1, maxPage = 3, areListed = false) {
    const { putMany } = this.archive
    this.archive.putMany = async (...given) => {
      if (this.isFull) {
        throw new StorageFullError()
      }
      return await putMany(...given)
    }
    this.nodes = Array.from({ length: nodeCount }, () => new Archive({ maxPage }))
    this.peers = new FakePeers(
      this.nodes.map((node, index) => ({
        peerId: `peer-${index}`,
        ...(areListed && { listIndex: index }),
        protocols: [STORE_QUERY_3_PROTOCOL],
        answer: async ({ protocol, bytes }) => {
          await this.onRequest(`peer-${index}`)
          for (const { stored, arrivesMs } of this.#entries) {
            if ((arrivesMs[index] ?? 0) <= this.time.nowMs) {
              arrivesMs[index] = Infinity // Adds it only once.
              node.add(stored.message, stored.pubsubTopic)
            }
          }
          return node.answer(protocol, bytes)
        }
      }))
    )
    this.client = new StoreClient(this.peers)
  }

  /**
   * Sends a message.
   *
   * @param ms - its timestamp, from now
   * @param delaysMs - when each node has it, from now
   */
  send(ms: number, text: string, topic = TOPIC, delaysMs: readonly number[] = []): Stored {
    const { nowMs } = this.time
    const message = messageAt(BigInt(nowMs + ms) * 1_000_000n, text, topic)
    const stored = new Archive().add(message, toPubsubTopic(topic, NETWORK))
    const arrivesMs = this.nodes.map((_, index) => nowMs + (delaysMs[index] ?? 0))
    this.#entries.push({ stored, arrivesMs })
    return stored
  }

  /** All messages that were sent, in order. */
  sent(): Stored[] {
    return this.#entries.map(({ stored }) => stored).sort(inHashOrder)
  }

  components(archive: ResumeComponents['archive'] = this.archive): ResumeComponents {
    return { archive, store: this.client, node: { servicePeers: this.peers } }
  }

  options(options: ResumeOptions = {}): ResumeOptions {
    return {
      contentTopics: [TOPIC],
      clock: () => this.time.nowMs,
      ...options,
      platform: {
        monotonicNow: () => this.time.nowMs - START_MS,
        random: () => 0,
        sleep: (ms, signal) => this.time.sleep(ms, signal),
        ...options.platform
      }
    }
  }

  /** Texts in an archive, in its order. */
  async texts(archive = this.archive): Promise<string[]> {
    const messages = await collect(archive.walk())
    return messages.map(({ payload }) => new TextDecoder().decode(payload))
  }

  async hashes(archive = this.archive): Promise<string[]> {
    return (await collect(archive.walkKeys())).map(({ messageHash }) => toHex(messageHash))
  }

  /** The queries that the nodes have answered. */
  queries(): (ReturnType<typeof decodeStoreQueryRequest> & { peerId: string })[] {
    return this.peers.requests.map(({ bytes, peerId }) => ({
      peerId,
      ...decodeStoreQueryRequest(bytes, 1000)
    }))
  }
}
