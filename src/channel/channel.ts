import type { ArchiveCriteria, ArchivedMessage } from '../archive/archive.ts'
import { ClosedError, InvalidArgumentError } from '../errors.ts'
import { assertInteger, isBytes } from '../lib/checks.ts'
import { until } from '../lib/deadline.ts'
import { Listeners } from '../lib/listeners.ts'
import { toDate } from '../lib/time.ts'
import type { DecodedContent } from '../message/codec.ts'
import type { WakuMessage } from '../message/message.ts'
import type { OutboxEntry } from '../outbox/entry.ts'
import { createIdentity, identify } from './identity.ts'
import { type ChannelMessage, MessageList } from './message-list.ts'
import { type ChannelOptions, type ChannelSettings, toSettings } from './options.ts'
import { joinSession, type Session } from './session.ts'
import type { Topic } from './topics.ts'

/** Later than every timestamp. */
const MAX_TIME = 2n ** 63n - 1n
/** Limit of requests per `loadOlder` call, in case the messages that arrive cannot be decoded. */
const MAX_REQUESTS = 5
/** Undecodable messages are counted up to this number. */
const MAX_UNDECODABLE = 10_000

/** The state of a channel. Immutable: each change creates a new object. */
export interface ChannelStatus {
  /**
   * - `live`: messages arrive as they are published.
   * - `polling`: no node pushes messages, so they are fetched every few seconds.
   * - `offline`: there is no connection, or not yet.
   */
  readonly connection: 'live' | 'polling' | 'offline'
  /** The channel has received every message before this time that a store node had, except in `gaps`. */
  readonly checkedUntil: Date | undefined
  /** Periods that may lack messages. They are filled in the background. */
  readonly gaps: readonly { readonly from: Date; readonly to: Date }[]
  /** How far the clock of this computer is ahead (negative: behind), if it is off by seconds. The times of your messages are corrected. */
  readonly clockSkewMs: number | undefined
  /** How many messages the codec could not decode. They are not in the list. */
  readonly undecodable: number
  /** Why there is no connection, or why none of the messages from other users could be decoded. */
  readonly error: Error | undefined
}

/** A conversation on a content topic: stored, missed and new messages in one list, and reliable sending. */
export interface Channel<T> extends AsyncIterable<ChannelMessage<T>> {
  /** The newest messages, oldest first. Stays the same array until a message is added or changes. */
  readonly messages: readonly ChannelMessage<T>[]
  /** Stays the same object until something changes. */
  readonly status: ChannelStatus
  /** Calls a listener when `messages` or `status` have changed. Returns a function that removes it. Works without `this`. */
  readonly onChange: (listener: () => void) => () => void
  /**
   * Sends a message, as soon as there is a connection.
   *
   * @returns the id of the message, once it is stored in this browser and in `messages`
   * @throws the codec's error; {@link MessageTooLargeError}, {@link LimitExceededError}, {@link StorageFullError},
   * {@link StorageError} or {@link ClosedError}. In all these cases, nothing is sent
   */
  send(data: T): Promise<string>
  /** Resends a message whose status is `unknown` or `failed`. Recipients do not see it twice. */
  retry(id: string): Promise<void>
  /**
   * Adds older messages to `messages`, from this browser or from the nodes.
   *
   * @param count - at most this many. @default the `pageSize` of the channel
   * @returns `end` if no node that was asked has older ones; `offline` if none could be asked
   */
  loadOlder(count?: number): Promise<'more' | 'end' | 'offline'>
  /** Ends this channel. Messages that were not sent stay stored, and are sent by another tab or on the next start. */
  close(): Promise<void>
}

/**
 * Opens a channel. Resolves when the messages in this browser are loaded, without waiting for the network.
 *
 * @throws {@link InvalidArgumentError} for wrong options
 * @throws {@link StorageError} if the database cannot be opened
 *
 * @example
 * ```ts
 * const chat = await openChannel('/team-chat/1/lobby/json', {
 *   codec: json<Chat>(),
 *   storage: 'team-chat',
 *   connect: () => createLightNode({ serviceNodes })
 * })
 * chat.onChange(() => render(chat.messages))
 * await chat.send({ nick: 'Ada', text: 'hello' })
 * ```
 */
