import { hasErrorCode, ProtocolViolationError } from '../errors.ts'
import { withDeadline } from '../lib/deadline.ts'
import { fromMilliseconds } from '../lib/time.ts'
import type { Frames } from '../peers/frames.ts'
import { RECONCILIATION_PROTOCOL } from '../wire/sync.ts'
import type { SyncId } from '../wire/sync-payload.ts'
import type { SyncContext } from './context.ts'
import { type SyncFilter, topicMatcher } from './engine/sync-index.ts'
import {
  REFERENCE_NODE_OPTIONS,
  SYNC_SESSION_DEFAULTS,
  type SyncLayout,
  type SyncOutcome,
  SyncSession,
  type SyncSessionOptions,
  type SyncWindow,
  toScope,
  toServedWindow
} from './engine/sync-session.ts'
import { IncomingMessages } from './incoming-messages.ts'
import type { SyncSettings } from './options.ts'
import type { Emit, SyncResult } from './progress.ts'
import { agentOf, openFrames } from './sync-peers.ts'
import { fetchMessages, sendMessages } from './transfer.ts'

/** Options for one session. */
export interface SessionCall {
  readonly signal: AbortSignal
  readonly timeoutMs?: number | undefined
  readonly emit: Emit
}

/** A stream that the peer opened, with the first payload on it. */
interface OpenedSession {
  readonly frames: Frames
  readonly firstPayload: Uint8Array
  readonly layout: SyncLayout
}

/** How far the clock of a peer may be ahead of ours. */
const MAX_CLOCK_LEAD_MS = 60_000

/**
 * Runs a session with a peer: compares the archives, then transfers the differences both ways.
 *
 * @param opened - the session, if the peer started it
 * @throws {@link UnsupportedError}, {@link ConnectionError}, {@link TimeoutError}, {@link ProtocolViolationError},
 * {@link InvalidMessageError} or {@link LimitExceededError} if the peer fails; the archive's error; or the signal's reason
 */
export async function runSession(
  context: SyncContext,
  peerId: string,
  window: SyncWindow,
  call: SessionCall,
  opened?: OpenedSession
): Promise<SyncResult> {
  const { settings, archive, index, sessions } = context
  const { emit } = call
  const role = opened === undefined ? 'initiator' : 'responder'
  const incoming = new IncomingMessages({ settings, archive, index, peerId, window, emit })
  sessions.add(incoming)
  try {
    return await withDeadline('sync', call, settings.timeoutMs, async (signal) => {
      emit({ type: 'sync:start', detail: { peerId, role, window } })
      const found = await reconcile(context, incoming, opened, signal)
      const { toSend, outcome, rounds, sentBytes, receivedBytes } = found
      const [sent] = await Promise.all([
        sendMessages(context, peerId, found, signal),
        incoming.wait(signal)
      ])
      await fetchMessages(context, incoming, signal)
      await incoming.untilStored(signal)
      const [missing, unsent] = [incoming.missing.length, toSend.length - sent]
      const result: SyncResult = {
        peerId,
        role,
        window,
        outcome: outcome === undefined || missing + unsent > 0 ? 'partial' : outcome,
        rounds,
        sentBytes,
        receivedBytes,
        received: incoming.received,
        sent,
        missing,
        unsent
      }
      emit({ type: 'sync:end', detail: result })
      return result
    })
  } catch (error) {
    emit({ type: 'sync:failed', detail: { peerId, error } })
    throw error
  } finally {
    incoming.closesAtMs = settings.now() + settings.lateTransferMs
  }
}

