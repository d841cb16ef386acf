import { ClosedError, hasErrorCode, ProtocolViolationError, UnsupportedError } from '../errors.ts'
import { createRequestId, isSame } from '../lib/bytes.ts'
import { withDeadline, withSignals } from '../lib/deadline.ts'
import { report } from '../lib/listeners.ts'
import type { ServicePeer, ServicePeers } from '../peers/service-peers.ts'
import type { RejectedEntry, StoreProgress } from './page.ts'
import type { PageQuery, RawPage, StoreProtocol } from './protocol-version.ts'

/** Room in an answer for hashes and topics. */
const OVERHEAD_BYTES = 64 * 1024

/** How many bytes of messages an answer may have: 100 of the usual largest size. A network with even larger messages gets room for one. */
const MAX_PAGE_BYTES = 100 * 153_600

/** After a page that was too large, ask for this many times fewer messages. */
const SHRINK_FACTOR = 10

/** Dependencies and settings shared by all store requests. */
export interface RequestContext {
  readonly servicePeers: ServicePeers
  /** Versions to offer, preferred one first. */
  readonly protocols: readonly StoreProtocol[]
  readonly requestTimeoutMs: number
  readonly onProgress?: ((event: StoreProgress) => void) | undefined
}

/** A page, and the cursor it was requested with. */
export interface FetchedPage {
  readonly page: RawPage
  readonly cursor: Uint8Array<ArrayBuffer> | undefined
}

/** Requests to one node. The first answer decides which version of the protocol the session uses. */
export class StoreSession {
  /** The abort signal for subsequent requests. */
  signal: AbortSignal = AbortSignal.abort()
  /** The peer id, or the address until the node has answered. */
  peerId: string
  readonly peer: ServicePeer
  readonly #context: RequestContext
  readonly #ended = new AbortController()
  #protocols: readonly StoreProtocol[]
  /** Limits the messages in a page while they are large. */
  #limit = Infinity

  constructor(context: RequestContext, peer: ServicePeer, protocols = context.protocols) {
    this.#context = context
    this.peer = peer
    this.#protocols = protocols
    this.peerId = peer.peerId
  }

  /** The version in use; the preferred one until the node has answered. */
  get version(): StoreProtocol {
    return this.#protocols[0] as StoreProtocol
  }

  /** Requests one page. Nodes limit pages by count only, so if it is too large, this asks for fewer messages. */
  async ask(query: PageQuery): Promise<RawPage> {
    const { maxMessageBytes = 0 } = this.#context.servicePeers
    const maxBytes = Math.max(MAX_PAGE_BYTES, maxMessageBytes) + OVERHEAD_BYTES
    for (;;) {
      const limit = Math.min(query.limit, this.#limit)
      try {
        return await this.#request({ ...query, limit }, maxBytes)
      } catch (error) {
        if (!hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') || error.limit !== maxBytes || limit <= 1) {
          throw error
        }
        // Well below the limit, so that the page also arrives in time on a slow link.
        this.#limit = Math.ceil(limit / SHRINK_FACTOR)
      }
    }
  }

  async #request(query: PageQuery, maxResponseBytes: number): Promise<RawPage> {
    const { servicePeers, requestTimeoutMs, onProgress } = this.#context
    const requestId = createRequestId(4)
    const request = {
      protocols: toProtocolIds(this.#protocols),
      encode: (protocol: string) => this.#find(protocol).encode(query, requestId),
      maxResponseBytes,
      isIdempotent: true
    }
    const { peerId, protocol, bytes } = await withSignals(
      [this.signal, this.#ended.signal],
      (signal) =>
        withDeadline('store query', { signal }, requestTimeoutMs, (inner) =>
          servicePeers.request(this.peer, request, inner)
        )
    )
    if (bytes.length < maxResponseBytes / SHRINK_FACTOR) {
      this.#limit *= 2
    }
    this.peerId = peerId
    this.#protocols = [this.#find(protocol)]
    const page = this.version.decode(bytes, { query, requestId, peerId })
    servicePeers.reportResult?.(this.peer, request.protocols)
    report(onProgress, {
      type: 'store:page',
      detail: { peerId, protocol, count: page.entries.length, bytes: bytes.length }
    })
    return page
  }

  /**
   * Requests pages on demand. Comparing each cursor with one that was seen 2^n pages ago finds loops of any length
   * (Brent's algorithm).
   */
  async *pages(query: PageQuery): AsyncGenerator<FetchedPage> {
    let { cursor } = query
    let remembered: Uint8Array | undefined
    let steps = 0
    for (let power = 1; ; ) {
      const page = await this.ask({ ...query, cursor })
      yield { page, cursor }
      if (page.completeness !== 'more') {
        return
      }
      if (isSame(page.cursor, cursor) || isSame(page.cursor, remembered)) {
        throw this.violation('cursor', 'the cursor repeats')
      }
      cursor = page.cursor
      if (++steps === power) {
        remembered = cursor
        power *= 2
        steps = 0
      }
    }
  }

  /** Reports entries of the node's answers that are not delivered. */
  reportRejected(entries: readonly RejectedEntry[]): void {
    const { peerId } = this
    for (const entry of entries) {
      report(this.#context.onProgress, { type: 'store:rejected', detail: { ...entry, peerId } })
    }
  }

  /** Creates the error for a rule that the node breaks. */
  violation(detail: string, message: string): ProtocolViolationError {
    return new ProtocolViolationError(detail, message, this.peerId)
  }

  /** Aborts all requests, now and later. */
  end(): void {
    this.#ended.abort(new ClosedError())
  }

  #find(protocol: string): StoreProtocol {
    const version = findVersion(this.#protocols, protocol)
    if (version === undefined) {
      throw new UnsupportedError(`${protocol} was not offered`)
    }
    return version
  }
}

export function toProtocolIds(versions: readonly StoreProtocol[]): readonly string[] {
  return versions.map(({ protocol }) => protocol)
}

export function findVersion(
  versions: readonly StoreProtocol[],
  protocol: string | undefined
): StoreProtocol | undefined {
  return versions.find((version) => version.protocol === protocol)
}

/** Wraps service peers to filter or reorder their candidates. */
export function withCandidates(
  servicePeers: ServicePeers,
  select: (peers: readonly ServicePeer[]) => readonly ServicePeer[]
): ServicePeers {
  return {
    maxMessageBytes: servicePeers.maxMessageBytes,
    network: (signal) => servicePeers.network(signal),
    waitForConnection: async (...args) => await servicePeers.waitForConnection?.(...args),
    request: (peer, request, signal) => servicePeers.request(peer, request, signal),
    reportResult: (peer, protocols, error) => servicePeers.reportResult?.(peer, protocols, error),
    candidates: (protocols) => select(servicePeers.candidates(protocols))
  }
}
