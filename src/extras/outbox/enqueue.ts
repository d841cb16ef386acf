import { copyBytes, createRequestId, toHex } from '../../base/lib/bytes.ts'
import { assertKnownKeys, assertObject, assertText, definedOnly } from '../../base/lib/checks.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import {
  assertMessage,
  messageHash,
  messageSizeBytes,
  type WakuMessage
} from '../../base/message/message.ts'
import { parseContentTopic } from '../../base/message/topics.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { warnAboutMessage, warnAboutSwitch } from '../../light-push/slips.ts'
import type { OutboxConfirmation, OutboxEntry, OutboxMessage } from './entry.ts'
import { assertConfirmation, type OutboxComponents, type OutboxSettings } from './options.ts'
import type { OutboxKey } from './storage.ts'

/** How long a key is remembered. */
const KEY_LIFETIME_MS = 30 * 86_400_000

/** Options of {@link Outbox.enqueue}. */
export interface EnqueueOptions {
  /**
   * Identifies the entry. Enqueuing the same message under the same id again returns the existing entry, so that an app can
   * repeat a call after a crash. @default a random id
   */
  readonly id?: string | undefined
  /**
   * Sends only the first message with this key on its topic, for 30 days. Later calls return the first entry, whatever their content,
   * even if the outbox no longer lists it.
   */
  readonly key?: string | undefined
  /** `false` sends the message without waiting for earlier ones, so that many can be under way at a time. @default true */
  readonly ordered?: boolean | undefined
  /** @default derived from the content topic on sending */
  readonly pubsubTopic?: string | undefined
  /** @default the option of the outbox */
  readonly confirm?: OutboxConfirmation | undefined
  /** @default the option of the outbox */
  readonly restamp?: boolean | undefined
  /** Aborts the call. The entry may have been added anyway. */
  readonly signal?: AbortSignal | undefined
}

/** An entry before the storage has assigned its `seq`. */
export type NewEntry = Omit<OutboxEntry, 'seq'>

/** Checks and copies the arguments of {@link Outbox.enqueue}. */
export function toEntry(
  given: OutboxMessage,
  options: EnqueueOptions,
  settings: OutboxSettings,
  components: OutboxComponents
): { entry: NewEntry; message: OutboxMessage; key: OutboxKey | undefined } {
  assertKnownKeys(options, ['id', 'key', 'ordered', 'pubsubTopic', 'confirm', 'restamp', 'signal'])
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
  assertConfirmation({ confirm, restamp }, components)
  if (typeof (options.ordered ?? true) !== 'boolean') {
    throw new InvalidArgumentError('ordered', 'must be true or false')
  }
  warnAboutMessage(given, pubsubTopic)
  warnAboutSwitch('restamp', restamp)
  const ephemeral = message.ephemeral === true
  if (ephemeral && options.confirm === 'stored') {
    throw new InvalidArgumentError('confirm', 'needs a message that is not ephemeral')
  }
  let key: OutboxKey | undefined
  if (options.key !== undefined) {
    assertText('key', options.key)
    if (!components.storage.keepsKeys) {
      throw new InvalidArgumentError('key', 'needs a storage with keepsKeys')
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
  const { contentTopic, payload, meta, version, ephemeral } = given
  if ((given as { timestamp?: unknown }).timestamp !== undefined) {
    throw new InvalidArgumentError('message.timestamp', 'must be omitted')
  }
  return definedOnly({
    contentTopic,
    payload: copyBytes(payload),
    meta: meta === undefined ? undefined : copyBytes(meta),
    version,
    ephemeral
  })
}
