import { assertPlatform } from '../../base/lib/platform.ts'
import { type DeprecatedOutboxComponents, type OutboxInit, upgradeArguments } from './deprecated.ts'
import { DurableOutbox } from './durable-outbox.ts'
import type { EnqueueOptions } from './enqueue.ts'
import type { OutboxChange, OutboxEntry, OutboxMessage } from './entry.ts'
import {
  type OutboxComponents,
  type OutboxOptions,
  type OutboxSettings,
  toSettings
} from './options.ts'

/** Publishes messages reliably: entries survive network failures, reloads and crashes. */
export interface Outbox {
  /**
   * Adds a message. It is sent after the earlier ones of its content topic.
   *
   * @param message - is copied
   * @returns the new entry, once it would survive a crash
   * @throws an {@link InvalidArgumentError} for an invalid message, or if the id belongs to a
   * different message
   * @throws a {@link MessageTooLargeError}
   * @throws a {@link LimitExceededError} if the outbox is full
   * @throws a {@link StorageFullError}, {@link StorageError}, {@link ClosedError}, or the signal's
   * reason
   */
  enqueue(message: OutboxMessage, options?: EnqueueOptions): Promise<OutboxEntry>
  /** Returns an entry, unless it has been removed to make room. */
  get(id: string): OutboxEntry | undefined
  /** Returns all entries in order. */
  list(): OutboxEntry[]
  /** Returns the content of an entry, or undefined once it is delivered. */
  message(id: string): Promise<OutboxMessage | undefined>
  /**
   * Calls a listener with every change, including those of other tabs.
   *
   * @returns removes the listener
   */
  onChange(listener: (change: OutboxChange) => void): () => void
  /**
   * Resends an entry that ended as `failed` or `unknown`, or as `published` without being stored. The entry keeps its id and content,
   * and gets a new timestamp unless a store node turns out to have it.
   *
   * For an unfinished entry, skips the pause between retries and, with `restamp`, the wait for store nodes to receive the message.
   *
   * Recipients may see an `unknown` or `published` message twice, as with `restamp`.
   *
   * @throws an {@link InvalidArgumentError} if there is no such entry
   * @throws a {@link StorageError}, {@link ClosedError}
   */
  retry(id: string): Promise<void>
  /** Skips the pauses between retries. Happens automatically when the browser goes online or the page becomes visible. */
  retryNow(): void
  /** @deprecated Use {@link Outbox.retryNow}. */
  kick(): void
  /**
   * Reads all entries from the storage again. Tabs tell each other about changes, so this is needed only if one may have crashed.
   *
   * @throws a {@link StorageError}, {@link ClosedError}
   */
  refresh(): Promise<void>
  /**
   * Stops sending. Another tab, or the next outbox on the same storage, continues. Takes at most three seconds, and can be
   * called more than once.
   */
  close(): Promise<void>
}

/** @deprecated Pass the storage with the components. */
export function createOutbox(
  components: DeprecatedOutboxComponents,
  options: OutboxInit
): Promise<Outbox>
/**
 * Creates an outbox, and starts to send the entries in its storage unless another tab does so already. Close it when done.
 *
 * @throws an {@link InvalidArgumentError} for invalid options, or if an option needs a missing
 * component
 * @throws a {@link StorageError} if the storage cannot be read
 * @throws an {@link UnsupportedError} if the browser is too old
 *
 * @example
 * ```ts
 * const storage = indexedDbStorage('my-chat-outbox')
 * const outbox = await createOutbox(
 *   { lightPush: new LightPushClient(node), store: new StoreClient(node), node, storage },
 *   { confirm: 'stored' }
 * )
 * outbox.onChange(({ entry }) => console.log(entry.id, entry.state))
 * const { id } = await outbox.enqueue({ contentTopic: '/chat/1/lobby/proto', payload })
 * ```
 */
export function createOutbox(components: OutboxComponents, options?: OutboxOptions): Promise<Outbox>
export async function createOutbox(
  components: DeprecatedOutboxComponents,
  options: OutboxOptions = {}
): Promise<Outbox> {
  assertPlatform('AbortSignal.any')
  const upgraded = upgradeArguments(components as OutboxComponents, options)
  return await openOutbox(upgraded[0], toSettings(...upgraded))
}

/** Like {@link createOutbox}, for arguments that need no checks. */
export async function openOutbox(
  components: OutboxComponents,
  settings: OutboxSettings
): Promise<DurableOutbox> {
  const outbox = new DurableOutbox(components, settings)
  try {
    await outbox.open()
  } catch (error) {
    await outbox.close()
    throw error
  }
  return outbox
}
