import { expect } from 'chai'
import { formatPubsubTopic } from 'waku-light/internal'
import { toPubsubTopic } from 'waku-light/message'
import { createLightNode, type LightNode, type LightNodeOptions } from 'waku-light/node'
import { StoreClient, type StoreProgress } from 'waku-light/store'
import { STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { collect, messageAt } from '../../test/helpers/collect.ts'
import { failureOf } from './helpers/failure.ts'
import { NO_LIMITS } from './reference-node/limits.ts'
import { ReferenceNode, type ReferenceNodeOptions } from './reference-node/reference-node.ts'
import { RELEASES } from './reference-node/releases.ts'

const CONTENT_TOPIC = '/store-reference/1/a/proto'
const NETWORK = { clusterId: 66, shards: [0, 1, 2, 3] }
const PUBSUB_TOPIC = toPubsubTopic(CONTENT_TOPIC, NETWORK)
const DAY = 86_400_000_000_000n
const START = 1_700_000_000_000_000_000n

describe('StoreClient with reference nodes', () => {
  let light: LightNode | undefined
  const nodes: ReferenceNode[] = []

  afterEach(async () => {
    await light?.close()
    await Promise.all(nodes.splice(0).map((node) => node.stop()))
  })

  async function start(options: Partial<ReferenceNodeOptions> = {}): Promise<ReferenceNode> {
    const node = await ReferenceNode.start({ ...NETWORK, limits: NO_LIMITS, ...options })
    nodes.push(node)
    for (const day of [0n, 1n, 5n]) {
      node.archive.add(messageAt(START + day * DAY, `day ${day}`, CONTENT_TOPIC), PUBSUB_TOPIC)
    }
    return node
  }

  async function connect(options?: LightNodeOptions): Promise<StoreClient> {
    const serviceNodes = nodes.map(({ address }) => address)
    light = await createLightNode({
      network: NETWORK,
      serviceNodes,
      allowPrivateAddresses: true,
      ...options
    })
    return new StoreClient(light)
  }

  for (const release of RELEASES) {
    it(`reads several days of history from release ${release}`, async () => {
      await start({ release })
      const client = await connect()
      const criteria = {
        contentTopics: [CONTENT_TOPIC],
        timeStart: START,
        timeEnd: START + 3n * DAY
      }
      for (const direction of ['forward', 'backward'] as const) {
        expect(await collect(client.query(criteria, { direction }))).to.have.length(2)
        expect(await collect(client.queryHashes(criteria, { direction }))).to.have.length(2)
      }
    })
  }

  it('queries a second node with the same history when the first does not answer, and prefers it from then on', async () => {
    const [silent] = [await start(), await start()]
    const client = await connect({ sameHistory: true })
    const criteria = { contentTopics: [CONTENT_TOPIC] }
    await client.last(criteria, 1, { peerId: silent.peerId }) // makes it the preferred node
    silent.answer(STORE_QUERY_3_PROTOCOL, () => undefined)
    for (const failed of [[silent.peerId], []]) {
      const failures: string[] = []
      const onProgress = ({ type, detail }: StoreProgress): void => {
        if (type === 'store:peer-failed') {
          failures.push(detail.peerId)
        }
      }
      expect(await collect(client.query(criteria, { onProgress }))).to.have.length(3)
      expect(failures).to.deep.equal(failed)
    }
  })

  it('delivers the history of the second node when the first does not answer, and then throws [slow]', async () => {
    const [silent] = [await start(), await start()]
    silent.answer(STORE_QUERY_3_PROTOCOL, () => undefined)
    const client = await connect()
    const delivered: unknown[] = []
    const read = async (): Promise<void> => {
      for await (const message of client.query({ contentTopics: [CONTENT_TOPIC] })) {
        delivered.push(message)
      }
    }
    const error = await failureOf(read())
    expect(error).to.include({ code: 'ERR_INCOMPLETE_HISTORY' })
    expect(error.message).to.include(silent.peerId)
    expect(delivered).to.have.length(3)
  })

  const unfit: Record<string, Partial<ReferenceNodeOptions>> = {
    'has no store': { services: ['light-push'] },
    'is of another cluster': { clusterId: NETWORK.clusterId + 1 }
  }
  for (const [name, options] of Object.entries(unfit)) {
    it(`lets the second node end a history if the first ${name}`, async () => {
      await start(options)
      await start()
      const store = await connect()
      const { messages, completeness } = await store.page({ contentTopics: [CONTENT_TOPIC] })
      expect([messages.length, completeness]).to.deep.equal([3, 'complete'])
    })
  }

  it('does not report an empty history as complete when the node does not serve the shard', async () => {
    const shards = NETWORK.shards.filter(
      (shard) => formatPubsubTopic({ clusterId: NETWORK.clusterId, shard }) !== PUBSUB_TOPIC
    )
    const node = await start({ shards })
    node.archive.rows.length = 0
    const client = await connect()
    const criteria = { contentTopics: [CONTENT_TOPIC] }
    const { message } = await failureOf(collect(client.queryPages(criteria)))
    expect(message)
      .to.include(PUBSUB_TOPIC)
      .and.include(`shards ${shards.join(', ')}`)
    await start()
    await light?.close()
    const [page] = await collect((await connect()).queryPages(criteria))
    expect(page).to.include({ completeness: 'complete' })
    expect(page?.messages).to.have.length(3)
  })
})
