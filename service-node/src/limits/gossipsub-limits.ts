// gossipsub (17.2.9) empties its caches only by age, so their size would depend on how fast a peer sends.
import type { GossipSub } from '@libp2p/gossipsub'
import type { Stream } from '@libp2p/interface'
import { CHUNK_BYTES, type Chunks, compact } from './chunks.ts'
import { deleteOldest } from './delete-oldest.ts'

/** The messages that peers can ask for after they were announced. Store resume fetches what a peer misses. */
const MAX_CACHED_BYTES = 16 * 1024 * 1024

/** The ids of recent messages: 10 s of them at the default rate limit. The archive and filter recognise later duplicates by hash. */
const MAX_IDS = 50_000

/** Waku's ids have 32 bytes. gossipsub remembers announced ids of any size. */
const MAX_ID_BYTES = 64

/** Peers send about one control message of each kind for each topic. Each may list 5,000 ids. */
const MIN_CONTROL_MESSAGES = 64

interface RpcMessage {
  data?: Uint8Array
  readonly topic: string
}

interface Rpc {
  readonly control?: Readonly<
    Record<'ihave' | 'iwant' | 'idontwant', readonly { messageIDs: Uint8Array[] }[]>
  >
}

interface OutboundStream {
  readonly rawStream: Stream
  pushPrefixed(data: Chunks): void
}

/** Internals of gossipsub. */
interface Internals {
  readonly streamsOutbound: Map<string, OutboundStream>
  decodeRpcLimits: { readonly maxControlMessages: number }
  decodeRpc(bytes: Uint8Array): Rpc
  readonly mcache: {
    readonly msgs: Map<string, { readonly message: RpcMessage }>
    put(id: unknown, message: RpcMessage, isValidated?: boolean): boolean
  }
  readonly seenCache: {
    readonly entries: Map<string, unknown>
    put(id: string): boolean
  }
  readonly score: {
    readonly deliveryRecords: {
      readonly records: Map<string, unknown>
      readonly queue: { shift(): { readonly msgId: string } | undefined }
      ensureRecord(id: string): unknown
    }
  }
}

/** Limits the size of gossipsub's caches, and of what it decodes from an RPC. */
export function limitGossipsub(gossipsub: GossipSub, topicCount: number): void {
  const internals = gossipsub as unknown as Internals
  limitControlMessages(internals, topicCount)
  limitMessages(internals)
  limitIds(internals)
  skipWhileFull(internals)
}

/**
 * Skips messages for a peer that has fallen behind. Otherwise libp2p resets the full stream, and gossipsub opens no other for as long as
 * the connection lasts.
 */
function skipWhileFull({ streamsOutbound }: Internals): void {
  const set = streamsOutbound.set.bind(streamsOutbound)
  streamsOutbound.set = (id, stream) => {
    const push = stream.pushPrefixed.bind(stream)
    stream.pushPrefixed = (data) => {
      const { writeBufferLength, maxWriteBufferLength = Infinity } = stream.rawStream
      if (writeBufferLength + data.byteLength > maxWriteBufferLength) {
        throw new Error('the send buffer for this peer is full') // gossipsub logs it, and goes on.
      }
      push(data)
    }
    return set(id, stream)
  }
}

function limitControlMessages(gossipsub: Internals, topicCount: number): void {
  const maxControlMessages = Math.max(MIN_CONTROL_MESSAGES, 2 * topicCount)
  gossipsub.decodeRpcLimits = { ...gossipsub.decodeRpcLimits, maxControlMessages }
  const decodeRpc = gossipsub.decodeRpc.bind(gossipsub)
  gossipsub.decodeRpc = (bytes) => {
    const rpc = decodeRpc(bytes)
    const { ihave = [], iwant = [], idontwant = [] } = rpc.control ?? {}
    for (const list of [...ihave, ...iwant, ...idontwant]) {
      list.messageIDs = list.messageIDs.filter(({ length }) => length <= MAX_ID_BYTES)
    }
    return rpc
  }
}

function limitMessages({ mcache }: Internals): void {
  const put = mcache.put.bind(mcache)
  const remove = mcache.msgs.delete.bind(mcache.msgs)
  const weigh = ({ data }: RpcMessage): number => (data?.length ?? 0) + 2 * CHUNK_BYTES
  let bytes = 0
  mcache.msgs.delete = (id) => {
    const entry = mcache.msgs.get(id)
    bytes -= entry === undefined ? 0 : weigh(entry.message)
    return remove(id)
  }
  mcache.put = (id, { topic, data }, isValidated) => {
    // A copy, because a small message would keep its whole RPC alive. Waku's messages have no other fields.
    const message = { topic, data: data && compact(data) }
    const isNew = put(id, message, isValidated)
    bytes += isNew ? weigh(message) : 0
    if (bytes > MAX_CACHED_BYTES) {
      deleteOldest(mcache.msgs, () => bytes > 0.9 * MAX_CACHED_BYTES)
    }
    return isNew
  }
}

function limitIds({ seenCache, score: { deliveryRecords } }: Internals): void {
  const { entries } = seenCache
  const put = seenCache.put.bind(seenCache)
  seenCache.put = (id) => {
    if (entries.size >= MAX_IDS) {
      deleteOldest(entries, () => entries.size > 0.9 * MAX_IDS)
    }
    return put(id)
  }
  const { records, queue } = deliveryRecords
  const ensureRecord = deliveryRecords.ensureRecord.bind(deliveryRecords)
  deliveryRecords.ensureRecord = (id) => {
    if (records.size >= MAX_IDS && !records.has(id)) {
      records.delete(queue.shift()?.msgId ?? '')
    }
    return ensureRecord(id)
  }
}
