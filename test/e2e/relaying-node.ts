import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import {
  createServiceNode,
  type ServiceNode,
  type ServiceNodeOptions
} from 'waku-light-service-node'
import { waitUntilJoined } from '../helpers/joined.ts'

/** A service node that can be stopped, and started again at the same address. */
export interface RelayingNode {
  /** Without a peer id, which changes with each start. */
  readonly address: string
  start(): Promise<void>
  stop(): Promise<void>
  /** Stops the node, and gives up its address. */
  close(): Promise<void>
}

/**
 * Starts a node that relays to `peer`, behind a proxy. The proxy lets clients in only once the two nodes are joined: what a node takes
 * before that is relayed only if they join within 20 seconds. It also keeps the port from other tests while the node is stopped.
 */
export async function startRelayingNode(
  peer: ServiceNode,
  options: ServiceNodeOptions
): Promise<RelayingNode> {
  let node: ServiceNode | undefined
  let port: number | undefined
  const sockets = new Set<Socket>()
  const forward = (from: Socket, to: Socket): void => {
    sockets.add(from)
    from.on('error', () => to.destroy()).on('close', () => sockets.delete(from))
    from.pipe(to)
  }
  const proxy = createServer({ noDelay: true }, (client) => {
    if (port === undefined) {
      client.destroy()
    } else {
      const far = connect({ host: '127.0.0.1', port, noDelay: true })
      forward(client, far)
      forward(far, client)
    }
  })

  async function start(): Promise<void> {
    const listen = ['/ip4/127.0.0.1/tcp/0/ws']
    const started = await createServiceNode({ ...options, listen, peers: peer.multiaddrs })
    node = started
    await waitUntilJoined([started, peer])
    port = Number(started.multiaddrs[0]!.split('/')[4])
  }

  async function stop(): Promise<void> {
    port = undefined
    await node?.close()
    sockets.forEach((socket) => socket.destroy())
  }

  await start()
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  return {
    address: `/ip4/127.0.0.1/tcp/${(proxy.address() as AddressInfo).port}/ws`,
    start,
    stop,
    async close() {
      await stop()
      await once(proxy.close(), 'close')
    }
  }
}
