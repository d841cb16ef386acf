import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { yamux } from '@chainsafe/libp2p-yamux'
import type { Connection, MessageStream, Stream, StreamMuxer } from '@libp2p/interface'
import { mplex } from '@libp2p/mplex'
import { METADATA_PROTOCOL } from 'waku-light/wire'
import { Client } from './client.ts'
import { readFixture } from './fixtures.ts'
import type { Resources } from './resources.ts'

/** How to reach a node on loopback. */
export interface Route {
  readonly port: number
  readonly clusterId: number
  /** The client's own address, such as 127.0.0.2. Only Linux has more than one. */
  readonly from: string
  /** `nginx` is wss with the path of the guide. @default 'ws' */
  readonly transport?: 'tcp' | 'ws' | 'nginx'
  /** @default 'yamux' */
  readonly muxer?: 'yamux' | 'mplex'
}

/** A client at another address, with access to each layer of its connection. */
export interface Stranger {
  readonly client: Client
  /** The address at which `client` reaches the node. */
  readonly address: string
  readonly connection: Connection
  readonly muxer: StreamMuxer
  /** What is written here is encrypted, and reaches the node's muxer. */
  readonly encrypted: MessageStream
  /** The socket to the node. */
  readonly socket: Socket
  open(protocol: string): Promise<Stream>
  /** Cuts libp2p off from the socket, so that it does not write into the middle of a frame. */
  mute(): void
  stopReading(): void
}

/** Starts a relay that reaches the node from another address, and returns the relay's address. */
async function startRelay(
  resources: Resources,
  { port, from, transport = 'ws' }: Route,
  onSockets?: (local: Socket, remote: Socket) => void
): Promise<string> {
  const server = createServer({ noDelay: true }, (local) => {
    const plain = connect({ port, host: '127.0.0.1', localAddress: from, noDelay: true })
    const remote =
      transport === 'nginx'
        ? connectTls({ socket: plain, host: '127.0.0.1', ca: readFixture('cert.pem') })
        : plain
    const close = (): void => {
      local.destroy()
      remote.destroy()
    }
    resources.add(close)
    for (const socket of [local, plain, remote]) {
      socket.on('error', close).on('close', close)
    }
    local.once('data', (first: Buffer) => {
      remote.write(transport === 'nginx' ? String(first).replace('GET / ', 'GET /waku ') : first)
      local.pipe(remote).pipe(local)
    })
    onSockets?.(local, remote)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  resources.add(() => server.close())
  const address = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`
  return transport === 'tcp' ? address : `${address}/ws`
}

/** Connects, and waits until the node has checked the cluster. */
export async function connectStranger(resources: Resources, route: Route): Promise<Stranger> {
  const muxers = [
    route.muxer === 'mplex'
      ? mplex({ disconnectThreshold: 10_000 })
      : yamux({ enableKeepAlive: false })
  ]
  const client = await Client.start({ clusterId: route.clusterId, muxers })
  resources.add(() => {
    for (const connection of client.libp2p.getConnections()) {
      connection.abort(new Error('the test has ended'))
    }
    return client.stop()
  })
  const sockets = Promise.withResolvers<[Socket, Socket]>()
  const relay = await startRelay(resources, route, (...both) => sockets.resolve(both))
  const connection = await client.dial(relay)
  const address = `${relay}/p2p/${connection.remotePeer.toString()}`
  const [local, socket] = await sockets.promise
  const { muxer } = connection as unknown as { muxer: StreamMuxer & { maConn: MessageStream } }
  // The node's request for metadata comes before its answer to ours, and our answer before the second request.
  await client.request(address, METADATA_PROTOCOL, new Uint8Array())
  await client.request(address, METADATA_PROTOCOL, new Uint8Array())
  return {
    client,
    address,
    connection,
    muxer,
    encrypted: muxer.maConn,
    socket,
    open: (protocol) => connection.newStream(protocol, { maxOutboundStreams: 1000 }),
    mute: () => local.unpipe(socket).resume(),
    stopReading: () => socket.unpipe(local).pause()
  }
}
