import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import {
  createServiceNode,
  type ServiceNode,
  type ServiceNodeOptions
} from 'waku-light-service-node'
import { Client, type ClientInit } from './client.ts'
import { CLUSTER } from './messages.ts'

/** Tracks what a test opens. Call `release` in `afterEach` to close everything in reverse order. */
export class Resources {
  readonly #releases: (() => unknown)[] = []

  add(release: () => unknown): void {
    this.#releases.push(release)
  }

  async node(options: ServiceNodeOptions = {}): Promise<ServiceNode> {
    const node = await createServiceNode({
      clusterId: CLUSTER,
      handshakeTimeoutMs: 60_000, // a busy machine answers late
      // Node has Ed25519 built in. The default, secp256k1, makes each handshake much slower.
      privateKey: options.keyFile === undefined ? await generateKeyPair('Ed25519') : undefined,
      // Otherwise a node in memory would fetch what a test expects to arrive by relay or sync.
      resume: options.database === undefined ? false : undefined,
      ...options
    })
    this.add(() => node.close())
    return node
  }

  async client(init: ClientInit = { clusterId: CLUSTER }): Promise<Client> {
    const client = await Client.start(init)
    this.add(() => client.stop())
    return client
  }

  /** Creates a temporary directory. */
  directory(): string {
    const directory = mkdtempSync(join(tmpdir(), 'waku-light-'))
    this.add(() => rmSync(directory, { recursive: true, force: true }))
    return directory
  }

  async release(): Promise<void> {
    for (const release of this.#releases.splice(0).reverse()) {
      await release()
    }
  }
}
