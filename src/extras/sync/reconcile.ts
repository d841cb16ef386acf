import { withDeadline } from '../../base/lib/async/deadline.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import type { Frames } from '../../base/peers/transport/frames.ts'
import { RECONCILIATION_PROTOCOL } from '../../base/wire/sync.ts'
import { SYNC_PAYLOAD_LIMITS, type SyncId } from '../../base/wire/sync-payload.ts'
import { ConnectionError, hasErrorCode, ProtocolViolationError } from '../../errors.ts'
import type { SyncContext } from './context.ts'
import { referenceNodeOptions } from './engine/reply.ts'
import { type SyncFilter, topicMatcher } from './engine/sync-index.ts'
import { type SyncLayout, type SyncOutcome, SyncSession, toScope } from './engine/sync-session.ts'
import type { IncomingMessages } from './incoming-messages.ts'
import { MAX_MESSAGES, REPLY_TIMEOUT_MS } from './limits.ts'
import { findComparedSince, type ProbeStream, requestSample } from './probes.ts'
import type { SyncResult } from './progress.ts'
import { agentOf, findLink, isReferenceAgent, openFrames, waitForAgent } from './sync-peers.ts'

/** Peers compare the last hour unless they are set otherwise. Two minutes allow for jitter. */
const USUAL_RANGE_MS = 62 * 60_000

/** A stream that the peer opened, with the first payload on it. */
export interface OpenedSession {
  readonly frames: Frames
  readonly firstPayload: Uint8Array
  readonly layout: SyncLayout
}

/** The result of comparing the archives. */
interface Comparison extends Pick<SyncResult, 'rounds' | 'sentBytes' | 'receivedBytes'> {
  /** Undefined if the session ended before all differences were found. */
  readonly outcome: SyncOutcome | undefined
  readonly toSend: readonly SyncId[]
  readonly layout: SyncLayout
  /** The peer compares the window from this time on. */
  readonly comparedSince: bigint
  /** The pubsub topics of the peer, after a mismatch. */
  readonly peerTopics?: readonly string[] | undefined
}

/**
 * Compares the archives and tells `incoming` what is missing. A peer closes or resets the stream without an answer if it cannot
 * read the payload layout, so each layout is tried in turn, the most likely one first.
 *
 * @throws a {@link ProtocolViolationError} with the detail `no-answer` if the peer answers in none
 * of them, or a {@link ConnectionError} if it has reset a stream instead
 */
export async function reconcile(
  context: SyncContext,
  incoming: IncomingMessages,
  opened: OpenedSession | undefined,
  signal: AbortSignal
): Promise<Comparison> {
  const { settings, node, scopes } = context
  const { peerId } = incoming
  const agent = await agentOf(node, peerId)
  const isReferenceNode = isReferenceAgent(agent)
  if (opened !== undefined) {
    const attempt = { layout: opened.layout, filter: settings, isReferenceNode, opened }
    return (await compare(context, incoming, attempt, signal)) as Comparison
  }
  const known = scopes.get(peerId)
  const fresh = likelyLayouts(agent)
    .filter((layout) => known?.layout !== layout || known.filter !== settings)
    .map((layout) => ({ layout, filter: settings }))
  let wasReset = false
  const onReset = (): void => {
    wasReset = true
  }
  for (const scope of known === undefined ? fresh : [known, ...fresh]) {
    const { layout } = scope
    let filter: SyncFilter = scope.filter
    const attempt = (): Promise<Comparison | undefined> =>
      compare(context, incoming, { layout, filter, isReferenceNode, onReset }, signal)
    let found = await attempt()
    if (found === undefined && findLink(node, peerId) === undefined) {
      found = await attempt() // The connection has ended, which says nothing about the layout.
    }
    const common = found?.peerTopics?.filter(topicMatcher(settings.pubsubTopics)) ?? []
    if (common.length > 0 && common.toSorted().join() !== filter.pubsubTopics.toSorted().join()) {
      // The peer syncs only if both sides name the same shards, so retry with the peer's shards.
      filter = { pubsubTopics: common, contentTopics: [] }
      found = await attempt()
    }
    if (found !== undefined) {
      // Some layouts need equal shards, so a mismatch may be due to one that was only tried after a stray reset.
      if (found.outcome === 'mismatch') {
        scopes.delete(peerId)
      } else {
        scopes.set(peerId, { layout, filter })
      }
      return found
    }
  }
  scopes.delete(peerId)
  const hint =
    settings.contentTopics.length > 0 ? '; it may not support filtering by content topic' : ''
  const message = `the peer did not respond to the sync request${hint}`
  throw wasReset
    ? new ConnectionError(message)
    : new ProtocolViolationError('no-answer', message, peerId)
}

interface Attempt {
  readonly layout: SyncLayout
  readonly filter: SyncFilter
  readonly isReferenceNode: boolean
  readonly opened?: OpenedSession
  /** Called if the peer resets the stream before its first answer. */
  readonly onReset?: () => void
}

