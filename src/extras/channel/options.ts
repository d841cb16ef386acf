import { assertTimeoutMs } from '../../base/lib/async/deadline.ts'
import { createRequestId } from '../../base/lib/bytes.ts'
import {
  assertKnownKeys,
  assertMethod,
  assertObject,
  assertPositive,
  assertText,
  definedOnly,
  isBytes
} from '../../base/lib/checks.ts'
import { unwrap, warnOnce } from '../../base/lib/input.ts'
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

/** Default options of {@link openChannel}. */
export const CHANNEL_DEFAULTS = {
  pageSize: 50,
  maxListBytes: 32 * 1024 * 1024,
  maxMessages: 10_000,
  maxBytes: Infinity,
  maxAgeMs: 90 * 24 * 60 * 60 * 1_000
} as const

/** Declared as a method, so that options for one type of data are still options for `unknown`. */
type About<T> = { about(data: T): string | null | undefined | false }['about']

/** What {@link deleteForEveryone} returns. */
export interface Deletion<T> {
  /** The `data` of a deleted message. */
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

/** Lets TypeScript check that {@link ChannelOptions.initialPage} has the data of the channel's codec. */
export interface InitialPageOption<T> {
  /** See {@link ChannelOptions.initialPage}. */
  readonly initialPage?:
    | Pick<DecodedPage<NoInfer<T>>, 'messages' | 'older' | 'newer'>
    | null
    | undefined
}

/** Options of {@link openChannel}. */
export interface ChannelOptions<T, Input = T> {
  /** Turns the app's data into payloads, and back: {@link json}, {@link text}, {@link bytes}, or one of your own. */
  readonly codec: Codec<T, Input>
  /**
   * Creates the light node. Called in the tab that connects for all tabs, and again after a pause if it fails. If that tab has had no
   * connection for ten seconds, the other tabs call it too, and one whose node connects takes over.
   *
   * It is also called if the service nodes refuse the peer id. If it returns a node that is refused too, it is called up to three
   * times, and again after each `synced`, reconnection, newly refused topic or new message that is not ephemeral.
   * If that does not help in the tab that connects, the other tabs call it in turn. The new node replaces the old one if the service
   * nodes admit it, or if it has the same peer id. Otherwise both stay open, so you can go on using the node that `connect` has returned
   * last. Leave it to the channel to close the earlier one.
   *
   * **If it throws, it has to close the light node that it has just created.** The channel never gets that node, and goes on calling
   * a `connect` that throws for as long as reading is refused. Each call would leave one more connection open.
   *
   * It may return the same node for several storages. The last one to use the node closes it, also when another tab takes over the
   * connection from a frozen one. After that, `connect` has to create a new node.
   *
   * A tab that does not connect for the others closes its node after an outage, or if the connecting tab has the same peer id. The
   * first time, it calls `connect` once more. If it gets the same node, that stays open until the last channel of the storage closes
   * in this tab.
   */
  readonly connect: () => Promise<LightNode>
  /**
   * Names the database in this browser. Channels with the same name share messages, connection and settings. Use a different one for
   * each network and account. In Node, pass `sqliteStorage(file)`.
   *
   * The IndexedDB database of this name holds the messages, and a secret with which your own are marked. Others cannot tell from
   * these marks which messages come from the same browser. Unsent messages are in a second database, `{name}/outbox`.
   *
   * Pages on plain http have no Web Locks. There, connecting takes a second longer, and a tab that is blocked for seconds can lose its
   * consumer to another tab, which repeats the current message.
   *
   * @default messages are kept in memory until the channel is closed
   */
  readonly storage?: string | ChannelStorage | undefined
  /**
   * Your public key, compressed or not. Messages with this `signer` are your own, also those from your other devices. That includes
   * messages that are already stored, and applies to consumers and `onEphemeral` too. Each device keeps its own unread count.
   * @default only messages that were sent from this storage are your own
   */
  readonly ownSigner?: Uint8Array | undefined
  /**
   * Returns the id of the message that some data is about, as with a reaction or an edit, and
   * nothing for a post. Such a message is in the `related` of its target instead of in `messages`.
   * It is never unread, and does not count towards `pageSize`. Consumers and `for await` get it
   * like any other. If the function throws, the message is undecodable.
   *
   * A page ends early after 2,000 related messages, or after 1,000 KiB of them, and `loadOlder`
   * continues from there. For a page of more than 50 posts, both limits grow in proportion.
   * Messages with the same timestamp are always loaded together.
   *
   * One message keeps up to 1,000 related ones. All related messages together can take up
   * `maxListBytes` in memory, and each counts as at least 512 bytes. Beyond these limits, the
   * channel first drops those whose target is not in `messages`, then those from anybody but the
   * user and the target's author, and then the rest. In each group, the oldest go first.
   *
   * @default every message is a post
   */
  readonly about?: About<T> | undefined
  /** Lets only authors edit and delete their messages: {@link deleteForEveryone}. Needs `about`. */
  readonly deletion?: Deletion<T> | undefined
  /**
   * The newest page of the topic, as `store.page` has returned it with the same codec, for example on your server. Its messages are
   * listed at once, until the channel has read them itself or has found that the nodes lack them. Messages of other topics are ignored.
   *
   * The page is only shown. It is not checked or saved, is never unread, and does not reach consumers or `for await`.
   */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- options without a codec have to fit every codec, so only the calls check this type
  readonly initialPage?: InitialPageOption<any>['initialPage']
  /** @default derived from the content topic */
  readonly pubsubTopic?: string | undefined
  /** How many messages {@link Channel.messages} has at first. @default 50, or as many as a larger `initialPage` lists */
  readonly pageSize?: number | undefined
  /**
   * `'all'` loads and keeps the whole history. While it loads, `messages` grows and `status.completeSince` moves back. Past 100,000
   * messages or `maxListBytes`, `synced` rejects and `status.error` is a {@link LimitExceededError}. The storage keeps the history for
   * 90 days after the channel was last open, within the size given at `maxBytes`. @default one page
   */
  readonly history?: 'all' | undefined
  /** False sends many messages at a time, so they may arrive in another order. @default true */
  readonly ordered?: boolean | undefined
  /** Creates the rate limit proof of each message, for networks that require one. */
  readonly proof?: OutboxOptions['proof']
  /** The oldest messages leave {@link Channel.messages} when its payloads exceed this size. @default 33554432, 32 MiB */
  readonly maxListBytes?: number | undefined
  /**
   * Limit of one message. Senders and readers of larger messages than 149 KiB need it, unless the node has `network.maxMessageBytes`.
   * It cannot raise that limit. @default that of the network once `connect` has returned, and 149 KiB before
   */
  readonly maxMessageBytes?: number | undefined
  /**
   * How many bytes of messages of all channels to keep in the storage.
   *
   * Consumers and `history: 'all'` may together keep the same amount again, but at least 64 MiB and at most 1 GiB. Undecodable messages
   * do not count towards that amount. They have a separate allowance of at most `maxBytes`.
   *
   * @default no limit
   */
  readonly maxBytes?: number | undefined
  /**
   * How many messages of all channels to keep in the storage. The limits are checked from time to time, and a full storage may grow by
   * 5 % in between. @default 10000
   */
  readonly maxMessages?: number | undefined
  /** How long to keep messages, in milliseconds. @default 7776000000, 90 days */
  readonly maxAgeMs?: number | undefined
  /** The current time in milliseconds. @default the local clock, corrected for its skew from the network */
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
  } & Pick<SessionInit, 'name' | 'mustExist'> & {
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
  if (typeof codec === 'function' && !('decode' in codec)) {
    throw new InvalidArgumentError('options.codec', 'is a function; call it, as in json()')
  }
  assertMethod('options.codec', codec, 'decode')
  assertMethod('options', { connect }, 'connect')
  if (clock !== undefined) {
    assertMethod('options', { clock }, 'clock')
  }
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
  assertTopic(contentTopic, pubsubTopic)
  assertOneOf('history', history, ['all'])
  assertOneOf('ordered', ordered, [true, false])
  const names = [...Object.keys(CHANNEL_DEFAULTS), 'maxMessageBytes']
  assertKnownKeys(options, [
    ...names,
    ...['codec', 'connect', 'storage', 'pubsubTopic', 'clock', 'history', 'ordered', 'proof'],
    ...['ownSigner', 'about', 'deletion', 'initialPage']
  ])
  const settings = {
    ...CHANNEL_DEFAULTS,
    ...definedOnly(options),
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
  assertOneOf('ephemeral', options.ephemeral, [true, false])
  if (options.key !== undefined) {
    assertText('key', options.key)
    if (options.ephemeral) {
      throw new InvalidArgumentError('key', 'needs a message that is not ephemeral')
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

function assertOneOf(parameter: string, value: unknown, allowed: readonly unknown[]): void {
  if (value !== undefined && !allowed.includes(value)) {
    throw new InvalidArgumentError(
      parameter,
      `must be ${allowed.map((one) => JSON.stringify(one)).join(', ')} or omitted`
    )
  }
}

function assertTopic(contentTopic: string, pubsubTopic: string | undefined): void {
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
    throw new InvalidArgumentError('storage', 'must be a name, or sqliteStorage(file) in Node')
  }
  if (storage !== unwrap(storage).normalize()) {
    warnOnce(
      `storage ${JSON.stringify(storage)} has spaces, quotes or hidden characters, and so is another storage than without them`
    )
  } else if (/\b(undefined|null|object Object)\b/.test(storage)) {
    warnOnce(
      `storage "${storage}" seems to be made from a missing value; accounts with the same storage share their messages`
    )
  }
  return storage
}
