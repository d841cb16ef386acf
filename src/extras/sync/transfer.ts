import { withDeadline } from '../../base/lib/async/deadline.ts'
import { isNodeError } from '../../base/lib/verdict.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { Frames } from '../../base/peers/transport/frames.ts'
import { assertLimit } from '../../base/wire/sync-bytes.ts'
import type { SyncId } from '../../base/wire/sync-payload.ts'
import {
  decodeTransfer,
  encodeTransfer,
  MAX_TRANSFER_BYTES,
  TRANSFER_PROTOCOL,
  type TransferredMessage
} from '../../base/wire/sync-transfer.ts'
import { ProtocolViolationError } from '../../errors.ts'
import type { SyncContext } from './context.ts'
import type { SyncLayout } from './engine/sync-session.ts'
import type { IncomingMessages } from './incoming-messages.ts'
import { REPLY_TIMEOUT_MS } from './limits.ts'
import type { SyncProgress, SyncRejection } from './progress.ts'
import { agentOf, isReferenceAgent, listKnownPeers, openFrames } from './sync-peers.ts'

/** Messages to read from the archive, or to store in it, at a time. */
const BATCH_MESSAGES = 64
/** Hashes per store query. Reference nodes are unreliable from 100 on. */
const BATCH_HASHES = 99
/** Stop asking a store node after this many batches in a row without a result. */
const MAX_EMPTY_BATCHES = 2
/** Abort a transfer after this many rejected messages. */
const MAX_REJECTED = 1_000

/**
 * Transfers messages to a peer. Leaves out messages that are too large or no longer in the archive.
 *
 * @returns how many the peer has read. 0 if the stream breaks, because it is unknown which messages arrived
 * @throws the archive's error, or the signal's reason
 */
export async function sendMessages(
  { node, archive, settings }: SyncContext,
  peerId: string,
  { toSend, layout }: { readonly toSend: readonly SyncId[]; readonly layout: SyncLayout },
  signal: AbortSignal
): Promise<number> {
  // Before v0.40, the reference node closes the stream on a larger frame, whatever its network allows.
  const isFixed = layout !== 'spec' && isReferenceAgent(await agentOf(node, peerId))
  const maxBytes = Math.min(settings.maxTransferBytes, isFixed ? MAX_TRANSFER_BYTES : Infinity)
  let sent = 0
  let frames: Frames | undefined
  try {
    for (let start = 0; start < toSend.length; start += BATCH_MESSAGES) {
      const batch = toSend.slice(start, start + BATCH_MESSAGES).map(({ hash }) => hash)
      for (const message of await archive.get(batch)) {
        const frame = message && toFrame(message, layout, maxBytes)
        if (frame !== undefined) {
          frames ??= await openFrames(node, peerId, TRANSFER_PROTOCOL, MAX_TRANSFER_BYTES, signal)
          await frames.write(frame, signal)
          sent++
        }
      }
    }
    await withDeadline('sync transfer', { signal }, REPLY_TIMEOUT_MS, async (deadline) =>
      frames?.finish(deadline.signal)
    )
    return sent
  } catch (error) {
    frames?.abort()
    signal.throwIfAborted()
    if (!isNodeError(error)) {
      throw error
    }
    return 0
  }
}

function toFrame(
  message: StoredMessage,
  layout: SyncLayout,
  maxBytes: number
): Uint8Array | undefined {
  const { pubsubTopic } = message
  try {
    return encodeTransfer({ pubsubTopic, message }, layout === 'spec', { maxBytes })
  } catch {
    return undefined
  }
}

/**
 * Receives the messages that a peer transfers, until it closes the stream.
 *
 * @throws a {@link ProtocolViolationError} if there is no session with the peer
 * @throws a {@link LimitExceededError} if the peer sends more than the session accepts, or too many
 * messages are rejected
 * @throws the error of the stream or the archive, or the signal's reason
 */
export async function receiveMessages(
  { sessions, emit, signal }: SyncContext,
  frames: Frames,
  peerId: string
): Promise<void> {
  const findSessions = (): readonly IncomingMessages[] => {
    const found = sessions.forPeer(peerId)
    if (found.length === 0) {
      throw new ProtocolViolationError(
        'no-session',
        'the peer sent messages outside a sync session',
        peerId
      )
    }
    return found
  }
  findSessions()
  let rejectedCount = 0
  for (let frame = await frames.read(signal); frame !== undefined;) {
    const found = findSessions()
    try {
      for (let count = 0; frame !== undefined; count++) {
        const reason = offer(found, frame)
        if (reason !== undefined) {
          emit(toRejectedEvent(peerId, reason))
          assertLimit(++rejectedCount, MAX_REJECTED, 'unexpected messages')
        }
        frame = count < BATCH_MESSAGES ? frames.take() : undefined
      }
    } finally {
      for (const session of found) {
        await session.store('transfer')
      }
    }
    frame = await frames.read(signal)
  }
}

/** Offers a message to some sessions. Returns why the last one rejected it, or undefined if one accepted it. */
function offer(
  sessions: readonly IncomingMessages[],
  frame: Uint8Array
): SyncRejection | undefined {
  let transferred: TransferredMessage
  try {
    transferred = decodeTransfer(frame, { maxBytes: Infinity }) // the stream has limited the frame
  } catch {
    return 'invalid'
  }
  const { pubsubTopic, message } = transferred
  let reason: SyncRejection | undefined
  for (const session of sessions) {
    reason = session.accept(pubsubTopic, message, frame.length, 'transfer')
    if (reason === undefined) {
      break
    }
  }
  return reason
}

/**
 * Fetches missing messages by hash from store nodes: first from the peer of the session, then from the others.
 *
 * @throws the signal's reason, or the archive's error
 */
export async function fetchMessages(
  { node, store }: SyncContext,
  incoming: IncomingMessages,
  signal: AbortSignal
): Promise<void> {
  if (store === undefined) {
    return
  }
  for (const peerId of new Set([incoming.peerId, ...listKnownPeers(node)])) {
    const hashes = incoming.missing
    let emptyBatches = 0
    for (let start = 0; start < hashes.length; start += BATCH_HASHES) {
      const batch = hashes.slice(start, start + BATCH_HASHES)
      try {
        for await (const row of store.lookup(batch, { peerId, signal })) {
          const reason = incoming.accept(row.pubsubTopic, row, row.payload.length, 'store')
          if (reason !== undefined) {
            incoming.emit(toRejectedEvent(incoming.peerId, reason))
          }
        }
      } catch (error) {
        signal.throwIfAborted()
        if (!isNodeError(error)) {
          throw error
        }
        // The node is down or does not support lookups. Ask the next one, unless it returned something before.
        emptyBatches = MAX_EMPTY_BATCHES
      }
      emptyBatches = (await incoming.store('store')) === 0 ? emptyBatches + 1 : 0
      if (emptyBatches >= MAX_EMPTY_BATCHES) {
        break
      }
    }
  }
}

function toRejectedEvent(peerId: string, reason: SyncRejection): SyncProgress {
  return { type: 'sync:rejected', detail: { peerId, reason } }
}
