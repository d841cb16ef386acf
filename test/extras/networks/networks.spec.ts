import { expect } from 'chai'
import { assertNetworkConfig } from '../../../src/base/message/topics.ts'
import { toNetworkConfig } from '../../../src/base/peers/cluster.ts'
import * as networks from '../../../src/extras/networks/index.ts'
import { LightPushClient } from '../../../src/light-push/index.ts'
import { createLightNode } from '../../../src/node/index.ts'

const { LOGOS_DEV, LOGOS_TEST, RAILGUN, STATUS_PROD, STATUS_STAGING, WAKU_NETWORK } = networks

describe('public networks', () => {
  it('are valid', () => {
    for (const network of [
      LOGOS_DEV,
      LOGOS_TEST,
      RAILGUN,
      STATUS_PROD,
      STATUS_STAGING,
      WAKU_NETWORK
    ]) {
      assertNetworkConfig(network)
    }
  })

  it('have the shards that are used if the cluster is learnt from a node', () => {
    for (const network of [WAKU_NETWORK, LOGOS_TEST, LOGOS_DEV, STATUS_PROD, STATUS_STAGING]) {
      const { clusterId } = network
      const learnt = toNetworkConfig({ clusterId, shards: [0, 64] })
      expect(network).to.deep.include(learnt)
    }
  })

  it('include both fleets of The Waku Network, as the default of @waku/sdk does', () => {
    expect(WAKU_NETWORK.discovery?.map(({ name }) => name)).to.deep.equal([
      'enrtree://AOGYWMBYOUIMOENHXCHILPKY3ZRFEULMFI4DOM442QSZ73TT2A7VI@test.waku.nodes.status.im',
      'enrtree://AIRVQ5DDA4FFWLRBCHJWUWOO6X6S4ZTZ5B667LQ6AJU6PEYDLRD5O@sandbox.waku.nodes.status.im'
    ])
  })

  it('limit the size of messages', async () => {
    const network = { clusterId: 66, shards: [0], maxMessageBytes: 100 }
    const node = await createLightNode({ network, serviceNodes: [] })
    const message = { contentTopic: '/a/1/b/proto', payload: new Uint8Array(101) }
    const error = await new LightPushClient(node).push(message).catch((reason: unknown) => reason)
    await node.close()
    expect(error).to.include({ code: 'ERR_MESSAGE_TOO_LARGE', limitBytes: 100 })
  })
})
