import * as fc from 'fast-check'
import { STORE_BETA4, STORE_QUERY_3, StoreClient } from 'waku-light/store'
import { STORE_BETA2 } from 'waku-light/store/beta2'
import { pageWalk, walkPages } from '../helpers/page-walks.ts'
import { runs, seed } from '../helpers/property.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { type Context, freshTopic, openContext, publish, speaks } from './context.ts'

describe(`conformance: pages (seed ${seed}) [long]`, () => {
  let context: Context

  before(async () => {
    context = await openContext()
  })

  after(() => context.close())

  it('joins pages up to the history, at both nodes and in each version that they speak', async () => {
    const stores: StoreClient[] = []
    for (const node of [context.writer, context.reader]) {
      for (const version of [STORE_QUERY_3, STORE_BETA4, STORE_BETA2]) {
        if (await speaks(node, version)) {
          stores.push(new StoreClient(node, { protocols: [version] }))
        }
      }
    }
    await fc.assert(
      fc.property(pageWalk, async (walk) => {
        const topics = ['conformance', 'conformance', 'pages', 'toychat'].map(freshTopic)
        let count = 0
        await walkPages(
          {
            topics,
            base: BigInt(Date.now() + 5_000) * 1_000_000n,
            unit: 1n,
            async add(messages) {
              const results = messages.length > 0 ? await publish(context, messages) : []
              count += messages.length
              for (const node of [context.writer, context.reader]) {
                await waitFor(`${count} messages are stored`, async () => {
                  const all = await new StoreClient(node).last({ contentTopics: topics }, 100)
                  return all.length === count || undefined
                })
              }
              return results.map(({ messageHash }) => messageHash as Uint8Array)
            },
            page: (node, ...args) => (stores[node % stores.length] as StoreClient).page(...args)
          },
          walk
        )
      }),
      { seed, numRuns: runs(8), endOnFailure: true }
    )
  })
})