export async function openChannel<T>(
  contentTopic: string,
  options: ChannelOptions<T>
): Promise<Channel<T>> {
  const settings = toSettings(contentTopic, options)
  const session = await joinSession(settings.sessions, settings)
  const channel = new OpenChannel(contentTopic, settings, session)
  try {
    await channel.load()
    return channel
  } catch (error) {
    await channel.close()
    throw error
  }
}

class OpenChannel<T> implements Channel<T> {
  readonly #topic: Topic
  readonly #settings: ChannelSettings<T>
  readonly #session: Session
  readonly #list = new MessageList<T>()
  readonly #listeners = new Listeners<void>()
  /** Called with the id of each message that arrives. */
  readonly #arrivals = new Listeners<string>()
  readonly #closing = new AbortController()
  #closed: Promise<void> | undefined
  /** The last queued change of the list. Changes run one after the other, because decoding takes time. */
  #changes: Promise<void> = Promise.resolve()
  #sends: Promise<unknown> = Promise.resolve()
  #loads: Promise<unknown> = Promise.resolve()
  /** The list has every message of the archive since this time, in nanoseconds. */
  #since = MAX_TIME
  /** How many messages the list should have, if that many exist. */
  #wanted: number
  /** See {@link TabGroup.leader}. */
  #leader: string | undefined
  /** Ids of undecodable messages. A set, because a message can arrive several times. */
  readonly #undecodable = new Set<string>()
  /** The most recent decoding error. */
  #decodeError: Error | undefined
  #error: Error | undefined
  #status: ChannelStatus

  constructor(contentTopic: string, settings: ChannelSettings<T>, session: Session) {
    this.#topic = { contentTopic, pubsubTopic: settings.pubsubTopic }
    this.#settings = settings
    this.#session = session
    this.#wanted = settings.pageSize
    this.#status = this.#createStatus()
  }

  get messages(): readonly ChannelMessage<T>[] {
    return this.#list.messages
  }

  get status(): ChannelStatus {
    return this.#status
  }

  readonly onChange = (listener: () => void): (() => void) => this.#listeners.add(listener)

