import { hasErrorCode, NoUsablePeerError, UnsupportedError } from '../errors.ts'
import { toHex } from '../lib/bytes.ts'
import { withDeadline } from '../lib/deadline.ts'
import { type HedgedAttempt, hedge } from '../lib/hedge.ts'
import { isUnsupported } from '../lib/verdict.ts'
import type { StoredMessage } from '../message/message.ts'
import { compareMessages } from '../message/order.ts'
import { hasId, type ServicePeer } from '../peers/service-peers.ts'
import { STORE_DEFAULTS } from './defaults.ts'
import { Failures, type FailuresInit } from './failover.ts'
import { pageSizeAt } from './page-size.ts'
import type { StoreProtocol } from './protocol-version.ts'
import { StoreSession, toProtocolIds } from './session.ts'
import { verifyEntries } from './verification.ts'

/**
 * Hashes in one request. The reference node on PostgreSQL adds unrelated messages to the answer for exactly 100
 * hashes, and returns a wrong cursor for more.
 */
const MAX_HASHES_PER_REQUEST = 99

type Hash = Uint8Array<ArrayBuffer>

export interface LookUpInit extends FailuresInit {
  /** The only node to ask. */
  readonly peerId?: string
  /** False: messages have a hash and nothing else. */
  readonly includeData: boolean
  readonly signal?: AbortSignal
  /** Messages to search if no node can look up hashes. Sends no request until it is iterated. */
  readonly within: AsyncIterable<StoredMessage> | undefined
}

/**
 * Finds messages by their hashes, in batches. Messages that the node does not have are left out.
 *
 * @throws {@link UnsupportedError} if no node looks up hashes and `within` is undefined
 * @throws {@link NoUsablePeerError} if no node answers, or the node's own error if there is only one
 */
export function lookUp(
  init: LookUpInit,
  hashes: readonly Uint8Array[]
): AsyncGenerator<StoredMessage> {
  const unique = new Map(hashes.map((hash) => [toHex(hash), new Uint8Array(hash)]))
  return lookUpBatches(init, [...unique.values()])
}

async function* lookUpBatches(
  init: LookUpInit,
  hashes: readonly Hash[]
): AsyncGenerator<StoredMessage> {
  for (let index = 0; index < hashes.length; ) {
    const batch = hashes.slice(
      index,
      index + (init.includeData ? toBatchSize(init) : MAX_HASHES_PER_REQUEST)
    )
    let messages: readonly StoredMessage[]
    try {
      messages = await withDeadline(
        'look-up',
        init,
        STORE_DEFAULTS.timeoutMs,
        async ({ signal }) => {
          await init.servicePeers.network(signal)
          return await lookUpBatch(init, batch, index === 0, signal)
        }
      )
    } catch (error) {
      if (init.within === undefined || !isUnsupported(error)) {
        throw error
      }
      yield* search(init.within, hashes.slice(index))
      return
    }
    for (const message of messages) {
      init.signal?.throwIfAborted()
      yield message
    }
    index += batch.length
  }
}

/** A batch that fits into one page is not lost if a later one fails. */
function toBatchSize({ servicePeers, protocols, paceOf, peerId }: LookUpInit): number {
  const peer = servicePeers
    .candidates(toProtocolIds(protocols))
    .find((one) => peerId === undefined || hasId(one, peerId))
  return peer ? pageSizeAt(paceOf(peer)).fit(MAX_HASHES_PER_REQUEST) : MAX_HASHES_PER_REQUEST
}

/**
 * Asks one node after the other, until one answers.
 *
 * @param mayAskSecond - ask another node as well if the first one is silent
 */
async function lookUpBatch(
  init: LookUpInit,
  hashes: readonly Hash[],
  mayAskSecond: boolean,
  signal: AbortSignal
): Promise<StoredMessage[]> {
  const protocols = selectLookUpVersions(init.protocols)
  const context = { ...init, protocols }
  const failures = new Failures(context)
  for (;;) {
    await init.servicePeers.waitForConnection?.(signal, toProtocolIds(protocols))
    const peers = init.servicePeers
      .candidates(toProtocolIds(protocols))
      .filter((peer) => init.peerId === undefined || hasId(peer, init.peerId))
    const askNext: HedgedAttempt<StoredMessage[]> = (...args) => {
      const session = new StoreSession(context, peers.shift() as ServicePeer)
      const ask = (): Promise<StoredMessage[]> => request(session, hashes, init.includeData)
      return failures.toAttempt(session, ask, signal)(...args)
    }
    const askSecond: typeof askNext = (...args) => {
      mayAskSecond = false
      return askNext(...args)
    }
    while (peers.length > 0) {
      const found = await hedge(askNext, mayAskSecond && peers.length > 1 ? askSecond : undefined, {
        signal,
        sleep: init.sleep,
        isWeak: (messages) => messages.length === 0
      })
      if (found !== undefined) {
        return found
      }
    }
    failures.backOff(toError(failures))
  }
}

async function request(
  session: StoreSession,
  hashes: readonly Hash[],
  includeData: boolean
): Promise<StoredMessage[]> {
  const missing = new Map(hashes.map((hash) => [toHex(hash), hash]))
  const found: StoredMessage[] = []
  // Asking again for what is missing needs no cursor, so each page can have another size.
  for (;;) {
    const query = {
      contentTopics: [],
      forward: true,
      limit: missing.size, // the reference node's default is 20
      includeData,
      messageHashes: [...missing.values()]
    }
    const page = await session.ask(query)
    const requested = page.entries.filter(
      ({ messageHash }) => messageHash !== undefined && missing.delete(toHex(messageHash))
    )
    const { valid, rejected } = verifyEntries({ query }, requested)
    found.push(...valid)
    session.reportRejected(rejected)
    if (missing.size === 0 || page.completeness !== 'more') {
      return found.sort(compareMessages)
    }
    if (missing.size === query.limit) {
      throw session.violation('no-progress', 'a page holds none of the requested messages')
    }
  }
}

/** Searches history at nodes that cannot look up hashes. */
async function* search(
  messages: AsyncIterable<StoredMessage>,
  hashes: readonly Hash[]
): AsyncGenerator<StoredMessage> {
  const missing = new Set(hashes.map(toHex))
  for await (const message of messages) {
    if (missing.delete(toHex(message.messageHash))) {
      yield message
    }
    if (missing.size === 0) {
      return
    }
  }
}

/**
 * The versions in which nodes look up messages by hash, and list hashes without content.
 *
 * @throws {@link UnsupportedError} if there is none
 */
export function selectLookUpVersions(protocols: readonly StoreProtocol[]): StoreProtocol[] {
  const all = protocols.filter(({ looksUpHashes }) => looksUpHashes)
  if (all.length === 0) {
    throw new UnsupportedError('no configured protocol looks up hashes')
  }
  return all
}

function toError(failures: Failures): Error {
  const { all } = failures
  if (all.length > 0 && all.every(({ error }) => hasErrorCode(error, 'ERR_UNSUPPORTED'))) {
    const cause = new NoUsablePeerError(all)
    return new UnsupportedError('no service node looks up hashes', { cause })
  }
  return failures.toError()
}
