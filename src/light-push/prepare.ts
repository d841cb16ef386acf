import { InvalidArgumentError, LimitExceededError } from '../errors.ts'
import { copyBytes } from '../lib/bytes.ts'
import { assertObject, assertPositive, assertText } from '../lib/checks.ts'
import type { Deadline } from '../lib/deadline.ts'
import { fromMilliseconds, MAX_AGE_MS, MAX_ARRIVAL_MS, toDate, toNanoseconds } from '../lib/time.ts'
import { whenReady } from '../lib/when-ready.ts'
import type { Codec } from '../message/codec.ts'
import type { MaybeCodec } from '../message/codec-types.ts'
import { assertCodec, encodeContent } from '../message/content.ts'
import { assertMessage, messageHash, type WakuMessage } from '../message/message.ts'
import { type NetworkConfig, parseContentTopic, toPubsubTopic } from '../message/topics.ts'
import { LARGE_BYTES } from '../peers/link.ts'
import { encodeWakuMessage } from '../wire/message.ts'
import type {
  LightPushComponents,
  OutgoingData,
  OutgoingMessage,
  PushOptions,
  PushSettings
} from './options.ts'
import { assertProver } from './proof.ts'
import type { PreparedMessage, PushAttempt } from './result.ts'
import { warnAboutKeys, warnAboutMessage, warnAboutSwitch, warnAboutTimestamp } from './slips.ts'

const PUSH_OPTIONS: readonly (keyof PushOptions)[] = [
  'signal',
  'timeoutMs',
  'onProgress',
  'pubsubTopic',
  'proof',
  'maxAttempts',
  'retry',
  'redundancy',
  'confirm',
  'sender'
]

/** A message in its final form. */
export interface EncodedMessage {
  readonly contentTopic: string
  readonly info: PreparedMessage
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly hasProof: boolean
  /** Returns an error if it is too late to send the message. */
  readonly checkAge: () => Error | undefined
  /** Returns an error if an attempt that has just ended came so late that stores may drop the message. */
  readonly checkArrival: (attempt: PushAttempt) => Error | undefined
  /** Encodes the same message with a new rate limit proof, which is not part of the hash. */
  readonly renewProof: () => Promise<EncodedMessage>
}

/**
 * Checks the arguments of a push and copies the message, before any I/O.
 *
 * @throws {@link InvalidArgumentError}, {@link MessageTooLargeError}
 */
export function checkMessage(
  message: OutgoingMessage,
  options: PushOptions,
  { store }: LightPushComponents,
  settings: PushSettings
): WakuMessage {
  assertObject('message', message)
  assertObject('options', options)
  if (message.payload === undefined && 'data' in message) {
    throw new InvalidArgumentError(
      'message.payload',
      'is missing; to send data, pass a codec, as in push(message, { codec: json() })'
    )
  }
  const copy = copyMessage(message, settings)
  if (copy.timestamp === 0n) {
    // nodes replace 0 with their own time, which changes the hash
    throw new InvalidArgumentError(
      'message.timestamp',
      'must not be 0; omit it to use the current time'
    )
  }
  const { pubsubTopic, proof, maxAttempts = 1, redundancy = 1, confirm = 'published' } = options
  if (pubsubTopic === undefined) {
    parseContentTopic(copy.contentTopic, 'message.contentTopic')
  } else {
    assertText('pubsubTopic', pubsubTopic)
  }
  assertProver(proof)
  assertPositive({ maxAttempts, redundancy }, ['maxAttempts', 'redundancy'])
  const canConfirm = confirm === 'stored' && store !== undefined && copy.ephemeral !== true
  if (confirm !== 'published' && !canConfirm) {
    throw new InvalidArgumentError(
      'confirm',
      "can only be 'stored' with a store, and for a message that is not ephemeral"
    )
  }
  warnAboutMessage(message, pubsubTopic)
  if (options.sender === undefined) {
    warnAboutTimestamp(copy, settings.now())
  }
  warnAboutKeys(options, [...PUSH_OPTIONS, 'codec'], 'the push option ')
  warnAboutSwitch('retry', options.retry)
  return copy
}

/**
 * Like {@link checkMessage}, for a push with a codec. Returns a promise only if the codec does.
 *
 * @throws {@link InvalidArgumentError}, {@link MessageTooLargeError}, or what the codec throws
 */
