import { Deadline, withDeadline, withSignals } from '../../../base/lib/async/deadline.ts'
import {
  assertInteger,
  assertKnownKeys,
  assertMethod,
  assertText
} from '../../../base/lib/checks.ts'
import { Listeners } from '../../../base/lib/listeners.ts'
import { mentionOffline } from '../../../base/lib/offline.ts'
import { assertPlatform } from '../../../base/lib/platform.ts'
import { toNanoseconds } from '../../../base/lib/time.ts'
import { assertTopic } from '../../../base/message/topics.ts'
import {
  ClosedError,
  hasErrorCode,
  InvalidArgumentError,
  StorageError,
  TimeoutError
} from '../../../errors.ts'
import { isLost } from '../../lib/is-lost.ts'
import type { ChannelContext } from '../context.ts'
import type { Parts } from '../deletion/parts.ts'
import {
  type ChannelOptions,
  type ChannelSettings,
  toSendOptions,
  toSettings,
  toWaitSettings
} from '../options.ts'
import { joinSession, type Session } from '../session/session.ts'
import { toKey } from '../topics.ts'
import type {
  CancelOutcome,
  Channel,
  ChannelStatus,
  ConsumeOptions,
  SendOptions,
  WaitOptions
} from '../types.ts'
import type { ChannelMessage } from '../view/channel-message.ts'
import { Decoder } from '../view/decoder.ts'
import { Feed } from '../view/feed.ts'
import type { Rows } from '../view/initial-page.ts'
import { PageOverlay } from '../view/page-overlay.ts'
import { View } from '../view/view.ts'
import { consume } from './consumer.ts'
import { receiveEphemeral } from './ephemeral.ts'
import { flush } from './flush.ts'
import { getMessage } from './get-message.ts'
import { History } from './history.ts'
import { iterateNews } from './iterate-news.ts'
import { assertStored, findMisbuiltName } from './misbuilt-names.ts'
import { Relations } from './relations.ts'
import { cancelMessage, removeMessage } from './removing.ts'
import { listEntries, Sender } from './sender.ts'
import { isSameStatus, toStatus, toUnloaded } from './status.ts'

/** How long `close` waits for a message that is being saved or erased. */
const SAVING_MS = 3_000

/**
 * Opens a channel. Resolves once the locally saved messages are loaded, without waiting for the
 * network.
 *
 * @throws an {@link InvalidArgumentError} if an option is invalid
 * @throws a {@link StorageError} if the database cannot be opened
 * @throws an {@link UnsupportedError} if the browser is too old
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
export function openChannel<T, Input = T>(
  contentTopic: string,
  options: ChannelOptions<T, Input>
): Promise<Channel<T, Input>>
// Only the codec looks at what is sent, so the code inside needs one type.
export async function openChannel<T>(
  contentTopic: string,
  options: ChannelOptions<T>
): Promise<Channel<T>> {
  assertPlatform('AbortSignal.any')
  const settings = toSettings(contentTopic, options)
  const error = findMisbuiltName(contentTopic, settings)
  if (error !== undefined) {
    await assertStored(error, contentTopic, settings)
  }
  return await openWithSettings(contentTopic, settings)
}

/** {@link openChannel}, after its arguments have been checked. */
export async function openWithSettings<T>(
  contentTopic: string,
  settings: ChannelSettings<T>
): Promise<Channel<T>> {
  const session = await joinSession(settings.sessions, settings)
  const channel = new OpenChannel(contentTopic, settings, session)
  try {
    await channel.load()
    return channel
  } catch (error) {
    const { error: cause } = channel.status // A logout closes the channel, and so ends its loading.
    await channel.close()
    throw isLost(cause) ? cause : error
  }
}

/** Returns when the topic of a channel was first opened in its storage. That changes if either is deleted. */
export function openedAtOf(channel: Channel<unknown>): Promise<bigint> {
  return OpenChannel.partsOf(channel as OpenChannel<unknown>).feed.unread.openedAt()
}

/** Whether a channel has messages that no node has answered yet. Related ones may be nowhere in `messages`. */
export function isSending(channel: Channel<unknown>): boolean {
  return listEntries(OpenChannel.partsOf(channel as OpenChannel<unknown>).context).some(
    ({ state }) => state === 'queued' || state === 'sending'
  )
}

/** See {@link PageOverlay.toRows}. */
export function rowsOf<T>(channel: Channel<T>): Rows<T> {
  return OpenChannel.partsOf(channel as OpenChannel<T>).overlay.toRows()
}

