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

/** Decides what a client may do. Only `true` admits it. An error, or no answer within five seconds, is a refusal. */
export type Authorize = (request: AccessRequest) => boolean | Promise<boolean>
