import { hasErrorCode, IncompleteHistoryError } from '../errors.ts'
import { withDeadline } from '../lib/deadline.ts'
import { type HedgedAttempt, hedge } from '../lib/hedge.ts'
import type { StoredMessage } from '../message/message.ts'
import { compareMessages } from '../message/order.ts'
import type { NetworkConfig } from '../message/topics.ts'
import type { ServicePeer } from '../peers/service-peers.ts'
import { digestSplit, type SubQuery, toSubQueries } from './criteria.ts'
import { STORE_DEFAULTS } from './defaults.ts'
import { canContinueByTime, chooseNode, Failures } from './failover.ts'
import { MessageQueue, mergeQueues } from './merge.ts'
import type { MessagePage, RejectedEntry } from './page.ts'
import { type RequestPosition, toLastDelivered, type WalkPosition } from './position.ts'
import { readRequest } from './request.ts'
import { findVersion, StoreSession, toProtocolIds } from './session.ts'
import { countServed, createUnservedError, hasAnyMessage } from './shards.ts'
import type { WalkInit } from './strategy.ts'
import { RecentHashes, type VerifiedPage } from './verification.ts'

/** A walk through history. */
export interface Walk<Page extends MessagePage> {
  /** Fetches the next page, which may be empty. */
  next(): Promise<Page>
  /** Aborts pending requests. */
  close(): Promise<void>
}

/**
 * Walks page by page. If a node fails, another one continues from the time of the last message, since cursors are
 * valid at one node only.
 *
 * @throws {@link IncompleteHistoryError} with the position to continue from; the signal's own reason
 */
export function walk(init: WalkInit): AsyncGenerator<MessagePage> {
  return readPages(init, () => new SerialWalk(init))
}

/** The pages of a walk, without empty ones except the last. */
export async function* readPages<Page extends MessagePage>(
  { signal }: WalkInit,
  create: () => Walk<Page>
): AsyncGenerator<Page> {
  signal?.throwIfAborted()
  const walk = create()
  try {
    for (;;) {
      const page = await walk.next()
      signal?.throwIfAborted()
      if (!isEmpty(page)) {
        yield page
        signal?.throwIfAborted()
      }
      if (page.completeness !== 'more') {
        return
      }
    }
  } finally {
    await walk.close()
  }
}

/** True for a page that can be left out: it has no entries, and is not the last one. */
function isEmpty({ messages, rejected, completeness }: MessagePage): boolean {
  return messages.length + rejected.length === 0 && completeness === 'more'
}

/** A walk that asks one node at a time. */
class SerialWalk implements Walk<MessagePage> {
  readonly #init: WalkInit
  readonly #recent = new RecentHashes()
  #position: WalkPosition
  #current: NodeWalk | undefined
  #mayAskSecond: boolean

  constructor(init: WalkInit) {
    this.#init = init
    this.#position = init.position
    this.#mayAskSecond = init.peerId === undefined && init.mayAskSecond !== false
  }

  async next(): Promise<MessagePage> {
    const { signal } = this.#init
    const failures = new Failures(this.#init)
    try {
      return await withDeadline(
        'query',
        this.#init,
        STORE_DEFAULTS.timeoutMs,
        ({ signal: inner }) => this.#fetch(failures, inner)
      )
    } catch (error) {
      signal?.throwIfAborted()
      if (hasErrorCode(error, 'ERR_INVALID_ARGUMENT')) {
        throw error
      }
      throw new IncompleteHistoryError(
        this.#init.encodePosition(this.#toResumable(failures)),
        error
      )
    }
  }

  async close(): Promise<void> {
    await this.#current?.pages.return(undefined)
  }

  /** Fetches the next page from any node. */
  async #fetch(failures: Failures, signal: AbortSignal): Promise<MessagePage> {
    const network = await this.#init.servicePeers.network(signal)
    const unserved: Answer[] = []
    for (;;) {
      try {
        this.#current ??= await this.#waitForNode(network, failures, signal)
      } catch (error) {
        signal.throwIfAborted()
        return this.#toPage(await this.#findQuiet(unserved, error, signal))
      }
      const answer = await this.#ask(this.#current, network, failures, signal)
      this.#current = answer?.walk
      if (answer !== undefined && isUnserved(answer, network)) {
        // Another node may serve the shard.
        const { peer, subQueries } = answer.walk
        unserved.push(answer)
        this.#current = undefined
        failures.add(peer, createUnservedError(peer, subQueries, network), signal)
      } else if (answer !== undefined) {
        const page = this.#toPage(answer)
        if (!isEmpty(page)) {
          return page
        }
      }
    }
  }

