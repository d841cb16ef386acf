import type { ChannelMessage } from './view/channel-message.ts'

/** The state of a channel. Immutable: each change creates a new object. */
export interface ChannelStatus {
  /**
   * - `live`: messages arrive as they are published.
   * - `polling`: no node pushes messages, so they are fetched every few seconds.
   * - `offline`: no messages arrive, because there is no connection, or because the nodes refuse the topic. See `error`.
   */
  readonly connection: 'live' | 'polling' | 'offline'
  /**
   * From this time until `checkedUntil`, `messages` has everything that the store nodes had.
   * `new Date(0)` means the whole history. Undefined until a store node has answered, even if
   * `messages` already has saved messages.
   */
  readonly completeSince: Date | undefined
  /** The channel has received every message before this time that a store node had, except in `gaps`. */
  readonly checkedUntil: Date | undefined
  /**
   * Periods that may lack messages. They are filled in the background, or by `loadOlder` if they have more than can be kept, or lie
   * between an old unsent message and the newest page.
   */
  readonly gaps: readonly { readonly from: Date; readonly to: Date }[]
  /**
   * How far the clock of this computer is ahead (negative: behind), if it is off by seconds. The times of your messages are corrected.
   * If a message with a corrected time is not stored, the next attempt uses this computer's clock.
   */
  readonly clockSkewMs: number | undefined
  /**
   * How many messages of others, except related ones, have arrived since {@link Channel.markRead}
   * was called in any tab. Late messages count, and so do those that only a new version of your app
   * could decode. A first visit counts what it fetches: up to a few hundred messages of the last
   * six hours.
   *
   * After an upgrade of the library or a change of the channel's options, the messages may have to
   * be counted again. If there are more than a hundred, `openChannel` does not wait. The count then
   * grows in the background, and {@link Channel.synced} waits for it. Messages that a full storage
   * had removed before this recount are missing until `loadOlder` fetches them again.
   *
   * A message that its author has deleted leaves the count when it is erased. It counts until the
   * next `markRead` if a full storage had removed it before the deletion came, or if it arrived
   * before the last `markRead` and could only be decoded afterwards.
   *
   * If more than 1,000 messages have arrived since the last `markRead`, or more than 50 of them are
   * deleted, a channel that opens subtracts the deleted ones in the background. Neither
   * `openChannel` nor `synced` waits for that, so the count starts too high.
   */
  readonly unread: number
  /** How many messages the codec could not decode. They are not in the list. */
  readonly undecodable: number
  /**
   * What is wrong with the storage or the connection, or why none of the messages from other users could be decoded. It is cleared when
   * the problem is over. A {@link NotStoredError} says that failed messages were dropped; see {@link Channel.flush}.
   */
  readonly error: Error | undefined
}

/** A message that was sent with `ephemeral: true`. */
export type EphemeralMessage<T> = Pick<
  ChannelMessage<T>,
  'id' | 'data' | 'sentAt' | 'isOwn' | 'signer'
>

/** Options of {@link Channel.send}. */
export interface SendOptions {
  /**
   * Sends the message now or never. It is not queued or stored, and only reaches
   * {@link Channel.onEphemeral}.
   *
   * If `send` rejects, an ephemeral message may still have been sent.
   *
   * @default false
   */
  readonly ephemeral?: boolean | undefined
  /**
   * Makes the call safe to repeat: for 30 days, another call with this key on this topic sends nothing, and returns the id of the first
   * message. That also holds if the first message was cancelled.
   */
  readonly key?: string | undefined
}

/**
 * What {@link Channel.cancel} has found.
 *
 * - `cancelled`: no node has accepted the message, and only one that has refused it can have seen it. It is gone from `messages`.
 * - `may-have-left`: an attempt had started, and nobody knows how it ended. The message stays, with the status `unknown` until a node
 *   delivers it.
 * - `sent`: a node has accepted it. The message stays.
 */
export type CancelOutcome = 'cancelled' | 'may-have-left' | 'sent'

