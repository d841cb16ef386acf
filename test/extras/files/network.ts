import { LightPushClient, type LightPushClientInit, StoreClient } from 'waku-light'
import { ConnectionError } from 'waku-light/errors'
import type { DownloadClients, UploadClients } from 'waku-light/files'
import { messageSizeBytes } from 'waku-light/internal'
import { type NetworkConfig, type WakuMessage } from 'waku-light/message'
import {
  decodeLightPushRequest,
  decodeWakuMessage,
  encodeLightPushResponse,
  encodeStoreQueryResponse,
  LIGHT_PUSH_3_PROTOCOL,
  type LightPushResponse,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { Archive } from '../../helpers/archive.ts'
import { type FakePeer, FakePeers, type FakeRequest } from '../../helpers/fake-peers.ts'

/** A node with light push and a store, whose behaviour a test can change at any time. */
export class ScriptedNode implements FakePeer {
  readonly peerId: string
  protocols: readonly string[] = [LIGHT_PUSH_3_PROTOCOL, STORE_QUERY_3_PROTOCOL]
  archive = new Archive()
  /** All messages that were pushed, also those that were refused. */
  readonly pushed: WakuMessage[] = []
  /** The size of all answers to queries. */
  sentBytes = 0
  isDown = false
  maxMessageBytes = 153_600
  /** The status of all queries. */
  storeStatus = 200
  now = (): number => Date.now()
  /** Runs before a message is stored, and may refuse it. */
  onPush: (message: WakuMessage) => Partial<LightPushResponse> | undefined = () => undefined
  /** Runs after a message was stored. An error loses the answer. */
  onStored: () => void = () => {}

  constructor(peerId = 'node') {
    this.peerId = peerId
  }

  dial(): void {
    if (this.isDown) {
      throw new ConnectionError('the node is down')
    }
  }

  answer({ protocol, bytes }: FakeRequest): Uint8Array {
    if (protocol === LIGHT_PUSH_3_PROTOCOL) {
      const { requestId, pubsubTopic = '', message } = decodeLightPushRequest(bytes)
      const refusal = this.#push(decodeWakuMessage(message), pubsubTopic)
      return encodeLightPushResponse({ requestId, statusCode: 200, ...refusal })
    }
    const response =
      this.storeStatus === 200
        ? this.archive.answer(protocol, bytes)
        : encodeStoreQueryResponse({ requestId: '', statusCode: this.storeStatus, messages: [] })
    this.sentBytes += response.length
    return response
  }

  /** Replaces the stored messages. */
  keep(rows: readonly { message: WakuMessage; pubsubTopic: string }[]): void {
    this.archive = new Archive()
    for (const { message, pubsubTopic } of rows) {
      this.archive.add(message, pubsubTopic)
    }
  }

  #push(message: WakuMessage, pubsubTopic: string): Partial<LightPushResponse> | undefined {
    this.pushed.push(message)
    const refusal =
      messageSizeBytes(message) > this.maxMessageBytes
        ? { statusCode: 420, statusDesc: 'Message size exceeded maximum' }
        : this.onPush(message)
    const skewMs = Number((message.timestamp ?? 0n) / 1_000_000n) - this.now()
    if (refusal === undefined && Math.abs(skewMs) <= 20_000) {
      this.archive.add(message, pubsubTopic)
      this.onStored()
    }
    return refusal
  }
}

/** Creates real clients for scripted nodes. */
export function connect(
  nodes: readonly ScriptedNode[],
  network?: NetworkConfig,
  init?: LightPushClientInit
): UploadClients & DownloadClients & { readonly peers: FakePeers } {
  const peers = new FakePeers(nodes, network)
  return { peers, lightPush: new LightPushClient(peers, init), store: new StoreClient(peers) }
}
