import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import { createServicePeers, LightPushClient } from 'waku-light'
import { FilterClient } from 'waku-light/filter'
import { FILTER_PUSH_PROTOCOL } from 'waku-light/wire'
import { Resources } from '../../../service-node/test/helpers/resources.ts'
import { startHistoryNode, TOPIC } from '../../helpers/history-node.ts'
import { createOwnLibp2p } from '../../helpers/hosts.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { recordLogger } from '../../helpers/warnings.ts'
import { caught } from '../../node/helpers/caught.ts'

describe("filter on an app's own libp2p", () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  async function start() {
    const service = await startHistoryNode(0, { authorize: () => sleep(50, true) })
    resources.add(() => service.close())
    const libp2p = await createOwnLibp2p()
    resources.add(() => libp2p.stop())
    /** For each connection, whether the node could see that we take pushes. */
    const listed: boolean[] = []
    libp2p.addEventListener('connection:open', () =>
      listed.push(libp2p.getProtocols().includes(FILTER_PUSH_PROTOCOL))
    )
    const { logger, notes } = recordLogger()
    const servicePeers = await createServicePeers(libp2p, {
      serviceNodes: [service.address],
      logger
    })
    resources.add(() => servicePeers.close())
    const got: unknown[] = []
    const push = () =>
      new LightPushClient({ servicePeers }).push({ contentTopic: TOPIC, payload: Uint8Array.of(1) })
    let accepted = 0
    return {
      service,
      libp2p,
      servicePeers,
      listed,
      notes,
      push,
      accepted: () => accepted,
      async subscribe(filter: FilterClient) {
        const subscription = await filter.subscribe(
          { contentTopics: [TOPIC] },
          (one) => got.push(one),
          {
            onProgress: ({ type }) => (accepted += Number(type === 'filter:subscribed'))
          }
        )
        resources.add(() => subscription.close())
        return subscription
      },
      async expectDeliveries(count: number) {
        await push()
        await waitFor('the message', () => got.length >= count)
        expect(got.splice(0)).to.have.length(count)
      }
    }
  }

  it('serves several clients, and renews the subscription after a restart of the node', async () => {
    const { service, libp2p, servicePeers, listed, subscribe, accepted, push, expectDeliveries } =
      await start()
    const filter = new FilterClient({ servicePeers })
    await push()
    const first = await subscribe(filter)
    await subscribe(new FilterClient({ servicePeers }))
    await expectDeliveries(2)
    expect(listed).to.deep.equal([true])
    await first.close()
    await expectDeliveries(1)
    const [before, sinceMs] = [accepted(), performance.now()]
    await service.start()
    await waitFor('the renewal', () => accepted() > before)
    expect(performance.now() - sinceMs, 'before the next ping').to.be.below(90_000)
    await expectDeliveries(1)
    await servicePeers.close()
    expect(libp2p.getProtocols()).not.to.include(FILTER_PUSH_PROTOCOL)
  })

  it('connects again if the node could not see that it takes pushes, and running calls go on', async () => {
    const { servicePeers, listed, notes, subscribe, push, expectDeliveries } = await start()
    await push()
    const pushes = Array.from({ length: 20 }, push)
    await pushes[0]
    const filter = new FilterClient({ servicePeers })
    expect(new Set((await Promise.all(pushes)).map(({ status }) => status))).to.deep.equal(
      new Set(['published'])
    )
    expect(listed, 'they have ended on the first connection').to.deep.equal([false])
    await subscribe(filter)
    await expectDeliveries(1)
    expect(listed).to.deep.equal([false, true])
    expect(notes().join()).not.to.include('node fails')
  })

  it("leaves the app's own handler alone, and refuses to subscribe", async () => {
    const { libp2p, servicePeers, subscribe } = await start()
    await libp2p.handle(FILTER_PUSH_PROTOCOL, () => {})
    expect(await caught(subscribe(new FilterClient({ servicePeers })))).to.include({
      code: 'ERR_UNSUPPORTED'
    })
    await servicePeers.close()
    expect(libp2p.getProtocols()).to.include(FILTER_PUSH_PROTOCOL)
  })
})
