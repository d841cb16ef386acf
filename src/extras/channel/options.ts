import { assertTimeoutMs } from '../../base/lib/async/deadline.ts'
import { createRequestId } from '../../base/lib/bytes.ts'
import {
  assertBoolean,
  assertKnownKeys,
  assertMethod,
  assertObject,
  assertPositive,
  assertText,
  definedOnly,
  isBytes
} from '../../base/lib/checks.ts'
import { unwrap, warnOnce } from '../../base/lib/input.ts'
import { assertClock } from '../../base/lib/time.ts'
import type { Codec } from '../../base/message/codec.ts'
import { parseContentTopic, warnAboutTopic } from '../../base/message/topics.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { assertProver } from '../../light-push/proof.ts'
import type { LightNode } from '../../node/light-node.ts'
import type { DecodedPage } from '../../store/paging/decoded-page.ts'
import type { TabLocks } from '../lib/locks.ts'
import type { OutboxOptions } from '../outbox/options.ts'
import type { ResumeOptions } from '../resume/options.ts'
import { LIMITS, type Limits } from './session/limits.ts'
import { type SessionInit, type Sessions, tabSessions } from './session/session.ts'
import { type ChannelStorage, openStorage } from './session/stores.ts'
import { createBroadcastLocks } from './tabs/broadcast-locks.ts'
import { toScope } from './tabs/tab-messages.ts'
import type { SendOptions, WaitOptions } from './types.ts'
import type { ChannelMessage } from './view/channel-message.ts'
import { copyRows, newestPosts, type Rows, readInitialPage } from './view/initial-page.ts'

const PATIENCE_MS = 60_000

/** The default options for {@link openChannel}. */
export const CHANNEL_DEFAULTS = {
  pageSize: 50,
  maxListBytes: 32 * 1024 * 1024,
  maxMessages: 10_000,
  maxBytes: Infinity,
  maxAgeMs: 90 * 24 * 60 * 60 * 1_000
} as const

/**
 * A callback that returns the id of the message that `data` refers to, if any. It is declared as a
 * method so that options for a specific data type remain assignable to options for `unknown`.
 */
type About<T> = { about(data: T): string | null | undefined | false }['about']

/** The value of a channel's `deletion` option, as returned by {@link deleteForEveryone}. */
export interface Deletion<T> {
  /** The value that replaces the `data` of a deleted message. */
  readonly placeholder: T
  /**
   * Tells what a related message does to its target. Never throws.
   *
   * @internal
   */
  changeOf(data: T): 'edit' | 'deletion' | undefined
  /**
   * Applies the rules to a message and its related ones.
   *
   * @internal
   */
  present(
    message: ChannelMessage<T>,
    relatedTo: (message: ChannelMessage<T>) => readonly ChannelMessage<T>[]
  ): ChannelMessage<T>
  /**
   * Starts to work in a channel, given its context, view and feed. They depend on this file, so their types cannot be named here.
   *
   * @internal
   */
  start(parts: object): void
}