/** Options of {@link Channel.synced} and {@link Channel.flush}. */
export interface WaitOptions {
  /** Ends the wait, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
  /** How long to wait, in milliseconds. @default until there has been no progress for a minute */
  readonly timeoutMs?: number | undefined
}

/** Options of {@link Channel.consume}. */
export interface ConsumeOptions {
  /** Ends the call after the current message. It then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
  /** Skips messages from before this time. Only the value of the very first call counts. @default none are skipped */
  readonly since?: Date | undefined
}

/**
 * A conversation on a content topic: stored, missed and new messages in one list, and reliable sending. `for await` delivers the
 * messages that are sent from now on, until the channel is closed. A loop that falls further behind than `messages` can hold skips the
 * oldest ones. To miss none, use {@link Channel.consume}.
 */
export interface Channel<T, Input = T> extends AsyncIterable<ChannelMessage<T>> {
  /**
   * The newest messages, oldest first. Stays the same array until a message is added or changes. Past `maxMessages` or `maxListBytes`,
   * new messages push out the oldest.
   */
  readonly messages: readonly ChannelMessage<T>[]
  /** Stays the same object until something changes. */
  readonly status: ChannelStatus
  /** Calls a listener when `messages` or `status` have changed. Returns a function that removes it. Works without `this`. */
  readonly onChange: (listener: () => void) => () => void
  /** Calls a listener with each ephemeral message, your own too. Returns a function that removes it. Works without `this`. */
  readonly onEphemeral: (listener: (message: EphemeralMessage<T>) => void) => () => void
  /**
   * Sends a message, as soon as there is a connection. Encodes it at once.
   *
   * In one storage, up to 1,000 messages or 16 MiB can wait to be sent. If that queue is full, the
   * call waits for room. It rejects if no message has left the queue for five seconds. In a
   * consumer's handler, it keeps waiting instead.
   *
   * A message is saved before it is sent. In a `pagehide` listener, the page usually ends before
   * that, and the message is lost.
   *
   * @returns the id of the message, once it is stored in this browser and in `messages`; if it is
   * ephemeral, once it is published
   * @throws the codec's error; {@link MessageTooLargeError}, {@link LimitExceededError},
   * {@link StorageFullError}, {@link StorageError} or {@link ClosedError}. In all these cases
   * nothing is sent, unless the message is ephemeral
   * @throws a {@link ConnectionError} or {@link TimeoutError} if no node accepts an ephemeral
   * message within five seconds
   */
  send(data: Input, options?: SendOptions): Promise<string>
  /**
   * Returns a message by its id, for example to show a quote. Looks in the list, then in the index of the storage, and asks no node.
   * Call it again when `messages` changes, which it does with every related message, also one about a message outside the list.
   *
   * @returns undefined if this device does not have the message, or cannot decode it; {@link Channel.loadOlder} may fetch it
   * @throws a {@link StorageError} or {@link ClosedError}
   */
  get(id: string): Promise<ChannelMessage<T> | undefined>
  /**
   * Without an argument, resends everything that has failed in this channel, oldest first. That includes reactions and deletions that are
   * not in `messages`. It leaves out cancelled messages, and published ones that only lack a store node's answer.
   */
  retry(...none: string[]): Promise<void> // With an empty list of parameters, apps' mocks and wrappers would not compile.
  /** Resends a message that is `unknown`, `failed`, or `published` with a `reason`. Recipients do not see it twice. */
  retry(id: string): Promise<void>
  /**
   * Stops sending a message, in whichever tab. Only {@link Channel.retry} sends it again, unless
   * the outcome is `cancelled`. Other messages are still sent, and {@link Channel.flush} does not
   * wait for this one.
   *
   * You may have unsent messages that are `about` this one. If it was not sent yet, they are
   * dropped too, except deletions. If it may have been sent, only its edits are dropped. That needs
   * the option `deletion`, without which the channel cannot tell which messages are edits. If a
   * service node has accepted the message, its edits are still sent.
   *
   * @throws an {@link InvalidArgumentError} if there is no such message
   * @throws a {@link StorageError}, {@link StorageFullError} or {@link ClosedError}
   */
  cancel(id: string): Promise<CancelOutcome>
  /**
   * Deletes a message from this device, in all tabs, and stops sending it. It is never fetched
   * again. If the storage does not have it yet, it is refused when it arrives. Service nodes and
   * other readers keep their copies.
   *
   * For your unsent messages that are `about` this one, the rules of {@link Channel.cancel} apply.
   *
   * `remove` and `cancel` have to write, so a storage reserves 256 KiB for them in case the disk
   * fills up (32 KiB in SQLite, which also needs room for its log). Chromium frees deleted records
   * late, so there the reserve may last for only one message.
   *
   * @throws a {@link StorageError}, {@link StorageFullError} or {@link ClosedError}; the message
   * may still be there
   */
  remove(id: string): Promise<void>
  /**
   * Waits until a store node has every message that was sent so far. Giving up the wait does not stop the sending.
   *
   * @throws a {@link NotStoredError} with the ids of the messages that are not stored in time.
   * Messages that are `failed` or `unknown` cause this error too, until you retry or cancel them.
   * So do those that the storage had to drop, until a call has nothing else to report
   */
  flush(options?: WaitOptions): Promise<void>
  /**
   * Waits until the channel has the newest messages that the store nodes have now. With `history: 'all'`, waits for all of them.
   *
   * Call it after a login. It ends the pause after a failed `connect`, and lets the tabs call `connect` again if the nodes refuse the peer id.
   *
   * @throws a {@link TimeoutError} with {@link ChannelStatus.error} as its `cause`; without
   * `timeoutMs`, the reason why no node answers
   * @throws a {@link LimitExceededError} if the whole history is too large
   */
  synced(options?: WaitOptions): Promise<void>
  /**
   * Adds older messages to `messages`, from this browser or from the nodes. The list may then exceed `maxMessages` and `maxListBytes`.
   * While the page is still connecting, the call waits for up to 30 seconds.
   *
   * @param count - at most this many. @default the `pageSize` of the channel
   * @returns `end` if no node that was asked has older ones; `offline` if none could be asked
   */
  loadOlder(count?: number): Promise<'more' | 'end' | 'offline'>
  /** Marks the messages that have arrived so far as read, in all tabs. See {@link ChannelStatus.unread}. */
  markRead(): Promise<void>
  /**
   * Passes each message to a handler at least once, oldest first, and continues where the last call with this name stopped.
   * One call with a name runs at a time, and others wait, also in other tabs. Resolves when the channel is closed.
   * A consumer pauses while its tab is frozen.
   *
   * After an absence, newer messages wait while older ones are fetched, and while there is no connection. They stop waiting if the nodes
   * answer but deliver nothing for 150 seconds. A message that reaches the nodes late is handled late. If the handler is slow, fetching
   * pauses before the storage overflows.
   *
   * When nothing else waits, each call retries the messages that the codec refused earlier, so that a new version of your app gets them.
   * The storage keeps the newest 1,000 of those for each topic, as far as they fit into `maxBytes`.
   *
   * @throws what the handler throws; the next call starts with that message
   * @throws a {@link LimitExceededError} if messages were removed before they were handled; the
   * next call continues after them
   * @throws a {@link StorageError} or {@link StorageFullError} if the position cannot be saved, or
   * was deleted, as by `deleteConsumer`
   */
  consume(
    name: string,
    handler: (message: ChannelMessage<T>) => unknown,
    options?: ConsumeOptions
  ): Promise<void>
  /**
   * Ends this channel. Messages that were not sent stay stored, and are sent by another tab or on the next start. Without `storage`,
   * waits up to five seconds for them. If some have to be given up, `status.error` is a {@link NotStoredError} with their ids.
   */
  close(): Promise<void>
}
