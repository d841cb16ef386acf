import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { createFollower } from '../../../src/extras/resume/follower.ts'
import { Random } from '../../fuzz/random.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { isLong, seed } from '../../helpers/property.ts'
import { Nodes } from './simulated-nodes.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
const contentTopic = '/app/1/chat/proto'

/**
 * Plays bursts and silences for a poller whose clock jumps, whose computer sleeps, and whose page is reloaded. Timestamps are as far
 * off as store nodes allow. A message that reaches them in time must be found within a minute, not only when its time is final.
 */
async function simulate(seed: number, stopsTimers = false): Promise<string[]> {
  const random = new Random(seed)
  const time = new FakeClock({ startMs: 1_700_000_000_000 })
  const nodes = new Nodes(time, random)
  const archive = createMemoryArchive()
  const firstCount = random.pick([2, 8, Infinity])
  const problems: string[] = []
  const pass = (ms: number): Promise<void> => time.runUntil(time.nowMs + ms)
  let clockMs = 0
  let sleptMs = 0
  let stop = new AbortController()
  nodes.faultRate = 0

  function send(): void {
    const offsetMs = random.pick([-20 * SECOND, 20 * SECOND, random.int(40 * SECOND) - 20 * SECOND])
    const timestamp = BigInt(time.nowMs + offsetMs) * 1_000_000n
    const arrivalMs = time.nowMs + random.pick([0, 19 * SECOND])
    const fields = { contentTopic, pubsubTopic: '/waku/2/rs/1/0', payload: new Uint8Array() }
    nodes.sent.push({
      message: { ...fields, messageHash: random.bytes(32), timestamp },
      sentMs: time.nowMs,
      arrivalsMs: Array.from({ length: nodes.count }, () => arrivalMs),
      isBroken: false
    })
  }

  function start(): ReturnType<typeof createFollower> {
    stop.abort()
    stop = new AbortController()
    const node = { servicePeers: nodes.createPeers() }
    const follower = createFollower(
      { archive, store: nodes.client(stop.signal), node },
      {
        onChange: () => {},
        clock: () => time.nowMs + clockMs,
        platform: {
          monotonicNow: () => time.nowMs - sleptMs,
          random: () => random.next(),
          sleep: (ms, signal) => time.sleep(ms, signal)
        }
      }
    )
    follower.run(stop.signal).catch(() => {})
    follower.setTopics([{ contentTopic, maxMessages: Infinity, firstCount }])
    return follower
  }

  for (let count = random.int(40); count > 0; count--) {
    send()
    await pass(random.int(500))
  }
  let follower = start()
  for (let step = 0; step < 10; step++) {
    const pauseMs = random.pick([SECOND, 5 * SECOND, 45 * SECOND, 65 * SECOND, 2 * MINUTE])
    await pass(random.int(pauseMs))
    random.pick([
      () => {},
      () => follower.loadOlder({ contentTopic }, 5, stop.signal).catch(() => {}),
      () => (follower = start()),
      () => (clockMs = random.pick([0, -MINUTE, 30 * SECOND, 24 * HOUR])),
      () => {
        if (stopsTimers) {
          time.nowMs += 30 * SECOND
        } else {
          time.jump(30 * SECOND)
        }
        sleptMs += 30 * SECOND
      }
    ])()
    for (let count = random.pick([0, 0, 1, 12]); count > 0; count--) {
      send()
    }
  }
  clockMs = Math.max(clockMs, 0)
  await pass(3 * MINUTE)

  const { completeSince, gaps } = follower.stateOf({ contentTopic }) ?? {}
  for (const { message, sentMs } of nodes.sent) {
    const [isStored] = await archive.has([message.messageHash])
    if (!isStored && (message.timestamp ?? 0n) >= (completeSince ?? 0n)) {
      problems.push(`lacks the message of ${sentMs}`)
    }
  }
  if (gaps?.length !== 0) {
    problems.push('a gap is left')
  }
  const { compared = [] } = (await archive.getCoverage(JSON.stringify([null, contentTopic]))) ?? {}
  const end = compared.at(-1)?.to ?? 0n
  if (nodes.sent.filter(({ message }) => (message.timestamp ?? 0n) >= end).length > 10) {
    problems.push('the last burst is still listed')
  }
  stop.abort()
  return problems
}

describe(`bursts and silences in simulated time (seed ${seed})`, () => {
  it('ends the comparisons of a burst, and not before its last message has arrived [long]', async () => {
    for (let next = seed; next < seed + (isLong ? 50 : 5); next++) {
      expect(await simulate(next), `FC_SEED=${next}`).to.deep.equal([])
    }
  })

  it('claims no more for a listing during which the computer has slept', async () => {
    expect(await simulate(25, true)).to.deep.equal([])
  })
})