/** Options for {@link openChannel}. */
export interface ChannelOptions<T, Input = T> {
  /**
   * The codec that converts your data to and from message payloads. Use {@link json}, {@link text},
   * {@link bytes} or a custom codec.
   */
  readonly codec: Codec<T, Input>
  /**
   * Creates the light node that the channel uses.
   *
   * One browser tab, the leader, holds the connection for all tabs. The channel calls `connect` in
   * that tab, and retries after a delay if the call fails. If the leader has had no connection for
   * ten seconds, the other tabs call `connect` too, and a tab whose light node connects becomes the
   * new leader.
   *
   * **If `connect` throws, it must close any light node that it has just created.** The channel
   * never receives that light node, so it can't close it. It also keeps retrying a `connect` that
   * throws for as long as read access is denied, so each call would leak a connection.
   *
   * The channel also calls `connect` to get a new light node if the service nodes reject the
   * current one's peer id:
   *
   * - If the new light node is rejected too, the channel calls `connect` up to three times. After
   *   that, it tries again whenever you call {@link Channel.synced}, the light node reconnects,
   *   another topic is rejected, or you send a message that is not ephemeral.
   * - If these calls don't help in the leader tab, the other tabs call `connect` in turn.
   * - The new light node replaces the old one if the service nodes accept it, or if both have the
   *   same peer id. Otherwise both stay open, so your app can keep using the light node that
   *   `connect` returned most recently. Let the channel close the older one.
   *
   * Channels with different `storage` options can share a light node: `connect` may return the same
   * one for all of them. The light node is closed when the last of these storages stops using it,
   * which also happens if its tab is frozen and another tab takes over the connection. After that,
   * `connect` must create a new light node.
   *
   * A tab that is not the leader closes its light node once the outage that it was created for is
   * over, or if the leader has the same peer id. Before doing so for the first time, the tab calls
   * `connect` once more, to check whether your app reuses a single light node. If `connect` returns
   * the same one, it stays open until the tab's last channel with that `storage` is closed.
   */
  readonly connect: () => Promise<LightNode>
  /**
   * The name of the browser database in which messages are saved. In Node.js, pass
   * `sqliteStorage(file)` instead. By default, messages are only kept in memory, until the channel
   * is closed.
   *
   * Channels with the same storage name share their messages, connection and settings. Use a
   * different name for each network and account.
   *
   * The IndexedDB database with this name holds the messages and a secret. The channel uses the
   * secret to tag the messages that you send, so that it can recognise them as yours. Other people
   * cannot use these tags to tell which messages come from the same browser. Unsent messages are
   * kept in a second database, `{name}/outbox`.
   *
   * Tabs that share a storage normally coordinate through Web Locks, which are not available on
   * pages served over plain HTTP. On such pages, connecting takes a second longer. Also, if a tab
   * is blocked for several seconds while running {@link Channel.consume}, another tab may take over
   * and handle the current message again.
   */
  readonly storage?: string | ChannelStorage | undefined
  /**
   * Your public key, in compressed or uncompressed form. Messages whose `signer` is this key count
   * as your own (`isOwn`), even if they were sent from your other devices. This includes messages
   * that are already saved, and those passed to consumers and `onEphemeral`. Each device still
   * keeps its own unread count.
   *
   * By default, a message only counts as your own if it was sent by a channel that uses the same
   * `storage`.
   */
  readonly ownSigner?: Uint8Array | undefined
  /**
   * Returns the id of the message that `data` refers to, such as the target of a reaction or an
   * edit. Return nothing for a regular post. If the function throws, the message is treated as
   * undecodable. By default, every message is a post.
   *
   * A message with a target is called a related message, and appears in the target's `related`
   * array instead of in `messages`. It never counts as unread or towards `pageSize`. Consumers and
   * `for await` loops receive it like any other message.
   *
   * A page ends early once its related messages reach 2,000 in number or 1,000 KiB in size, and
   * `loadOlder` continues from there. For pages of more than 50 posts, both limits grow
   * proportionally. Messages with the same timestamp are always loaded together.
   *
   * The channel keeps up to 1,000 related messages per target. All related messages together can
   * take up `maxListBytes` of memory, with each counting as at least 512 bytes. If either limit is
   * exceeded, the channel drops related messages in this order, oldest first within each group:
   *
   * - Those whose target is not in `messages`.
   * - Those sent by anyone other than the current user and the target's author.
   * - All the rest.
   */
  readonly about?: About<T> | undefined
  /**
   * Allows a message to be edited or deleted, but only by its author. Pass the result of
   * {@link deleteForEveryone}. Requires the `about` option.
   */
  readonly deletion?: Deletion<T> | undefined
  /**
   * A page of messages to show while the channel loads. Pass the topic's newest page, which you can
   * fetch (on your server, for example) by calling `store.page` with the same codec as the channel.
   *
   * The page's messages are listed immediately. They stay in the list until the channel replaces
   * them with its own copies, or finds that the store nodes don't have them. Messages from other
   * topics are ignored.
   *
   * The page is for display only. Its messages are not validated or saved, never count as unread,
   * and are not delivered to consumers or `for await` loops.
   */
  readonly initialPage?:
    | Pick<DecodedPage<NoInfer<T>>, 'messages' | 'older' | 'newer'>
    | null
    | undefined
  /** The pubsub topic (shard) to use. By default, it is derived from the content topic. */
  readonly pubsubTopic?: string | undefined
  /**
   * The number of messages to load into {@link Channel.messages} initially. Defaults to 50, or to
   * the number of posts in `initialPage` if that is larger.
   */
  readonly pageSize?: number | undefined
  /**
   * Set this to `'all'` to load and keep the entire history. By default, only one page is loaded.
   *
   * While the history loads, `messages` grows and `status.completeSince` moves back in time. The
   * history is limited to 100,000 messages (or `maxMessages`, if that is higher) and to a size of
   * `maxListBytes`. If it exceeds either limit, `synced` rejects and `status.error` is a
   * {@link LimitExceededError}.
   *
   * The history stays in storage for 90 days after the channel was last open, subject to the size
   * limit described under `maxBytes`.
   */
  readonly history?: 'all' | undefined
  /**
   * Whether to send messages in order. If false, multiple messages are sent concurrently, so they
   * may arrive out of order.
   *
   * @default true
   */
  readonly ordered?: boolean | undefined
  /** Creates the rate limit proof for each message, on networks that require one. */
  readonly proof?: OutboxOptions['proof']
  /**
   * The maximum total payload size of {@link Channel.messages}, in bytes. Beyond this size, the
   * oldest messages are dropped from the list. Defaults to 32 MiB.
   *
   * @default 33554432
   */
  readonly maxListBytes?: number | undefined
  /**
   * The maximum size of a single message, in bytes. Defaults to the network's limit. That limit
   * isn't known until the `connect` callback has returned, so the default is 149 KiB until then.
   *
   * To use messages larger than 149 KiB, both senders and readers must set either this option or
   * `network.maxMessageBytes` on their light node. If both are set, this option cannot raise the
   * limit above `network.maxMessageBytes`.
   */
  readonly maxMessageBytes?: number | undefined
  /**
   * The maximum total size of the messages to keep in the storage, in bytes, across all of its
   * channels. By default, there is no limit.
   *
   * The storage can exceed this limit to keep two kinds of message:
   *
   * - Messages that a consumer (see {@link Channel.consume}) has yet to handle, or that a channel
   *   with `history: 'all'` needs. Together, these may use another `maxBytes` of space, but this
   *   allowance is never less than 64 MiB or more than 1 GiB.
   * - Messages that could not be decoded, if a consumer has yet to handle or retry them. These have
   *   a separate allowance of at most `maxBytes`.
   */
  readonly maxBytes?: number | undefined
  /**
   * The maximum number of messages to keep in the channel's `storage`, counted across all channels
   * that share it. The storage's limits are only enforced periodically, so it may exceed them by 5%
   * between checks.
   *
   * This option also limits the length of {@link Channel.messages}, unless you ask for more
   * messages with `pageSize`, `history: 'all'` or `loadOlder`.
   *
   * @default 10000
   */
  readonly maxMessages?: number | undefined
  /**
   * How long to keep messages, in milliseconds. Defaults to 90 days.
   *
   * @default 7776000000
   */
  readonly maxAgeMs?: number | undefined
  /**
   * Returns the current time, in milliseconds since the Unix epoch. Defaults to the local clock,
   * corrected for its skew relative to the network.
   */
  readonly clock?: (() => number) | undefined
  /** @internal */
  readonly platform?: Partial<ChannelPlatform> | undefined
  /**
   * Stands in for `initialPage`. The hook has read that already, or passes on what its last channel has shown.
   *
   * @internal
   */
  readonly rows?: ReadonlyMap<string, unknown> | undefined
}

