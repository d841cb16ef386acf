import * as fc from 'fast-check'
import { fromHex, toPubsubTopic } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { pageWalk, walkPages } from '../../../test/helpers/page-walks.ts'
import { runs, seed } from '../../../test/helpers/property.ts'
import { CLUSTER, NOW } from '../helpers/messages.ts'
import { Resources } from '../helpers/resources.ts'
import { NO_LIMITS } from './limits.ts'
import { ReferenceNode } from './reference-node.ts'
import { RELEASES } from './releases.ts'

const network = { clusterId: CLUSTER, shards: [0, 1, 2, 3] }

describe(`StoreClient.page at the model of logos-delivery (seed ${seed}) [slow]`, () => {
  const resources = new Resources()
  after(() => resources.release())

  it('joins pages up to the history, at each release in turn', async () => {
    const nodes: ReferenceNode[] = []
    const stores: StoreClient[] = []
    for (const release of RELEASES) {
      const node = await ReferenceNode.start({ ...network, release, limits: NO_LIMITS })
      resources.add(() => node.stop())
      const client = await createLightNode({ serviceNodes: [node.address], network })
      resources.add(() => client.close())
      nodes.push(node)
      stores.push(new StoreClient(client))
    }
    let round = 0
    await fc.assert(
      // With hours, time ranges are longer than the nodes accept.
      fc.property(pageWalk, fc.constantFrom(1n, 3_600_000_000_000n), (walk, unit) => {
        const topics = ['app/22', 'app/22', 'app/27', 'toychat/2'].map(
          (app) => `/${app}/${round++}/a`
        )
        return walkPages(
          {
            topics,
            base: NOW,
            unit,
            add: async (messages) =>
              messages.map((message) => {
                const topic = toPubsubTopic(message.contentTopic, network)
                const [row] = nodes.map(({ archive }) => archive.add(message, topic))
                return fromHex(row?.hash ?? '')
              }),
            page: (node, ...args) => (stores[node % stores.length] as StoreClient).page(...args)
          },
          walk
        )
      }),
      { seed, numRuns: runs(15) }
    )
  })
})
