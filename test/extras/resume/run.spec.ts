import { expect } from 'chai'
import { ConnectionError, NoUsablePeerError } from 'waku-light/errors'
import { createResume, type ResumeComponents, type ResumeOptions } from 'waku-light/resume'
import { collect, failure, failureOf } from '../../helpers/collect.ts'
import { readerOf, scriptStore } from '../../helpers/scripted-clients.ts'
import { HOUR_MS, MINUTE_MS, OTHER_TOPIC, START_MS, TOPIC, World } from './world.ts'

/** Sends messages, one a minute, the last one two minutes ago. */
function sendMany(world: World, count: number, topic = TOPIC): string[] {
  const texts = Array.from({ length: count }, (_, index) => `${world.time.nowMs} ${index}`)
  texts.forEach((text, index) => {
    world.send((index - count - 1) * MINUTE_MS, text, topic)
  })
  return texts
}

const create = (world: World, options?: ResumeOptions, components?: Partial<ResumeComponents>) =>
  createResume({ ...world.components(), ...components }, world.options(options))

describe('Resume.run', () => {
  it('reads 6 hours at first, and later what is new [SY-1] [SY-2]', async () => {
    const world = new World()
    for (let index = 0; index < 4; index++) {
      world.send(-6 * HOUR_MS - 10 * MINUTE_MS, `too old ${index}`)
    }
    world.send(-6 * HOUR_MS + 10 * MINUTE_MS, 'old')
    const texts = ['old', ...sendMany(world, 10)]
    const resume = create(world)
    await resume.run()
    expect(await world.texts()).to.deep.equal(texts)
    const { length } = world.peers.requests
    world.time.jump(MINUTE_MS)
    world.send(-1_000, 'new')
    await resume.run()
    expect(await world.texts()).to.deep.equal([...texts, 'new'])
    const [{ timeStart = 0n } = {}] = world.queries().slice(length)
    expect(Number(timeStart / 1_000_000n)).to.equal(START_MS - 3 * MINUTE_MS)
  })

  it('reads the newest messages first after an absence, then the gap, oldest messages first', async () => {
    const world = new World()
    sendMany(world, 4)
    const resume = create(world)
    await resume.run()
    world.time.jump(24 * HOUR_MS)
    const missed = sendMany(world, 9)
    const added: string[] = []
    world.archive.onAdd((messages) => {
      added.push(...messages.map(({ payload }) => new TextDecoder().decode(payload)))
    })
    await resume.run()
    expect(added).to.deep.equal([...missed.slice(6), ...missed.slice(0, 6)])
    expect(resume.state.gaps).to.deep.equal([])
    expect(await resume.ranges()).to.have.length(1)
  })

  it('keeps a gap until a node fills it', async () => {
    const world = new World()
    sendMany(world, 4)
    await create(world).run()
    world.time.jump(24 * HOUR_MS)
    const missed = sendMany(world, 9)
    let answers = 0
    world.onRequest = () => {
      if (++answers > 2) {
        throw new ConnectionError('gone')
      }
    }
    expect(await failure(() => create(world).run())).to.be.instanceOf(NoUsablePeerError)
    expect(await create(world).ranges()).to.have.length(2)
    world.onRequest = () => {}
    await create(world).run()
    expect((await world.texts()).slice(4)).to.deep.equal(missed)
    expect(await create(world).ranges()).to.have.length(1)
  })

  it('compares a range with all nodes once no message can still arrive late [ST-7]', async () => {
    const world = new World(2)
    const never = Number.POSITIVE_INFINITY
    world.send(-3 * HOUR_MS, 'first only', TOPIC, [0, never])
    world.send(-2 * HOUR_MS, 'second only', TOPIC, [never, 0])
    world.send(-2 * MINUTE_MS, 'both')
    await create(world).run()
    expect(await world.texts()).to.deep.equal(['first only', 'second only', 'both'])
  })

  it('marks messages as late in ranges that the user may have read, but not after an absence', async () => {
    const world = new World(2)
    const never = Number.POSITIVE_INFINITY
    sendMany(world, 4)
    const resume = create(world)
    await resume.run()
    for (const round of ['first', 'second']) {
      world.send(-4 * MINUTE_MS, `late in the ${round}`)
      world.time.jump(3 * HOUR_MS)
      world.send(-2 * HOUR_MS, 'only at one node', TOPIC, [never, 0])
      world.send(-2 * MINUTE_MS, 'missed')
      await resume.run()
    }
    const late = (await collect(world.archive.walk())).filter(({ isLate }) => isLate)
    expect(late.map(({ payload }) => new TextDecoder().decode(payload))).to.deep.equal([
      'late in the first',
      'late in the second'
    ])
  })

  it('continues at another node if one fails', async () => {
    const world = new World(2)
    const texts = sendMany(world, 10)
    world.onRequest = (peerId) => {
      if (peerId === 'peer-0') {
        throw new ConnectionError('gone')
      }
    }
    await create(world).run()
    expect(await world.texts()).to.deep.equal(texts)
  })

  it('continues a gap where another node has failed', async () => {
    const world = new World(2)
    const texts = sendMany(world, 60)
    let answers = 0
    world.onRequest = (peerId) => {
      if (peerId === 'peer-1' && ++answers > 10) {
        throw new ConnectionError('gone')
      }
    }
    await create(world).run()
    expect(await world.texts()).to.deep.equal(texts)
    const read = world.queries().filter(({ includeData }) => includeData)
    expect(read).to.have.length.below(25) // There are 20 pages.
  })

  it('fails with the reason of each node, and records nothing', async () => {
    const world = new World(2)
    world.onRequest = () => {
      throw new ConnectionError('gone')
    }
    const resume = create(world)
    const error = await failureOf('ERR_NO_USABLE_PEER', () => resume.run())
    expect(error.failures.map(({ peerId }) => peerId)).to.deep.equal(['peer-0', 'peer-1'])
    expect(await resume.ranges()).to.deep.equal([])
  })

  it('records nothing when a node has an empty history', async () => {
    const world = new World(2)
    world.send(-2 * MINUTE_MS, 'one', TOPIC, [Number.POSITIVE_INFINITY, 0])
    const resume = create(world)
    await resume.run()
    expect(resume.state.checkedUntil).to.equal(undefined)
    await resume.run()
    expect(await world.texts()).to.deep.equal(['one'])
  })

  it('records no time that has not passed, whatever timestamps and clocks say', async () => {
    for (const clockMs of [0, -24 * HOUR_MS, 24 * HOUR_MS]) {
      const world = new World()
      const texts = sendMany(world, 5)
      world.send(HOUR_MS, 'from the future')
      const resume = create(world, { clock: () => world.time.nowMs + clockMs })
      await resume.run()
      const until = Number((resume.state.checkedUntil ?? 0n) / 1_000_000n)
      expect(until).to.be.at.most(START_MS + Math.max(0, clockMs))
      expect(await world.texts()).to.include.members(texts)
    }
  })

  it('sends no content topic with the privacy option [ST-14]', async () => {
    const world = new World()
    const texts = sendMany(world, 4)
    sendMany(world, 4, OTHER_TOPIC)
    const resume = create(world, { privacy: 'time-range' })
    await resume.run()
    world.time.jump(2 * HOUR_MS)
    texts.push(...sendMany(world, 4))
    await resume.run()
    expect(await world.texts()).to.deep.equal(texts)
    for (const { contentTopics, messageHashes } of world.queries()) {
      expect([...contentTopics, ...messageHashes]).to.deep.equal([])
    }
  })

  it('reads no more than the newest 6 hours with the privacy option, however busy other topics are', async () => {
    const world = new World()
    world.send(-20 * HOUR_MS, 'too old')
    sendMany(world, 60, OTHER_TOPIC)
    for (let hours = 20; hours > 0; hours--) {
      world.send(-hours * HOUR_MS, `${hours} hours ago`, OTHER_TOPIC)
    }
    world.send(-5 * HOUR_MS, 'old')
    await create(world, { privacy: 'time-range' }).run()
    expect(await world.texts()).to.deep.equal(['old'])
  })

  it('stores no message of another topic, whatever a node lists', async () => {
    const world = new World()
    sendMany(world, 4)
    const foreign = world.send(-2 * HOUR_MS, 'foreign', OTHER_TOPIC)
    const resume = create(world, undefined, {
      store: scriptStore({
        ...readerOf(world.client),
        async *queryHashes() {
          const bytes = foreign.hash.match(/../g) ?? []
          yield { messageHash: Uint8Array.from(bytes, (byte) => Number.parseInt(byte, 16)) }
        }
      })
    })
    await resume.run()
    expect(await world.texts()).to.not.include('foreign')
    expect(world.queries().some(({ messageHashes }) => messageHashes.length > 0)).to.equal(true)
  })

  it('gives up on a node that lists hashes endlessly', async () => {
    const world = new World()
    sendMany(world, 4)
    let listed = 0
    const resume = create(world, undefined, {
      store: scriptStore({
        ...readerOf(world.client),
        async *queryHashes() {
          for (; ; listed++) {
            yield { messageHash: new Uint8Array(new Uint32Array(8).fill(listed).buffer) }
          }
        }
      })
    })
    await resume.run()
    expect(listed).to.be.within(1_000, 1_200)
  })

  it('fails if the archive is full or closed, and can be called again', async () => {
    const world = new World()
    const texts = sendMany(world, 4)
    world.isFull = true
    const resume = create(world)
    expect(await failure(() => resume.run())).to.have.property('code', 'ERR_STORAGE_FULL')
    world.isFull = false
    await resume.run()
    expect(await world.texts()).to.deep.equal(texts)
    await world.archive.close()
    expect(await failure(() => resume.run())).to.have.property('code', 'ERR_CLOSED')
  })

  it('ends with the reason of its signal', async () => {
    const world = new World()
    const texts = sendMany(world, 10)
    const controller = new AbortController()
    const reason = new Error('enough')
    world.onRequest = () => controller.abort(reason)
    const resume = create(world)
    expect(await failure(() => resume.run({ signal: controller.signal }))).to.equal(reason)
    world.onRequest = () => {}
    await resume.run()
    expect(await world.texts()).to.deep.equal(texts)
  })

  it('rejects wrong arguments', async () => {
    const world = new World()
    const wrong: object[] = [
      { contentTopics: ['chat'] },
      { windowMs: 0 },
      { privacy: 'none' },
      { name: '' },
      { clock: 5 as never },
      { overlapMs: -1 },
      { maxNodes: 0.5 },
      { contentTopic: TOPIC }
    ]
    for (const options of wrong) {
      expect(() => create(world, options), JSON.stringify(options)).to.throw()
    }
    const none = { store: undefined }
    expect(() => create(world, {}, none)).to.throw('must include a store client or a filter client')
    const error = await failure(() => create(world).loadOlder(0))
    expect(error).to.have.property('code', 'ERR_INVALID_ARGUMENT')
  })
})