/** Answers a session that a peer started, unless too many are running. Never rejects. */
export async function answerSession(
  context: SyncContext,
  frames: Frames,
  peerId: string
): Promise<void> {
  const { settings, served, signal } = context
  if (served.has(peerId) || served.size >= settings.maxServedSessions) {
    return
  }
  served.add(peerId)
  try {
    const firstPayload = await readPayload(frames, settings, signal)
    if (firstPayload !== undefined) {
      const nowMs = settings.now()
      const all = {
        timeStart: fromMilliseconds(nowMs - settings.servedRangeMs),
        timeEnd: fromMilliseconds(nowMs + MAX_CLOCK_LEAD_MS)
      }
      const { window, layout } = toServedWindow(firstPayload, all, sessionOptions(settings))
      await runSession(context, peerId, window, context, { frames, firstPayload, layout })
    }
  } catch (error) {
    await endStream(frames, error, signal)
  } finally {
    served.delete(peerId)
  }
}

/** The options for a session with a peer, which may be a reference node. */
export function sessionOptions(
  { session }: SyncSettings,
  layout: SyncLayout = 'topics',
  isReferenceNode = false
): SyncSessionOptions {
  const { maxParts } = REFERENCE_NODE_OPTIONS
  const forNode = layout === 'spec' ? { maxParts, tellAgain: true } : REFERENCE_NODE_OPTIONS
  return { ...SYNC_SESSION_DEFAULTS, ...(isReferenceNode ? forNode : undefined), ...session }
}

/** The result of comparing the archives. */
interface Comparison extends Pick<SyncResult, 'rounds' | 'sentBytes' | 'receivedBytes'> {
  /** Undefined if the session ended before all differences were found. */
  readonly outcome: SyncOutcome | undefined
  readonly toSend: readonly SyncId[]
  readonly layout: SyncLayout
  /** The pubsub topics of the peer, after a mismatch. */
  readonly peerTopics?: readonly string[] | undefined
}

/**
 * Compares the archives and tells `incoming` what is missing. A peer closes the stream without an answer if it cannot read the
 * payload layout, so each layout is tried in turn, the most likely one first.
 *
 * @throws {@link ProtocolViolationError} with the detail `no-answer` if the peer answers in none of them
 */
async function reconcile(
  context: SyncContext,
  incoming: IncomingMessages,
  opened: OpenedSession | undefined,
  signal: AbortSignal
): Promise<Comparison> {
  const { settings, node, scopes } = context
  const { peerId } = incoming
  const agent = await agentOf(node, peerId)
  const isReferenceNode = /nwaku|logos-delivery/i.test(agent)
  if (opened !== undefined) {
    const attempt = { layout: opened.layout, filter: settings, isReferenceNode, opened }
    return (await compare(context, incoming, attempt, signal)) as Comparison
  }
  const known = scopes.get(peerId)
  const layouts = new Set([...(known === undefined ? [] : [known.layout]), ...likelyLayouts(agent)])
  for (const layout of layouts) {
    let filter: SyncFilter = known?.layout === layout ? known.filter : settings
    let found = await compare(context, incoming, { layout, filter, isReferenceNode }, signal)
    const common = found?.peerTopics?.filter(topicMatcher(settings.pubsubTopics)) ?? []
    if (common.length > 0 && common.length !== filter.pubsubTopics.length) {
      // The peer syncs only if both sides name the same shards, so retry with the peer's shards.
      filter = { pubsubTopics: common, contentTopics: [] }
      found = await compare(context, incoming, { layout, filter, isReferenceNode }, signal)
    }
    if (found !== undefined) {
      scopes.set(peerId, { layout, filter })
      return found
    }
  }
  scopes.delete(peerId)
  const hint =
    settings.contentTopics.length > 0 ? ', maybe because it cannot select content topics' : ''
  throw new ProtocolViolationError('no-answer', `the peer did not answer the sync${hint}`, peerId)
}

interface Attempt {
  readonly layout: SyncLayout
  readonly filter: SyncFilter
  readonly isReferenceNode: boolean
  readonly opened?: OpenedSession
}

