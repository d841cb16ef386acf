import type { Connection } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { messageSizeBytes } from 'waku-light/internal'
import { fromHex, messageHash, toHex } from 'waku-light/message'
import {
  decodeSyncPayload,
  decodeTransfer,
  encodeSyncPayload,
  encodeTransfer,
  RECONCILIATION_PROTOCOL,
  type SyncId,
  TRANSFER_PROTOCOL
} from 'waku-light/wire'
import {
  ReferenceNode as ReferenceSession,
  type ReferenceStep
} from '../../../test/extras/sync/reference.ts'
import type { ReferenceNode } from './reference-node.ts'

/** This many unrequested transfers in a row reset the stream. */
const MAX_UNREQUESTED = 10

/** Makes a node answer Waku Sync sessions in the payload layout of its release. It starts none itself. */
export async function serveSync(node: ReferenceNode): Promise<void> {
  const { archive, habits, libp2p } = node
  /** The hashes that peers have listed in a session. */
  const offered = new Set<string>()
  await libp2p.handle(RECONCILIATION_PROTOCOL, async (stream, connection) => {
    const frames = lpStream(stream)
    const oldest = node.timeBefore(node.limits.syncRangeMs)
    const recent = archive.rows.filter(({ storedTime }) => storedTime >= oldest)
    const entries = recent.map(({ message, hash, pubsubTopic }) => ({
      timestamp: message.timestamp ?? 0n,
      hash: fromHex(hash),
      contentTopic: message.contentTopic,
      pubsubTopic
    }))
    const session = new ReferenceSession(entries, node.pubsubTopics)
    const process = (payload: Uint8Array): ReferenceStep =>
      session.process(skipOlder(payload, oldest, offered))
    for (let isOver = false; !isOver;) {
      const { reply, toSend, end } = answer(node, process, (await frames.read()).subarray())
      if (reply !== undefined) {
        await frames.write(reply)
      }
      await transfer(node, connection, toSend)
      isOver = end
    }
    await stream.close()
  })
  await libp2p.handle(TRANSFER_PROTOCOL, async (stream) => {
    const frames = lpStream(stream)
    try {
      for (let unrequested = 0; unrequested < MAX_UNREQUESTED;) {
        const { message, pubsubTopic } = decodeTransfer(
          (await frames.read()).subarray(),
          transferLimit(node)
        )
        if (habits.checksTransfers && messageSizeBytes(message) > node.maxMessageBytes) {
          break
        }
        if (habits.checksTransfers && !offered.has(toHex(messageHash(pubsubTopic, message)))) {
          unrequested++
        } else {
          unrequested = 0
          archive.add(message, pubsubTopic)
        }
      }
      stream.abort(new Error('unwanted transfers'))
    } catch {
      await stream.close() // the peer is done, or sent an invalid payload
    }
  })
}

/** Turns the ranges that end before `oldest` into skips, and adds the items of the others to `offered`. */
function skipOlder(bytes: Uint8Array, oldest: bigint, offered: Set<string>): Uint8Array {
  const payload = decodeSyncPayload(bytes)
  if (typeof payload === 'string') {
    return bytes
  }
  const ranges = payload.ranges.map((range) =>
    range.upper < oldest ? { ...range, type: 'skip' as const } : range
  )
  for (const { hash } of ranges.flatMap((range) =>
    range.type === 'item-set' ? range.items : []
  )) {
    offered.add(toHex(hash))
  }
  return encodeSyncPayload({ ...payload, ranges })
}

/** Answers a payload in the layout of the node, and ends the session on any other layout. */
function answer(
  { habits, pubsubTopics, options }: ReferenceNode,
  process: (payload: Uint8Array) => ReferenceStep,
  payload: Uint8Array
): ReferenceStep {
  try {
    if (habits.syncLayout === 'topics') {
      return process(payload)
    }
    const { clusterId, shards } = options
    const header = Uint8Array.of(clusterId, shards.length, ...shards)
    if (!header.every((byte, index) => payload[index] === byte)) {
      return { toSend: [], end: true }
    }
    // The layouts differ only in the header before the ranges. The older header includes the start time, 0.
    const topics = pubsubTopics.map((topic) => [topic.length, ...new TextEncoder().encode(topic)])
    const olderHeader = Uint8Array.of(topics.length, ...topics.flat(), 0, 0)
    const ranges = payload.subarray(header.length)
    const step = process(ranges.length === 0 ? ranges : Uint8Array.of(...olderHeader, ...ranges))
    const reply = step.reply?.subarray(olderHeader.length)
    return { ...step, ...(reply && { reply: Uint8Array.of(...header, ...reply) }) }
  } catch {
    return { toSend: [], end: true }
  }
}

function transferLimit({ habits, maxMessageBytes }: ReferenceNode): { maxBytes?: number } {
  return habits.checksTransfers ? { maxBytes: maxMessageBytes + 1024 } : {}
}

/** Sends the messages that a peer lacks, each in a frame. */
async function transfer(
  node: ReferenceNode,
  connection: Connection,
  ids: readonly SyncId[]
): Promise<void> {
  const { archive, habits } = node
  if (ids.length === 0) {
    return
  }
  const frames = lpStream(await connection.newStream(TRANSFER_PROTOCOL))
  const wanted = new Set(ids.map(({ hash }) => toHex(hash)))
  for (const { hash, message, pubsubTopic } of archive.rows) {
    if (wanted.has(hash)) {
      const frame = encodeTransfer({ pubsubTopic, message }, false, transferLimit(node))
      // field 1, its length, and the topic
      const topicEnd = 2 + pubsubTopic.length
      const [first = 0, second = 0] = [frame[0], frame[topicEnd]]
      await frames.write(
        habits.syncLayout === 'topics'
          ? frame
          : Uint8Array.from([
              first,
              ...frame.subarray(topicEnd + 1),
              second,
              ...frame.subarray(1, topicEnd)
            ])
      )
    }
  }
  await frames.unwrap().close()
}
