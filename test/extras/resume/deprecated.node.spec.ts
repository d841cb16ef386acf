import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import {
  createResume,
  type Resume,
  type ResumeArchive,
  type ResumeFollowOptions,
  type ResumeInit,
  type ResumeStore
} from 'waku-light/resume'
import { sources } from 'waku-light/store'
import { failure } from '../../helpers/collect.ts'
import { HOUR_MS, MINUTE_MS, START_MS, TOPIC, World } from './world.ts'

const KEY = `waku-light/resume/1/${JSON.stringify([null, TOPIC])}`
const ago = (hours: number): bigint => BigInt(START_MS - hours * HOUR_MS) * 1_000_000n

describe('resume as the first release offered it', () => {
  let world: World
  const create = (options?: ResumeInit): Resume =>
    createResume(world.components(), world.options(options))
  const hours = async (): Promise<number[]> => (await world.texts()).map(Number)

  beforeEach(() => {
    world = new World(2)
    for (const hour of [100, 90, 70, 50, 30, 4, 3, 2, 1]) {
      world.send(-hour * HOUR_MS, `${hour}`)
    }
  })

  async function follow(options: ResumeFollowOptions, ms: number): Promise<void> {
    const stop = new AbortController()
    const ended = failure(() => create({ maxNodes: 1 }).follow({ ...options, signal: stop.signal }))
    await world.time.runUntil(world.time.nowMs + ms)
    stop.abort()
    await ended
  }

  it('continues at an old mark, and keeps the gaps that were not filled', async () => {
    const [filled, open] = [
      { from: ago(101), to: ago(99) },
      { from: ago(91), to: ago(89) }
    ]
    await world.archive.setMark(KEY, { coveredUntil: ago(72), gaps: [filled, open] })
    await world.archive.setMark(`${KEY}/fills`, { filled: [filled] })
    const resume = create()
    expect(await resume.gaps()).to.deep.equal([open])
    expect(await resume.fillGap(open)).to.include({ status: 'done', added: 1 })
    expect(await resume.gaps()).to.deep.equal([])
    await resume.run()
    expect(await hours()).to.deep.equal([90, 70, 50, 30, 4, 3, 2, 1])
    expect(await create().coveredUntil()).to.equal(ago(1) - 60_000_000_000n)
  })

  it('does not believe a mark from a clock that was ahead', async () => {
    await create().fillGap({ from: ago(71), to: ago(69) })
    await world.archive.setMark(KEY, { coveredUntil: ago(-5), settledUntil: ago(-4), gaps: [] })
    await create().run()
    expect(await hours()).to.deep.equal([70, 50, 30, 4, 3, 2, 1])
  })

  it('finishes a first walk that was broken off', async () => {
    await world.archive.setMark(KEY, { gaps: [], leg: { from: ago(51), to: ago(45) } })
    await create().run()
    expect(await hours()).to.deep.equal([50, 30, 4, 3, 2, 1])
  })

  it('reports a result and events', async () => {
    const types = new Set<string>()
    world.onRequest = (peerId) => {
      if (peerId === 'peer-0') {
        throw new ConnectionError('gone')
      }
    }
    const result = await create().run({ onProgress: ({ type }) => types.add(type.slice(7)) })
    expect(result).to.include({
      status: 'done',
      added: 4,
      missing: 0,
      resumedFrom: ago(6),
      resumedTo: ago(0)
    })
    expect(result.status === 'done' && result.bytes).to.be.above(200)
    expect([...types]).to.deep.equal(['started', 'peer-failed', 'page', 'ended'])
    world.isFull = true
    expect(await create().fillGap({ from: ago(99), to: ago(0) })).to.include({ status: 'failed' })
    const running: Promise<void> = create().run()
    expect(await failure(() => running)).to.have.property('code', 'ERR_STORAGE_FULL')
  })

  it('works with an archive that has only marks, and a store client that only reads forward', async () => {
    const { has, getMark, walkKeys, putMany } = world.archive
    const archive: ResumeArchive = {
      has,
      getMark,
      walkKeys,
      putMany: (messages, options) => putMany(messages, { marks: options?.marks })
    }
    const store: ResumeStore = {
      queryPages: (criteria) => world.client.queryPages(criteria),
      follow: (criteria) => world.client.follow(criteria),
      lookup: (hashes) => world.client.lookup(hashes)
    }
    await createResume({ archive, store }, world.options()).run()
    expect(await hours()).to.include.members([4, 3, 2, 1])
    const again = createResume({ archive, store }, world.options())
    expect(await again.coveredUntil()).to.equal(ago(1) - 60_000_000_000n)
  })

  it('takes walker, pageLimit, overlapMs, healingMs and now', async () => {
    const resume = createResume(world.components(), {
      contentTopics: [TOPIC],
      walker: sources('all'),
      pageLimit: 2,
      overlapMs: HOUR_MS,
      healingMs: 0,
      now: () => START_MS - 2 * HOUR_MS
    })
    expect(await resume.run())
      .to.have.property('sources')
      .with.length(2)
    expect(world.queries()[0]?.paginationLimit).to.equal(2n)
    const coverage = await world.archive.getCoverage(JSON.stringify([null, TOPIC]))
    expect(coverage?.settled.at(-1)?.to).to.equal(ago(3))
  })

  it('takes sleep, random and locks', async () => {
    const seen: unknown[] = []
    const stop = new AbortController()
    world.isFull = true
    const resume = createResume(world.components(), {
      name: 'chat',
      contentTopics: [TOPIC],
      random: () => 0.5,
      locks: { request: (_name, _options, callback) => callback(seen.push('lock')) },
      sleep: async (ms, signal) => {
        if (seen.push(ms) === 3) {
          stop.abort()
        }
        await world.time.sleep(ms, signal)
      }
    })
    await failure(() => resume.follow(stop))
    expect(seen).to.include.members(['lock', 750])
  })

  it('takes the options of follow', async () => {
    const ends: unknown[] = []
    world.send(0, '0', TOPIC, [100])
    await follow(
      {
        intervalMs: 200,
        onProgress: ({ type, detail }) => type === 'resume:ended' && ends.push(detail.status)
      },
      300
    )
    expect(ends).to.deep.equal(['done'])
    expect(await hours()).to.include(0)
    world.send(0, '-1', TOPIC, [100])
    await follow({ tail: false }, 10 * MINUTE_MS)
    expect(await hours()).to.not.include(-1)
    world.send(0, '-2', TOPIC, [100])
    await follow({ tail: false, recheckIntervalMs: MINUTE_MS }, MINUTE_MS)
    expect(await hours()).to.include(-2)
  })
})
