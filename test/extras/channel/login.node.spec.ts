// Sessions that end, and logins, in simulated time. forbidden.node.spec.ts has the real node.
import { expect } from 'chai'
import { Random } from '../../fuzz/random.ts'
import { seed as firstSeed, runs } from '../../helpers/property.ts'
import { runDays } from './login-days.ts'
import { test } from './owed-world.ts'
import { ACTIONS, App, ROOMS, SECRET, type Setup, statesOf } from './simulated-login.ts'
import { MINUTE, SECOND, World } from './simulated-world.ts'

/** What a refusal causes by itself. */
const ATTEMPTS = 3

async function runHistory(world: World, random: Random): Promise<void> {
  const setup: Setup = {
    guarded: random.pick([ACTIONS, ACTIONS, ['push', 'subscribe'], ['push']]),
    throws: random.chance(0.2),
    replaces: random.chance(0.3),
    isCareless: random.chance(0.3),
    isShared: random.chance(0.3),
    hasFixedKey: random.chance(0.15)
  }
  const start = random.pick(['logged out', 'ends', 'ends unnoticed'])
  const isOneDown = random.chance(0.25)
  const app = new App(world, setup)
  const tabs = [world.browser.openTab(), world.browser.openTab()]
  const own = random.pick(tabs)
  const isOwnSecret = random.chance(0.4)
  const about = JSON.stringify({ ...setup, start, isOneDown, leads: own === tabs[0], isOwnSecret })
  if (start === 'logged out') app.endSession()
  const rooms = [await app.join(ROOMS[0]!, tabs[0]!), await app.join(ROOMS[1]!, tabs[1]!)]
  const chat = await app.join(ROOMS[2]!, own)
  const secret = random.chance(0.3) ? [await app.join(SECRET, own)] : []
  rooms.push(chat)
  await world.pass(5 * SECOND)
  if (start !== 'logged out') app.endSession(start === 'ends')
  if (isOneDown) world.network.restart(world.network.nodes[0]!, 60 * MINUTE)
  const id = await world.finish(chat.send('before'))
  if (random.chance(0.5)) await world.failure(chat.synced({ timeoutMs: 5 * SECOND }))
  await world.pass(random.int(setup.throws ? 50 * SECOND : 8 * MINUTE))

  app.loggedIn = (tab) => tab === own || !isOwnSecret
  const loggingIn = chat.synced().then(async () => {
    if (chat.messages[0]?.status === 'failed') await chat.retry(id)
  })
  await world.pass(3 * SECOND)
  if (setup.guarded !== ACTIONS) {
    // Only the push after `synced` shows that the session has ended, and it repeats temporary errors first.
    await world.pass((setup.throws || isOneDown ? 7 : 2) * SECOND)
  }
  if (secret.length > 0 && (setup.replaces || setup.hasFixedKey)) {
    // The attempt for the forbidden room displaces the new node, so all rooms move once more.
    await world.pass(2 * SECOND)
  }
  expect(statesOf(rooms), about).to.deep.equal(['live', 'live', 'live'])
  await world.finish(loggingIn)
  await world.pass(3 * SECOND)
  expect(chat.messages[0]?.status, about).to.be.oneOf(['published', 'stored'])

  const { connects, returns } = app
  await world.publish('after', { contentTopic: ROOMS[0]! })
  await world.pass(6 * MINUTE)
  expect(
    rooms[0]!.messages.map(({ data }) => data),
    about
  ).to.deep.equal(['after'])
  expect(
    chat.messages.map(({ status }) => status),
    about
  ).to.deep.equal(['stored'])
  expect(statesOf(rooms), about).to.deep.equal(['live', 'live', 'live'])
  // A forbidden room has up to three attempts, in both tabs. A `connect` that throws is retried beyond those.
  expect(app.returns - returns, about).to.be.at.most(6 * secret.length)
  expect(app.connects - connects, about).to.be.at.most((isOwnSecret ? 20 : 6) * secret.length)
  await app.idle()
  expect(app.unused, about).to.deep.equal([])
  await world.finish(Promise.all([...rooms, ...secret].map((room) => room.close())))
  await world.pass(10 * SECOND)
  expect(setup.isShared ? 0 : app.open.size, about).to.equal(0)
}