/** Dependencies that tests replace. */
export interface ChannelPlatform {
  /** The open storages of this tab, by name. */
  readonly sessions: Sessions
  readonly locks: TabLocks | undefined
  readonly resume: Partial<ResumeOptions>
  readonly limits: Limits
  readonly openStorage: SessionInit['openStorage']
}

/** {@link ChannelOptions} with defaults. */
export type ChannelSettings<T> = ChannelPlatform &
  Omit<ChannelOptions<T>, 'platform' | 'initialPage' | 'rows'> & {
    readonly [Name in keyof typeof CHANNEL_DEFAULTS]: number
  } & Pick<SessionInit, 'name' | 'mustExist' | 'given'> & {
    /** The messages of `initialPage`. */
    readonly rows: Rows<T>
  }

/** Checks the arguments of {@link openChannel}, and fills in defaults. */
export function toSettings<T>(contentTopic: string, given: ChannelOptions<T>): ChannelSettings<T> {
  assertObject('options', given)
  const { platform, initialPage, rows: readRows, ...options } = given
  const {
    codec,
    connect,
    storage,
    pubsubTopic,
    clock,
    history,
    ordered,
    ownSigner,
    about,
    deletion,
    maxMessageBytes = Infinity
  } = options
  assertMethod('options.codec', codec, 'decode')
  assertMethod('options', { connect }, 'connect')
  assertClock(clock)
  if ((about ?? deletion) !== undefined) {
    assertMethod('options', { about }, 'about')
  }
  if (deletion !== undefined) {
    assertMethod('options.deletion', deletion, 'start')
  }
  if (ownSigner !== undefined && !(isBytes(ownSigner) && [33, 65].includes(ownSigner.length))) {
    throw new InvalidArgumentError('ownSigner', 'must be a public key of 33 or 65 bytes')
  }
  assertProver(options.proof)
  assertTopicForm(contentTopic, pubsubTopic)
  if (history !== undefined && history !== 'all') {
    throw new InvalidArgumentError('history', 'must be "all" or omitted')
  }
  assertBoolean('ordered', ordered)
  const names = [...Object.keys(CHANNEL_DEFAULTS), 'maxMessageBytes']
  assertKnownKeys(options, [
    ...names,
    ...['codec', 'connect', 'storage', 'pubsubTopic', 'clock', 'history', 'ordered', 'proof'],
    ...['ownSigner', 'about', 'deletion', 'initialPage']
  ])
  const settings = {
    ...CHANNEL_DEFAULTS,
    ...definedOnly(options),
    given: options as SessionInit['given'],
    name: toName(storage),
    sessions: tabSessions,
    locks: typeof storage === 'string' ? findLocks(storage) : undefined,
    resume: {},
    limits: LIMITS,
    openStorage,
    ...platform
  } as ChannelSettings<T>
  assertPositive({ ...settings, maxMessageBytes }, names)
  const rows = readRows
    ? copyRows(readRows as Rows<T>, ownSigner)
    : readInitialPage<T>(contentTopic, { ...options, initialPage })
  const pageSize = options.pageSize ?? Math.max(settings.pageSize, newestPosts(rows).length)
  return { ...settings, rows, pageSize: Math.ceil(pageSize) }
}

