import { messageHash, type StoredMessage } from '../../base/message/message.ts'
import { compareMessages } from '../../base/message/order.ts'
import type { MessagePage } from '../model/page.ts'
import { toLastDelivered, type WalkPosition, wasDelivered } from '../model/position.ts'
import type { Completeness, StoreProtocol } from '../model/protocol-version.ts'
import { findVersion } from '../session/session.ts'
import { hasTopics, withDoubt } from '../session/shards.ts'
import { MAX_RECENT_HASHES, RecentHashes } from '../session/verification.ts'
import { mergeQueues } from '../walk/merge.ts'
import { MAX_TIME } from '../walk/request.ts'
import type { WalkInit } from '../walk/strategy.ts'
import type { Source } from './source.ts'
import type { SourceSet } from './source-set.ts'

/** Merges the histories of several nodes, for default reads and for `sources`. */
export class MergedWalk {
  readonly sources: SourceSet
  /** The delivered hashes, where order does not tell them: at old nodes, and in lists of hashes. */
  readonly #seen: RecentHashes
  /** True for a list of hashes, also after it has turned to messages for an old node. */
  readonly #isList: boolean

  constructor(sources: SourceSet) {
    this.sources = sources
    this.#isList = !sources.init.includeData
    this.#seen = new RecentHashes(this.#isList ? Infinity : undefined)
    sources.position.last?.beyond?.forEach((hash) => this.#seen.add(hash))
  }

  /** @throws why no node can continue */
  async next(signal: AbortSignal | undefined): Promise<MessagePage> {
    const { sources } = this
    await sources.fill(signal)
    const { init, live, all, missing } = sources
    const { criteria, forward, includeData } = init
    const hasGap = sources.findUnserved(live).length > 0
    const lacksShard = hasGap && live.every(({ page }) => page?.isUnverifiable)
    const wasServed =
      sources.shards.length > 1 && all.some(({ peer }) => sources.fillsGap(peer, live))
    if (wasServed && (lacksShard || !hasTopics(criteria))) {
      throw sources.toError() // All nodes that serve that shard were dropped.
    }
    // Readers go by the protocol of a page to learn how much its order says, so it names the weakest.
    const old = live.find(({ role, page }) => role !== 'lists' && !isStrict(init, page?.protocol))
    const { peerId, protocol } = (old ?? live[0])?.page as MessagePage
    const messages = includeData ? this.#merge(old === undefined) : this.#takeHashes()
    sources.position = advance(init, messages, { protocol, missing }, sources.position)
    const completeness = this.#judge(sources.shards.length > 1 && !hasGap)
    // A node that is back goes on with its list of hashes where it has stopped, so it is missing only if it still is at the end.
    const hasMissed = missing.length > 0 && (includeData || completeness !== 'more')
    const page: MessagePage = {
      messages: forward ? messages : messages.toReversed(),
      rejected: live.flatMap(({ rejected }) => rejected.splice(0)),
      position: init.encodePosition(sources.position),
      completeness,
      ...(lacksShard && { isUnverifiable: true }),
      ...(hasMissed && { missing }),
      peerId,
      protocol
    }
    const asked = all.map(({ peer }) => peer)
    return withDoubt(page, asked, criteria, sources.network)
  }

  #judge(areAllServed: boolean): Completeness {
    const { live } = this.sources
    if (!live.every(({ queue }) => queue.isDone)) {
      return 'more'
    }
    const isVerified = live.some(({ page }) => page?.completeness === 'complete')
    return areAllServed || isVerified ? 'complete' : 'unverifiable'
  }

  /** Hashes carry no time, so two lists have no common order. */
  #takeHashes(): StoredMessage[] {
    return this.sources.live
      .flatMap(({ queue }) => queue.take(Infinity))
      .filter((entry) => this.#seen.add(entry.messageHash))
  }

