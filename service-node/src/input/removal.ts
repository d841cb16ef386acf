// A removal cannot be undone, so this guesses nothing.
import { isUint8Array } from 'node:util/types'
import { InvalidArgumentError } from 'waku-light/errors'
import { MESSAGE_HASH_BYTES, parseAnchor, toNanoseconds } from 'waku-light/internal'
import { type TimeInput, toHex } from 'waku-light/message'
import { toEntries } from './removal-list.ts'

/** Selects the messages on a content topic, across all shards. */
export interface TopicRange {
  readonly contentTopic: string
  /** Selects only messages with a timestamp at or after this time. */
  readonly since?: TimeInput | undefined
  /** Selects only messages with a timestamp before this time. */
  readonly until?: TimeInput | undefined
}

/**
 * The messages to remove: either the messages on a content topic, or individual messages. You can
 * specify a message by its `anchor` (the cursor that apps use to link to it), by a URL that
 * contains the anchor, or by its hash (as bytes or a hex string). A string can list several,
 * separated by white space or commas. Lines that start with `#` or `//` are skipped.
 */
export type RemoveTarget = TopicRange | string | Uint8Array | readonly (string | Uint8Array)[]

/** Options for {@link ServiceNode.remove}. */
export interface RemoveOptions {
  /** Count the messages without removing them. @default false */
  readonly dryRun?: boolean | undefined
}

/** A checked {@link RemoveTarget}. `hashes` maps each hash, in hex, to the timestamp in its anchor. */
export type Selection =
  | { readonly hashes: ReadonlyMap<string, bigint | undefined> }
  | { readonly contentTopic: string; readonly since?: bigint; readonly until?: bigint }

/** A hash that is joined to another entry in any other way must not pass for a part of a link. */
const JOINED_HASH = /(?:^\W*|[\w-]{56}[^\w=#-]{1,3})(?:0x)?[\da-f]{64}/
const HASH = /^\W*(?:0x)?([\da-f]{64})\W*$/i

/** In nanoseconds, this is in 1973. In microseconds or larger units, it is far in the future. */
const MIN_TIME = 10n ** 17n

/** @throws an {@link InvalidArgumentError} if the target is not valid */
export function toSelection(target: RemoveTarget): Selection {
  if (typeof target === 'object' && target !== null && 'contentTopic' in target) {
    return toRange(target)
  }
  const entries = toEntries([target].flat())
  const hashes = new Map<string, bigint | undefined>()
  for (const [index, { value, label }] of entries.entries()) {
    const name =
      entries.length === 1 ? 'the message to remove' : `message ${index + 1} of ${entries.length}`
    const [hash, timestamp] = toKey(value, name + label)
    hashes.set(hash, timestamp ?? hashes.get(hash))
  }
  return { hashes }
}

/** @throws an {@link InvalidArgumentError} if an option is not valid */
export function isDryRun(options: RemoveOptions): boolean {
  const { dryRun = false, ...others } = Object(options) as RemoveOptions
  if (typeof options !== 'object' || typeof dryRun !== 'boolean' || Object.keys(others).length) {
    throw new InvalidArgumentError('options', 'must be { dryRun: true } or { dryRun: false }')
  }
  return dryRun
}

function toRange({ contentTopic, since, until, ...others }: TopicRange): Selection {
  // A whole message has a content topic too, and a misspelled time would select all times.
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) {
    const problem = `has an unknown field '${unknown}'. Pass a message's anchor or hash, or { contentTopic, since, until }`
    throw new InvalidArgumentError('target', problem)
  }
  if (typeof contentTopic !== 'string' || contentTopic === '') {
    throw new InvalidArgumentError('contentTopic', 'must be a topic such as /my-app/1/lobby/json')
  }
  const [from, to] = [toTime(since, 'since'), toTime(until, 'until')]
  if (from !== undefined && to !== undefined && from >= to) {
    throw new InvalidArgumentError('until', 'must be later than the start of the range')
  }
  return { contentTopic, since: from, until: to }
}

function toTime(time: TimeInput | undefined, name: string): bigint | undefined {
  if (typeof time === 'bigint' && time > 0n && time < MIN_TIME) {
    throw new InvalidArgumentError(
      name,
      'is too small to be a Unix timestamp in nanoseconds. Pass a Date instead'
    )
  }
  return time === undefined ? undefined : toNanoseconds(time, name)
}

function toKey(value: unknown, name: string): [hash: string, timestamp?: bigint] {
  if (isUint8Array(value) && value.length === MESSAGE_HASH_BYTES) {
    return [toHex(value)]
  }
  const text = typeof value === 'string' ? value : ''
  const hash = HASH.exec(text)?.[1]
  if (hash !== undefined) {
    return [hash.toLowerCase()]
  }
  const anchor = JOINED_HASH.test(text) ? undefined : parseAnchor(text)
  if (!anchor?.isMessage) {
    const problem = anchor
      ? "is a page cursor, which points between two messages. Pass the message's own anchor (message.anchor)"
      : 'is not a valid anchor or message hash. Expected a single 64-character value'
    throw new InvalidArgumentError(name, problem)
  }
  return [toHex(anchor.messageHash), anchor.timestamp]
}
