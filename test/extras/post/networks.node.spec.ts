// Posters on two real networks that share a storage and a content topic.
import { expect } from 'chai'
import { createFeed, StoreClient, text } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import { createPoster } from 'waku-light/post'
import { Resources } from '../../../service-node/test/helpers/resources.ts'
import { startHistoryNode, TOPIC } from '../../helpers/history-node.ts'
import { waitFor } from '../../helpers/wait-for.ts'

describe('posters on two networks', () => {
  const resources = new Resources()
  const [criteria, codec] = [{ contentTopics: [TOPIC] }, text()]

  afterEach(() => resources.release())

  async function startService(clusterId: number) {
    const service = await startHistoryNode(0, { clusterId })
    resources.add(() => service.close())
    return service
  }

  async function visit(address: string, storage: string) {
    const node = await createLightNode({ serviceNodes: [address] })
    resources.add(() => node.close())
    const store = new StoreClient(node)
    const poster = createPoster(createFeed(store, criteria, { codec }), { storage, account: null })
    const read = async () => (await store.last(criteria, 10, { codec })).map(({ data }) => data)
    return { node, poster, read, shown: () => poster.getState().pending.map(({ data }) => data) }
  }

  for (const isKnown of [true, false]) {
    for (const isReplaced of [false, true]) {
      const name = `${isKnown ? 'after' : 'before'} the cluster is known, for ${isReplaced ? 'the next' : 'its own'} light node`
      it(`keeps the posts that are written ${name}`, async () => {
        const [closed, open] = [await startService(66), await startService(67)]
        if (!isKnown) await closed.stop()
        let inside = await visit(closed.address, name)
        if (isKnown) await inside.read().then(closed.stop)
        const posting = ['one', 'two'].map((data) => inside.poster.post(data))

        const outside = await visit(open.address, name)
        await outside.poster.post('public')
        expect(outside.shown()).to.deep.equal(['public'])
        if (isReplaced) {
          await inside.node.close()
          inside = await visit(closed.address, name)
        }
        await closed.start()
        await waitFor('a connection', () => inside.node.dial(closed.address).catch(() => false))
        await Promise.all([...posting, inside.poster.post('three')])
        await waitFor('all posts', async () => (await inside.read()).length === 3)
        expect(await inside.read()).to.deep.equal(['one', 'two', 'three'])
        expect(await outside.read()).to.deep.equal(['public'])
      })
    }
  }
})
