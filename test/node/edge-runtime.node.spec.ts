import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { LightPushClient } from 'waku-light'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { failure } from '../helpers/collect.ts'
import { HOST_NAMES, HOSTS } from '../helpers/hosts.ts'
import { run } from '../samples/recipes.ts'

const message = { contentTopic: '/app/1/a/plain', payload: Uint8Array.of(1) }

describe('a runtime without CustomEvent', () => {
  const resources = new Resources()
  const original = Object.getOwnPropertyDescriptor(globalThis, 'CustomEvent')!
  const remove = () => Reflect.deleteProperty(globalThis, 'CustomEvent')
  afterEach(async () => {
    Object.defineProperty(globalThis, 'CustomEvent', original)
    await resources.release()
  })

  it('is told so by the first call that needs it', async () => {
    remove()
    const options = { serviceNodes: ['ws://127.0.0.1:1'] }
    const mini = await HOSTS.mini(options)
    resources.add(() => mini.close())
    const { error } = await new LightPushClient(mini).push(message, { retry: false })
    expect(error?.message).to.include('lacks CustomEvent')
    for (const one of [await failure(() => HOSTS.libp2p(options)), mini.peers[0]?.error]) {
      expect(one).to.include({ code: 'ERR_UNSUPPORTED' })
      expect(String(one)).to.include('lacks CustomEvent')
    }
  })

  for (const host of HOST_NAMES) {
    it(`publishes with the guide's polyfill, on the ${host} host`, async () => {
      const guide = readFileSync('docs/reference/platforms.md', 'utf8')
      remove()
      await run(/^class DetailEvent[^`]*/m.exec(guide)![0], {})
      const { multiaddrs } = await resources.node({ standalone: true })
      const node = await HOSTS[host]({ serviceNodes: multiaddrs })
      resources.add(() => node.close())
      expect((await new LightPushClient(node).push(message)).status).to.equal('published')
    })
  }
})
