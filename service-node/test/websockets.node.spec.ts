import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { noise } from '@chainsafe/libp2p-noise'
import { mplex } from '@libp2p/mplex'
import { lpStream } from '@libp2p/utils'
import { webSockets } from '@libp2p/websockets'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { batchWrites } from 'waku-light'
import {
  decodeLightPushResponse,
  encodeLightPushRequest,
  LIGHT_PUSH_3_PROTOCOL,
  METADATA_PROTOCOL
} from 'waku-light/wire'
import type { ServiceNode } from 'waku-light-service-node'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { generateKey } from '../src/input/key-file.ts'
import { resolveOptions } from '../src/input/resolve-options.ts'
import { createRelayNode } from '../src/relay/relay-node.ts'
import { CLUSTER, encodeMessage, TOPIC } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

const UPGRADE = [
  'GET / HTTP/1.1',
  'Host: node',
  'Upgrade: websocket',
  'Connection: Upgrade',
  'Sec-WebSocket-Version: 13',
  'Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==',
  '',
  ''
].join('\r\n')

describe('the websocket listener', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('closes a socket that sends an invalid frame, and still serves others', async () => {
    const node = await resources.node({ standalone: true, listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    const socket = await open(node)
    socket.write(UPGRADE)
    await once(socket, 'data')
    socket.write(Uint8Array.of(0xf2, 0x80, 0, 0, 0, 0)) // reserved bits
    await once(socket, 'close')
    const client = await resources.client({ clusterId: CLUSTER })
    const { statusCode } = await push(client, node.multiaddrs[0], encodeMessage())
    expect(statusCode).to.equal(200)
  })

  it('refuses a large message before the handshake, as soon as it has read the length', async () => {
    const socket = await open(await resources.node({ listen: ['/ip4/127.0.0.1/tcp/0/ws'] }))
    socket.write(UPGRADE)
    await once(socket, 'data')
    socket.write(Uint8Array.of(0x82, 0xff, 0, 0, 0, 0, 0, 0x10, 0, 0, 0, 0, 0, 0)) // 1 MiB
    const [frame] = (await once(socket, 'data')) as [Buffer]
    expect(frame.readUInt16BE(2)).to.equal(1009) // message too big
  })

  it('takes a large message after the handshake', async () => {
    const node = await resources.node({
      standalone: true,
      maxMessageBytes: 2 ** 20,
      listen: ['/ip4/127.0.0.1/tcp/0/ws']
    })
    // With mplex and batched writes, the whole request is one websocket message.
    const client = await createLibp2p({
      transports: [webSockets()],
      connectionEncrypters: [batchWrites(noise())],
      streamMuxers: [mplex()]
    })
    resources.add(() => client.stop())
    await client.handle(METADATA_PROTOCOL, () => {})
    const frames = lpStream(
      await client.dialProtocol(multiaddr(node.multiaddrs[0]), LIGHT_PUSH_3_PROTOCOL)
    )
    const message = encodeMessage({ payload: new Uint8Array(900_000) })
    await frames.write(encodeLightPushRequest({ requestId: 'id', pubsubTopic: TOPIC, message }))
    expect(decodeLightPushResponse((await frames.read()).subarray()).statusCode).to.equal(200)
  })

  it('closes while a client is connected that has sent nothing', async () => {
    const node = await resources.node({ listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    const socket = await open(node)
    // The node accepts sockets in order, so it has accepted this one once the next one is connected.
    const client = await resources.client({ clusterId: CLUSTER })
    await client.dial(node.multiaddrs[0])
    const closed = once(socket, 'close')
    await node.close()
    await closed
  })

  it('has a small send buffer, which does not apply to the sockets that the node dials', async () => {
    const options = resolveOptions({ clusterId: CLUSTER, listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    const listener = await createRelayNode(options, await generateKey())
    const dialer = await createRelayNode(options, await generateKey())
    for (const node of [listener, dialer]) {
      resources.add(() => node.stop())
      await node.start()
    }
    const dialed = await dialer.dial(listener.getMultiaddrs())
    const accepted = await waitFor('the connection', () => listener.getConnections()[0])
    expect(accepted).to.have.nested.property('maConn.maxBufferedAmount', 128 * 1024)
    expect(dialed).to.have.nested.property('maConn.maxBufferedAmount', 4 * 1024 * 1024)
  })

  async function open(node: ServiceNode): Promise<Socket> {
    const port = Number(/\/tcp\/(\d+)\//.exec(node.multiaddrs[0] ?? '')?.[1])
    const socket = connect(port, '127.0.0.1')
    resources.add(() => socket.destroy())
    socket.on('error', () => undefined)
    socket.resume()
    await once(socket, 'connect')
    return socket
  }
})
