import type { Connection, Stream } from '@libp2p/interface'
import { type Caller, toCaller } from '../access/caller.ts'
import type { Metrics } from '../admin/metrics.ts'
import { afterLeavingTime } from '../leaving.ts'
import { linkOf } from '../limits/link.ts'
import { RateLimiter } from '../limits/rate-limiter.ts'
import type { Logger } from '../logger.ts'
import type { ResolvedOptions } from '../options.ts'
import type { RelayNode } from '../relay/relay-node.ts'
import { serveExchange } from './exchange.ts'
import type { Service } from './service.ts'
import { findWarning, TOO_MANY_UNREAD } from './warnings.ts'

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
  readonly #log: Logger
  readonly #limiters: RateLimiter[] = []

  constructor(init: ServiceHostInit) {
    this.#init = init
    this.#log = init.options.logger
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
    const caller = toCaller(connection)
    let status: string | undefined = 'rate-limited'
    if (connection.streams.length > options.maxStreams) {
      stream.abort(new Error('too many streams'))
      status = 'too-many-streams'
    } else if (limiter.admit(connection.remotePeer.toString(), caller.network)) {
      status = await this.#answer(service, stream, connection, caller)
    } else if (refusal === undefined) {
      stream.abort(new Error('too many requests'))
    } else {
      await serveExchange(stream, {
        ...this.#exchange(service, connection),
        refusal,
        respond: () => undefined
      })
    }
    if (status !== undefined) {
      metrics.requests.inc({ protocol, status })
      const warning = findWarning(protocol, status)
      if (warning !== undefined) {
        this.#log.warn({ protocol, client: caller.address }, warning)
      }
    }
  }

  /** @returns the status for the metrics, or undefined if the stream carried no request */
  async #answer(
    service: Service,
    stream: Stream,
    connection: Connection,
    caller: Caller
  ): Promise<string | undefined> {
    const { metrics } = this.#init
    const { protocol } = service
    let status: string | undefined
    let [isUsed, isRefused] = [false, false]
    stream.addEventListener('message', ({ data }) => {
      isUsed ||= data.byteLength > 0
    })
    const failure = await serveExchange(stream, {
      ...this.#exchange(service, connection),
      respond: async (request) => {
        const stop = metrics.requestSeconds.startTimer({ protocol })
        const answer = await service.respond(request, this.#log, caller)
        stop()
        if (answer !== undefined) {
          status = answer.status
          isRefused = answer.frame === undefined
          this.#addUnread(stream, answer.frame?.length ?? 0)
        }
        return answer?.frame
      }
    })
    const isDropped = status !== undefined && !this.#unread.has(stream)
    this.#removeUnread(stream)
    if (failure === undefined) {
      return isDropped ? 'unread' : (status ?? 'too-large') // A response may be sent in full, but never read.
    }
    if (status !== undefined) {
      // Some clients reset the stream or leave it open when they have read the response, so this is no sign of a fault.
      return isRefused ? status : 'unread'
    }
    if (!isUsed) {
      return undefined // Clients open streams ahead of their requests, and do not need them all.
    }
    this.#logFailure(protocol, stream, connection, failure)
    return 'reset'
  }

  /** Logs a request that got no answer, unless the client has cancelled it or left. */
  #logFailure(protocol: string, stream: Stream, connection: Connection, failure: Error): void {
    const report = (): void => {
      if (stream.status !== 'reset' && connection.status === 'open') {
        const peerId = connection.remotePeer.toString()
        this.#log.debug({ protocol, peerId, reason: failure.message }, 'request failed')
      }
    }
    if (failure.name === 'UnexpectedEOFError') {
      afterLeavingTime(report)
    } else {
      report()
    }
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
      this.#log.warn({}, TOO_MANY_UNREAD)
    }
  }

  #removeUnread(stream: Stream): void {
    this.#unreadBytes -= this.#unread.get(stream) ?? 0
    this.#unread.delete(stream)
  }
}
