import { whenReady } from '../../base/lib/async/when-ready.ts'
import { createRequestId, encodeText, toHex } from '../../base/lib/bytes.ts'
import { definedOnly } from '../../base/lib/checks.ts'
import { distinctTimes } from '../../base/lib/time.ts'
import type { Codec } from '../../base/message/codec.ts'
import { assertData, encodeContent } from '../../base/message/content.ts'
import { deriveMeta, ENCRYPTED, hasContentId, idOf } from '../../base/message/identity.ts'
import { assertMessage, messageHash, type WakuMessage } from '../../base/message/message.ts'
import { type Addition, type EnqueueOptions, toEntry } from './enqueue.ts'
import type { OutboxMessage } from './entry.ts'
import type { OutboxParts, OutboxSettings } from './options.ts'

const NO_BYTES = /* @__PURE__ */ new Uint8Array()

/** A message with data for a codec. */
export interface OutboxData extends Omit<OutboxMessage, 'payload' | 'version'> {
  readonly data: unknown
}

/** An encoded message. */
export interface Encoded {
  /** The id that readers see. It is undefined if that depends on the timestamp, as with an app's own `meta`. */
  readonly id: string | undefined
  readonly message: WakuMessage
}

/**
 * Encodes data, and gives the message an identity that all its copies share. Returns a promise only if the codec does.
 *
 * @throws an {@link InvalidArgumentError}, {@link MessageTooLargeError}, or what the codec throws
 */
export function encodeOnce(
  { data, contentTopic, meta, ephemeral }: OutboxData,
  codec: Codec<unknown>,
  writtenAt: bigint,
  maxBytes: number
): Encoded | Promise<Encoded> {
  const context = { contentTopic, writtenAt, ephemeral: ephemeral === true }
  const encoding = encodeContent(codec, data, { ...context, maxPayloadBytes: maxBytes })
  return whenReady(encoding, (content) => {
    const message = { ...content, contentTopic, ephemeral, meta: meta as WakuMessage['meta'] }
    // An encrypted payload is unique.
    if (content.version !== ENCRYPTED) {
      message.meta ??= deriveMeta(encodeText(createRequestId()), contentTopic, writtenAt)
    }
    assertMessage({ ...message, timestamp: writtenAt }, maxBytes)
    const id = hasContentId(message) ? idOf({ ...message, messageHash: NO_BYTES }) : undefined
    return { id, message }
  })
}

/** Like {@link toEntry}, for a call with a codec. */
export function toEncodedEntry(
  given: OutboxData,
  { codec, ...options }: EnqueueOptions & { readonly codec?: unknown },
  settings: OutboxSettings,
  components: OutboxParts
): Addition | Promise<Addition> {
  assertData(given, codec)
  const { data, ...fields } = given
  // This checks and copies all other arguments before the codec runs.
  const empty = toEntry({ ...fields, payload: NO_BYTES }, options, settings, components).message
  const time = distinctTimes(settings.clock)()
  const writtenAt =
    components.lightPush.newestStored?.advance(empty.contentTopic, 'writtenAt', time) ?? time
  const encoding = encodeOnce(
    { ...empty, data },
    codec as Codec<unknown>,
    writtenAt,
    settings.maxMessageBytes
  )
  return whenReady(encoding, ({ id, message }) => {
    const addition = toEntry(message, { id, ...definedOnly(options) }, settings, components)
    // A repeated call gets another identity, and another ciphertext.
    const stable = message.version === ENCRYPTED ? empty : { ...empty, payload: message.payload }
    const fingerprint = toHex(messageHash(options.pubsubTopic ?? '', stable))
    return { ...addition, entry: { ...addition.entry, fingerprint } }
  })
}