describe('Resume.loadOlder', () => {
  it('reads older messages until there are none', async () => {
    const world = new World()
    const texts = sendMany(world, 10)
    const resume = create(world, { windowMs: 3 * MINUTE_MS })
    await resume.run()
    const { length } = await world.texts()
    expect(length).to.be.below(10)
    expect(await resume.loadOlder(1)).to.equal(true)
    expect((await world.texts()).length).to.be.above(length)
    while (await resume.loadOlder(2)) {
      // There are more.
    }
    expect(await world.texts()).to.deep.equal(texts)
  })

  it('continues after everything that was compared has been pruned', async () => {
    const world = new World()
    const texts = Array.from({ length: 10 }, (_, index) => `${index}`)
    texts.forEach((text, index) => world.send(-((9 - index) ** 3) * 1_000, text))
    const resume = create(world)
    await resume.run()
    await world.archive.prune({ maxCount: 1 })
    for (let calls = 0; calls < texts.length && (await resume.loadOlder(1)); calls++) {
      // There are more.
    }
    expect(await world.texts()).to.deep.equal(texts)
    expect(await resume.loadOlder(1)).to.equal(false)
  })

  it('finds the first message although one of the nodes lacks it', async () => {
    for (const delaysMs of [
      [0, Infinity],
      [Infinity, 0]
    ]) {
      const world = new World(2)
      world.send(-20 * MINUTE_MS, 'first', undefined, delaysMs)
      const texts = sendMany(world, 10)
      const resume = create(world, { windowMs: 3 * MINUTE_MS })
      await resume.run()
      while (await resume.loadOlder(1)) {
        // There are more.
      }
      expect(await world.texts()).to.deep.equal(['first', ...texts])
    }
  })
})

