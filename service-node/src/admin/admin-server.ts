import { createServer, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describeListenError, ServiceNodeError } from '../errors.ts'
import type { Metrics } from './metrics.ts'

/** The response of `GET /health`. A node that answers is alive. */
export interface Health {
  /** Whether the node can store messages. If not, the status code is 503, so that load balancers turn to another node. */
  readonly status: 'ready' | 'not-ready'
  readonly peerId: string
  readonly multiaddrs: readonly string[]
  readonly connections: number
  readonly messages: number
  readonly relayPeers: Readonly<Record<string, number>>
  /** The relay peers that forward every message to this node. */
  readonly meshPeers: Readonly<Record<string, number>>
  /** Present if messages may not travel between this node and the network, or if the node's clock seems wrong. */
  readonly warning?: string
  /** Why the node is not ready. */
  readonly reason?: string
}

export interface AdminServerInit {
  readonly host: string
  readonly port: number
  readonly metrics: Metrics
  health(): Health
}

/** Serves `GET /health` and `GET /metrics` over plain HTTP. */
export class AdminServer {
  readonly #server: Server
  readonly #init: AdminServerInit

  private constructor(server: Server, init: AdminServerInit) {
    this.#server = server
    this.#init = init
  }

  /** @throws a {@link ServiceNodeError} `ERR_LISTEN` if it cannot listen on the port */
  static async start(init: AdminServerInit): Promise<AdminServer> {
    const server = createServer((request, response) => {
      answer(request.method, request.url, response, init).catch((error: Error) =>
        response.destroy(error)
      )
    })
    await new Promise<void>((resolve, reject) => {
      server.once('error', (cause) => {
        reject(
          new ServiceNodeError(
            'ERR_LISTEN',
            `cannot listen on admin port ${init.port}: ${describeListenError(cause)}`,
            {
              cause
            }
          )
        )
      })
      server.listen(init.port, init.host, resolve)
    })
    return new AdminServer(server, init)
  }

  get url(): string {
    const { port } = this.#server.address() as AddressInfo
    const { host } = this.#init
    return `http://${host.includes(':') ? `[${host}]` : host}:${port}`
  }

  /** Stops listening and closes open connections. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve())
      this.#server.closeAllConnections()
    })
  }
}

async function answer(
  method: string | undefined,
  url: string | undefined,
  response: ServerResponse,
  { health, metrics }: AdminServerInit
): Promise<void> {
  const path = url?.split('?')[0]
  if (method !== 'GET' || (path !== '/health' && path !== '/metrics')) {
    response.writeHead(method === 'GET' ? 404 : 405).end()
  } else if (path === '/health') {
    const body = health()
    response.writeHead(body.status === 'ready' ? 200 : 503, { 'content-type': 'application/json' })
    response.end(`${JSON.stringify(body)}\n`)
  } else {
    const text = await metrics.text()
    response.writeHead(200, { 'content-type': metrics.contentType }).end(text)
  }
}
