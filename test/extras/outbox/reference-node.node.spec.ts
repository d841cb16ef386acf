import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createOutbox, memoryStorage, type Outbox, type OutboxOptions } from 'waku-light/outbox'
import { StoreClient } from 'waku-light/store'
import { ReferenceNode } from '../../../service-node/test/reference-node/reference-node.ts'
import { REPEAT_ANSWERS } from '../../../service-node/test/reference-node/releases.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { text } from './world.ts'

for (const { release } of REPEAT_ANSWERS) {
  describe(`an outbox at the model of logos-delivery ${release}`, () => {
    const network = { clusterId: 66, shards: [0], maxMessageBytes: 1024 * 1024 }
    let server: ReferenceNode
    let node: LightNode
    let outbox: Outbox

    beforeEach(async () => {
      server = await ReferenceNode.start({ ...network, release })
    })

    afterEach(async () => {
      await outbox.close()
      await node.close()
      await server.stop()
    })

    async function open(options: OutboxOptions = {}, address = server.address): Promise<void> {
      node = await createLightNode({ serviceNodes: [address], network })
      outbox = await createOutbox(
        {
          lightPush: new LightPushClient(node, { minBackoffMs: 10 }),
          store: new StoreClient(node),
          node,
          storage: memoryStorage()
        },
        { confirm: 'stored', restamp: true, ...options }
      )
    }

    const allStored = (): Promise<boolean> =>
      waitFor('stored', () => outbox.list().every(({ state }) => state === 'stored'))

    it('sends more messages than the node takes at once, as large as the network allows', async () => {
      await open()
      await outbox.enqueue(text('x'.repeat(900_000)))
      for (let index = 0; index < 7; index++) {
        await outbox.enqueue(text(`${index}`), { ordered: false })
      }
      await allStored()
      expect(outbox.list()).to.have.length(8)
    })

    it('sends a message again when the clock is corrected', async () => {
      let offsetMs = 3_600_000
      await open({ clock: () => Date.now() + offsetMs })
      const { id } = await outbox.enqueue(text('x'))
      await waitFor('published', () => outbox.get(id)?.state === 'published')
      offsetMs = 0
      await allStored()
      expect(outbox.get(id)?.sent.length).to.be.above(1)
    })

    it('proves nothing while the node is down [slow]', async () => {
      const { address } = server
      await server.stop()
      let proofs = 0
      await open({ proof: () => Uint8Array.of(++proofs) }, address)
      const { id } = await outbox.enqueue(text('x'))
      await waitFor('a failure', () => outbox.get(id)?.reason === 'not-sent')
      expect(proofs).to.equal(0)
      server = await server.restart()
      await allStored()
      expect(proofs).to.be.above(0)
    })
  })
}
