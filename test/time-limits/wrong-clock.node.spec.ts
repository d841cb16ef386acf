import { expect } from 'chai'
import { LightPushClient, type PushOptions } from 'waku-light/light-push'
import { Archive } from '../helpers/archive.ts'
import { FAULTS, ROOM, Setting } from './bad-nodes.ts'
import { write } from './unequal-writers.ts'
import type { WorldInit } from './world.ts'

describe('a push from a device whose clock is a minute ahead, in a simulation', () => {
  let setting: Setting
  afterEach(() => setting.close())

  async function start(nodeCount: number, init?: Partial<WorldInit>) {
    setting = new Setting(nodeCount, { skewMs: 60_000, reportsClock: true, ...init })
    const { world } = setting
    const { network } = world
    const node = setting.keep(await world.createNode())
    const lightPush = new LightPushClient(node)
    async function push(payload = setting.payload(), options?: PushOptions) {
      const result = await world.waitFor(
        lightPush.push({ contentTopic: ROOM, payload }, options),
        60_000
      )
      return { ...result, outcome: [result.status, result.error?.code] }
    }
    const asked = (): number[] =>
      network.exchanges.flatMap((one) => (one.service === 'push' ? one.socket.node : []))
    const countStored = (): number =>
      network.archive.rows.filter(({ message }) => message.contentTopic === ROOM).length
    return { world, network, node, push, asked, countStored }
  }

  it('asks only one more node before it corrects the clock', async () => {
    const { push, asked, countStored } = await start(4)
    expect(await push()).to.include({ status: 'published' })
    expect([asked().length, countStored()]).to.deep.equal([3, 1])
    await push()
    expect([asked().length, countStored()]).to.deep.equal([4, 2])
  })

  for (const fault of ['down', 'silent'] as const) {
    it(`doesn't wait long for a second node that is ${fault}`, async () => {
      const { world, push, countStored } = await start(2)
      FAULTS[fault](world, 1, 600_000)
      expect(await setting.time(push)).to.be.below(6_000)
      expect(countStored()).to.equal(1)
    })
  }

  it("is unknown if the second node gets it and doesn't answer, and corrects the next one", async () => {
    const { world, push } = await start(2)
    FAULTS.hung(world, 1, 600_000)
    expect((await push()).outcome).to.deep.equal(['unknown', 'ERR_NOT_STORED'])
    expect(await push()).to.include({ status: 'published' })
  })

  it('waits for the opinion of a second node that is slow', async () => {
    const { network, push, countStored } = await start(2)
    network.delaysMs.set(1, 4_000)
    expect(await push()).to.include({ status: 'published' })
    expect(countStored()).to.equal(1)
  })

  it('lets a channel store each message once, although its clock jumps with the correction', async () => {
    const { world, network, node, asked } = await start(2)
    // The second node lacks the messages at first, so they are still unconfirmed when the clock jumps.
    network.apart.set(1, { archive: new Archive(), isCutOff: true })
    const chat = await world.waitFor(setting.open(ROOM, node), 10_000)
    await world.waitFor(Promise.all(['a', 'b', 'c'].map((data) => chat.send(data))), 10_000)
    await world.clock.pass(120_000)
    expect(chat.messages.map(({ data, status }) => `${data} ${status}`)).to.deep.equal(
      ['a', 'b', 'c'].map((data) => `${data} stored`)
    )
    expect(network.archive.rows.filter((row) => row.message.contentTopic === ROOM)).to.have.length(
      3
    )
    expect(asked(), 'two refusals, and each message once at each node').to.have.length(8)
  })

  it('is unknown each time if the second node takes it without a word', async () => {
    const { network, push } = await start(2)
    network.reticent.add(1)
    for (let count = 0; count < 3; count++) {
      expect((await push()).outcome).to.deep.equal(['unknown', 'ERR_NOT_STORED'])
    }
  })

  it('is corrected by a channel once it stays missing at such a node', async () => {
    const { world, network, node, countStored } = await start(2)
    network.reticent.add(1)
    const closers: (() => Promise<void>)[] = []
    const writing = write({ kind: 'channel', contentTopic: ROOM }, 'once', node, closers)
    const isStored = await world.waitFor(writing, 10_000)
    setting.keep({ close: closers[0]! })
    await world.passUntil(isStored, 45_000)
    expect([isStored(), countStored()]).to.deep.equal([true, 1])
  })

  it('is corrected again after a sleep, on a connection that has died', async () => {
    const { world, push, countStored } = await start(1)
    await push()
    world.apply({ kind: 'sleep', forMs: 3_600_000 })
    expect(await push()).to.include({ status: 'published' })
    expect(countStored()).to.equal(2)
  })

  it("needs no further request once the device's clock is set right", async () => {
    const { world, push, countStored } = await start(1)
    await push()
    world.apply({ kind: 'step', errorMs: -60_000 })
    expect([(await push()).attempts.length, countStored()]).to.deep.equal([1, 2])
  })

  it('keeps the order of a burst with a slow prover', async () => {
    const { world, node, countStored } = await start(2)
    const proof = () => world.clock.sleep(700).then(() => Uint8Array.of(1))
    const lightPush = new LightPushClient(node)
    const burst = Array.from({ length: 30 }, () =>
      lightPush.push({ contentTopic: ROOM, payload: setting.payload() }, { proof })
    )
    const results = await world.waitFor(Promise.all(burst), 60_000)
    const times = results.map(({ status, timestamp }) => (status === 'published' ? timestamp : 0n))
    expect(times)
      .to.deep.equal(times.toSorted((a, b) => Number(a - b)))
      .and.not.include(0n)
    expect(countStored()).to.equal(30)
  })

  for (const [reportsClock, status] of [
    [true, 'failed'],
    [false, 'unknown']
  ] as const) {
    it(`is ${status} if the clock is right, and only the upload is too slow`, async () => {
      const { push, asked } = await start(1, { skewMs: 0, reportsClock, kbit: 40 })
      const { outcome } = await push(new Uint8Array(120_000))
      expect(outcome).to.deep.equal([status, 'ERR_LIMIT_EXCEEDED'])
      const { timestamp } = await push()
      expect(Number(timestamp) / 1e6).to.be.closeTo(Date.now(), 2_000)
      expect(asked()).to.have.length(2)
    })
  }
})
