import { peerIdFromString } from '@libp2p/peer-id'
import {
  type IEncoder,
  type ILightPush,
  type IMessage,
  type ISendOptions,
  LightPushError,
  type LightPushSDKResult
} from '@waku/interfaces'
import { hasErrorCode } from 'waku-light/errors'
import { messageSizeBytes, NANOSECONDS_PER_MS, poolOf } from 'waku-light/internal'
import type { PushAttempt, PushResult } from 'waku-light/light-push'
import { type WakuMessage } from 'waku-light/message'
import { decodeWakuMessage, LIGHT_PUSH_2_PROTOCOL, LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import { copyValue } from './copy-value.ts'
import type { Libp2pView } from './libp2p.ts'
import { type Settings, toCount } from './options.ts'
import { copyProof, encodeProto, MAX_WIRE_BYTES } from './proto.ts'
import type { GetSession, Session } from './session.ts'
import { warn } from './unsupported.ts'

/** How long a message waits for a connection or a busy node, in milliseconds. */
const MAX_WAIT_MS = 60_000
/** How long one timestamp is used: store nodes drop a message that is 20 s old. */
const FRESH_MS = 15_000
/** On a slow link, a large message may use the rest of those 20 s. */
const MAX_UPLOAD_MS = 5_000
const MIN_BYTES_PER_MS = 3
const PAUSE_MS = 1_000
/** The usual size limits of logos-delivery. Before v0.40, they also apply to the relayed form of a message. */
const NODE_LIMITS = [153_600, MAX_WIRE_BYTES]
/** What relay adds to a message, besides its pubsub topic. */
const RELAY_BYTES = 10

/** The light push client, which publishes messages. Available as `node.lightPush`. */
export class LightPush implements ILightPush {
  readonly multicodec: string[] = [LIGHT_PUSH_3_PROTOCOL, LIGHT_PUSH_2_PROTOCOL]
  readonly [Symbol.toStringTag]: string = 'LightPush'
  readonly #getSession: GetSession
  readonly #settings: Settings
  readonly #libp2p: Libp2pView
  #lastTimestamp = 0n

  constructor(getSession: GetSession, settings: Settings, libp2p: Libp2pView) {
    this.#libp2p = libp2p
    this.#getSession = getSession
    this.#settings = settings
  }

  /** Does nothing, because nothing runs in the background. */
  start(): void {}

  /** Does nothing, like {@link LightPush.start}. */
  stop(): void {}

  /**
   * Publishes a message. The promise only resolves after all retries have finished, so the result
   * is final.
   */
  async send(
    encoder: IEncoder,
    message: IMessage,
    options?: ISendOptions
  ): Promise<LightPushSDKResult> {
    const { pubsubTopic } = encoder
    try {
      return await this.#send(encoder, pubsubTopic, message, options)
    } catch (reason) {
      // The SDK encodes for each node, so each has the failure.
      const error = toSdkError(reason)
      const session = await this.#getSession().catch(() => undefined)
      const peerIds =
        error === LightPushError.NO_PEER_AVAILABLE ? [] : this.#findPeers(session, options)
      const failures = peerIds.map((id) => ({ error, peerId: peerIdFromString(id) }))
      return fail(failures, reason, error)
    }
  }

  /** The connected nodes that a message goes to, if all is well. */
  #findPeers(session: Session | undefined, options: Settings['lightPush'] | undefined): string[] {
    const count = toCount(options?.numPeersToUse) ?? 0
    return (session?.node.peers ?? [])
      .filter(
        ({ isConnected, services }) => isConnected && services?.includes('light-push') !== false
      )
      .slice(0, Math.max(count, this.#settings.pushCount))
      .map(({ peerId }) => peerId)
  }

  async #send(
    encoder: IEncoder,
    pubsubTopic: string,
    given: IMessage,
    options?: ISendOptions
  ): Promise<LightPushSDKResult> {
    const { autoRetry = true, maxAttempts, useLegacy } = { ...this.#settings.lightPush, ...options }
    if (!pubsubTopic) {
      stop(LightPushError.NO_PEER_AVAILABLE, 'the encoder must have a `pubsubTopic`')
    }
    const { payload, timestamp, rateLimitProof } = given ?? stop(LightPushError.GENERIC_FAIL)
    if (!payload?.length) {
      stop(LightPushError.EMPTY_PAYLOAD)
    }
    // A copy, because the app may reuse its buffer and its date while the message waits.
    const message = {
      ...given,
      payload: copyValue(payload),
      timestamp: copyValue(timestamp),
      rateLimitProof: rateLimitProof && copyProof(rateLimitProof)
    }
    const startMs = Date.now()
    if (globalThis.navigator?.onLine === false) {
      // Connections are probably dead, and the fate of a message that is written to one stays unknown.
      const { ping } = this.#libp2p.services
      await Promise.allSettled(this.#libp2p.getPeers().map((peer) => ping.ping(peer)))
    }
    // At once: ReliableChannel has just computed the hash, and counts on the same millisecond.
    let encoded = await this.#encode(encoder, message)
    const session = await this.#getSession()
    const client = useLegacy ? session.legacyPush : session.lightPush
    const mayRestamp = autoRetry && !message.timestamp && !encoded.rateLimitProof
    const endMs = startMs + (mayRestamp ? MAX_WAIT_MS : FRESH_MS)
    for (let isFirst = true; ; isFirst = false) {
      const mustWait = autoRetry && session.mayConnect && !session.offers('light-push')
      if (mustWait) {
        await session.ready('light-push', endMs - Date.now())
      }
      if (mayRestamp && (mustWait || !isFirst)) {
        encoded = await this.#encode(encoder, message)
      }
      const { rateLimitProof, ...outgoing } = encoded
      const proof = rateLimitProof ? () => rateLimitProof : this.#settings.proof
      // A prover may take long, so the client sets the timestamp, unless `meta` may depend on it.
      const isStampedLate = proof && mayRestamp && !outgoing.meta
      const uploadMs = Math.min(outgoing.payload.length / MIN_BYTES_PER_MS, MAX_UPLOAD_MS)
      const redundancy = this.#findPeers(session, options).length || 1
      const result = await client.push(
        isStampedLate ? { ...outgoing, timestamp: undefined } : outgoing,
        {
          pubsubTopic,
          proof,
          retry: Boolean(autoRetry),
          // Sending to several nodes at once is one attempt.
          maxAttempts: toCount(maxAttempts) && Number(maxAttempts) + redundancy - 1,
          redundancy,
          timeoutMs: Math.max(
            1,
            Math.min(endMs - Date.now(), isStampedLate ? Infinity : FRESH_MS) + uploadMs
          )
        }
      )
      if (!autoRetry || !session.mayConnect || !mayWork(result, endMs)) {
        return toResult(session, result)
      }
      if (result.status === 'unknown') {
        // It may have arrived. With a new timestamp it would be shown twice.
        return toResult(session, result, await isStored(session, result, endMs).catch(() => false))
      }
      await session.until(() => false, PAUSE_MS)
    }
  }

  async #encode(encoder: IEncoder, message: IMessage): Promise<WakuMessage> {
    let wire: Uint8Array | undefined
    let failure = LightPushError.SIZE_TOO_BIG
    try {
      const proto = await encoder.toProtoObj(message)
      wire = proto && encodeProto(proto)
      if (!proto && (await encoder.toWire(message))) {
        failure = LightPushError.ENCODE_FAILED
      }
    } catch (cause) {
      stop(LightPushError.GENERIC_FAIL, cause)
    }
    if (!wire || wire.length > MAX_WIRE_BYTES) {
      stop(failure)
    }
    let encoded: WakuMessage
    try {
      encoded = decodeWakuMessage(wire)
    } catch (cause) {
      // Nodes refuse what does not decode, such as a `meta` of more than 64 bytes.
      stop(LightPushError.REMOTE_PEER_REJECTED, cause)
    }
    const size = messageSizeBytes(encoded)
    const relayedSize = size + encoder.pubsubTopic.length + RELAY_BYTES
    if (NODE_LIMITS.some((limit) => size <= limit && relayedSize > limit)) {
      stop(
        failure,
        "the message would exceed a typical node's size limit once relayed, so it might be silently dropped"
      )
    }
    const { timestamp, meta } = encoded
    if (message.timestamp || meta || !timestamp) {
      // As in the SDK, a timestamp of 0 becomes the current time.
      return { ...encoded, timestamp: timestamp || undefined }
    }
    // Within one millisecond, equal payloads would be one message, and others would be sorted by their hash.
    const isSameMs = timestamp / NANOSECONDS_PER_MS === this.#lastTimestamp / NANOSECONDS_PER_MS
    this.#lastTimestamp = isSameMs ? this.#lastTimestamp + 1n : timestamp
    return { ...encoded, timestamp: this.#lastTimestamp }
  }
}

/** True if waiting can change the result. */
function mayWork({ status, attempts, waitingUntilMs = 0 }: PushResult, endMs: number): boolean {
  const isPassing = ({ reason, retryHelps }: PushAttempt): boolean =>
    reason === 'rate-limited' || (reason === 'not-sent' && retryHelps)
  const isRefused = attempts.some(({ reason }) => reason === 'refused' || reason === 'not-relayed')
  return (
    !attempts.some((attempt) => attempt.status === 'published') &&
    !isRefused &&
    Math.max(waitingUntilMs, Date.now() + 2 * PAUSE_MS) < endMs &&
    (status === 'unknown' || attempts.length === 0 || attempts.some(isPassing))
  )
}

async function isStored(
  session: Session,
  { messageHash }: PushResult,
  endMs: number
): Promise<boolean> {
  await session.until(() => false, PAUSE_MS)
  await session.until(() => session.offers('light-push'), endMs - Date.now())
  const [isFound] = await session.store.has(messageHash ? [messageHash] : [], { timeoutMs: 5_000 })
  return isFound === true
}

/**
 * Lists the nodes that took the message, or else each node's failure: apps take any failure for a lost message, and send it again.
 * The refusal of a node that serves other shards is left out, because the SDK does not ask such a node.
 */
function toResult(session: Session, result: PushResult, isFound = false): LightPushSDKResult {
  const { attempts, hint, waitingUntilMs } = result
  const error: unknown = result.error
  const answers = new Map(
    ['failed', 'unknown', 'published']
      .flatMap((status) => attempts.filter((one) => one.status === status))
      .filter(({ reason, peerId }) => reason !== 'not-sent' && !peerId.includes('/'))
      .map((one) => [one.peerId, one])
  )
  const successes: LightPushSDKResult['successes'] = []
  const failures: LightPushSDKResult['failures'] = []
  let cause = error
  for (const [id, { status, reason, statusDesc = '', statusCode }] of answers) {
    const peerId = peerIdFromString(id)
    cause = statusDesc || reason
    if (status === (isFound ? 'unknown' : 'published')) {
      successes.push(peerId)
    } else if (!servesShard(session, id, result.pubsubTopic)) {
      cause = `${id} does not serve this shard: ${String(error)}`
    } else if (reason !== 'no-answer') {
      // Only light push 2 has no status code.
      const isProof = !statusCode && /rln (proof|validation)/i.test(statusDesc)
      failures.push({
        error: isProof ? LightPushError.RLN_PROOF_GENERATION : LightPushError.REMOTE_PEER_REJECTED,
        peerId
      })
    } else {
      failures.push({ error: LightPushError.NO_RESPONSE, peerId })
    }
  }
  if (successes.length > 0) {
    return { successes, failures: [] }
  }
  return fail(
    waitingUntilMs && failures.length === 0
      ? [{ error: LightPushError.TOO_MANY_REQUESTS }]
      : failures,
    `${String(cause)}${hint ? `; ${hint} (see setDefaultBootstrap)` : ''}`
  )
}

function servesShard({ node }: Session, id: string, pubsubTopic = ''): boolean {
  const shards = poolOf(node)
    .candidates()
    .find(({ peerId }) => peerId === id)?.shards
  return !shards?.length || shards.some((shard) => pubsubTopic.endsWith(`/${shard}`))
}

/** Ends a send before any node is asked, with the error that the SDK has for that case. */
function stop(failure: LightPushError, cause: unknown = 'nothing was sent'): never {
  throw Object.assign(new Error(String(cause)), { failure })
}

function toSdkError(error: unknown): LightPushError {
  if (hasErrorCode(error, 'ERR_MESSAGE_TOO_LARGE')) {
    return LightPushError.SIZE_TOO_BIG
  }
  if (hasErrorCode(error, 'ERR_INVALID_ARGUMENT')) {
    return LightPushError.GENERIC_FAIL
  }
  // A push throws nothing else but the error of its prover.
  return hasErrorCode(error, 'ERR_CLOSED', 'ERR_NO_USABLE_PEER')
    ? LightPushError.NO_PEER_AVAILABLE
    : ((error as { failure?: LightPushError } | undefined)?.failure ??
        LightPushError.RLN_PROOF_GENERATION)
}

/** Warns, because the result has no place for the reason, and many apps do not look at it. */
function fail(
  given: LightPushSDKResult['failures'],
  reason: unknown,
  error = given[0]?.error ?? LightPushError.NO_PEER_AVAILABLE
): LightPushSDKResult {
  warn(`send failed (${error}): ${String(reason)}`)
  const failures = given.length > 0 ? given : [{ error: LightPushError.NO_PEER_AVAILABLE }]
  return { successes: [], failures }
}
