// `waku-light/react/lazy` has this file in the first scripts of an app, so it must not import the rest of the channel.

import { fromHex } from '../../../base/lib/bytes.ts'
import { fromMilliseconds, NANOSECONDS_PER_MS } from '../../../base/lib/time.ts'
import { readAnchor } from '../../../base/message/anchor.ts'
import type { DecodedMessage } from '../../../base/message/decoded-message.ts'
import { readWrittenAt } from '../../../base/message/identity.ts'
import { InvalidArgumentError } from '../../../errors.ts'
import type { DecodedPage } from '../../../store/paging/decoded-page.ts'
import {
  type ChannelMessage,
  type Copy,
  type Facts,
  isBetter,
  toDelay,
  toMessage,
  toOrder,
  toPagedTime
} from './channel-message.ts'
import { haveSameSigner } from './signers.ts'

const ANCHOR = /^[\w-]{64}$/
const HEX = /^([\da-f]{2})*$/i

/** The options of a channel that say how to read its initial page. */
interface PageOptions<T> {
  readonly initialPage?: Pick<DecodedPage<T>, 'messages' | 'older' | 'newer'> | null | undefined
  readonly pubsubTopic?: string | undefined
  readonly ownSigner?: Uint8Array | undefined
  readonly about?: ((data: T) => unknown) | undefined
  readonly pageSize?: number | undefined
  readonly history?: 'all' | undefined
}

/** A message of the initial page. */
export interface Row<T> extends Facts<T> {
  readonly copy: Copy
  /** The sort key, in nanoseconds. */
  readonly order: bigint
  readonly message: ChannelMessage<T>
  readonly mayLackRelated: boolean
  /** The time from which its page has all posts. Undefined if a channel has read the message itself. */
  readonly pageStart?: bigint | undefined
}

/** The messages of an initial page, by id. */
export type Rows<T> = Map<string, Row<T>>

/**
 * Returns the messages of `initialPage` that the channel would list, each with its best copy.
 *
 * @throws an {@link InvalidArgumentError} if it is not a page with decoded messages
 */
export function readInitialPage<T>(contentTopic: string, options: PageOptions<T>): Rows<T> {
  const { initialPage, pubsubTopic, ownSigner, pageSize = Infinity, history } = options
  const { messages, older, newer } = initialPage ?? { messages: [] }
  assertDecoded(messages)
  const start = messages[0] && older ? toTimestamp(messages[0]) : 0n
  const rows: Rows<T> = new Map()
  for (const message of messages) {
    const { id, data, anchor, meta = '' } = message
    const isHere =
      message.contentTopic === contentTopic &&
      (pubsubTopic === undefined || message.pubsubTopic === pubsubTopic)
    const about = isHere ? findTarget(data, options) : null
    if (about === null) {
      continue
    }
    const known = rows.get(id)
    const signer = message.signer === undefined ? undefined : fromHex(message.signer)
    const content = {
      data,
      signer,
      about,
      writtenAt: message.writtenAt === undefined ? undefined : fromMilliseconds(message.writtenAt),
      isOwn: haveSameSigner({ signer }, { signer: ownSigner }),
      sizeBytes: 0
    }
    const identity = { id, replayId: id, isOwn: false }
    const writtenAt = readWrittenAt(fromHex(meta))
    const copy = { ...identity, writtenAt, timestamp: toTimestamp(message), anchor, isStored: true }
    if (known === undefined || isBetter(copy, known.copy, content)) {
      const facts = { ...identity, content, copy }
      const mayBeReplay = (toDelay(facts)?.from ?? start) < start
      rows.set(id, toRow({ ...facts, mayLackRelated: mayBeReplay || Boolean(newer) }))
    }
  }
  const surplus = newestPosts(rows).slice(history ? Infinity : Math.ceil(pageSize))
  for (const { id } of surplus) {
    rows.delete(id)
  }
  const pageStart = surplus[0] ? surplus[0].copy.timestamp + 1n : start
  rows.forEach((row, id) => rows.set(id, { ...row, pageStart }))
  return rows
}

/** Copies rows for a channel, whose `ownSigner` may be newer than they are. */
export function copyRows<T>(rows: Rows<T>, ownSigner: Uint8Array | undefined): Rows<T> {
  const copies: Rows<T> = new Map()
  for (const [id, row] of rows) {
    const isOwn = haveSameSigner(row.content, { signer: ownSigner })
    copies.set(id, toRow({ ...row, content: { ...row.content, isOwn } }))
  }
  return copies
}

export function toRow<T>(facts: Omit<Row<T>, 'order' | 'message'>): Row<T> {
  return { ...facts, order: toOrder(facts), message: toMessage(facts) }
}

/** Returns the rows that are about no other message, in the order in which a channel loads them. */
export function newestPosts<T>(rows: Rows<T>): Row<T>[] {
  return [...rows.values()]
    .filter(({ content }) => content.about === undefined)
    .sort(byLoadingOrder)
}

/** Sorts messages newest first, by their timestamps. */
export function byLoadingOrder(a: Facts<unknown>, b: Facts<unknown>): number {
  return Number(toPagedTime(b) - toPagedTime(a)) || (a.id < b.id ? 1 : -1)
}

function assertDecoded(messages: unknown): void {
  const isHex = (text: unknown): boolean => typeof text === 'string' && HEX.test(text)
  const isDecoded = (message: Partial<DecodedMessage> | null): boolean => {
    const { id, time, writtenAt = 0, signer = '', meta = '' } = message ?? {}
    return (
      typeof id === 'string' &&
      [time, writtenAt].every(Number.isFinite) &&
      [signer, meta].every(isHex)
    )
  }
  if (!Array.isArray(messages) || !messages.every(isDecoded)) {
    throw new InvalidArgumentError(
      'initialPage',
      'must be the result of await store.page(criteria, { codec })'
    )
  }
}

/** Returns undefined for a post, and null for a message that the channel would count as undecodable. */
function findTarget<T>(data: T, { about }: PageOptions<T>): string | undefined | null {
  try {
    const target = about?.(data) || undefined
    return target === undefined || typeof target === 'string' ? target : null
  } catch {
    return null
  }
}

/** Only the anchor has the nanoseconds, which order a burst of messages. */
function toTimestamp({ time, anchor }: DecodedMessage): bigint {
  const { timestamp = 0n } = ANCHOR.test(anchor) ? readAnchor(anchor) : {}
  return fromMilliseconds(time) + (timestamp % NANOSECONDS_PER_MS)
}
