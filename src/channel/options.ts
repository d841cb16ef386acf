import {
  assertKnownKeys,
  assertMethod,
  assertPositive,
  assertText,
  definedOnly
} from '../lib/checks.ts'
import type { Codec } from '../message/codec.ts'
import { parseContentTopic } from '../message/topics.ts'
import type { LightNode } from '../node/light-node.ts'
import type { ResumeOptions } from '../resume/options.ts'
import type { TabLocks } from './leader.ts'
import { openStorage, type SessionInit, type Sessions } from './session.ts'

/** Default options of {@link openChannel}. */
export const CHANNEL_DEFAULTS = {
  pageSize: 50,
  maxMessages: 10_000,
  maxAgeMs: 90 * 24 * 60 * 60 * 1_000
} as const

/** Options of {@link openChannel}. */
export interface ChannelOptions<T> {
  /** Turns the app's data into payloads, and back: {@link json}, {@link text}, {@link bytes}, or one of your own. */
  readonly codec: Codec<T>
  /**
   * Creates the light node. Called in one tab only, and again after a pause if it fails. The channel closes the node.
   */
  readonly connect: () => Promise<LightNode>
  /**
   * Names the database in this browser. Channels with the same name share messages, connection and settings. Use a different one for
   * each network and account. @default messages are kept in memory until the channel is closed
   */
  readonly storage?: string | undefined
  /** @default derived from the content topic */
  readonly pubsubTopic?: string | undefined
  /** How many messages {@link Channel.messages} has at first. @default 50 */
  readonly pageSize?: number | undefined
  /** How many messages of all channels to keep in the storage. @default 10000 */
  readonly maxMessages?: number | undefined
  /** How long to keep messages, in milliseconds. @default 7776000000, 90 days */
  readonly maxAgeMs?: number | undefined
  /** The current time in milliseconds. @default the local clock, corrected for its skew from the network */
  readonly clock?: (() => number) | undefined
  /** @internal */
  readonly platform?: Partial<ChannelPlatform> | undefined
}

/** Dependencies that tests replace. */
export interface ChannelPlatform {
  /** The open storages of this tab, by name. */
  readonly sessions: Sessions
  readonly locks: TabLocks | undefined
  readonly resume: Partial<ResumeOptions>
  readonly openStorage: SessionInit['openStorage']
}

/** {@link ChannelOptions} with defaults. */
export type ChannelSettings<T> = ChannelPlatform & {
  readonly [Name in keyof typeof CHANNEL_DEFAULTS]: number
} & Pick<ChannelOptions<T>, 'codec' | 'connect' | 'storage' | 'pubsubTopic' | 'clock'>

const sessions: Sessions = new Map()

/** Checks the arguments of {@link openChannel}, and fills in defaults. */
export function toSettings<T>(
  contentTopic: string,
  { platform, ...options }: ChannelOptions<T>
): ChannelSettings<T> {
  const { codec, connect, storage, pubsubTopic, clock } = options
  assertMethod('options.codec', codec, 'decode')
  assertMethod('options', { connect }, 'connect')
  if (clock !== undefined) {
    assertMethod('options', { clock }, 'clock')
  }
  for (const [name, text] of Object.entries(definedOnly({ storage, pubsubTopic }))) {
    assertText(name, text)
  }
  if (pubsubTopic === undefined) {
    parseContentTopic(contentTopic, 'contentTopic')
  } else {
    assertText('contentTopic', contentTopic)
  }
  const names = Object.keys(CHANNEL_DEFAULTS)
  assertKnownKeys(options, [...names, 'codec', 'connect', 'storage', 'pubsubTopic', 'clock'])
  const settings: ChannelSettings<T> = {
    ...CHANNEL_DEFAULTS,
    ...definedOnly(options),
    codec,
    connect,
    sessions,
    locks: globalThis.navigator?.locks,
    resume: {},
    openStorage,
    ...platform
  }
  assertPositive(settings, names)
  return settings
}
