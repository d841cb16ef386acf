import { expect } from 'chai'
import { createResume } from 'waku-light/resume'
import { failure } from '../../helpers/collect.ts'
import { Databases } from '../archive/databases.ts'
import { HOUR_MS, MINUTE_MS, World } from './world.ts'

describe('createResume with IndexedDB', () => {
  const databases = new Databases()

  afterEach(async () => {
    await databases.clear()
  })

  it('continues in another session', async () => {
    const name = databases.name()
    const world = new World()
    world.send(-2 * MINUTE_MS, 'one')
    const first = await databases.archive(name)
    await createResume(world.components(first), world.options()).run()
    await first.close()
    world.time.jump(9 * HOUR_MS)
    world.send(-2 * MINUTE_MS, 'two')
    const second = await databases.archive(name)
    const resume = createResume(world.components(second), world.options())
    expect(await resume.ranges()).to.have.length(1)
    await resume.run()
    expect(await world.texts(second)).to.deep.equal(['one', 'two'])
  })

  it('follows in one of two tabs, and in the other one when the first is closed', async () => {
    const name = databases.name()
    const world = new World()
    world.send(-2 * MINUTE_MS, 'one')
    const tabs = await Promise.all(
      [0, 1].map(async () => {
        const archive = await databases.archive(name)
        const options = world.options({ name })
        const resume = createResume(world.components(archive), options)
        const controller = new AbortController()
        const started = new Promise((resolve) => resume.onStateChange(resolve))
        const ended = failure(() => resume.follow(controller))
        return { resume, controller, started, ended }
      })
    )
    const [first, second] = tabs as [(typeof tabs)[0], (typeof tabs)[0]]
    await second.started
    expect(second.resume.state).to.deep.equal(first.resume.state)
    expect(second.resume.state.status).to.equal('polling')
    const states: string[] = []
    const isBack = new Promise<void>((resolve) => {
      second.resume.onStateChange(({ status }) => {
        states.push(status)
        if (status === 'polling') resolve()
      })
    })
    first.controller.abort()
    await isBack
    expect(states).to.deep.equal(['offline', 'polling'])
    second.controller.abort()
    await Promise.all(tabs.map(({ ended }) => ended))
  })

  it('fails if the database was deleted', async () => {
    const name = databases.name()
    const world = new World()
    world.send(-2 * MINUTE_MS, 'one')
    const archive = await databases.archive(name)
    const resume = createResume(world.components(archive), world.options())
    await new Promise((resolve) => {
      indexedDB.deleteDatabase(name).onsuccess = resolve
    })
    expect(await failure(() => resume.follow())).to.have.property('code', 'ERR_STORAGE')
    expect(await failure(() => resume.run())).to.have.property('code', 'ERR_STORAGE')
  })
})