  /** Loads the messages of this browser, and starts to receive. */
  async load(): Promise<void> {
    const { archive, outbox, tabs } = this.#session
    const removers = [
      archive.onAdd((messages) => this.#changeSoon(() => this.#addChanged(messages, true))),
      archive.onConfirm((messages) => this.#changeSoon(() => this.#addChanged(messages, false))),
      outbox.onChange(({ entry }) => this.#changeSoon(() => this.#addEntry(entry))),
      tabs.onChange(() => {
        this.#checkLeader()
        this.#updateStatus()
      })
    ]
    this.#closing.signal.addEventListener('abort', () => {
      for (const remove of removers) {
        remove()
      }
    })
    await this.#change(async () => {
      await this.#readArchive()
      for (const entry of outbox.list()) {
        await this.#addEntry(entry)
      }
    })
    removers.push(tabs.follow(this.#topic))
    this.#updateStatus()
  }

  async send(data: T): Promise<string> {
    const sending = this.#sends.then(() => this.#send(data))
    this.#sends = sending.catch(() => {})
    return await sending
  }

  async retry(id: string): Promise<void> {
    await this.#session.outbox.retry(id)
    await this.#changes
  }

  async loadOlder(count = this.#settings.pageSize): Promise<'more' | 'end' | 'offline'> {
    assertInteger('count', count, 1)
    const loading = this.#loads.then(() => this.#loadOlder(count))
    this.#loads = loading.catch(() => {})
    return await loading
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<ChannelMessage<T>> {
    const { signal } = this.#closing
    const ids: string[] = []
    const remove = this.#arrivals.add((id) => {
      ids.push(id)
      ids.splice(0, ids.length - this.#settings.maxMessages)
    })
    const arrivals = { onChange: (listener: () => void) => this.#arrivals.add(listener) }
    try {
      while (!signal.aborted) {
        const message = this.#list.get(ids.shift() ?? '')
        if (message !== undefined) {
          yield message
        }
        await until(arrivals, () => ids.length > 0, signal).catch(() => {}) // The channel is closed.
      }
    } finally {
      remove()
    }
  }

  async close(): Promise<void> {
    this.#closing.abort(new ClosedError('the channel'))
    this.#closed ??= this.#session.leave()
    await this.#closed
  }

  async #send(data: T): Promise<string> {
    const { signal } = this.#closing
    signal.throwIfAborted()
    const { codec } = this.#settings
    const { outbox, tabs, secret } = this.#session
    const content = await codec.encode(data)
    const { payload, version } = content
    if (!isBytes(payload)) {
      throw new InvalidArgumentError('codec.encode', 'must return { payload }')
    }
    const { contentTopic, pubsubTopic } = this.#topic
    const { id, meta } = createIdentity(content, secret, tabs.now())
    await outbox.enqueue({ contentTopic, payload, version, meta }, { id, pubsubTopic, signal })
    await this.#changes
    return id
  }

  async #loadOlder(count: number): Promise<'more' | 'end' | 'offline'> {
    this.#closing.signal.throwIfAborted()
    const { tabs } = this.#session
    this.#wanted = this.#list.size + count
    for (let requests = 0; requests < MAX_REQUESTS; requests++) {
      // Messages may be missing before the end of a gap, and are fetched first.
      const gap = tabs.stateOf(this.#topic)?.gaps.findLast(({ from }) => from < this.#since)
      await this.#change(() => this.#readArchive(gap?.to))
      const missing = this.#wanted - this.#list.size
      if (missing <= 0) {
        break
      }
      const hasMore = await tabs.loadOlder(this.#topic, missing)
      if (hasMore !== true) {
        await this.#change(() => this.#readArchive())
        if (this.#since === 0n) {
          return hasMore === false ? 'end' : 'offline'
        }
        break // The archive has more than was asked for.
      }
    }
    return 'more'
  }

  /** Runs a change of the list after the earlier ones, and notifies the listeners. */
  async #change(change: () => Promise<void>): Promise<void> {
    const before = this.#changes
    const changing = (async () => {
      await before
      if (!this.#closing.signal.aborted) {
        const { messages } = this
        await change()
        const limit = Math.max(this.#settings.maxMessages, this.#wanted)
        if (this.#list.size > limit) {
          const oldest = this.#list.keepNewest(limit) // May be an unsent message from before `#since`.
          this.#since = oldest > this.#since ? oldest : this.#since
        }
        this.#updateStatus(this.messages !== messages)
      }
    })()
    this.#changes = changing.catch(() => {})
    await changing
  }

  #changeSoon(change: () => Promise<void>): void {
    this.#change(change).catch((error: unknown) => this.#setError(error))
  }

  /** Adds older messages from the archive until the list has `#wanted` messages, but none before `timeStart`. */
  async #readArchive(timeStart = 0n): Promise<void> {
    if (timeStart >= this.#since) {
      return
    }
    const range = { timeStart, timeEnd: this.#since }
    for await (const message of this.#walk({ ...range, direction: 'backward' })) {
      const { timestamp = 0n } = message
      if (this.#list.size >= this.#wanted && timestamp < this.#since) {
        return
      }
      await this.#add(message)
      this.#since = timestamp
    }
    this.#since = timeStart
  }

  #walk(criteria: ArchiveCriteria): AsyncGenerator<ArchivedMessage> {
    const { contentTopic, pubsubTopic } = this.#topic
    return this.#session.archive.walk({ contentTopics: [contentTopic], pubsubTopic, ...criteria })
  }