export function encodeData(
  message: OutgoingData<unknown>,
  options: PushOptions & { readonly codec?: MaybeCodec | undefined },
  components: LightPushComponents,
  settings: PushSettings
): WakuMessage | Promise<WakuMessage> {
  assertCodec(options.codec, 'encode')
  assertObject('message', message)
  const { data, contentTopic, timestamp, meta, ephemeral, ...others } = message
  // Sending the payload as it is could publish what the app means to encrypt.
  if (!('data' in message) || (others as Partial<OutgoingMessage>).payload !== undefined) {
    throw new InvalidArgumentError(
      'message.data',
      'must be given instead of payload if there is a codec'
    )
  }
  const empty = { ...others, contentTopic, timestamp, meta, ephemeral, payload: new Uint8Array() }
  const draft = checkMessage(empty, options, components, settings)
  const content = encodeContent(options.codec as Codec<unknown>, data, {
    contentTopic,
    writtenAt: draft.timestamp ?? settings.createTimestamp(),
    ephemeral: ephemeral === true,
    maxPayloadBytes: settings.maxMessageBytes
  })
  return whenReady(content, (ready) => copyMessage({ ...draft, ...ready }, settings))
}

/**
 * Copies a message, and checks its fields and its size.
 *
 * @throws {@link InvalidArgumentError}, {@link MessageTooLargeError}
 */
export function copyMessage(message: OutgoingMessage, settings: PushSettings): WakuMessage {
  const { payload, contentTopic, timestamp, meta, version, ephemeral } = message
  const copy = {
    payload: copyBytes(payload),
    contentTopic,
    version,
    timestamp: timestamp === undefined ? undefined : toNanoseconds(timestamp, 'message.timestamp'),
    meta: meta === undefined ? undefined : copyBytes(meta),
    ephemeral
  }
  assertMessage(
    { ...copy, timestamp: copy.timestamp ?? fromMilliseconds(settings.now()) },
    settings.maxMessageBytes
  )
  return copy
}

/** Copies the options, including inherited ones, because the caller may reuse the object during the push. */
export function copyOptions(options: PushOptions): PushOptions {
  return Object.fromEntries(PUSH_OPTIONS.map((name) => [name, options[name]]))
}

/**
 * Adds timestamp, pubsub topic and rate limit proof to a message, and encodes it.
 *
 * @param time - the timestamp, unless the app has chosen one
 * @throws what `proof` or the sender throws, and {@link InvalidArgumentError} for a wrong proof or if the network has no topic for the message
 */
export async function encodeMessage(
  message: WakuMessage,
  time: bigint,
  network: NetworkConfig,
  options: PushOptions,
  settings: PushSettings,
  deadline: Deadline
): Promise<EncodedMessage> {
  const { proof, sender } = options
  const { contentTopic } = message
  const { now } = sender ?? settings
  const chosen = sender ? undefined : message.timestamp
  const timestamp = chosen ?? time
  const pubsubTopic =
    options.pubsubTopic ?? toPubsubTopic(contentTopic, network, 'message.contentTopic')
  // The timestamp is in the future if the clock was set back.
  const ageMs = (): number => Math.abs(now() - toDate(timestamp).getTime())
  const stampedAtMs = settings.clock.now() - ageMs()
  const checkAge = (): Error | undefined =>
    chosen === undefined && !message.ephemeral && ageMs() > MAX_AGE_MS
      ? new LimitExceededError(
          'the message became too old to be stored while it waited for a node or a proof',
          MAX_AGE_MS
        )
      : undefined
  const checkArrival = ({ status, durationMs }: PushAttempt): Error | undefined => {
    const ms =
      chosen === undefined && status === 'published'
        ? settings.clock.now() - stampedAtMs
        : durationMs
    const mayBeLink = status === 'published' || message.payload.length >= LARGE_BYTES
    return ms > MAX_ARRIVAL_MS && mayBeLink && !message.ephemeral
      ? new LimitExceededError(
          `the link may be too slow for this message: sending it took ${Math.round(ms / 1000)} s, and stores drop one that arrives after 20 s`,
          MAX_ARRIVAL_MS
        )
      : undefined
  }
  const encode = async (isRenewal: boolean): Promise<EncodedMessage> => {
    deadline.throwIfAborted()
    let final: WakuMessage = { ...message, timestamp }
    if (proof !== undefined) {
      final = {
        ...final,
        rateLimitProof: copyBytes(
          await proof(final, pubsubTopic, { signal: deadline.signal, isRenewal })
        )
      }
      assertMessage(final, settings.maxMessageBytes)
    }
    await sender?.beforeSend?.(final, pubsubTopic)
    return {
      contentTopic,
      info: { messageHash: messageHash(pubsubTopic, final), pubsubTopic, timestamp },
      bytes: encodeWakuMessage(final),
      hasProof: Boolean(final.rateLimitProof?.length),
      checkAge,
      checkArrival,
      renewProof: () => encode(true)
    }
  }
  return await encode(false)
}
