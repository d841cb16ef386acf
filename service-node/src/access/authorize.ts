import { errorMessage } from '../errors.ts'
import { Outages } from './outages.ts'

/** What a client wants to do. */
export interface AccessRequest {
  /** The client's peer id. The handshake has proved that the client has its key. */
  readonly peerId: string
  /** The client's IP address. Behind one of `trustedProxies`, it is the address that the proxy reports. */
  readonly address: string
  /** `push` sends a message, `query` reads stored messages, and `subscribe` receives new ones. */
  readonly action: 'push' | 'query' | 'subscribe'
  /** Undefined only for a query without content topics. If you admit it, you are also asked about each topic that it finds. */
  readonly contentTopic: string | undefined
}

/**
 * Decides what a client may do. Only `true` admits it. After an error, or no answer within three seconds, the client is told to try
 * again. If that goes on for a minute, it is refused.
 */
export type Authorize = (request: AccessRequest) => boolean | Promise<boolean>

/** Undefined admits the request. */
export type Verdict = undefined | 'authorize' | 'authorize-down' | 'authorize-failed' | 'busy'

/** A filter client waits five seconds. Unless an answer reaches it by then, it asks again and again. */
const TIMEOUT_MS = 3000

/** Limits of the calls that have not answered yet. One network cannot use up the total. */
const MAX_PENDING = 2048
const MAX_PENDING_PER_NETWORK = 256

interface Call {
  readonly verdict: Promise<Verdict>
  end(verdict: Verdict): void
}

/** Calls the operator's `authorize`, with limits on time and number. Equal requests that overlap share one call. */
export class Authorizer {
  readonly #authorize: Authorize
  readonly #onFailure: (reason: string) => void
  readonly #outages: Outages
  readonly #pending = new Map<string, Call>()
  readonly #pendingByNetwork = new Map<string, number>()
  #isClosed = false

  constructor(authorize: Authorize, onFailure: (reason: string) => void, nowMs = Date.now) {
    this.#authorize = authorize
    this.#onFailure = onFailure
    this.#outages = new Outages(nowMs)
  }

  /** Never rejects. */
  async ask(request: AccessRequest, network: string): Promise<Verdict> {
    const key = JSON.stringify(request)
    const running = this.#pending.get(key)
    if (running !== undefined) {
      return await running.verdict
    }
    const isFull =
      this.#pending.size >= MAX_PENDING ||
      (this.#pendingByNetwork.get(network) ?? 0) >= MAX_PENDING_PER_NETWORK
    return isFull || this.#isClosed ? 'busy' : await this.#call(key, request, network)
  }

  /** Stops waiting for answers. */
  close(): void {
    this.#isClosed = true
    for (const call of this.#pending.values()) {
      call.end('busy')
    }
  }

  #call(key: string, request: AccessRequest, network: string): Promise<Verdict> {
    const { promise, resolve } = Promise.withResolvers<Verdict>()
    const end = (verdict: Verdict, failure?: string): void => {
      if (this.#pending.get(key)?.verdict === promise) {
        clearTimeout(timer)
        this.#pending.delete(key)
        this.#count(network, -1)
        resolve(this.#weigh(request, verdict))
        if (failure !== undefined) {
          this.#onFailure(failure)
        }
      }
    }
    const timer = setTimeout(end, TIMEOUT_MS, 'authorize-failed', `no answer in ${TIMEOUT_MS} ms`)
    this.#pending.set(key, { verdict: promise, end })
    this.#count(network, 1)
    const authorize = this.#authorize
    new Promise<unknown>((answer) => answer(authorize(request))).then(
      (answer) =>
        answer === true
          ? end(undefined)
          : end(
              'authorize',
              answer ? `it returned a ${typeof answer} in place of true` : undefined
            ),
      (error: unknown) => end('authorize-failed', describe(error))
    )
    return promise
  }

  #weigh(request: AccessRequest, verdict: Verdict): Verdict {
    if (verdict === 'authorize-failed') {
      return this.#outages.add(request) ? 'authorize-down' : verdict
    }
    this.#outages.end(request)
    return verdict
  }

  #count(network: string, change: number): void {
    const count = (this.#pendingByNetwork.get(network) ?? 0) + change
    if (count > 0) {
      this.#pendingByNetwork.set(network, count)
    } else {
      this.#pendingByNetwork.delete(network)
    }
  }
}

function describe(error: unknown): string {
  try {
    return errorMessage(error)
  } catch {
    return 'it threw a value that has no text'
  }
}