/** Checks the options of `send`. Ignores a number, which `texts.map(send)` passes. */
export function toSendOptions(given: SendOptions | undefined): SendOptions {
  const options = (typeof given === 'object' && given) || {}
  assertKnownKeys(options, ['ephemeral', 'key'])
  assertBoolean('ephemeral', options.ephemeral)
  if (options.key !== undefined) {
    assertText('key', options.key)
    if (options.ephemeral) {
      throw new InvalidArgumentError('key', 'cannot be combined with `ephemeral: true`')
    }
  }
  return options
}

/** Checks the options of `synced` and `flush`. `patienceMs` is how long they wait without progress. */
export function toWaitSettings(options: WaitOptions): {
  readonly timeoutMs: number
  readonly patienceMs: number
} {
  assertObject('options', options)
  assertKnownKeys(options, ['signal', 'timeoutMs'])
  const { timeoutMs = Infinity } = options
  assertTimeoutMs(timeoutMs)
  return { timeoutMs, patienceMs: options.timeoutMs ?? PATIENCE_MS }
}

export function findLocks(storage: string): TabLocks | undefined {
  return (
    globalThis.navigator?.locks ??
    (globalThis.BroadcastChannel && createBroadcastLocks(toScope(storage)))
  )
}

function assertTopicForm(contentTopic: string, pubsubTopic: string | undefined): void {
  if (pubsubTopic === undefined) {
    parseContentTopic(contentTopic, 'contentTopic')
  } else {
    assertText('pubsubTopic', pubsubTopic)
    assertText('contentTopic', contentTopic)
    warnAboutTopic(pubsubTopic, 'pubsubTopic')
  }
  warnAboutTopic(contentTopic)
}

export function toName(storage: ChannelOptions<unknown>['storage']): string {
  if (storage === undefined) {
    return createRequestId()
  }
  if (typeof (storage as Partial<ChannelStorage> | null)?.open === 'function') {
    return (storage as ChannelStorage).name
  }
  if (typeof storage !== 'string' || storage === '') {
    throw new InvalidArgumentError(
      'storage',
      'must be a database name or, in Node.js, sqliteStorage(file)'
    )
  }
  if (storage !== unwrap(storage).normalize()) {
    warnOnce(
      `the storage name ${JSON.stringify(storage)} contains stray whitespace, quotes or invisible characters; they count as part of the name, so it refers to a different database`
    )
  }
  return storage
}
