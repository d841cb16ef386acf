import { expect } from 'chai'
import {
  createFeed,
  follow,
  LightPushClient,
  type PushProgress,
  StoreClient,
  text
} from 'waku-light'
import { FilterClient } from 'waku-light/filter'
import type { FollowFilter } from 'waku-light/store'
import { FakeFilter } from '../store/follow/feed.ts'
import { collectTexts, ROOM, Setting } from './bad-nodes.ts'

const codec = text()
const CRITERIA = { contentTopics: [ROOM] }

describe("a light node's own posts, in a simulation", () => {
  let setting: Setting
  afterEach(() => setting.close())

  async function start() {
    setting = new Setting(1)
    const { world } = setting
    const node = setting.keep(await world.createNode())
    const [store, lightPush] = [new StoreClient(node), new LightPushClient(node)]
    const pass = (ms: number) => world.clock.pass(ms)
    const post = (data: string, more = {}) =>
      lightPush.push({ contentTopic: ROOM, data, ...more }, { codec })
    /** Counts the store requests from the start of a task until some time later. */
    const countQueries = async (task: () => Promise<unknown>, ms = 2_000): Promise<number> => {
      const { length } = world.network.exchanges
      await Promise.all([task(), pass(ms)])
      return world.network.exchanges.slice(length).filter(({ service }) => service === 'store')
        .length
    }
    /** Follows with an interval so long that only a push can cause a query. */
    const startFollowing = async (filter?: FollowFilter) => {
      const [texts, stop] = [[] as string[], new AbortController()]
      const options = { codec, filter, intervalMs: 600_000, signal: stop.signal }
      collectTexts(follow(store, CRITERIA, options), texts)
      setting.keep({ close: async () => stop.abort() })
      await pass(5_000)
      return { texts, stop }
    }
    return { world, node, store, lightPush, pass, post, countQueries, startFollowing }
  }

  it('are in a feed right away, with the id of the event and the anchor of the result', async () => {
    const { store, lightPush, pass } = await start()
    const feed = createFeed(store, CRITERIA, { codec })
    const leave = feed.subscribe(() => {})
    setting.keep({ close: async () => leave() })
    for (let count = 1; count <= 5; count++) {
      await pass(7_300)
      let earlyId: string | undefined
      const onProgress = ({ type, detail }: PushProgress): void => {
        if (type === 'light-push:prepared') earlyId = detail.id
      }
      const pushing = lightPush.push({ contentTopic: ROOM, data: 'hello' }, { codec, onProgress })
      const ms = await setting.time(() =>
        setting.until(() => feed.getState().messages.length === count)
      )
      const { id, anchor } = await pushing
      expect(ms).to.be.below(1_000)
      expect(feed.getState().messages.at(-1)).to.include({ id, anchor })
      expect(earlyId).to.equal(id)
    }
  })

  it('share a few queries if they come in a burst', async () => {
    const { post, countQueries, startFollowing } = await start()
    const { texts } = await startFollowing()
    const burst = Array.from({ length: 50 }, (_, index) => `${index}`)
    const queries = await countQueries(() => Promise.all(burst.map((data) => post(data))))
    expect(texts).to.deep.equal(burst)
    expect(queries).to.be.within(1, 4)
  })

  it('cause about as many queries as polling would if they keep coming', async () => {
    const { world, post, countQueries, startFollowing } = await start()
    const { texts } = await startFollowing()
    const keepPosting = () =>
      Promise.all(
        Array.from({ length: 300 }, (_, index) =>
          world.clock.sleep(200 * index).then(() => post(`${index}`))
        )
      )
    const queries = await countQueries(keepPosting, 65_000)
    expect(texts).to.have.length(300)
    expect(queries).to.be.at.most(2 * (60 / 3 + 3))
  })

  it('cause no query for another topic, an ephemeral message or a reader that has ended', async () => {
    const { post, countQueries, startFollowing } = await start()
    const { stop } = await startFollowing()
    expect(await countQueries(() => post('a', { contentTopic: '/nodes/1/other/text' }))).to.equal(0)
    expect(await countQueries(() => post('b', { ephemeral: true }))).to.equal(0)
    stop.abort()
    expect(await countQueries(() => post('c'))).to.equal(0)
  })

  it('are left to a live filter, however late that is', async () => {
    const { post, countQueries, startFollowing } = await start()
    await startFollowing(new FakeFilter())
    expect(await countQueries(() => post('own'))).to.equal(0)
  })

  it("cost a reader with a filter no more than other people's", async () => {
    const { world, node, post, countQueries, startFollowing } = await start()
    const { texts } = await startFollowing(new FilterClient(node))
    const publish = async () => world.network.publish(ROOM, new TextEncoder().encode('other'))
    await countQueries(publish)
    const usual = await countQueries(publish)
    expect(await countQueries(() => post('own'))).to.equal(usual)
    expect(texts).to.deep.equal(['other', 'other', 'own'])
  })
})
