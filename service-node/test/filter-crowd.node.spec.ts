import { expect } from 'chai'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode, type LightNode } from 'waku-light/node'
import { isLong } from '../../test/helpers/property.ts'
import { CLUSTER, CONTENT_TOPIC } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'

/** `SUBSCRIBERS=2000` takes two minutes of processor time. */
const SUBSCRIBERS = Number(process.env['SUBSCRIBERS'] ?? (isLong ? 120 : 5))
/** Connections to open at the same time. */
const BATCH = 20
/** Longer than the time limit of the test, because a busy machine answers late. */
const PATIENCE_MS = 3_600_000
const MESSAGES = [1, 2, 3]

describe(`a topic with ${SUBSCRIBERS} subscribers`, () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('delivers each message to all of them over their own connections [FI-5] [long]', async () => {
    const { multiaddrs: serviceNodes } = await resources.node({
      standalone: true,
      shards: [0],
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      maxConnections: SUBSCRIBERS + 1,
      maxConnectionsPerAddress: SUBSCRIBERS + 1,
      filter: { maxSubscribers: SUBSCRIBERS }
    })
    const startLightNode = async (): Promise<LightNode> => {
      const node = await createLightNode({
        serviceNodes,
        network: { clusterId: CLUSTER, shards: [0] },
        dialTimeoutMs: PATIENCE_MS,
        pingIntervalMs: Infinity
      })
      resources.add(() => node.close())
      return node
    }
    const { promise: allReceived, resolve } = Promise.withResolvers<void>()
    const received = Array.from({ length: SUBSCRIBERS }, (): number[] => [])
    let missing = SUBSCRIBERS * MESSAGES.length
    const subscribe = async (messages: number[]): Promise<void> => {
      await new FilterClient(await startLightNode()).subscribe(
        { contentTopics: [CONTENT_TOPIC] },
        ({ payload }) => {
          messages.push(...payload)
          if (--missing === 0) {
            resolve()
          }
        },
        { timeoutMs: PATIENCE_MS }
      )
    }
    for (let start = 0; start < SUBSCRIBERS; start += BATCH) {
      await Promise.all(received.slice(start, start + BATCH).map(subscribe))
    }
    const lightPush = new LightPushClient(await startLightNode())
    for (const message of MESSAGES) {
      await lightPush.push({ contentTopic: CONTENT_TOPIC, payload: Uint8Array.of(message) })
    }
    await allReceived
    expect(received).to.deep.equal(received.map(() => MESSAGES))
  })
})
