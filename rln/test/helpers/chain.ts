import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { toRoot } from '../../src/values.ts'
import vectors from '../vectors/rln-keystore.json' with { type: 'json' }

export const KEYSTORE = { keystore: vectors.keystore, password: vectors.password }

export interface RpcRequest {
  readonly method: string
  readonly params: readonly [{ readonly data: string }?]
}

/** A JSON-RPC server with the contract's answers for the member of the recorded keystore. */
export class Chain {
  id = 1234
  limit = 20
  readonly index = vectors.member.index
  readonly path = vectors.member.path.map(BigInt)
  expiresAt = Math.floor(Date.now() / 1000) + 86_400
  status = 200
  url = ''
  /** The selector or method of each request. */
  readonly calls: string[] = []
  readonly #oldRoots: bigint[] = []
  readonly #server = createServer((request, response) => {
    text(request)
      .then((body) => {
        response.writeHead(this.status, {
          'access-control-allow-origin': '*',
          'access-control-allow-headers': '*',
          connection: 'close'
        })
        response.end(body && JSON.stringify(this.answer(JSON.parse(body) as RpcRequest)))
      })
      .catch(() => response.destroy())
  })

  static async start(): Promise<Chain> {
    const chain = new Chain()
    await once(chain.#server.listen(0, '127.0.0.1'), 'listening')
    chain.url = `http://127.0.0.1:${(chain.#server.address() as AddressInfo).port}/api-key`
    return chain
  }

  get roots(): bigint[] {
    return [toRoot(BigInt(vectors.member.commitment), this), ...this.#oldRoots].slice(0, 5)
  }

  /** Registers other members. */
  register(count: number): void {
    for (let added = 0; added < count; added++) {
      this.#oldRoots.unshift(this.roots[0]!)
      this.path[3] = this.path[3]! + 1n
    }
  }

  answer({ method, params }: RpcRequest): unknown {
    const name = params[0]?.data.slice(2, 10) ?? method
    this.calls.push(name)
    const words =
      {
        eth_chainId: [this.id],
        '3a7592f0': [this.limit, this.index, 0],
        '00ffef23': this.path,
        e63337c3: this.roots,
        '3345b520': [this.expiresAt]
      }[name] ?? []
    return { result: `0x${words.map((word) => word.toString(16).padStart(64, '0')).join('')}` }
  }

  async close(): Promise<void> {
    const closed = once(this.#server.close(), 'close')
    this.#server.closeAllConnections()
    await closed
  }
}
