import { expect } from 'chai'
import { type Channel, type ChannelOptions, openChannel, text } from 'waku-light/channel'
import type { LightNodeOptions } from 'waku-light/node'
import type { ChannelPlatform } from '../../src/extras/channel/options.ts'
import { openStorage } from '../../src/extras/channel/session/stores.ts'
import type { WaitOptions } from '../../src/extras/channel/types.ts'
import { Archive } from '../helpers/archive.ts'
import { FAULTS, HISTORY, Setting } from './bad-nodes.ts'

const TOPIC = HISTORY.contentTopics[0]!
const OUTAGE_MS = 3_600_000
const HASH_BYTES = 32
const INCOMPLETE = 'ERR_INCOMPLETE_HISTORY'

describe("synced() with history: 'all' and several nodes, in a simulation", () => {
  let setting: Setting
  afterEach(() => setting.close())

  /** Each node has this many of the newest 130 messages. */
  function start(counts: readonly number[], options: Partial<LightNodeOptions> = {}) {
    setting = new Setting(counts.length)
    const { world } = setting
    const { network } = world
    for (const [node, count] of counts.entries()) {
      const archive = new Archive()
      for (const { message, pubsubTopic } of network.archive.rows.slice(0, count)) {
        archive.add(message, pubsubTopic)
      }
      network.apart.set(node, { archive, isCutOff: false })
    }
    const open = async (more: Partial<ChannelOptions<string>> = {}): Promise<Channel<string>> => {
      const node = setting.keep(await world.createNode(options))
      const settings = { codec: text(), history: 'all', connect: async () => node } as const
      return setting.keep(await world.waitFor(openChannel(TOPIC, { ...settings, ...more }), 1_000))
    }
    return { world, network, open }
  }

  /** Returns the outcome, and the number of messages at that moment. */
  async function sync(channel: Channel<string>, maxMs: number, options?: WaitOptions) {
    const ended = channel.synced(options).then(
      () => ['resolved', channel.messages.length],
      ({ code }) => [code, channel.messages.length]
    )
    return await setting.world.waitFor(ended, maxMs)
  }

  for (const fault of ['down', 'silent', 'hung', 'busy'] as const) {
    const maxMs = fault === 'hung' || fault === 'busy' ? 20_000 : 10_000

    it(`delivers the second node's messages and rejects while the first is ${fault}`, async () => {
      const { world, open } = start([130, 110])
      FAULTS[fault](world, 0, 60_000)
      const channel = await open()
      expect(await sync(channel, maxMs)).to.deep.equal([INCOMPLETE, 110])
      expect(await sync(channel, 5_000)).to.deep.equal([INCOMPLETE, 110])
      await world.clock.pass(60_000)
      expect(await sync(channel, 10_000)).to.deep.equal(['resolved', 130])
    })

    it(`resolves while the second node is ${fault}`, async () => {
      const { world, open } = start([110, 130])
      FAULTS[fault](world, 1, OUTAGE_MS)
      expect(await sync(await open(), 10_000)).to.deep.equal(['resolved', 110])
    })
  }

  it('names the first node and the cures, and otherwise keeps working', async () => {
    const { world, network, open } = start([130, 30])
    FAULTS.down(world, 0, OUTAGE_MS)
    const channel = await open()
    const error = await world.waitFor(
      channel.synced().catch((reason) => reason),
      10_000
    )
    expect(error).to.include({ name: 'IncompleteHistoryError', position: '' })
    expect(error.message).to.include(setting.peerId(0)).and.include('sameHistory')
    await world.waitFor(
      channel.send('mine').then(() => channel.flush()),
      10_000
    )
    network.publish(TOPIC, setting.payload(), 0)
    await world.clock.pass(5_000)
    expect(channel.messages).to.have.length(32)
    expect(channel.status).to.include({ connection: 'live', error: undefined })
  })

  it('rejects if the first node goes down after it has confirmed the history', async () => {
    const { world, open } = start([130, 30])
    const channel = await open()
    expect(await sync(channel, 5_000)).to.deep.equal(['resolved', 130])
    FAULTS.down(world, 0, OUTAGE_MS)
    expect(await sync(channel, 5_000)).to.deep.equal([INCOMPLETE, 130])
  })

  for (const [node, counts] of [
    [130, 30],
    [30, 130]
  ].entries()) {
    it(`waits for node ${node + 1} if that takes 2.7 s for each request`, async () => {
      const { network, open } = start(counts)
      network.delaysMs.set(node, 2_700)
      expect(await sync(await open(), 40_000)).to.deep.equal(['resolved', 130])
    })

    it(`waits for a very slow node ${node + 1} within timeoutMs`, async () => {
      const { network, open } = start(counts)
      network.delaysMs.set(node, 12_000)
      const outcome = await sync(await open(), 120_000, { timeoutMs: 120_000 })
      expect(outcome).to.deep.equal(['resolved', 130])
    })

    it(`has everything once node ${node + 1} is back after half an hour [slow]`, async () => {
      const { world, open } = start(counts)
      FAULTS.down(world, node, 1_800_000)
      const channel = await open()
      await world.clock.pass(1_801_000)
      expect(await sync(channel, 10_000)).to.deep.equal(['resolved', 130])
    })

    it(`gives up on a silent node ${node + 1} before timeoutMs is over`, async () => {
      const { world, open } = start([30, 30])
      FAULTS.silent(world, node, OUTAGE_MS)
      const outcome = await sync(await open(), 20_000, { timeoutMs: 15_000 })
      expect(outcome).to.deep.equal([node === 0 ? INCOMPLETE : 'resolved', 30])
    })
  }

  it('does not count a first node that refuses the reader', async () => {
    const { world, network, open } = start([130, 30, 30])
    const refusal = { service: 'store', by: 'forbidden', perTenSeconds: 0 } as const
    network.restrictions.push({ ...refusal, node: 0, untilMs: Infinity })
    const channel = await open()
    expect(await sync(channel, 5_000)).to.deep.equal(['resolved', 30])
    FAULTS.down(world, 1, OUTAGE_MS)
    expect(await sync(channel, 5_000)).to.deep.equal([INCOMPLETE, 30])
  })

  it('does not count a first node of another shard', async () => {
    const { world, network, open } = start([0, 30])
    network.shards.set(0, [1])
    const channel = await open()
    expect(await sync(channel, 5_000)).to.deep.equal(['resolved', 30])
    FAULTS.down(world, 0, OUTAGE_MS)
    expect(await sync(channel, 5_000)).to.deep.equal(['resolved', 30])
  })

  it('needs no first node for the newest page', async () => {
    const { world, open } = start([130, 30])
    FAULTS.down(world, 0, OUTAGE_MS)
    const channel = await open({ history: undefined, pageSize: 10 })
    expect(await sync(channel, 5_000)).to.deep.equal(['resolved', 10])
  })

  it('does not wait out timeoutMs for a node that refuses connections', async () => {
    const { world, open } = start([130, 30])
    FAULTS.down(world, 0, OUTAGE_MS)
    expect(await sync(await open(), 10_000, { timeoutMs: 60_000 })).to.deep.equal([INCOMPLETE, 30])
  })

  for (const node of [0, 1]) {
    it(`does without node ${node + 1} with sameHistory, also at the next visit`, async () => {
      const { world, network, open } = start([130, 130], { sameHistory: true })
      FAULTS.down(world, node, OUTAGE_MS)
      const platform = createLastingStorage()
      const channel = await open({ platform })
      expect(await sync(channel, 3_000)).to.deep.equal(['resolved', 130])
      await world.clock.pass(10_000)
      await world.waitFor(channel.close(), 5_000)
      network.exchanges.length = 0
      expect(await sync(await open({ platform }), 3_000)).to.deep.equal(['resolved', 130])
      await world.clock.pass(10_000)
      const bytes = network.exchanges.reduce((sum, { answerBytes }) => sum + answerBytes, 0)
      expect(bytes).to.be.below(130 * HASH_BYTES)
    })
  }
})

/** A storage in memory that outlives its channels. */
function createLastingStorage(): Partial<ChannelPlatform> {
  let opened: ReturnType<typeof openStorage> | undefined
  return {
    openStorage: async (storage, init) => {
      opened ??= openStorage(storage, init)
      const { archive, outbox } = await opened
      return { archive: { ...archive, close: async () => {} }, outbox }
    }
  }
}
