import type { Connection } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import type { NetworkConfig } from '../../../src/base/message/topics.ts'
import { Cluster } from '../../../src/base/peers/cluster.ts'
import { Peer } from '../../../src/base/peers/model/peer.ts'
import {
  encodeMetadata,
  METADATA_PROTOCOL,
  type Metadata
} from '../../../src/base/wire/metadata.ts'
import { caught } from '../../node/helpers/caught.ts'
import { closeMemoryConnections, connectInMemory } from '../../node/helpers/memory-connection.ts'

const PEER_ID = 'peer'

/**
 * Creates a connection to a node of cluster 2 that responds or stays silent. Counts requests, and
 * records the reasons of aborts.
 */
function connect(
  isSilent = false,
  metadata: Metadata = { clusterId: 2, shards: [0] }
): {
  readonly connection: Connection
  readonly asked: () => number
  readonly aborts: Error[]
} {
  let asked = 0
  const { connection } = connectInMemory(
    async (stream) => {
      asked++
      if (isSilent) {
        return
      }
      const frames = lpStream(stream)
      await frames.read()
      await frames.write(encodeMetadata(metadata))
    },
    [METADATA_PROTOCOL]
  )
  const aborts: Error[] = []
  const abort = (error: Error): unknown => aborts.push(error)
  return {
    connection: Object.assign(connection, { remotePeer: PEER_ID, abort }),
    asked: () => asked,
    aborts
  }
}

function createCluster(
  signal: AbortSignal,
  warnings: string[] = [],
  network: NetworkConfig = { clusterId: 1, shards: [0] }
): Cluster {
  const note = (): void => undefined
  return new Cluster({
    network,
    timeoutMs: 10_000,
    logger: { debug: note, info: note, error: note, warn: (message) => warnings.push(message) },
    signal
  })
}

describe('Cluster', () => {
  afterEach(closeMemoryConnections)

  it('rejects a pending check when it is closed', async () => {
    const closing = new AbortController()
    const { connection } = connect(true)
    const checked = caught(createCluster(closing.signal).check(connection, new Peer(PEER_ID)))
    const reason = new Error('closed')
    closing.abort(reason)
    expect(await checked).to.equal(reason)
  })

  it('treats a missing cluster id as 0', async () => {
    const { signal } = new AbortController()
    const cluster = createCluster(signal, [], { clusterId: 0, shards: [0] })
    const { connection, aborts } = connect(false, { shards: [0] })
    await cluster.check(connection, new Peer(PEER_ID))
    expect(aborts).to.deep.equal([])
  })

  it('closes every connection to a node of another cluster, with one metadata request each and a single warning', async () => {
    const warnings: string[] = []
    const cluster = createCluster(new AbortController().signal, warnings)
    const peer = new Peer(PEER_ID)
    const connections = [connect(), connect()]
    const errors: Error[] = []
    for (const { connection } of [...connections, ...connections]) {
      errors.push(await caught(cluster.check(connection, peer)))
    }
    expect(errors[0]).to.include({ code: 'ERR_CLUSTER_MISMATCH', peerId: PEER_ID })
    expect(new Set(errors)).to.have.length(1)
    expect(warnings).to.have.length(1)
    for (const { asked, aborts } of connections) {
      expect(asked()).to.equal(1)
      expect(new Set(aborts)).to.deep.equal(new Set([errors[0]]))
    }
  })
})