  /** Merges messages until a node needs its next page, and notes which nodes lack them. */
  #merge(areAllStrict: boolean): StoredMessage[] {
    const { init, live, position } = this.sources
    const { forward, pageLimit } = init
    const sign = forward ? 1 : -1
    // Among equal timestamps, an old node's copy has to come last.
    const rank = ({ page }: Source): number => Number(!isStrict(init, page?.protocol))
    const queues = live.toSorted((a, b) => rank(a) - rank(b)).map(({ queue }) => queue)
    const old = live.every(rank) && findVersion(init.messageProtocols, live[0]?.page?.protocol)
    const compare = (a: StoredMessage, b: StoredMessage): number =>
      areAllStrict ? compareMessages(a, b) * sign : compareLoosely(a, b, sign, old || undefined)
    const messages: StoredMessage[] = []
    live.forEach(({ lacked }) => lacked.splice(0))
    for (const { message, holders } of mergeQueues(queues, compare)) {
      // A node that was added later may repeat messages that have the timestamp of the last one.
      const isRepeated =
        areAllStrict && !this.#isList
          ? position.last !== undefined && wasDelivered(message, message, position.last, forward)
          : !toCopies(message)
              .map((copy) => this.#seen.add(copy.messageHash))
              .at(-1)
      if (isRepeated) {
        continue
      }
      messages.push(message)
      for (const source of live) {
        if (!holders.includes(source.queue)) {
          source.lackedCount++
          source.lacked.push(message)
        }
      }
      if (messages.length === pageLimit) {
        break
      }
    }
    return messages
  }
}

/** Moves a position past merged messages. With an old node, only their hashes tell which messages of the last timestamp were delivered. */
export function advance(
  init: WalkInit,
  messages: readonly StoredMessage[],
  { protocol, missing }: Pick<MessagePage, 'protocol' | 'missing'>,
  { digest, last }: WalkPosition
): WalkPosition {
  if (!init.includeData) {
    return { digest, last } // Hashes carry no time.
  }
  const version = { protocol, sortKey: (message: StoredMessage) => message }
  if (isStrict(init, protocol)) {
    const maxHashes = missing?.length ? MAX_RECENT_HASHES : undefined // A missing node may be an old one.
    return { digest, last: toLastDelivered(messages, version, last, init.forward, maxHashes) }
  }
  const time = messages.findLast(({ timestamp }) => timestamp)?.timestamp
  const ties = messages.filter(({ timestamp }) => time && timestamp === time).flatMap(toCopies)
  const next = toLastDelivered(ties, version, last, init.forward, MAX_RECENT_HASHES)
  // An old node files a message without a timestamp under its arrival, so it may come again at any later position.
  const undated = messages.filter(({ timestamp }) => !timestamp).flatMap(toCopies)
  const beyond = [...(last?.beyond ?? []), ...undated.map(({ messageHash }) => messageHash)]
  const start = init.forward ? init.criteria.timeStart || -1n : MAX_TIME
  const none = { time: start, tie: new Uint8Array(), protocol, hashes: [] }
  const withUndated = { ...(next ?? none), beyond: beyond.slice(-MAX_RECENT_HASHES) }
  return { digest, last: beyond.length > 0 ? withUndated : next }
}

function isStrict({ messageProtocols }: WalkInit, protocol: string | undefined): boolean {
  return findVersion(messageProtocols, protocol)?.strictOrder === true
}

/** Old nodes order equal timestamps in their own way, and file a message without a timestamp anywhere. A copy with `meta` goes first. */
function compareLoosely(
  a: StoredMessage,
  b: StoredMessage,
  sign: number,
  shared: StoreProtocol | undefined
): number {
  if (!a.timestamp || !b.timestamp) {
    return a.timestamp ? 1 : -1
  }
  return (
    Number(a.timestamp - b.timestamp) * sign ||
    (shared && compareMessages(shared.sortKey(a), shared.sortKey(b)) * sign) ||
    Number(!a.meta?.length) - Number(!b.meta?.length)
  )
}

/** Returns a message, after the copy that go-waku's old store makes of it by dropping `meta`. */
function toCopies(message: StoredMessage): StoredMessage[] {
  if (!message.meta?.length) {
    return [message]
  }
  const hash = messageHash(message.pubsubTopic, { ...message, meta: undefined })
  return [{ ...message, messageHash: hash }, message]
}
