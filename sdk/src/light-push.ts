import type { PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import {
  type IEncoder,
  type ILightPush,
  type IMessage,
  type IProtoMessage,
  type ISendOptions,
  LightPushError,
  type LightPushSDKResult
} from '@waku/interfaces'
import { hasErrorCode, InvalidMessageError } from 'waku-light/errors'
import type { PushAttempt, PushResult } from 'waku-light/light-push'
import { assertMessage, NANOSECONDS_PER_MS, type WakuMessage } from 'waku-light/message'
import { LIGHT_PUSH_2_PROTOCOL, LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import { copyValue } from './copy-value.ts'
import type { Libp2pView } from './libp2p.ts'
import { assertTopics } from './messages.ts'
import type { Settings } from './options.ts'
import { copyProof, fromProto } from './proto.ts'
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

/** `node.lightPush`. */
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

  /** See {@link LightPush.start}. */
  stop(): void {}

  /** Publishes a message. All retries happen before it resolves, so the result is final. */
  async send(
    encoder: IEncoder,
    message: IMessage,
    options?: ISendOptions
  ): Promise<LightPushSDKResult> {
    assertTopics(encoder)
    if (!message?.payload?.length) {
      return fail(LightPushError.EMPTY_PAYLOAD, 'message.payload has no bytes')
    }
    // A copy, because the app may reuse its buffer and its date while the message waits.
    const { payload, timestamp, rateLimitProof } = message
    const copy = {
      ...message,
      payload: copyValue(payload),
      timestamp: copyValue(timestamp),
      rateLimitProof: rateLimitProof && copyProof(rateLimitProof)
    }
    try {
      return await this.#send(encoder, copy, options)
    } catch (error) {
      return fail(toSdkError(error), error)
    }
  }

  async #send(
    encoder: IEncoder,
    message: IMessage,
    options?: ISendOptions
  ): Promise<LightPushSDKResult> {
    const {
      autoRetry = true,
      maxAttempts,
      useLegacy,
      numPeersToUse
    } = { ...this.#settings.lightPush, ...options }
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
      const result = await client.push(
        isStampedLate ? { ...outgoing, timestamp: undefined } : outgoing,
        {
          pubsubTopic: encoder.pubsubTopic,
          proof,
          retry: autoRetry,
          maxAttempts,
          redundancy: numPeersToUse,
          timeoutMs: Math.max(
            1,
            Math.min(endMs - Date.now(), isStampedLate ? Infinity : FRESH_MS) + uploadMs
          )
        }
      )
      if (!autoRetry || !session.mayConnect || !mayWork(result, endMs)) {
        return toResult(result)
      }
      if (result.status === 'unknown') {
        // It may have arrived. With a new timestamp it would be shown twice.
        return toResult(result, await isStored(session, result, endMs).catch(() => false))
      }
      await session.until(() => false, PAUSE_MS)
    }
  }

  async #encode(encoder: IEncoder, message: IMessage): Promise<WakuMessage> {
    let encoded: WakuMessage
    try {
      encoded = fromProto((await encoder.toProtoObj(message)) as IProtoMessage)
      assertMessage(encoded, Infinity)
    } catch (cause) {
      throw new InvalidMessageError(`the encoder failed: ${String(cause)}`)
    }
    const { timestamp, meta } = encoded
    if (message.timestamp || meta || !timestamp) {
      return encoded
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
    status !== 'published' &&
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

/** Lists no failure beside a success, because apps take any failure for a lost message. */
function toResult(result: PushResult, isFound = false): LightPushSDKResult {
  const { status, attempts, error, hint, waitingUntilMs } = result
  const decisive = attempts.filter((one) => one.status === status && one.reason !== 'not-sent')
  const peerIds = [...new Set(decisive.map(({ peerId }) => peerId))]
    .filter((peerId) => !peerId.includes('/'))
    .map((peerId) => peerIdFromString(peerId))
  if (status === 'published' || (isFound && peerIds.length > 0)) {
    return { successes: peerIds, failures: [] }
  }
  const last = decisive.at(-1)
  if (last === undefined) {
    const code = waitingUntilMs
      ? LightPushError.TOO_MANY_REQUESTS
      : LightPushError.NO_PEER_AVAILABLE
    return fail(code, error ?? attempts.at(-1)?.error)
  }
  const code =
    last.reason === 'no-answer' ? LightPushError.NO_RESPONSE : LightPushError.REMOTE_PEER_REJECTED
  const advice = hint ? `; ${hint}, see setDefaultBootstrap` : ''
  return fail(code, `${last.statusDesc ?? last.reason}${advice}`, peerIds.at(-1))
}

function toSdkError(error: unknown): LightPushError {
  if (hasErrorCode(error, 'ERR_MESSAGE_TOO_LARGE')) {
    return LightPushError.SIZE_TOO_BIG
  }
  if (hasErrorCode(error, 'ERR_INVALID_MESSAGE', 'ERR_INVALID_ARGUMENT')) {
    return LightPushError.ENCODE_FAILED
  }
  // A push throws nothing else but the error of its prover.
  return hasErrorCode(error, 'ERR_CLOSED', 'ERR_NO_USABLE_PEER')
    ? LightPushError.NO_PEER_AVAILABLE
    : LightPushError.RLN_PROOF_GENERATION
}

/** Warns, because the result has no place for the reason, and many apps do not look at it. */
function fail(error: LightPushError, reason: unknown, peerId?: PeerId): LightPushSDKResult {
  warn(`send failed: ${error}: ${String(reason)}`)
  return { successes: [], failures: [{ error, ...(peerId && { peerId }) }] }
}