/** Runs one session on one stream. Resolves with undefined if the layout cannot express the filter or the peer does not answer. */
async function compare(
  { settings, index, node }: SyncContext,
  incoming: IncomingMessages,
  { layout, filter, isReferenceNode, opened }: Attempt,
  signal: AbortSignal
): Promise<Comparison | undefined> {
  if (opened === undefined && toScope(filter, layout) === undefined) {
    return undefined
  }
  const { peerId, window } = incoming
  const options = sessionOptions(settings, layout, isReferenceNode)
  const selected = await index.select(window, signal)
  const session = new SyncSession({ index: selected, filter, window, layout, options })
  const frames =
    opened?.frames ??
    (await openFrames(node, peerId, RECONCILIATION_PROTOCOL, options.maxPayloadBytes, signal))
  try {
    if (opened === undefined) {
      await frames.write(session.open(), signal)
    }
    const firstPayload = opened?.firstPayload ?? (await readPayload(frames, settings, signal))
    const { toFetch, ...found } = await exchangePayloads(
      { session, frames, settings, incoming },
      firstPayload,
      signal
    )
    incoming.expect(toFetch, found.outcome !== undefined)
    await frames.close(signal)
    const { sentBytes, receivedBytes } = frames
    return found.rounds === 0 ? undefined : { ...found, layout, sentBytes, receivedBytes }
  } catch (error) {
    await endStream(frames, error, signal)
    throw error
  }
}

/** Returns the payload layouts that a peer may read, the most likely one first. This library reads all of them. */
function likelyLayouts(agent: string): readonly SyncLayout[] {
  if (agent.startsWith('waku-light')) {
    return ['topics']
  }
  const minor = Number(/(?:^|\D)0\.(\d+)/.exec(agent)?.[1] ?? 37)
  const first = minor >= 40 ? 'spec' : minor >= 37 ? 'topics' : 'shards'
  return [first, ...(['topics', 'spec', 'shards'] as const).filter((layout) => layout !== first)]
}

interface Exchange {
  readonly session: SyncSession
  readonly frames: Frames
  readonly settings: SyncSettings
  readonly incoming: IncomingMessages
}

/**
 * Processes payloads until the session ends, the peer closes the stream, or there are `maxMessages` differences. That limit bounds
 * our memory if a peer lists the same items again and again.
 */
async function exchangePayloads(
  { session, frames, settings, incoming: { peerId, emit } }: Exchange,
  firstPayload: Uint8Array | undefined,
  signal: AbortSignal
): Promise<
  Pick<Comparison, 'rounds' | 'outcome' | 'toSend' | 'peerTopics'> & { toFetch: readonly SyncId[] }
> {
  let toSend: readonly SyncId[] = []
  let toFetch: readonly SyncId[] = []
  let rounds = 0
  for (let payload = firstPayload; payload !== undefined; ) {
    const step = session.process(payload)
    emit({ type: 'sync:round', detail: { peerId, rounds: ++rounds } })
    toSend = [...toSend, ...step.toSend]
    toFetch = [...toFetch, ...step.toFetch]
    if (step.reply !== undefined) {
      await frames.write(step.reply, signal)
    }
    const { outcome, peerTopics } = step
    if (outcome !== undefined || toSend.length + toFetch.length >= settings.maxMessages) {
      return { rounds, outcome, toSend, toFetch, peerTopics }
    }
    payload = await readPayload(frames, settings, signal)
  }
  return { rounds, outcome: undefined, toSend, toFetch }
}

/** Reads a payload. Resolves with undefined if the peer closed the stream. */
async function readPayload(
  frames: Frames,
  { replyTimeoutMs }: SyncSettings,
  signal: AbortSignal
): Promise<Uint8Array | undefined> {
  return await withDeadline('sync reply', { signal }, replyTimeoutMs, (within) =>
    frames.read(within)
  )
}

/** Ends a stream after an error. If the peer violated the protocol, it closes the stream, as the reference node does. */
async function endStream(frames: Frames, error: unknown, signal: AbortSignal): Promise<void> {
  if (hasErrorCode(error, 'ERR_INVALID_MESSAGE', 'ERR_PROTOCOL_VIOLATION', 'ERR_LIMIT_EXCEEDED')) {
    await frames.close(signal)
  } else {
    frames.abort()
  }
}
