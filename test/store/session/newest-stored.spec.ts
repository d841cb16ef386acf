import { expect } from 'chai'
import { StoreClient } from 'waku-light/store'
import { STORE_BETA4_PROTOCOL, STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { Archive } from '../../helpers/archive.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'

describe('the newest stored timestamp that a light node remembers', () => {
  useFakeClock({ mode: 'auto' })

  for (const [kind, protocol, listIndex, expectedMs] of [
    ['a listed node', STORE_QUERY_3_PROTOCOL, 0, 3_600_000],
    ['a discovered node', STORE_QUERY_3_PROTOCOL, undefined, 19_000],
    ['an old store', STORE_BETA4_PROTOCOL, 0, 19_000]
  ] as const) {
    it(`is ${expectedMs} ms ahead at ${kind}`, async () => {
      const nowMs = Date.now()
      const toTimestamp = (leadMs: number) => BigInt(nowMs + leadMs) * 1_000_000n
      const archive = new Archive()
      for (const timestamp of [-1_000, 19_000, 3_600_000].map(toTimestamp)) {
        archive.add(
          { contentTopic: CONTENT_TOPIC, payload: new Uint8Array(1), timestamp },
          PUBSUB_TOPIC
        )
      }
      const peers = new FakePeers([{ ...archivePeer(archive, 'peer', [protocol]), listIndex }])
      await new StoreClient(peers).page({ contentTopics: [CONTENT_TOPIC] })
      expect(peers.newestStored.get(CONTENT_TOPIC)).to.equal(toTimestamp(expectedMs))
    })
  }
})