  /** Reads the archive again if the leader has changed: the previous leader may have crashed before reporting the messages it stored. */
  #checkLeader(): void {
    const { leader } = this.#session.tabs
    if (leader !== this.#leader && this.#leader !== undefined) {
      this.#changeSoon(async () => {
        for await (const message of this.#walk({ timeStart: this.#since })) {
          await this.#add(message, true)
        }
      })
    }
    this.#leader = leader
  }

  /** Adds new or changed messages from the archive. Skips messages before `#since`, unless they are in the list already. */
  async #addChanged(messages: readonly ArchivedMessage[], isArrival: boolean): Promise<void> {
    const { contentTopic, pubsubTopic } = this.#topic
    for (const message of messages) {
      if (
        message.contentTopic === contentTopic &&
        (pubsubTopic ?? message.pubsubTopic) === message.pubsubTopic &&
        ((message.timestamp ?? 0n) >= this.#since || this.#has(message))
      ) {
        await this.#add(message, isArrival)
      }
    }
    if (this.#since === 0n && this.#list.size >= this.#wanted) {
      this.#since = this.#list.keepNewest(Infinity)
    }
  }

  /** Whether the list has any copy of the message. */
  #has(message: ArchivedMessage): boolean {
    return this.#list.get(identify(message, this.#session.secret).id) !== undefined
  }

  /** Adds a message, or another copy of it. */
  async #add(message: ArchivedMessage, isArrival = false): Promise<void> {
    const identity = identify(message, this.#session.secret)
    const isKnown = this.#list.get(identity.id) !== undefined
    const content = isKnown ? undefined : await this.#decode(message, identity.id)
    const { timestamp = 0n, isConfirmed = false, isLate } = message
    this.#list.addCopy({ ...identity, timestamp, isStored: isConfirmed, isLate }, content)
    const entry = this.#session.outbox.get(identity.id)
    if (entry !== undefined) {
      this.#list.setEntry(entry)
    }
    if (isArrival && content !== undefined) {
      this.#arrivals.emit(identity.id)
    }
  }

  /** Adds a message of the outbox, or updates its status. */
  async #addEntry({ id, contentTopic, pubsubTopic }: OutboxEntry): Promise<void> {
    const { outbox } = this.#session
    if (contentTopic !== this.#topic.contentTopic || pubsubTopic !== this.#topic.pubsubTopic) {
      return
    }
    const isKnown = this.#list.get(id) !== undefined
    const message = isKnown ? undefined : await outbox.message(id)
    const content = message && (await this.#decode(message as WakuMessage, id))
    const entry = outbox.get(id)
    if (entry !== undefined) {
      this.#list.setEntry(entry, content)
    }
    if (!isKnown && content !== undefined) {
      this.#arrivals.emit(id)
    }
  }

  async #decode(message: WakuMessage, id: string): Promise<DecodedContent<T> | undefined> {
    try {
      const content = await this.#settings.codec.decode(message)
      if (!('data' in content)) {
        throw new InvalidArgumentError('codec.decode', 'must return { data }')
      }
      return content
    } catch (error) {
      if (this.#undecodable.size < MAX_UNDECODABLE) {
        this.#undecodable.add(id)
      }
      this.#decodeError = toError(error)
      return undefined
    }
  }

  #setError(error: unknown): void {
    this.#error = toError(error)
    this.#updateStatus()
  }

  /** Notifies the listeners if the status or the messages have changed. */
  #updateStatus(areMessagesChanged = false): void {
    const status = this.#createStatus()
    const isChanged = toText(status) !== toText(this.#status)
    if (isChanged) {
      this.#status = status
    }
    if (isChanged || areMessagesChanged) {
      this.#listeners.emit()
    }
  }

  #createStatus(): ChannelStatus {
    const { tabs } = this.#session
    const { status = 'offline', checkedUntil, gaps = [], error } = tabs.stateOf(this.#topic) ?? {}
    const canDecode = this.messages.some(({ isOwn }) => !isOwn)
    return {
      connection: status,
      checkedUntil: checkedUntil === undefined ? undefined : toDate(checkedUntil),
      gaps: gaps.map(({ from, to }) => ({ from: toDate(from), to: toDate(to) })),
      clockSkewMs: tabs.clockSkewMs,
      undecodable: this.#undecodable.size,
      error: error ?? tabs.error ?? this.#error ?? (canDecode ? undefined : this.#decodeError)
    }
  }
}

function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error))
}

/** Returns the same text for two statuses with the same content. */
function toText(status: ChannelStatus): string {
  return JSON.stringify({ ...status, error: status.error?.message })
}