/** Pushes and queries are refused in any order, and the new node connects before or after that. */
async function runRace(world: World, random: Random): Promise<void> {
  const maxLagMs = random.pick([30, 300, 1_000, 2_000])
  const app = new App(world, { lagMs: () => random.int(maxLagMs), replaces: random.chance(0.3) })
  const tabs = [world.browser.openTab(), world.browser.openTab()]
  const rooms = [await app.join(ROOMS[0]!, tabs[0]!), await app.join(ROOMS[1]!, random.pick(tabs))]
  const chat = random.pick(rooms)
  const sending: Promise<string>[] = []
  const timer = setInterval(() => sending.push(random.pick(rooms).send('hello')), 300)
  for (let login = 0; login < 2; login++) {
    await world.pass(3 * maxLagMs + random.int(SECOND))
    app.endSession(random.chance(0.2))
    await world.pass(random.int(2 * SECOND))
    app.loggedIn = () => true
    await world.finish(chat.synced())
    // All that was refused has failed by now, so the guide's loop finds it.
    for (const { id, status } of chat.messages) {
      if (status === 'failed') await world.finish(chat.retry(id))
    }
  }
  clearInterval(timer)
  await world.finish(Promise.all(sending))
  await world.finish(chat.flush())
  await world.pass(10 * maxLagMs + 3 * SECOND)
  expect(statesOf(rooms)).to.deep.equal(['live', 'live'])
  expect(app.unused).to.deep.equal([])
}

/** After a large change, run `LOGIN_RUNS=1000`. */
async function runSeeds(count: number, run: typeof runHistory): Promise<void> {
  const endSeed = firstSeed + Number(process.env['LOGIN_RUNS'] ?? runs(count))
  for (let seed = firstSeed; seed < endSeed; seed++) {
    const world = new World()
    await run(world, new Random(seed))
      .catch((error) =>
        Promise.reject(new Error(`seed ${seed}: ${error.message}`, { cause: error }))
      )
      .finally(world.end)
  }
}

