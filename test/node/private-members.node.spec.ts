import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import type { Libp2p } from '@libp2p/interface'
import { webSockets } from '@libp2p/websockets'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { waitFor } from '../helpers/wait-for.ts'

/** Returns the member at a dotted path. */
function get(value: unknown, path: string): unknown {
  return path
    .split('.')
    .reduce((parent, name) => (parent as Record<string, unknown> | undefined)?.[name], value)
}

/** Returns the first transport or listener. */
function first(node: Libp2p, method: 'getTransports' | 'getListeners'): unknown {
  const manager = get(node, 'components.transportManager') as
    | Record<string, () => unknown[]>
    | undefined
  return manager?.[method]?.()[0]
}

describe('the installed libp2p packages', () => {
  it('have the private members that the light node and the service node use', async () => {
    const start = (listen: string[]): Promise<Libp2p> =>
      createLibp2p({
        addresses: { listen },
        transports: [webSockets()],
        connectionEncrypters: [noise()],
        streamMuxers: [yamux()]
      })
    const [server, client, relay] = await Promise.all([
      start(['/ip4/127.0.0.1/tcp/0/ws']),
      start([]),
      ReferenceNode.start({ clusterId: 1, shards: [0] })
    ])
    try {
      await server.handle('/test/1', () => undefined)
      const connection = await client.dial(multiaddr(server.getMultiaddrs()[0]))
      const stream = await connection.newStream('/test/1')
      await waitFor('the connection', () => server.getConnections().length > 0)
      const socket = get(server.getConnections()[0], 'maConn')
      const used: [string, unknown, string[]][] = [
        [
          'libp2p',
          server,
          [
            'components.connectionManager.getConnectionsMap',
            'components.transportManager.getListeners',
            'peerStore.store.getWriteLock'
          ]
        ],
        [
          'connection',
          connection,
          [
            'muxer.ping',
            'muxer._newStream',
            'muxer.onRemoteStream',
            'muxer.decoder.buffer.bufs',
            'muxer.maConn.decoder.buffer.bufs'
          ]
        ],
        [
          'yamux stream',
          stream,
          [
            'onData',
            'readBuffer.bufs',
            'writeBuffer.bufs',
            'maxStreamWindowSize',
            'sendWindowCapacity',
            'recvWindow',
            'recvWindowCapacity',
            'sendWindowUpdate'
          ]
        ],
        ['websocket transport', first(client, 'getTransports'), ['_connect']],
        [
          'websocket listener',
          first(server, 'getListeners'),
          ['server', 'onUpgrade', 'onWsServerConnection', 'wsServer.options.maxPayload']
        ],
        [
          'websocket connection',
          socket,
          [
            'onData',
            'sendReset',
            'checkBufferedAmount',
            'maxBufferedAmount',
            'websocket._receiver._maxPayload',
            'websocket._receiver._buffers',
            'websocket._receiver._fragments',
            'websocket._socket.bytesRead',
            'websocket._socket._writableState.bufferedRequestCount'
          ]
        ],
        [
          'gossipsub',
          relay.libp2p.services.pubsub,
          [
            'mesh',
            'backoff',
            'onIncomingStream',
            'onPeerConnected',
            'streamsOutbound',
            'decodeRpc',
            'decodeRpcLimits.maxControlMessages',
            'mcache.msgs',
            'seenCache.entries',
            'score.deliveryRecords.records',
            'score.deliveryRecords.queue'
          ]
        ]
      ]
      const missing = used.flatMap(([owner, value, paths]) =>
        paths.filter((path) => get(value, path) === undefined).map((path) => `${owner}: ${path}`)
      )
      expect(missing, `missing members (${missing.join(', ')})`).to.deep.equal([])
    } finally {
      await Promise.all([client.stop(), server.stop(), relay.stop()])
    }
  })
})
