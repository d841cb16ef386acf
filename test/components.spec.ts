import { expect } from 'chai'
import { createServicePeers } from 'waku-light'
import { createMemoryArchive } from 'waku-light/archive'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import { createResume } from 'waku-light/resume'
import { StoreClient } from 'waku-light/store'
import { createSync } from 'waku-light/sync'
import { failureOf } from './helpers/collect.ts'
import { FakePeers } from './helpers/fake-peers.ts'
import { caught } from './node/helpers/caught.ts'

/** Invalid components that untyped code may pass. */
const NO_COMPONENTS = [undefined, null, {}, { servicePeers: {} }] as never[]

describe('clients and service peers without valid components', () => {
  it('throw an InvalidArgumentError immediately', async () => {
    const wrong = { code: 'ERR_INVALID_ARGUMENT', parameter: 'components.servicePeers' }
    for (const components of NO_COMPONENTS) {
      const store = await caught((async () => new StoreClient(components))())
      expect(store).to.include(wrong)
      const lightPush = await caught((async () => new LightPushClient(components))())
      expect(lightPush).to.include(wrong)
      const servicePeers = await caught(createServicePeers(components, { serviceNodes: [] }))
      expect(servicePeers).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'libp2p' })
    }
  })

  it('say so if await is missing', async () => {
    const pending = Promise.resolve({}) as never
    const archive = createMemoryArchive()
    const store = new StoreClient(new FakePeers([]))
    for (const create of [
      () => new StoreClient(pending),
      () => new LightPushClient(pending),
      () => new FilterClient(pending),
      () => createServicePeers(pending, { serviceNodes: [] }),
      () => createSync({ node: pending, archive }, { contentTopics: 'all' }),
      () => createResume({ node: pending, archive, store }),
      () => createResume({ archive: pending, store })
    ]) {
      const error = await failureOf('ERR_INVALID_ARGUMENT', create)
      expect(error.message).to.contain('Did you forget await?')
    }
  })
})
