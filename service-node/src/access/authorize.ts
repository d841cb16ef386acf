import { type CallResult, Calls } from './calls.ts'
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

/** Calls the operator's `authorize`. Equal requests that overlap share one call. */
export class Authorizer {
  readonly #authorize: Authorize
  readonly #onFailure: (reason: string) => void
  readonly #outages: Outages
  readonly #calls = new Calls()
  readonly #pending = new Map<string, Promise<Verdict>>()

  constructor(authorize: Authorize, onFailure: (reason: string) => void, nowMs = Date.now) {
    this.#authorize = authorize
    this.#onFailure = onFailure
    this.#outages = new Outages(nowMs)
  }

  /** Never rejects. */
  async ask(request: AccessRequest, network: string): Promise<Verdict> {
    const key = JSON.stringify(request)
    let verdict = this.#pending.get(key)
    if (verdict === undefined) {
      const authorize = this.#authorize
      verdict = this.#calls
        .run(() => authorize(request), network)
        .then((result) => {
          this.#pending.delete(key)
          return this.#judge(request, result)
        })
      this.#pending.set(key, verdict)
    }
    return await verdict
  }

  /** Stops waiting for answers. */
  close(): void {
    this.#calls.close()
  }

  #judge(request: AccessRequest, result: CallResult): Verdict {
    if (result === 'busy') {
      return result
    }
    if ('failure' in result) {
      this.#onFailure(result.failure)
      return this.#outages.add(request) ? 'authorize-down' : 'authorize-failed'
    }
    this.#outages.end(request)
    const { answer } = result
    if (answer && answer !== true) {
      this.#onFailure(`it returned a ${typeof answer} in place of true`)
    }
    return answer === true ? undefined : 'authorize'
  }
}