/** Runs one session on one stream. Resolves with undefined if the layout cannot express the filter or the peer does not answer. */
async function compare(
  { settings, index, node }: SyncContext,
  incoming: IncomingMessages,
  { layout, filter, isReferenceNode, opened, onReset }: Attempt,
  signal: AbortSignal
): Promise<Comparison | undefined> {
  const { peerId, window } = incoming
  const scope = opened === undefined ? toScope(filter, layout) : undefined
  if (opened === undefined && scope === undefined) {
    return undefined
  }
  const options = isReferenceNode ? referenceNodeOptions(layout) : undefined
  const selected = await index.select(window, signal)
  const session = new SyncSession({ index: selected, filter, window, layout, options })
  const open = (): Promise<Frames> =>
    openFrames(node, peerId, RECONCILIATION_PROTOCOL, SYNC_PAYLOAD_LIMITS.maxPayloadBytes, signal)
  let frames = opened?.frames ?? (await open())
  const traffic = { sentBytes: 0, receivedBytes: 0 }
  const close = async (): Promise<void> => {
    await frames.close(signal)
    traffic.sentBytes += frames.sentBytes
    traffic.receivedBytes += frames.receivedBytes
  }
  let asked = 0
  const ask: ProbeStream['ask'] = async (payload) => {
    asked++
    try {
      await frames.write(payload, signal)
      return await readPayload(frames, signal)
    } catch (error) {
      const isReset = hasErrorCode(error, 'ERR_CONNECTION') && findLink(node, peerId) !== undefined
      if (isReset && frames.receivedBytes === 0) {
        onReset?.()
        return undefined
      }
      throw error
    }
  }
  try {
    let firstPayload = opened?.firstPayload
    let comparedSince = window.timeStart
    if (scope !== undefined) {
      const stream = { scope, ask }
      const isOld = window.timeStart < fromMilliseconds(settings.now() - USUAL_RANGE_MS)
      const { since, reply } = isOld
        ? await findComparedSince(stream, window)
        : { since: window.timeStart, reply: undefined }
      comparedSince = since ?? window.timeEnd
      if (since !== undefined && (await mayIgnoreTopics(node, peerId, scope, signal))) {
        const bounds = { lower: window.timeStart, upper: window.timeEnd }
        const ours = selected.select(filter, bounds)
        await requestSample(stream, ours, window, (sample) => incoming.expectSample(sample))
        await Promise.all([close(), incoming.wait(signal)])
        if (incoming.isSampleForeign) {
          // The peer has nothing on our topics, so it lacks all that we have.
          const toSend = [...ours.entries(bounds)]
          const outcome = toSend.length > 0 ? 'reconciled' : 'in-sync'
          return { ...traffic, rounds: asked, outcome, toSend, layout, comparedSince }
        }
        frames = await open()
      }
      const opening = session.open()
      firstPayload = since === undefined ? reply : await ask(opening)
    }
    const { toFetch, ...found } = await exchangePayloads(
      { session, frames, incoming },
      firstPayload,
      signal
    )
    incoming.expect(toFetch, found.outcome !== undefined)
    await close()
    return found.rounds === 0 ? undefined : { ...found, ...traffic, layout, comparedSince }
  } catch (error) {
    await endStream(frames, error, signal)
    throw error
  }
}

/** True if we ask a reference node for certain topics. It ignores a list of topics for which it has no message. */
async function mayIgnoreTopics(
  node: SyncContext['node'],
  peerId: string,
  scope: ProbeStream['scope'],
  signal: AbortSignal
): Promise<boolean> {
  return (
    scope.layout === 'topics' &&
    scope.contentTopics.length + scope.pubsubTopics.length > 0 &&
    isReferenceAgent(await waitForAgent(node, peerId, signal))
  )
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
  readonly incoming: IncomingMessages
}

/**
 * Processes payloads until the session ends, the peer closes the stream, or there are `MAX_MESSAGES` differences. That limit bounds
 * our memory if a peer lists the same items again and again.
 */
async function exchangePayloads(
  { session, frames, incoming: { peerId, emit } }: Exchange,
  firstPayload: Uint8Array | undefined,
  signal: AbortSignal
): Promise<
  Pick<Comparison, 'rounds' | 'outcome' | 'toSend' | 'peerTopics'> & { toFetch: readonly SyncId[] }
> {
  let toSend: readonly SyncId[] = []
  let toFetch: readonly SyncId[] = []
  let rounds = 0
  for (let payload = firstPayload; payload !== undefined;) {
    const step = session.process(payload)
    emit({ type: 'sync:round', detail: { peerId, rounds: ++rounds } })
    toSend = [...toSend, ...step.toSend]
    toFetch = [...toFetch, ...step.toFetch]
    if (step.reply !== undefined) {
      await frames.write(step.reply, signal)
    }
    const { outcome, peerTopics } = step
    if (outcome !== undefined || toSend.length + toFetch.length >= MAX_MESSAGES) {
      return { rounds, outcome, toSend, toFetch, peerTopics }
    }
    payload = await readPayload(frames, signal)
  }
  return { rounds, outcome: undefined, toSend, toFetch }
}

/** Reads a payload. Resolves with undefined if the peer closed the stream. */
export async function readPayload(
  frames: Frames,
  signal: AbortSignal
): Promise<Uint8Array | undefined> {
  return await withDeadline('sync reply', { signal }, REPLY_TIMEOUT_MS, (deadline) =>
    frames.read(deadline.signal)
  )
}

/** Ends a stream after an error. If the peer violated the protocol, it closes the stream, as the reference node does. */
export async function endStream(
  frames: Frames,
  error: unknown,
  signal: AbortSignal
): Promise<void> {
  if (hasErrorCode(error, 'ERR_INVALID_MESSAGE', 'ERR_PROTOCOL_VIOLATION', 'ERR_LIMIT_EXCEEDED')) {
    await frames.close(signal)
  } else {
    frames.abort()
  }
}
