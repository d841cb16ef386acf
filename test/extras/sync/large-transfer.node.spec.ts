import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { messageHash } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { encodeMetadata, METADATA_PROTOCOL } from 'waku-light/wire'
import { createReferenceLibp2p } from '../../../service-node/test/reference-node/libp2p.ts'
import { createSync } from '../../../src/extras/sync/index.ts'
import { isLong } from '../../helpers/property.ts'

const CLUSTER = 42
const PUBSUB_TOPIC = `/waku/2/rs/${CLUSTER}/0`
const MESSAGE_BYTES = 100_000

describe('createSync with a peer that reads slowly', () => {
  /** Creates messages with different timestamps, the newest a minute old. */
  function makeMessages(count: number) {
    const newest = BigInt(Date.now() - 60_000) * 1_000_000n
    return Array.from({ length: count }, (_, index) => {
      const payload = new Uint8Array(MESSAGE_BYTES)
      new DataView(payload.buffer).setUint32(0, index)
      const timestamp = newest - BigInt(index) * 1_000_000n
      const message = { payload, contentTopic: '/app/1/files/bin', timestamp }
      return {
        ...message,
        pubsubTopic: PUBSUB_TOPIC,
        messageHash: messageHash(PUBSUB_TOPIC, message)
      }
    })
  }

  const count = isLong ? 200 : 60

  it(`transfers ${(count * MESSAGE_BYTES) / 1e6} MB without exceeding its window [slow]`, async () => {
    const libp2p = await createReferenceLibp2p({
      host: '127.0.0.1',
      pubsubTopics: [PUBSUB_TOPIC],
      release: '0.38', // Its window is smaller than yamux assumes.
      isSlow: false
    })
    await libp2p.handle(METADATA_PROTOCOL, async (stream) => {
      await lpStream(stream).write(encodeMetadata({ clusterId: CLUSTER, shards: [0] }))
      await stream.close()
    })
    const theirs = createMemoryArchive()
    const putMany = theirs.putMany.bind(theirs)
    theirs.putMany = async (messages) => {
      await new Promise((resolve) => setTimeout(resolve, 20 * messages.length))
      return await putMany(messages)
    }
    const served = await createSync(
      { node: { streamHost: libp2p }, archive: theirs },
      { contentTopics: 'all', serve: true, automatic: false }
    )
    await libp2p.start()
    const node = await createLightNode({
      network: { clusterId: CLUSTER, shards: [0] },
      serviceNodes: [String(libp2p.getMultiaddrs()[0])]
    })
    const ours = createMemoryArchive()
    await ours.putMany(makeMessages(count))
    const sync = await createSync(
      { node, archive: ours },
      { contentTopics: 'all', automatic: false }
    )
    try {
      const result = await sync.syncNow({ timeoutMs: 600_000 })
      expect(result).to.deep.include({ outcome: 'reconciled', sent: count, unsent: 0 })
    } finally {
      await sync.close()
      await node.close()
      await served.close()
      await libp2p.stop()
    }
  })
})
