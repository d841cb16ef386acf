import { copyBytes, createRequestId, toHex } from '../../base/lib/bytes.ts'
import {
  assertBoolean,
  assertKnownKeys,
  assertObject,
  assertText,
  definedOnly
} from '../../base/lib/checks.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import {
  assertMessage,
  messageHash,
  messageSizeBytes,
  type WakuMessage
} from '../../base/message/message.ts'
import { parseContentTopic } from '../../base/message/topics.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { assertNoData, assertNoSlip } from '../../light-push/slips.ts'
import type { OutboxConfirmation, OutboxEntry, OutboxMessage } from './entry.ts'
import { assertConfirmation, type OutboxParts, type OutboxSettings } from './options.ts'
import type { OutboxKey } from './storage.ts'

const OPTIONS = ['id', 'key', 'ordered', 'pubsubTopic', 'confirm', 'restamp', 'signal', 'codec']

/** How long a key is remembered. */
const KEY_LIFETIME_MS = 30 * 86_400_000

/** Options for {@link Outbox.enqueue}. */
export interface EnqueueOptions {
  /**
   * The id of the new entry. Defaults to a random id. With a codec, it defaults to the `id` that
   * readers see.
   *
   * Enqueuing the same message with the same id again returns the existing entry, so your app can
   * safely repeat the call after a crash. If a codec encrypts the message, the contents aren't
   * compared.
   */
  readonly id?: string | undefined
  /**
   * An idempotency key. For 30 days, the outbox sends only the first message that is enqueued with
   * this key on the same topic.
   *
   * Later calls with the key return the first entry, even if their message is different or the
   * outbox no longer lists that entry.
   */
  readonly key?: string | undefined
  /**
   * Whether the message waits for earlier messages to be sent first. Set this to `false` to allow
   * many messages to be in flight at once.
   *
   * @default true
   */
  readonly ordered?: boolean | undefined
  /**
   * The pubsub topic (shard) to publish on. By default, it is derived from the content topic when
   * the message is sent.
   */
  readonly pubsubTopic?: string | undefined
  /** When this entry counts as delivered. Defaults to the outbox's `confirm` option. */
  readonly confirm?: OutboxConfirmation | undefined
  /**
   * Whether to resend this message with a new timestamp if it appears to be lost. Defaults to the
   * outbox's `restamp` option.
   */
  readonly restamp?: boolean | undefined
  /** Aborts the call. The entry may have been added anyway. */
  readonly signal?: AbortSignal | undefined
}

/** An entry before the storage has assigned its `seq`. */
export type NewEntry = Omit<OutboxEntry, 'seq'>

/** What the storage gets for a new entry. */
export interface Addition {
  readonly entry: NewEntry
  readonly message: OutboxMessage
  readonly key: OutboxKey | undefined
}

/** Checks and copies the arguments of {@link Outbox.enqueue}. */
export function toEntry(
  given: OutboxMessage,
  options: EnqueueOptions,
  settings: OutboxSettings,
  components: Pick<OutboxParts, 'storage' | 'store'>
): Addition {
  assertKnownKeys(options, OPTIONS)
  const { id = createRequestId(), pubsubTopic } = options
  const { confirm = settings.confirm, restamp = settings.restamp } = options
  assertText('id', id)
  const enqueuedAtMs = settings.clock()
  const message = copyMessage(given)
  const stamped = { ...message, timestamp: fromMilliseconds(enqueuedAtMs) }
  assertMessage(stamped, settings.maxMessageBytes)
  if (pubsubTopic === undefined) {
    parseContentTopic(message.contentTopic, 'message.contentTopic')
  } else {
    assertText('pubsubTopic', pubsubTopic)
  }
  assertConfirmation(options, components)
  assertBoolean('ordered', options.ordered ?? true)
  assertBoolean('restamp', restamp)
  assertNoSlip(given, pubsubTopic)
  const ephemeral = message.ephemeral === true
  if (ephemeral && options.confirm === 'stored') {
    throw new InvalidArgumentError('confirm', "cannot be 'stored' for an ephemeral message")
  }
  let key: OutboxKey | undefined
  if (options.key !== undefined) {
    assertText('key', options.key)
    if (!components.storage.keepsKeys) {
      throw new InvalidArgumentError(
        'key',
        'is not supported by this outbox storage; omit it, or use storage that declares keepsKeys: true'
      )
    }
    const scoped = JSON.stringify([pubsubTopic, message.contentTopic, options.key])
    key = {
      name: toHex(messageHash(scoped, { contentTopic: '', payload: new Uint8Array() })),
      untilMs: enqueuedAtMs + KEY_LIFETIME_MS
    }
  }
  const entry: NewEntry = definedOnly({
    id,
    revision: 0,
    state: 'queued',
    contentTopic: message.contentTopic,
    pubsubTopic,
    ephemeral,
    confirm: ephemeral ? 'published' : confirm,
    restamp: restamp && !ephemeral,
    ordered: options.ordered,
    key: key?.name,
    sizeBytes: messageSizeBytes(stamped),
    fingerprint: toHex(messageHash(pubsubTopic ?? '', message)),
    enqueuedAtMs,
    attempts: 0,
    sent: []
  })
  return { entry, message, key }
}

function copyMessage(given: OutboxMessage): WakuMessage {
  assertObject('message', given)
  assertNoData(given, 'enqueue')
  const { contentTopic, payload, meta, version, ephemeral } = given
  if ((given as { timestamp?: unknown }).timestamp !== undefined) {
    throw new InvalidArgumentError(
      'message.timestamp',
      'must be omitted because the outbox sets it'
    )
  }
  return definedOnly({
    contentTopic,
    payload: copyBytes(payload),
    meta: meta === undefined ? undefined : copyBytes(meta),
    version,
    ephemeral
  })
}