describe('a login', () => {
  it('makes all rooms of all tabs work within three seconds of synced(), whatever came before [long]', () =>
    runSeeds(40, runHistory))

  it('works while the user keeps writing, however slow each step is [long]', () =>
    runSeeds(40, runRace))

  it('comes back by itself while any tab has it, and is asked for ever more rarely while none has [long]', () =>
    runSeeds(30, runDays))

  test('is not hidden by the late denial of a subscription from before it [slow]', (world) =>
    runDays(world, new Random(5310)))

  test('is not polled for if connect succeeds without it', async (world) => {
    const app = new App(world, { isCareless: true })
    const chat = await app.join(ROOMS[0]!, world.browser.openTab())
    await world.finish(chat.synced())
    app.endSession()
    expect(await world.failure(chat.synced())).to.include({ statusCode: 403 })
    expect(app.connects).to.equal(2)
    for (let minute = 0; minute < 12; minute++) {
      await world.failure(chat.send('typing', { ephemeral: true }))
      await world.pass(MINUTE)
    }
    expect([app.connects, app.unused]).to.deep.equal([1 + ATTEMPTS, []])
  })

  test('does not call connect if the app has registered the node in use', async (world) => {
    const app = new App(world, { isCareless: true })
    app.endSession()
    const chat = await app.join(ROOMS[0]!, world.browser.openTab())
    const id = await world.finish(chat.send('hello'))
    await world.pass(MINUTE)
    expect(app.connects).to.equal(1 + ATTEMPTS)
    app.sessions.add('light-0')
    await world.finish(chat.synced().then(() => chat.retry(id)))
    await world.finish(chat.flush())
    expect(app.connects).to.equal(1 + ATTEMPTS)
  })

  test('works for an app that registers the node that connect has made last', async (world) => {
    const app = new App(world, { isCareless: true })
    app.endSession()
    const chat = await app.join(ROOMS[0]!, world.browser.openTab())
    expect(await world.failure(chat.synced())).to.include({ statusCode: 403 })
    await world.pass(MINUTE)
    const { last, connects } = app
    app.sessions.add(last!.peerId)
    await world.finish(chat.synced())
    await world.pass(2 * SECOND)
    expect([statesOf([chat]), [...app.open], app.connects]).to.deep.equal([
      ['live'],
      [last],
      connects
    ])
  })

  test('opens a room that was forbidden at earlier calls, if another room calls synced()', async (world) => {
    const app = new App(world)
    const tab = world.browser.openTab()
    const rooms = [await app.join(ROOMS[0]!, tab), await app.join(SECRET, tab)]
    await world.finish(rooms[0]!.synced())
    await world.pass(5 * SECOND)
    app.members.add(`light-${app.connects}`)
    await world.finish(rooms[0]!.synced())
    await world.pass(3 * SECOND)
    expect(statesOf(rooms)).to.deep.equal(['live', 'live'])
  })

  test('counts for a refusal that comes long after synced()', async (world) => {
    const app = new App(world)
    const chat = await app.join(ROOMS[0]!, world.browser.openTab())
    await world.finish(chat.synced())
    await world.pass(10 * MINUTE)
    app.endSession()
    app.loggedIn = () => true
    await world.pass(10 * SECOND)
    expect([statesOf([chat]), app.connects]).to.deep.equal([['live'], 2])
  })

  test('does not wait for a connect that has been hanging for ten seconds', async (world) => {
    const app = new App(world)
    app.hangs = true
    const chat = await app.join(ROOMS[0]!, world.browser.openTab())
    await world.failure(chat.synced({ timeoutMs: 11 * SECOND }))
    expect(app.connects).to.equal(1)
    app.hangs = false
    await world.finish(chat.synced({ timeoutMs: 3 * SECOND }))
  })

  test('clears the error of a server that refuses by throwing', async (world) => {
    const app = new App(world, { throws: true, isShared: true })
    const chat = await app.join(ROOMS[0]!, world.browser.openTab())
    await world.pass(5 * SECOND)
    app.endSession(false)
    await world.pass(100 * SECOND)
    expect(chat.status.error?.message).to.include('cannot check permissions')
    app.loggedIn = () => true
    await world.finish(chat.synced())
    expect(statesOf([chat])).to.deep.equal(['live'])
  })

  test('puts off, but does not drop, a call of connect after many in vain', async (world) => {
    const app = new App(world)
    const tab = world.browser.openTab()
    const rooms = [await app.join(ROOMS[0]!, tab), await app.join(SECRET, tab)]
    for (let call = 0; call < 4; call++) {
      await world.pass(2 * SECOND)
      if (call === 3) app.members.add(`light-${app.connects}`)
      await world.finish(rooms[0]!.synced())
    }
    await world.pass(20 * SECOND)
    expect([statesOf(rooms), app.connects]).to.deep.equal([['live', 'live'], 6])
  })

  test('does not wait for a spare node that has lost its connection', async (world) => {
    const app = new App(world)
    const tab = world.browser.openTab()
    const [chat, secret] = [await app.join(ROOMS[0]!, tab), await app.join(SECRET, tab)]
    await world.failure(secret.synced())
    await world.pass(5 * SECOND)
    app.cutOff(app.last!)
    app.sessions.clear()
    await world.finish(chat.synced({ timeoutMs: 3 * SECOND }))
  })

  for (const asked of [[0, 1], [1]]) {
    test(`works in the tab with the credentials, if a forbidden room is among the ${asked.length} that ask`, async (world) => {
      const app = new App(world)
      const lead = await app.join(ROOMS[0]!, world.browser.openTab())
      const own = world.browser.openTab()
      const rooms = [await app.join(ROOMS[0]!, own), await app.join(SECRET, own)]
      await world.pass(5 * SECOND)
      app.endSession(asked.length === 1)
      await world.pass(5 * SECOND)
      app.loggedIn = (tab) => tab === own
      await world.finish(Promise.allSettled(asked.map((index) => rooms[index]!.synced())))
      await world.pass(3 * SECOND)
      expect([statesOf([lead]), app.sessions.size, app.last?.state.status]).to.deep.equal([
        ['live'],
        1,
        'ready'
      ])
      await world.finish(lead.synced({ timeoutMs: SECOND }))
    })
  }

  test('does not move the lead to a tab whose node has the same peer id', async (world) => {
    const app = new App(world, { hasFixedKey: true })
    const lead = await app.join(ROOMS[0]!, world.browser.openTab())
    const own = world.browser.openTab()
    const secret = await app.join(SECRET, own)
    await world.pass(5 * SECOND)
    app.loggedIn = (tab) => tab === own
    app.sessions.clear()
    await world.failure(secret.synced())
    await world.pass(3 * SECOND)
    const { connection } = own.sessions.get(own.browser.name)!
    expect([connection?.hasNode, statesOf([lead])]).to.deep.equal([false, ['live']])
  })

  test('makes all rooms of a shared node live while a service node is down', async (world) => {
    const app = new App(world, { isShared: true, isCareless: true })
    app.endSession()
    world.network.restart(world.network.nodes[0]!, 60 * MINUTE)
    const tab = world.browser.openTab()
    const rooms = []
    for (const room of ROOMS) rooms.push(await app.join(room, tab))
    await world.pass(2 * SECOND)
    app.loggedIn = () => true
    const syncing = rooms[0]!.synced()
    await world.pass(3 * SECOND)
    expect(statesOf(rooms)).to.deep.equal(['live', 'live', 'live'])
    await world.finish(syncing)
  })

  test('takes one call of connect for all rooms that ask at once', async (world) => {
    const app = new App(world)
    const tab = world.browser.openTab()
    const rooms = []
    for (let room = 0; room < 25; room++) rooms.push(await app.join(`/app/1/${room}/text`, tab))
    await world.pass(10 * SECOND)
    app.endSession()
    await world.pass(MINUTE)
    app.loggedIn = () => true
    const { connects } = app
    await world.finish(Promise.all(rooms.map((room) => room.synced())))
    expect([app.connects, app.open.size]).to.deep.equal([connects + 1, 1])
  })

  for (const leads of [true, false]) {
    test(`leaves the other rooms alone if one stays forbidden, in a tab that ${leads ? 'leads' : 'does not lead'}`, async (world) => {
      const app = new App(world)
      const tab = world.browser.openTab()
      const chat = await app.join(ROOMS[0]!, tab)
      const secret = await app.join(SECRET, leads ? tab : world.browser.openTab())
      await world.pass(10 * SECOND)
      const seen = new Set(statesOf([chat]))
      chat.onChange(() => seen.add(statesOf([chat])[0]!))
      expect(await world.failure(secret.synced())).to.include({ statusCode: 403 })
      await world.finish(secret.send('hello'))
      for (let call = 0; call < 10; call++) {
        await world.pass(2 * SECOND)
        await world.finish(chat.synced())
      }
      await world.pass(10 * MINUTE)
      expect([...seen]).to.deep.equal(['live'])
      // Eleven calls of synced() and two refusals lead to eight attempts at most, each with one call in each tab.
      expect(app.connects).to.be.within(2, leads ? 8 : 17)
      expect([...app.open].map(({ peerId }) => peerId)).to.have.members([
        'light-0',
        ...[...app.returned.values()].map(({ peerId }) => peerId)
      ])
    })
  }

  test('keeps the other rooms working if the server forgets their peer id for the new one', async (world) => {
    const app = new App(world, { replaces: true })
    const tab = world.browser.openTab()
    const [chat, secret] = [await app.join(ROOMS[0]!, tab), await app.join(SECRET, tab)]
    await world.pass(10 * SECOND)
    await world.failure(secret.synced())
    await world.pass(5 * SECOND)
    expect([...app.open].map(({ peerId }) => peerId)).to.deep.equal([...app.sessions])
    expect(statesOf([chat])).to.deep.equal(['live'])
  })

  test('leaves no node open if the channel is closed at any moment of it', async (world) => {
    for (let ms = 0; ms <= 900; ms += 75) {
      const app = new App(world)
      const chat = await app.join(ROOMS[0]!, world.browser.openTab())
      await world.pass(2 * SECOND)
      app.sessions.clear()
      const syncing = chat.synced().catch((error) => expect(error.code).to.equal('ERR_CLOSED'))
      await world.pass(ms)
      await world.finish(Promise.all([chat.close(), syncing]))
      await world.pass(SECOND)
      expect(app.open.size, `after ${ms} ms`).to.equal(0)
    }
  })
})
