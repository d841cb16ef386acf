import type { Stream } from '@libp2p/interface'
import { expect } from 'chai'
import { encodeMetadata, METADATA_PROTOCOL } from 'waku-light/wire'
import { runs, seed } from '../helpers/property.ts'
import { askEcho, BODY, closeLightNodes, startLightNode } from '../node/helpers/light-node.ts'
import {
  ECHO_PROTOCOL,
  type ScriptedNode,
  startScriptedNode,
  stopScriptedNodes
} from '../node/helpers/scripted-node.ts'
import { waitForCall } from './assertions.ts'
import { CORPUS } from './corpus.ts'
import { Random } from './random.ts'
import { SCRIPT_NAMES, SCRIPTS } from './stream-scripts.ts'

/** Number of streams that the node opens at once. */
const BATCH = 25

/** Default limit of concurrent inbound streams per protocol and peer. */
const MAX_INBOUND = 32

/** Metadata of an honest node. */
const OWN_METADATA = encodeMetadata({ clusterId: 1, shards: [0] })

/**
 * Scripts that send nothing or correct metadata. A node that reports another cluster, or none, is
 * no longer used.
 */
const HARMLESS = [
  'honest',
  'honest, and open',
  'frame and more',
  'endless bytes',
  'endless length',
  'endless frames',
  'reset',
  'closed',
  'silence'
]

/** Protocols that the client supports, and others that it does not. */
const PROTOCOLS = [METADATA_PROTOCOL, METADATA_PROTOCOL, ECHO_PROTOCOL, '/no/such/protocol/1.0.0']

describe(`unsolicited inbound streams (seed ${seed}) [slow]`, () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
  })

  it('leave the connection usable and do not accumulate [RE-6]', async () => {
    const random = new Random(seed)
    const remote = await startScriptedNode()
    const node = await startLightNode([remote.address])
    await askEcho(node)
    for (let batch = 0; batch < runs(20); batch++) {
      await openHostileStreams(random, remote, HARMLESS)
      const { bytes } = await askEcho(node)
      expect(bytes).to.deep.equal(BODY)
    }
    expect(remote.accepted()).to.equal(1)
    expect(remote.libp2p.getConnections()[0]?.streams.length).to.be.at.most(2 * MAX_INBOUND)
  })

  it('cause only errors of this package, whatever the node sends', async () => {
    const random = new Random(seed)
    for (let round = 0; round < runs(20); round++) {
      const remote = await startScriptedNode()
      const node = await startLightNode([remote.address])
      await askEcho(node)
      await openHostileStreams(random, remote, SCRIPT_NAMES)
      await waitForCall('a request', askEcho(node))
      await node.close()
    }
  })
})

/** Opens streams to the client, and runs a script on each. */
async function openHostileStreams(
  random: Random,
  remote: ScriptedNode,
  scripts: readonly string[]
): Promise<void> {
  await Promise.allSettled(
    Array.from({ length: BATCH }, async () => {
      const [connection] = remote.libp2p.getConnections()
      const protocol = random.pick(PROTOCOLS)
      const name = random.pick(scripts)
      const body = scripts === HARMLESS ? OWN_METADATA : random.pick(CORPUS)
      const ends = random.chance(0.5)
      const stream = (await connection?.newStream([protocol])) as Stream
      const end = (): void => stream.abort(new Error('reset by the peer'))
      const onSilence = ends ? end : (): void => undefined
      await SCRIPTS[name]?.({ random, stream, body, onSilence, breakOff: end }).catch(end)
    })
  )
}
