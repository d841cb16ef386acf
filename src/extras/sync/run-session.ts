import { monotonicNow } from '../../base/lib/async/clock.ts'
import { withDeadline } from '../../base/lib/async/deadline.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import type { Frames } from '../../base/peers/transport/frames.ts'
import type { Link } from '../../base/peers/transport/link.ts'
import { RECONCILIATION_PROTOCOL } from '../../base/wire/sync.ts'
import type { SyncContext } from './context.ts'
import { type SyncWindow, toServedWindow } from './engine/sync-session.ts'
import { IncomingMessages } from './incoming-messages.ts'
import { LATE_TRANSFER_MS, SESSION_TIMEOUT_MS } from './limits.ts'
import type { Emit, SyncResult } from './progress.ts'
import { endStream, type OpenedSession, readPayload, reconcile } from './reconcile.ts'
import { connectTo, findLink } from './sync-peers.ts'
import { fetchMessages, sendMessages } from './transfer.ts'

/** Options for one session. */
export interface SessionCall {
  readonly signal: AbortSignal
  readonly timeoutMs?: number | undefined
  readonly emit: Emit
}

/** How far the clock of a peer may be ahead of ours. */
const MAX_CLOCK_LEAD_MS = 60_000

/** How far back a session that a peer starts can go. */
const SERVED_RANGE_MS = 6 * 3_600_000

/** How many peers are answered at a time. */
const MAX_SERVED_SESSIONS = 4

/**
 * Runs a session with a peer: compares the archives, then transfers the differences both ways.
 *
 * @param opened - the session, if the peer started it
 * @throws an {@link UnsupportedError}, {@link ConnectionError}, {@link TimeoutError},
 * {@link ProtocolViolationError}, {@link InvalidMessageError} or {@link LimitExceededError} if the
 * peer fails; the archive's error; or the signal's reason
 */
export async function runSession(
  context: SyncContext,
  idOrAddress: string,
  window: SyncWindow,
  call: SessionCall,
  opened?: OpenedSession
): Promise<SyncResult> {
  const { settings, archive, index, sessions } = context
  const { emit } = call
  const peerId = opened ? idOrAddress : await connectTo(context.node, idOrAddress, call.signal)
  const role = opened === undefined ? 'initiator' : 'responder'
  const link = (): Link | undefined => findLink(context.node, peerId)
  const incoming = new IncomingMessages({ settings, archive, index, peerId, window, emit, link })
  sessions.add(incoming)
  const trace = opened
    ? undefined
    : context.node.servicePeers?.traceStream(peerId, RECONCILIATION_PROTOCOL)
  trace?.start()
  try {
    return await withDeadline('sync', call, SESSION_TIMEOUT_MS, async ({ signal }) => {
      emit({ type: 'sync:start', detail: { peerId, role, window } })
      const found = await reconcile(context, incoming, opened, signal)
      const { toSend, comparedSince, rounds, sentBytes, receivedBytes } = found
      trace?.count(RECONCILIATION_PROTOCOL, sentBytes, receivedBytes)
      const [sent] = await Promise.all([
        sendMessages(context, peerId, found, signal),
        incoming.wait(signal)
      ])
      await fetchMessages(context, incoming, signal)
      await incoming.untilStored(signal)
      const [missing, unsent] = [incoming.missing.length, toSend.length - sent]
      // A sample may have been the only difference.
      const outcome =
        found.outcome === 'in-sync' && incoming.received > 0 ? 'reconciled' : found.outcome
      const isCut = comparedSince > window.timeStart && outcome !== 'mismatch'
      const result: SyncResult = {
        peerId,
        role,
        window,
        ...(isCut && { comparedSince }),
        outcome: outcome === undefined || isCut || missing + unsent > 0 ? 'partial' : outcome,
        rounds,
        sentBytes,
        receivedBytes,
        received: incoming.received,
        sent,
        missing,
        unsent
      }
      trace?.end()
      emit({ type: 'sync:end', detail: result })
      return result
    })
  } catch (error) {
    trace?.fail(error, call.signal.aborted)
    emit({ type: 'sync:failed', detail: { peerId, error } })
    throw error
  } finally {
    incoming.closesAtMs = monotonicNow() + LATE_TRANSFER_MS
  }
}

/** Answers a session that a peer started, unless too many are running. Never rejects. */
export async function answerSession(
  context: SyncContext,
  frames: Frames,
  peerId: string
): Promise<void> {
  const { settings, served, signal } = context
  if (served.has(peerId) || served.size >= MAX_SERVED_SESSIONS) {
    return
  }
  served.add(peerId)
  try {
    const firstPayload = await readPayload(frames, signal)
    if (firstPayload !== undefined) {
      const nowMs = settings.now()
      const all = {
        timeStart: fromMilliseconds(nowMs - SERVED_RANGE_MS),
        timeEnd: fromMilliseconds(nowMs + MAX_CLOCK_LEAD_MS)
      }
      const { window, layout } = toServedWindow(firstPayload, all)
      await runSession(context, peerId, window, context, { frames, firstPayload, layout })
    }
  } catch (error) {
    await endStream(frames, error, signal)
  } finally {
    served.delete(peerId)
  }
}
