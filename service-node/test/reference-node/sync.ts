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
  SYNC_PAYLOAD_LIMITS,
  type SyncId,
  type SyncRange,
  TRANSFER_PROTOCOL
} from 'waku-light/wire'
import {
  ReferenceNode as ReferenceSession,
  type ReferenceStep
} from '../../../test/extras/sync/reference.ts'
import type { ReferenceNode } from './reference-node.ts'
import type { Habits } from './releases.ts'

interface Step extends ReferenceStep {
  readonly isUnreadable?: boolean
}

const UNREADABLE: Step = { toSend: [], end: true, isUnreadable: true }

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
    const session = new ReferenceSession(entries, node.pubsubTopics, [], habits)
    const process = (payload: Uint8Array): ReferenceStep =>
      session.process(skipOlder(payload, oldest, habits, offered))
    let heldBack: readonly SyncId[] = []
    for (let isOver = false; !isOver;) {
      const { reply, toSend, end, isUnreadable } = answer(
        node,
        process,
        (await frames.read()).subarray()
      )
      if (isUnreadable && habits.resetsUnreadable) {
        stream.abort(new Error('cannot read the payload'))
        return
      }
      if (reply !== undefined) {
        await frames.write(reply)
      }
      const mustWait = habits.asksForMissing && !end
      await transfer(node, connection, mustWait ? heldBack : [...heldBack, ...toSend])
      heldBack = mustWait ? toSend : []
      isOver = end
    }
    await stream.close()
  })
  await libp2p.handle(TRANSFER_PROTOCOL, async (stream) => {
    const frames = lpStream(stream)
    try {
      for (;;) {
        const { message, pubsubTopic } = decodeTransfer(
          (await frames.read()).subarray(),
          transferLimit(node)
        )
        if (habits.allowsLargeTransfers && messageSizeBytes(message) > node.maxMessageBytes) {
          break
        }
        if (!habits.asksForMissing || offered.has(toHex(messageHash(pubsubTopic, message)))) {
          archive.add(message, pubsubTopic)
        }
      }
      stream.abort(new Error('the message is too large'))
    } catch {
      await stream.close() // the peer is done, or sent an invalid payload
    }
  })
}

/** Turns the ranges that end before `oldest` into skips, and adds the items of the others to `offered`. */
function skipOlder(
  bytes: Uint8Array,
  oldest: bigint,
  { splitsOldRanges }: Habits,
  offered: Set<string>
): Uint8Array {
  const payload = decodeSyncPayload(bytes)
  if (typeof payload === 'string') {
    return bytes
  }
  const ranges = payload.ranges.flatMap((range): SyncRange[] => {
    if (range.upper < oldest || (splitsOldRanges && range.upper === oldest && !range.upperHash)) {
      return [{ ...range, type: 'skip' }]
    }
    if (!splitsOldRanges || range.type === 'skip' || range.lower >= oldest) {
      return [range]
    }
    const items = range.type === 'item-set' && {
      items: range.items.filter(({ timestamp }) => timestamp >= oldest)
    }
    return [
      { type: 'skip', lower: range.lower, upper: oldest },
      { ...range, ...items, lower: oldest }
    ]
  })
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
): Step {
  try {
    if (habits.syncLayout === 'topics') {
      return process(payload)
    }
    const { clusterId, shards } = options
    const header = Uint8Array.of(clusterId, shards.length, ...shards)
    if (!header.every((byte, index) => payload[index] === byte)) {
      const other = decodeSyncPayload(payload, SYNC_PAYLOAD_LIMITS, 'spec')
      const hasRanges = typeof other !== 'string' && other.ranges.length > 0
      return { toSend: [], end: true, ...(habits.asksForMissing && hasRanges && { reply: header }) }
    }
    // The layouts differ only in the header before the ranges. The older header includes the start time, 0.
    const topics = pubsubTopics.map((topic) => [topic.length, ...new TextEncoder().encode(topic)])
    const olderHeader = Uint8Array.of(topics.length, ...topics.flat(), 0, 0)
    const ranges = payload.subarray(header.length)
    const step = process(ranges.length === 0 ? ranges : Uint8Array.of(...olderHeader, ...ranges))
    const reply = step.reply?.subarray(olderHeader.length)
    return { ...step, ...(reply && { reply: Uint8Array.of(...header, ...reply) }) }
  } catch {
    return UNREADABLE
  }
}

function transferLimit({ habits, maxMessageBytes }: ReferenceNode): { maxBytes?: number } {
  return habits.allowsLargeTransfers ? { maxBytes: maxMessageBytes + 1024 } : {}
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
