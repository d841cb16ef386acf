import { createMemoryArchive } from 'waku-light/archive'
import { createFollower, type Follower } from '../../../src/extras/resume/follower.ts'
import { Random } from '../../fuzz/random.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { Nodes } from './simulated-nodes.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE

/**
 * Draws a deployment and a history with holes in the stores. A reader of several topics joins last, and has a few short visits that end
 * at any moment. Returns what the last visit has lost, doubled or misreported.
 */
export async function simulateDeployment(seed: number): Promise<string[]> {
  const random = new Random(seed)
  const time = new FakeClock({ startMs: 1_700_000_000_000 })
  const nodes = new Nodes(time, random)
  const archive = createMemoryArchive()
  const problems: string[] = []
  const pass = (ms: number): Promise<void> => time.runUntil(time.nowMs + ms)
  const topics = Array.from({ length: 1 + random.int(3) }, (_, index) => ({
    contentTopic: `/app/1/${index}/proto`,
    maxMessages: random.pick([4, 10_000])
  }))
  if (nodes.count > 1 && random.chance(0.3)) {
    nodes.withoutStore.add(random.int(nodes.count))
  }
  nodes.spacingMs = random.pick([0, 200])
  const added = new Set<string>()
  archive.onAdd((messages) => {
    for (const { messageHash } of messages) {
      if (added.has(messageHash.join())) {
        problems.push('a message was added twice')
      }
      added.add(messageHash.join())
    }
  })

  /** When a reader first had the chance to ask for each message. Later arrivals at a node are only found by `sync`, or after an hour. */
  const askedAtMs: number[] = []

  function visit(wanted: typeof topics, signal: AbortSignal): Follower {
    for (let count = random.int(12); count > 0; count--) {
      nodes.send(random.pick(topics).contentTopic)
      time.jump(random.pick([0, 5_000, 65_000, 65_000, 10 * MINUTE, 9 * HOUR]))
    }
    askedAtMs.push(...nodes.sent.slice(askedAtMs.length).map(() => time.nowMs))
    const follower = createFollower(
      { archive, store: nodes.client(signal), node: { servicePeers: nodes.createPeers() } },
      {
        onChange: () => {},
        clock: () => time.nowMs,
        pollIntervalMs: MINUTE,
        platform: {
          monotonicNow: () => time.nowMs,
          random: () => random.next(),
          sleep: (ms, inner) => time.sleep(ms, inner)
        }
      }
    )
    follower.run(signal).catch(() => {})
    follower.setTopics(wanted)
    return follower
  }

  /** Checks that the archive has the messages of a topic, from a time on, that a store had in time. */
  async function check(
    claim: string,
    contentTopic: string,
    since: bigint | undefined,
    byMs?: number
  ): Promise<void> {
    const due = nodes.sent.filter(
      ({ message, isBroken, arrivalsMs }, index) =>
        !isBroken &&
        message.contentTopic === contentTopic &&
        (message.timestamp ?? 0n) >= (since ?? 0n) &&
        arrivalsMs.some(
          (ms, node) => ms <= (byMs ?? askedAtMs[index] ?? 0) && !nodes.withoutStore.has(node)
        )
    )
    if ((await archive.has(due.map(({ message }) => message.messageHash))).includes(false)) {
      problems.push(`${contentTopic} lacks a message after ${claim}`)
    }
  }

  for (let visits = random.int(3); visits > 0; visits--) {
    const stop = new AbortController()
    const follower = visit(
      topics.filter(() => random.chance(0.7)),
      stop.signal
    )
    await pass(random.int(1_500))
    if (random.chance(0.3)) {
      await archive.prune({ maxCount: random.int(10) })
      added.clear()
    }
    follower.loadOlder(random.pick(topics), 1 + random.int(10), stop.signal).catch(() => {})
    await pass(random.int(1_500))
    stop.abort()
    await pass(0)
  }

  nodes.faultRate = 0
  const stop = new AbortController()
  const follower = visit(topics, stop.signal)
  await pass(30_000)
  let running = topics.length
  const read = async (topic: (typeof topics)[number]): Promise<void> => {
    // There is no claim if everything that was compared has been pruned. What follows the pruned part is due all the same.
    const { since } = (await archive.getCoverage(JSON.stringify([null, topic.contentTopic]))) ?? {}
    await check('opening', topic.contentTopic, follower.stateOf(topic)?.completeSince ?? since)
    while (await follower.loadOlder(topic, 1 + random.int(10), stop.signal)) {
      await check('a page', topic.contentTopic, follower.stateOf(topic)?.completeSince ?? 2n ** 63n)
    }
    await check('the end', topic.contentTopic, 0n)
    const { nowMs } = time
    await follower.sync(topic, stop.signal)
    await check('sync', topic.contentTopic, 0n, nowMs)
    running--
  }
  for (const topic of topics) {
    read(topic).catch((error: unknown) => problems.push(String(error)))
  }
  for (let steps = 0; running > 0 && steps < 30; steps++) {
    await pass(10_000)
  }
  stop.abort()
  return running > 0 ? [...problems, 'a call did not end'] : problems
}