/** The public face of a channel: checks arguments, passes each call to the part that does the work, and ends them all. */
class OpenChannel<T> implements Channel<T> {
  readonly onEphemeral: Channel<T>['onEphemeral']
  readonly #context: ChannelContext<T>
  readonly #view: View<T>
  readonly #feed: Feed<T>
  readonly #overlay: PageOverlay<T>
  readonly #history: History<T>
  readonly #relations: Relations<T>
  readonly #sender: Sender<T>
  readonly #listeners = new Listeners<void>()
  readonly #closing = new AbortController()
  readonly #releasing = new AbortController()
  #closed: Promise<Error | undefined> | undefined
  #messages: readonly ChannelMessage<T>[] = []
  #status: ChannelStatus

  constructor(contentTopic: string, settings: ChannelSettings<T>, session: Session) {
    const topic = { contentTopic, pubsubTopic: settings.pubsubTopic }
    const context: ChannelContext<T> = {
      ...session,
      topic,
      key: toKey(topic),
      settings,
      decoder: new Decoder(settings),
      signal: this.#closing.signal,
      released: this.#releasing.signal,
      notify: () => {
        const getStatus = (): ChannelStatus =>
          toStatus(context, this.#view, this.#feed, this.#history.error, this.#overlay.gaps)
        // Half of a change may have a message without its deletion, or posts that will not stay. Its end notifies too.
        if ((settings.deletion || !this.#overlay.isEmpty) && this.#view.isChanging) {
          const { connection, error } = getStatus()
          this.#show(this.#messages, { ...this.#status, connection, error })
        } else {
          this.#view.list.setUnloaded(toUnloaded(this.#view, this.#feed))
          this.#show(this.#overlay.merge(), getStatus())
        }
      }
    }
    this.#context = context
    this.#view = new View(context)
    this.#feed = new Feed(context, this.#view)
    this.#overlay = new PageOverlay(context, this.#view, this.#feed)
    this.#history = new History(context, this.#view, this.#feed, this.#overlay)
    this.#relations = new Relations(context, this.#view)
    this.#sender = new Sender(context, this.#view, this.#relations)
    this.#status = toStatus(context, this.#view, this.#feed, undefined)
    const ephemeral = receiveEphemeral(context)
    this.onEphemeral = (listener) => ephemeral.add(listener)
  }

  static partsOf<T>(channel: OpenChannel<T>): Parts<T> & { readonly overlay: PageOverlay<T> } {
    return {
      context: channel.#context,
      view: channel.#view,
      feed: channel.#feed,
      overlay: channel.#overlay
    }
  }

  /** Keeps Vue from wrapping the channel in a proxy, through which private fields cannot be read. */
  get [Symbol.toStringTag](): string {
    return 'Channel'
  }

  get messages(): readonly ChannelMessage<T>[] {
    return this.#messages
  }

  get status(): ChannelStatus {
    return this.#status
  }

  readonly onChange = (listener: () => void): (() => void) => this.#listeners.add(listener)

  /** Loads the messages of this browser, and starts to receive. */
  async load(): Promise<void> {
    const { ended, released, tabs, topic, settings } = this.#context
    ended.throwIfAborted()
    const lose = (error: Error): void => {
      this.#end([], { ...this.#status, unread: 0, error })
      this.#releasing.abort(error)
      this.close().catch(() => {})
    }
    const remove = tabs.messages.add((message) => {
      if (
        message.type === 'forget' &&
        message.contentTopic === topic.contentTopic &&
        !message.consumer
      ) {
        lose(new StorageError('lost', 'the topic was deleted by forgetTopic()'))
      }
    })
    ended.addEventListener('abort', () => lose(ended.reason as Error), { signal: released })
    released.addEventListener('abort', remove)
    settings.deletion?.start(OpenChannel.partsOf(this))
    await (settings.about && this.#relations.open())
    await this.#history.open()
  }

  async send(data: T, options?: SendOptions): Promise<string> {
    const { ephemeral, key } = toSendOptions(options)
    assertTopic(this.#context.topic.contentTopic, 'contentTopic')
    assertTopic(this.#context.topic.pubsubTopic, 'pubsubTopic')
    if (this.#closed !== undefined) {
      throw new ClosedError('the channel')
    }
    return await (ephemeral ? this.#sender.sendEphemeral(data) : this.#sender.send(data, key))
  }

  async get(id: string): Promise<ChannelMessage<T> | undefined> {
    const own = await getMessage(this.#context, this.#view, id)
    return this.#overlay.get(id) ?? own
  }

  async retry(...ids: string[]): Promise<void> {
    this.#closing.signal.throwIfAborted()
    if (typeof ids[1] === 'string') {
      throw new InvalidArgumentError(
        'id',
        'must be a single message id; call retry() once for each message'
      )
    }
    // An id that is undefined by mistake must not send everything.
    await (ids.length === 0 ? this.#sender.retryAll() : this.#sender.retry(ids[0] as string))
  }

  async cancel(id: string): Promise<CancelOutcome> {
    return await cancelMessage(this.#context, this.#view, id, this.#overlay.get(id) !== undefined)
  }

  async remove(id: string): Promise<void> {
    await removeMessage(this.#context, this.#view, this.#feed, id)
  }

  async flush(options: WaitOptions = {}): Promise<void> {
    const limits = toWaitSettings(options)
    await withSignals([options.signal, this.#closing.signal], (signal) =>
      flush(this.#context, this.#view, this.#sender, { ...limits, signal })
    )
  }

  async synced(options: WaitOptions = {}): Promise<void> {
    const { timeoutMs, patienceMs } = toWaitSettings(options)
    try {
      await Deadline.start('synced', options, timeoutMs, this.#closing.signal).run(({ signal }) =>
        this.#history.sync(signal, patienceMs, options.timeoutMs !== undefined)
      )
    } catch (error) {
      const cause = this.#status.error
      const isOverdue = hasErrorCode(error, 'ERR_TIMEOUT') && error.operation === 'synced'
      if (isOverdue && cause !== undefined && error !== options.signal?.reason) {
        const overdue = new TimeoutError(error.operation, error.timeoutMs, cause)
        throw Object.assign(overdue, { message: mentionOffline(overdue.message) })
      }
      throw error
    }
  }

  async loadOlder(count = this.#context.settings.pageSize): Promise<'more' | 'end' | 'offline'> {
    if (count !== Infinity) {
      assertInteger('count', count, 1)
    }
    return await this.#history.loadOlder(count)
  }

  async markRead(): Promise<void> {
    this.#closing.signal.throwIfAborted()
    await this.#feed.unread.markRead(this.#feed.arrival)
    await this.#feed.update()
  }

  async consume(
    name: string,
    handler: (message: ChannelMessage<T>) => unknown,
    options: ConsumeOptions = {}
  ): Promise<void> {
    assertText('name', name)
    assertMethod('consume', { handler }, 'handler')
    assertKnownKeys(options, ['signal', 'since'])
    const since = toNanoseconds(options.since ?? new Date(0), 'since')
    const { signal: closing, ended } = this.#context
    closing.throwIfAborted()
    const signal = AbortSignal.any([closing, options.signal ?? closing])
    try {
      await consume(this.#context, this.#feed, { name, handler, since, signal })
    } catch (error) {
      if (hasErrorCode(ended.reason, 'ERR_STORAGE')) {
        throw ended.reason
      }
      if (this.#closed === undefined || !hasErrorCode(error, 'ERR_CLOSED')) {
        throw error
      }
    }
  }

  [Symbol.asyncIterator](): AsyncGenerator<ChannelMessage<T>> {
    return iterateNews(this.#context, this.#feed)
  }

  async close(): Promise<void> {
    const isFirst = this.#closed === undefined
    const loss = await (this.#closed ??= this.#close())
    if (isFirst && loss !== undefined) {
      throw loss
    }
  }

  /** Resolves with an error if unsent messages are lost. */
  async #close(): Promise<Error | undefined> {
    // Always awaits, so that `#closed` is set before a listener can call `close` again.
    const error = await (this.#context.settings.storage === undefined
      ? this.#sender.drain()
      : undefined)
    this.#end(this.#overlay.merge(), { ...this.#status, error })
    // Other tabs have to hear of a message that is being saved.
    await withDeadline('close', {}, SAVING_MS, async (ended) => {
      await this.#sender.queued(ended)
      await this.#view.erased?.(ended)
    }).catch(() => {})
    this.#releasing.abort(new ClosedError('the channel'))
    await this.#context.leave()
    return error
  }

  #end(messages: readonly ChannelMessage<T>[], status: ChannelStatus): void {
    if (status.error === undefined) {
      this.#listeners.clear() // The app has closed the channel, and may show another one by now.
    }
    this.#show(messages, { ...status, connection: 'offline' })
    this.#closing.abort(new ClosedError('the channel'))
  }

  /** Notifies the listeners if the messages or the status have changed. */
  #show(messages: readonly ChannelMessage<T>[], status: ChannelStatus): void {
    const isSame = isSameStatus(status, this.#status)
    if (!this.#closing.signal.aborted && (!isSame || messages !== this.#messages)) {
      this.#messages = messages
      this.#status = isSame ? this.#status : status
      this.#listeners.emit()
    }
  }
}
