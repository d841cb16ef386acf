import { setImmediate as nextTask, setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect } from 'chai'
import { StoreClient, type StoreCriteria, type WalkOptions } from 'waku-light/store'
import { Archive } from '../../helpers/archive.ts'
import { messageAt } from '../../helpers/collect.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import { readerOf } from '../../helpers/scripted-clients.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'
import { BASE } from '../random-walks.ts'

describe('the messages that StoreClient.page keeps', () => {
  const timeout = AbortSignal.timeout.bind(AbortSignal)
  const downloaded: WeakRef<Uint8Array>[] = []
  // All store sessions end with one shared error, whose stack trace holds on to the first call of a process.
  before(readPage)
  beforeEach(() => {
    downloaded.length = 0
  })
  afterEach(() => {
    AbortSignal.timeout = timeout
  })

  /** Returns a client that has read the newest page, and has kept five messages. */
  async function readPage(): Promise<StoreClient> {
    const archive = new Archive()
    for (let index = 0n; index < 30n; index++) {
      archive.add(messageAt(BASE + index * 60_000_000_000n, 'text'), PUBSUB_TOPIC)
    }
    const store = new StoreClient(new FakePeers([archivePeer(archive)]))
    const reader = readerOf(store)
    const { queryPages } = reader
    reader.queryPages = async function* (criteria: StoreCriteria, options?: WalkOptions) {
      for await (const page of queryPages(criteria, options)) {
        downloaded.push(...page.messages.map(({ payload }) => new WeakRef(payload)))
        yield page
      }
    } as typeof queryPages
    await store.page({ contentTopics: [CONTENT_TOPIC] })
    return store
  }

  /** V8's optimiser holds on to objects while it works in the background, so this tries for a while to get down to the goal. */
  async function countInMemory(goal: number): Promise<number> {
    setFlagsFromString('--expose-gc')
    const collectGarbage = runInNewContext('gc') as () => void
    const untilMs = performance.now() + 3_000
    let count: number
    do {
      await sleep(10)
      collectGarbage()
      count = downloaded.filter((payload) => payload.deref()).length
    } while (count > goal && performance.now() < untilMs)
    return count
  }

  it('are those of the last page only, and need no timer that would keep Deno alive', async () => {
    const delays: number[] = []
    AbortSignal.timeout = (ms) => {
      delays.push(ms)
      return timeout(ms)
    }
    const store = await readPage()
    expect(await countInMemory(5)).to.equal(5)
    for (let index = 0; index < 20; index++) {
      const criteria = { contentTopics: [CONTENT_TOPIC], timeStart: BASE - BigInt(index) }
      await store.page(criteria)
    }
    // This function's frame may still hold the last page.
    expect(await countInMemory(25)).to.be.within(5, 25)
    expect(delays).to.deep.equal([])
    expect(store).to.be.instanceOf(StoreClient) // The client itself is still in use.
  })

  it('are freed with their client, and keep no process alive', async () => {
    const countTimers = () =>
      process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length
    await nextTask() // Mocha starts its own timer after the call.
    const before = countTimers()
    await readPage()
    expect(countTimers()).to.be.at.most(before)
    expect(await countInMemory(0)).to.equal(0)
  })
})
