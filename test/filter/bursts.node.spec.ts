import type { Stream } from '@libp2p/interface'
import { expect } from 'chai'
import { FilterClient } from 'waku-light/filter'
import { encodeWakuMessage, FILTER_PUSH_PROTOCOL } from 'waku-light/wire'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { HOST_NAMES, HOSTS } from '../helpers/hosts.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { encodePushFrame } from './scripted-nodes.ts'

const NETWORK = { clusterId: 1, shards: [0] }
const CONTENT_TOPIC = '/chat/1/lobby/proto'
const PUBSUB_TOPIC = '/waku/2/rs/1/0'

for (const host of HOST_NAMES) {
  describe(`FilterClient on the ${host} host, with a node that opens many push streams`, () => {
    const releases: (() => Promise<void>)[] = []
    afterEach(async () => {
      for (const release of releases.splice(0).reverse()) {
        await release()
      }
    })

    const subscribe = async () => {
      // The limit would also count the streams of other protocols.
      const server = await ReferenceNode.start({ ...NETWORK, limits: { streams: Infinity } })
      releases.push(() => server.stop())
      const node = await HOSTS[host]({ network: NETWORK, serviceNodes: [server.address] })
      releases.push(() => node.close())
      const counts = { sent: 0, received: 0, rejected: 0 }
      await new FilterClient(node).subscribe(
        { contentTopics: [CONTENT_TOPIC] },
        () => counts.received++,
        { onProgress: ({ type }) => type === 'filter:push-rejected' && counts.rejected++ }
      )
      const connection = server.libp2p.getConnections()[0]!
      const makeMessage = (bytes = 1) => ({
        contentTopic: CONTENT_TOPIC,
        payload: new Uint8Array(bytes),
        timestamp: BigInt(++counts.sent)
      })
      return {
        counts,
        publish: (bytes?: number) =>
          server.filter.push(PUBSUB_TOPIC, CONTENT_TOPIC, encodeWakuMessage(makeMessage(bytes))),
        send: (stream: Stream) => stream.send(encodePushFrame(makeMessage())),
        open: () => connection.newStream(FILTER_PUSH_PROTOCOL),
        listStreams: () =>
          connection.streams.filter(({ protocol }) => protocol === FILTER_PUSH_PROTOCOL),
        /** Also waits for a round trip, so that the node has seen every reset that the messages caused. */
        untilReceived: async () => {
          await waitFor('all messages', () => counts.received === counts.sent)
          await (await connection.newStream('/ipfs/ping/1.0.0')).close()
        }
      }
    }

    for (const [bytes, tag] of [
      [1, ''],
      [150_000, ' [slow]']
    ] as const) {
      it(`receives a first burst of 256 messages of ${bytes} B, and then more on each stream [FI-12]${tag}`, async () => {
        const far = await subscribe()
        for (let index = 0; index < 256; index++) {
          far.publish(bytes)
        }
        await far.untilReceived()
        expect(far.listStreams()).to.have.length(256)
        far.listStreams().forEach(far.send)
        await far.untilReceived()
        expect(far.counts).to.deep.equal({ sent: 512, received: 512, rejected: 0 })
      })
    }

    it('receives on a stream that was opened after 255 silent ones [FI-12]', async () => {
      const far = await subscribe()
      await Promise.all(Array.from({ length: 255 }, far.open))
      far.send(await far.open())
      await far.untilReceived()
    })

    it('keeps the 256 streams that were used last, if the node never closes one [FI-12] [slow]', async () => {
      const far = await subscribe()
      const first = await far.open()
      for (let round = 0; round < 10; round++) {
        far.send(first)
        await Promise.all(Array.from({ length: 100 }, async () => far.send(await far.open())))
        await far.untilReceived()
      }
      expect(far.listStreams()).to.have.length(256).and.include(first)
      expect(far.counts.rejected).to.equal(0)
    })
  })
}
