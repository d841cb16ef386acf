import { expect } from 'chai'
import { chromium } from 'playwright-core'
import type * as library from 'waku-light'
import type * as lightNode from 'waku-light/node'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startHistoryNode, TOPIC, texts } from '../helpers/history-node.ts'
import { serveTestPage } from '../helpers/test-page.ts'
import { Resources } from '../interop/lib/resources.ts'

/** A global variable in the page. */
declare const page: typeof library & typeof lightNode

describe('a page in Chromium with two listed nodes [slow]', () => {
  const resources = new Resources()
  afterEach(() => resources.close())

  it('reads what either has, and says so once the first is down', async () => {
    const first = resources.add(await startHistoryNode(3))
    const second = resources.add(await startHistoryNode(0))
    await second.add(3, 5)
    const testPage = await serveTestPage('waku-light', 'waku-light/node')
    resources.add({ close: async () => testPage.close() })
    const tab = await resources.add(await chromium.launch(chromiumOptions())).newPage()
    await tab.goto(testPage.url)
    const node = await tab.evaluateHandle(
      (serviceNodes) => page.createLightNode({ serviceNodes }),
      [first.address, second.address]
    )
    const read = () =>
      node.evaluate(async (node, topic) => {
        const store = new page.StoreClient(node)
        const [criteria, options] = [{ contentTopics: [topic] }, { codec: page.text() }]
        const queried: string[] = []
        let code: string | undefined
        try {
          for await (const { data } of store.query(criteria, options)) queried.push(data)
        } catch (error) {
          code = (error as { code?: string }).code
        }
        const { messages, completeness, missingPeerIds } = await store.page(criteria, options)
        const paged = messages.map(({ data }) => data)
        return { queried, code, paged, completeness, missingPeerIds }
      }, TOPIC)

    expect(await read()).to.deep.equal({
      queried: texts(0, 5),
      code: undefined,
      paged: texts(0, 5),
      completeness: 'complete',
      missingPeerIds: undefined
    })
    const firstId = await node.evaluate(({ peers }) => peers[0]?.peerId)
    await first.stop()
    expect(await read()).to.deep.equal({
      queried: texts(3, 5),
      code: 'ERR_INCOMPLETE_HISTORY',
      paged: texts(3, 5),
      completeness: 'unverifiable',
      missingPeerIds: [firstId]
    })
  })
})
