import { expect } from 'chai'
import { toPubsubTopic } from 'waku-light/message'
import { createReceiver, createResume, type Resume } from 'waku-light/resume'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { scriptFilter } from '../../helpers/scripted-clients.ts'
import { countServed, type Served } from './served.ts'
import { HOUR_MS, MINUTE_MS, TOPIC, World } from './world.ts'

/** Accepts each subscription after a moment, and pushes nothing. */
function silentFilter(world: World) {
  const subscription = {
    state: { peerIds: ['peer-0'], missingTopics: [] },
    onStateChange: () => () => {},
    reportStored: () => {},
    close: async () => {}
  }
  return scriptFilter({ subscribe: () => world.time.sleep(150).then(() => subscription) })
}

describe('a topic that is quiet after a burst', () => {
  let world: World
  let stop: AbortController
  let takeServed: () => Served
  const pass = (ms: number): Promise<void> => world.time.runUntil(world.time.nowMs + ms)

  beforeEach(() => {
    world = new World(2, 100)
    world.onRequest = () => world.time.sleep(10)
    stop = new AbortController()
    takeServed = countServed(world.nodes)
    for (let left = 250; left > 0; left--) {
      world.send(-10 * left, `burst ${left}`)
    }
  })
  afterEach(() => stop.abort())

  function follow(isLive = true, skewMs = 0): Resume {
    stop.abort()
    stop = new AbortController()
    const resume = createResume(
      { ...world.components(), filter: isLive ? silentFilter(world) : undefined },
      world.options({ clock: () => world.time.nowMs + skewMs })
    )
    resume.follow(stop).catch(() => {})
    return resume
  }

  function subscribe(skewMs: number): string[] {
    const texts: string[] = []
    const receiver = createReceiver(
      { store: world.client, node: { servicePeers: world.peers }, filter: silentFilter(world) },
      world.options({ clock: () => world.time.nowMs + skewMs })
    )
    stop.signal.addEventListener('abort', () => receiver.close())
    receiver.subscribe(
      { contentTopic: TOPIC, pubsubTopic: toPubsubTopic(TOPIC, NETWORK) },
      ({ payload }) => texts.push(new TextDecoder().decode(payload))
    )
    return texts
  }

  for (const [who, start, requests] of [
    ['createResume', () => follow(), 1],
    ['createResume with a clock that is a day ahead', () => follow(true, 24 * HOUR_MS), 1],
    ['a poller', () => follow(false), 12],
    ['a receiver', () => subscribe(0), 1]
  ] as const) {
    it(`is not listed by ${who} from the third minute on`, async () => {
      start()
      await pass(2 * MINUTE_MS + 2_500)
      takeServed()
      await pass(MINUTE_MS)
      expect(takeServed()).to.deep.equal({ requests, messages: 0, hashes: 0 })
    })
  }

  it('still shows that the filter node pushes nothing', async () => {
    const resume = follow()
    await pass(5 * MINUTE_MS)
    expect(resume.state.status).to.equal('live')
    world.send(-20_000, 'not pushed')
    await pass(MINUTE_MS + 5_000)
    expect(resume.state.status).to.equal('polling')
  })

  for (const [when, offsetMs, isReloaded, waitMs] of [
    ['after the burst within a minute', 1_000, false, MINUTE_MS],
    ['within the burst once it is final', -1_005, false, 95 * MINUTE_MS],
    ['within the burst at the next start', -2_005, true, 1_000]
  ] as const) {
    it(`gets a late message from ${when}`, async () => {
      const delaysMs = [10 * MINUTE_MS, 10 * MINUTE_MS]
      const { message } = world.send(offsetMs, 'late', TOPIC, delaysMs)
      follow()
      await pass(10 * MINUTE_MS)
      if (isReloaded) {
        follow()
      }
      await pass(waitMs)
      const found: boolean[] = []
      for await (const { timestamp, isLate = false } of world.archive.walk()) {
        found.push(...(timestamp === message.timestamp ? [isLate] : []))
      }
      expect(found).to.have.lengthOf(1)
      expect(found[0] || !isReloaded, 'isLate').to.equal(true)
    })
  }

  it('is not read in full again at the next start', async () => {
    follow()
    await pass(3 * MINUTE_MS)
    takeServed()
    follow()
    await pass(3 * MINUTE_MS)
    expect(takeServed().messages).to.equal(100)
  })

  for (const skewMs of [0, HOUR_MS, -HOUR_MS]) {
    it(`gives a new receiver, whose clock is ${skewMs} ms ahead, a missed message that is dated within the burst`, async () => {
      const texts = subscribe(skewMs)
      await pass(1_000)
      world.send(-2_005, 'from a slow clock')
      await pass(MINUTE_MS + 1_000)
      expect(texts).to.deep.equal(['from a slow clock'])
    })
  }

  it('costs a new receiver one list of hashes', async () => {
    subscribe(0)
    await pass(50_000)
    const { messages, hashes } = takeServed()
    expect(messages).to.equal(5)
    expect(hashes).to.be.at.most(270)
  })
})