describe('Resume.run beside a silent node', () => {
  for (const silent of ['peer-0', 'peer-1']) {
    it(`waits for ${silent} only once`, async () => {
      const world = new World(2, 100)
      const texts = sendMany(world, 200)
      world.onRequest = (peerId) => (peerId === silent ? new Promise(() => {}) : undefined)
      let isFinished = false
      world.time.install()
      const running = create(world)
        .run()
        .then(() => (isFinished = true))
      await world.time.pass(15_000).finally(() => world.time.uninstall())
      expect(isFinished).to.equal(true)
      await running
      expect(await world.texts()).to.deep.equal(texts)
    })
  }
})

describe('Resume.run after an outage of one node', () => {
  const FAULTS = {
    silent: () => new Promise<void>(() => {}),
    unreachable: () => Promise.reject(new ConnectionError('the connection was reset'))
  }
  for (const away of [0, 1, 2]) {
    for (const [name, fault] of Object.entries(FAULTS)) {
      it(`fetches the old messages that only peer-${away} has, if it was ${name}`, async () => {
        const world = new World(Math.max(2, away + 1), 100, true)
        const delaysMs = world.nodes.map((_, index) => (index === away ? 0 : Infinity))
        world.send(-4 * HOUR_MS, 'on both')
        world.send(-3 * HOUR_MS, 'on one', TOPIC, delaysMs)
        world.send(-2 * MINUTE_MS, 'new')
        world.onRequest = (peerId) => (peerId === `peer-${away}` ? fault() : undefined)
        world.time.install()
        const running = create(world).run()
        await world.time.pass(MINUTE_MS).finally(() => world.time.uninstall())
        await running
        expect(await world.texts()).to.deep.equal(['on both', 'new'])
        world.onRequest = () => {}
        await create(world).run()
        expect(await world.texts()).to.deep.equal(['on both', 'on one', 'new'])
      })
    }
  }
})
