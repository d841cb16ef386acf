import type { Connection, Stream } from '@libp2p/interface'
import type { Metrics } from '../admin/metrics.ts'
import { toNetwork } from '../limits/connection-limits.ts'
import { linkOf } from '../limits/link.ts'
import { RateLimiter } from '../limits/rate-limiter.ts'
import type { ResolvedOptions } from '../options.ts'
import type { RelayNode } from '../relay/relay-node.ts'
import { serveExchange } from './exchange.ts'
import type { Service } from './service.ts'

export interface ServiceHostInit {
  readonly node: Pick<RelayNode, 'handle'>
  readonly metrics: Metrics
  readonly options: Pick<ResolvedOptions, 'logger' | 'timeLimits' | 'maxStreams' | 'maxUnreadBytes'>
  readonly nowMs: () => number
}

/** Serves request-response protocols and applies their limits. */
export class ServiceHost {
  readonly #init: ServiceHostInit
  /** Sizes of the responses that clients have not read yet, oldest first. */
  readonly #unread = new Map<Stream, number>()
  #unreadBytes = 0
  readonly #limiters: RateLimiter[] = []

  constructor(init: ServiceHostInit) {
    this.#init = init
  }

  /** Starts to serve a protocol. */
  async add(service: Service): Promise<void> {
    // libp2p resets further streams before they can be counted here.
    const maxStreams = 2 * this.#init.options.maxStreams
    const limiter = new RateLimiter(service.rateLimits ?? {}, this.#init.nowMs)
    this.#limiters.push(limiter)
    await this.#init.node.handle(
      service.protocol,
      (stream: Stream, connection: Connection) => this.#serve(service, limiter, stream, connection),
      { maxInboundStreams: maxStreams, maxOutboundStreams: maxStreams }
    )
  }

  /** Frees memory of the rate limiters for peers that are below their limit. */
  prune(): void {
    for (const limiter of this.#limiters) {
      limiter.prune()
    }
  }

  async #serve(
    service: Service,
    limiter: RateLimiter,
    stream: Stream,
    connection: Connection
  ): Promise<void> {
    const { metrics, options } = this.#init
    const { protocol, refusal } = service
    let status = 'rate-limited'
    if (connection.streams.length > options.maxStreams) {
      stream.abort(new Error('too many streams'))
      status = 'too-many-streams'
    } else if (limiter.admit(connection.remotePeer.toString(), networkOf(connection))) {
      status = await this.#answer(service, stream, connection)
    } else if (refusal === undefined) {
      stream.abort(new Error('too many requests'))
    } else {
      await serveExchange(stream, {
        ...this.#exchange(service, connection),
        refusal,
        respond: () => undefined
      })
    }
    metrics.requests.inc({ protocol, status })
  }

  /** @returns the status for the metrics */
  async #answer(service: Service, stream: Stream, connection: Connection): Promise<string> {
    const peer = connection.remotePeer
    const { metrics, options } = this.#init
    const { protocol } = service
    let status: string | undefined
    const failure = await serveExchange(stream, {
      ...this.#exchange(service, connection),
      respond: async (request) => {
        const stop = metrics.requestSeconds.startTimer({ protocol })
        const answer = await service.respond(request, options.logger, peer)
        stop()
        if (answer !== undefined) {
          status = answer.status
          this.#addUnread(stream, answer.frame.length)
        }
        return answer?.frame
      }
    })
    const isDropped = status !== undefined && !this.#unread.has(stream)
    this.#removeUnread(stream)
    if (failure === undefined) {
      return isDropped ? 'unread' : (status ?? 'too-large') // A response may be sent in full, but never read.
    }
    const peerId = peer.toString()
    options.logger.debug({ protocol, peerId, reason: failure.message }, 'request failed')
    return status === undefined ? 'reset' : 'unread'
  }

  #exchange({ maxRequestBytes, tooLarge }: Service, connection: Connection) {
    return {
      maxRequestBytes,
      tooLarge,
      link: linkOf(connection),
      timeLimit: this.#init.options.timeLimits.request
    }
  }

  /** Counts an unread response. Above `maxUnreadBytes`, drops the oldest ones, which belong to the slowest clients. */
  #addUnread(stream: Stream, bytes: number): void {
    this.#unread.set(stream, bytes)
    this.#unreadBytes += bytes
    for (const oldest of this.#unread.keys()) {
      if (this.#unreadBytes <= this.#init.options.maxUnreadBytes || oldest === stream) {
        return
      }
      this.#removeUnread(oldest)
      oldest.abort(new Error('too many unread responses'))
    }
  }

  #removeUnread(stream: Stream): void {
    this.#unreadBytes -= this.#unread.get(stream) ?? 0
    this.#unread.delete(stream)
  }
}

/** The network of the client. Behind a trusted proxy, `remoteAddr` has the address of the client as well. */
function networkOf({ remoteAddr }: Connection): string {
  const [, , address = ''] = remoteAddr.toString().split('/')
  return toNetwork(address)
}
