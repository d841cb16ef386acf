import { type CallResult, Calls } from './calls.ts'
import { Outages } from './outages.ts'

/** Describes a client's request. It is passed to the `authorize` callback. */
export interface AccessRequest {
  /**
   * The client's peer id. The connection handshake has verified that the client holds the matching
   * private key.
   */
  readonly peerId: string
  /**
   * The client's IP address. If the client connects through one of the `trustedProxies`, this is
   * the address that the proxy reports.
   */
  readonly address: string
  /**
   * The requested action: `push` publishes a message, `query` reads stored messages, and
   * `subscribe` receives live messages.
   */
  readonly action: 'push' | 'query' | 'subscribe'
  /**
   * The content topic that the client wants to access. It is always set, except for a query that
   * specifies no content topics. If you allow such a query, `authorize` is called again for each
   * topic that the query finds.
   */
  readonly contentTopic: string | undefined
}

/**
 * A callback that decides whether to allow a client's request. Return `true` to allow the request;
 * any other value refuses it.
 *
 * If the callback throws or takes more than three seconds, the client is told to retry. If the
 * callback keeps failing for a minute, the client is refused.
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
      this.#onFailure(`the function returned a value of type ${typeof answer} instead of a boolean`)
    }
    return answer === true ? undefined : 'authorize'
  }
}