  /** Returns the empty answer of a node that does not state the shard, but has messages of it at other times. Otherwise throws `error`. */
  async #findQuiet(
    answers: readonly Answer[],
    error: unknown,
    signal: AbortSignal
  ): Promise<Answer> {
    for (const answer of answers) {
      const { session, subQueries } = answer.walk
      session.signal = signal
      if (await hasAnyMessage(session, subQueries).catch(() => false)) {
        return answer
      }
    }
    throw error
  }

  /** Switches to the best node that can continue. Waits if nodes only refuse because of their rate limits. */
  async #waitForNode(
    network: NetworkConfig,
    failures: Failures,
    signal: AbortSignal
  ): Promise<NodeWalk> {
    for (;;) {
      await this.#init.servicePeers.waitForConnection?.(signal, toProtocolIds(this.#init.protocols))
      try {
        return this.#startAt(network, failures)
      } catch (error) {
        failures.backOff(error)
      }
    }
  }

  /** Requests the next page of a node. If the node is silent, asks another one too, but only for the first page. */
  async #ask(
    walk: NodeWalk,
    network: NetworkConfig,
    failures: Failures,
    signal: AbortSignal
  ): Promise<Answer | undefined> {
    const { servicePeers, protocols, sleep } = this.#init
    const next = (asked: NodeWalk): HedgedAttempt<Answer> => {
      const ask = async (): Promise<Answer> => {
        const { value } = (await asked.pages.next()) as IteratorYieldResult<NodePage>
        return { walk: asked, page: value }
      }
      return failures.toAttempt(asked.session, ask, signal)
    }
    const askSecond: HedgedAttempt<Answer> = async (inner, claim) => {
      this.#mayAskSecond = false
      let second: NodeWalk
      try {
        second = this.#startAt(network, failures, walk.peer)
      } catch {
        return undefined
      }
      return await next(second)(inner, claim)
    }
    const hasSecond =
      this.#mayAskSecond && servicePeers.candidates(toProtocolIds(protocols)).length > 1
    const answer = await hedge(next(walk), hasSecond ? askSecond : undefined, {
      signal,
      sleep,
      isWeak: ({ page }) => page.messages.length === 0
    })
    this.#mayAskSecond &&= answer === undefined
    return answer
  }

  #toPage({ page, walk: { session, split } }: Answer): MessagePage {
    const { forward } = this.#init
    const { messages, rejected, completeness, requests } = page
    const { version, peerId } = session
    const { protocol } = version
    this.#position = {
      digest: this.#position.digest,
      node: { peerId, protocol, split, requests },
      last: toLastDelivered(messages, version, this.#position.last, forward)
    }
    if (!version.strictOrder) {
      for (const { messageHash } of messages) {
        this.#recent.add(messageHash)
      }
    }
    session.reportRejected(rejected)
    return {
      messages: forward ? messages : messages.toReversed(),
      rejected,
      position: this.#init.encodePosition(this.#position),
      completeness,
      ...(page.isUnverifiable && { isUnverifiable: true }),
      peerId,
      protocol
    }
  }

  /** Starts a walk at the best node that can continue, except one that is being asked already. */
  #startAt(network: NetworkConfig, failures: Failures, asked?: ServicePeer): NodeWalk {
    const { criteria, servicePeers, protocols } = this.#init
    const subQueries = toSubQueries(criteria, network)
    const split = digestSplit(subQueries)
    const candidates = servicePeers
      .candidates(toProtocolIds(protocols))
      .filter(({ peerId }) => peerId !== asked?.peerId)
      .sort((a, b) => countServed(b, subQueries, network) - countServed(a, subQueries, network))
    const choices = { ...this.#init, candidates, split }
    const { peer, node, ...choice } = chooseNode(choices, this.#position, failures)
    const { last } = this.#position
    const session = new StoreSession(this.#init, peer, choice.protocols)
    const { strictOrder, filtersByTime } = session.version
    // If the order is not strict, the node's cursor and the hash of the last message are more exact than its time.
    const byHash = node !== undefined && !strictOrder
    const byTime = !byHash || (filtersByTime && last?.time !== 0n)
    const requests = subQueries.map((subQuery, index) => {
      const start = node?.requests[index] ?? { bound: last?.time }
      const delivered = {
        last: byTime ? last : undefined,
        after: byHash ? start.after : undefined,
        recent: this.#recent
      }
      return readRequest(this.#init, session, { subQuery, network, start, delivered })
    })
    return {
      peer,
      subQueries,
      session,
      split,
      pages: mergeRequests(session, requests, this.#init)
    }
  }

  /** The position to continue from after an error. Leaves out the node's cursors if they are no longer valid. */
  #toResumable(failures: Failures): WalkPosition {
    const { node, last } = this.#position
    const version = findVersion(this.#init.protocols, node?.protocol)
    const isLost = node !== undefined && failures.isCursorLost(node)
    return isLost && (last === undefined || canContinueByTime(version, last))
      ? { ...this.#position, node: undefined }
      : this.#position
  }
}

/** A walk at one node. */
interface NodeWalk {
  readonly peer: ServicePeer
  readonly subQueries: readonly SubQuery[]
  readonly session: StoreSession
  readonly split: string
  readonly pages: AsyncGenerator<NodePage>
}

/** The next page of a node. */
interface Answer {
  readonly walk: NodeWalk
  readonly page: NodePage
}

/** True if a node has nothing because it does not serve any of the requested shards. */
function isUnserved({ walk: { peer, subQueries }, page }: Answer, network: NetworkConfig): boolean {
  return (
    page.messages.length === 0 &&
    page.completeness === 'unverifiable' &&
    countServed(peer, subQueries, network) === 0
  )
}

/** The next messages of a node, and how far each request got. */
interface NodePage extends Pick<VerifiedPage, 'messages' | 'rejected' | 'completeness'> {
  readonly isUnverifiable: boolean
  readonly requests: readonly RequestPosition[]
}

/** Merges the requests that criteria are split into. Holds one page of each, and aborts them when it ends. */
async function* mergeRequests(
  session: StoreSession,
  requests: readonly AsyncGenerator<VerifiedPage>[],
  { forward, pageLimit }: WalkInit
): AsyncGenerator<NodePage> {
  const queues = requests.map(() => new MessageQueue())
  const pages: VerifiedPage[] = []
  const compare = (a: StoredMessage, b: StoredMessage): number => {
    const order = compareMessages(session.version.sortKey(a), session.version.sortKey(b))
    return forward ? order : -order
  }
  const fill = async (queue: MessageQueue, index: number): Promise<readonly RejectedEntry[]> => {
    if (!queue.needsPage) {
      return []
    }
    const { value } = (await requests[index]?.next()) as IteratorYieldResult<VerifiedPage>
    pages[index] = value
    queue.fill(value.messages, value.completeness !== 'more')
    return value.rejected
  }
  try {
    for (;;) {
      const rejected = await Promise.all(queues.map(fill))
      const messages: StoredMessage[] = []
      for (const { message } of mergeQueues(queues, compare)) {
        messages.push(message)
        if (messages.length === pageLimit) {
          break
        }
      }
      const isVerified = pages.every(({ completeness }) => completeness !== 'unverifiable')
      const isDone = queues.every((queue) => queue.isDone)
      yield {
        messages,
        rejected: rejected.flat(),
        completeness: isDone ? (isVerified ? 'complete' : 'unverifiable') : 'more',
        isUnverifiable: !isVerified && (!isDone || requests.length > 1),
        requests: pages.map((page, index) => toRequestPosition(page, queues[index]))
      }
    }
  } finally {
    session.end()
    await Promise.all(requests.map((request) => request.return(undefined)))
  }
}

/** How far a request got in its current page. */
function toRequestPosition({ start, end }: VerifiedPage, queue?: MessageQueue): RequestPosition {
  if (queue?.head === undefined) {
    return end
  }
  return queue.taken === undefined ? start : { ...start, after: queue.taken.messageHash }
}
