import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createResume, type ResumeOptions, type ResumeState } from 'waku-light/resume'
import { StoreClient } from 'waku-light/store'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { collect } from '../../helpers/collect.ts'
import { waitFor } from '../../helpers/wait-for.ts'

const TOPIC = '/app/1/resume/bytes'
const MINUTE_MS = 60_000

/** Two store nodes that do not know each other, so that each has only what it is given. */
describe('createResume over service nodes', function () {
  let nowMs = 1_700_000_000_000
  let nodes: ServiceNode[] = []
  let light: LightNode
  let each: LightNode[] = []

  before(async () => {
    const now = (): bigint => BigInt(nowMs) * 1_000_000n
    nodes = await Promise.all(
      [0, 1].map(() => createServiceNode({ clusterId: 66, shardCount: 1, standalone: true, now }))
    )
    const addresses = nodes.map(({ multiaddrs }) => multiaddrs.filter((one) => one.includes('/ws')))
    const connect = (serviceNodes: readonly string[]): Promise<LightNode> =>
      createLightNode({
        network: { clusterId: 66, shards: [0] },
        serviceNodes,
        allowPrivateAddresses: true
      })
    light = await connect(addresses.flat())
    each = await Promise.all(addresses.map(connect))
  })

  after(async () => {
    await Promise.all([light, ...each].map((node) => node.close()))
    await Promise.all(nodes.map((node) => node.close()))
  })

  async function push(text: string, ...at: number[]): Promise<void> {
    nowMs += 1_000
    const message = {
      contentTopic: TOPIC,
      payload: new TextEncoder().encode(text),
      timestamp: BigInt(nowMs) * 1_000_000n
    }
    for (const index of at) {
      const client = new LightPushClient(each[index] as LightNode)
      expect(await client.push(message)).to.include({ status: 'published' })
    }
  }

  const archive = createMemoryArchive()
  const create = (options: ResumeOptions = {}) =>
    createResume(
      { archive, store: new StoreClient(light), node: light },
      { contentTopics: [TOPIC], clock: () => nowMs, ...options }
    )
  const texts = async (): Promise<string[]> =>
    (await collect(archive.walk())).map(({ payload }) => new TextDecoder().decode(payload))

  it('reads the history, then what is new [slow]', async () => {
    const sent: string[] = []
    for (let index = 0; index < 130; index++) {
      sent.push(`${index}`)
      await push(`${index}`, 0, 1)
    }
    nowMs += 2 * MINUTE_MS
    const resume = create()
    await resume.run()
    expect(await texts()).to.deep.equal(sent)
    await push('new', 0, 1)
    await resume.run()
    expect((await texts()).at(-1)).to.equal('new')
    expect(await resume.ranges()).to.have.length(1)
  })

  it('polls without a filter, and finds what only one of the nodes has', async () => {
    const controller = new AbortController()
    const resume = create({ pollIntervalMs: 10 })
    const { promise: polling, resolve } = Promise.withResolvers<ResumeState>()
    resume.onStateChange((state) => state.status === 'polling' && resolve(state))
    const added = Promise.withResolvers<void>()
    const wanted = new Set(['first only', 'second only'])
    archive.onAdd((messages) => {
      for (const { payload } of messages) wanted.delete(new TextDecoder().decode(payload))
      if (wanted.size === 0) added.resolve()
    })
    const following = resume.follow({ signal: controller.signal }).catch((error: unknown) => error)
    expect((await polling).checkedAtMs).to.equal(nowMs)
    await push('first only', 0)
    await push('second only', 1)
    await added.promise
    const reason = new Error('enough')
    controller.abort(reason)
    expect(await following).to.equal(reason)
    expect(resume.state.status).to.equal('offline')
  })
  it('stores what nodes push', async () => {
    const live = createMemoryArchive()
    const controller = new AbortController()
    const resume = createResume(
      {
        archive: live,
        store: new StoreClient(light),
        filter: new FilterClient(light),
        node: light
      },
      { contentTopics: [TOPIC], intervalMs: 50, clock: () => nowMs }
    )
    const following = resume.follow(controller).catch((error: unknown) => error)
    await waitFor('nodes push', () => resume.state.status === 'live')
    const added = new Set<string>()
    live.onAdd((messages) => {
      for (const { payload } of messages) added.add(new TextDecoder().decode(payload))
    })
    await push('live', 0)
    await waitFor('it is stored', () => added.has('live'))
    controller.abort()
    await following
  })

  it('is offline as soon as the last node is gone', async () => {
    const network = { clusterId: 66, shardCount: 1, standalone: true }
    const only = await createServiceNode(network)
    const node = await createLightNode({ serviceNodes: only.multiaddrs })
    const components = {
      archive,
      store: new StoreClient(node),
      filter: new FilterClient(node),
      node
    }
    const controller = new AbortController()
    const resume = createResume(components, { contentTopics: [TOPIC] })
    const following = resume.follow(controller).catch((error: unknown) => error)
    await waitFor('the node pushes', () => resume.state.status === 'live')
    const errors: (Error | undefined)[] = []
    resume.onStateChange(({ status, error }) => status === 'offline' && errors.push(error))
    await only.close()
    await waitFor('it is offline', () => errors.length > 0)
    expect(errors[0]).to.equal(undefined) // not only after a request has failed
    controller.abort()
    await following
    await node.close()
  })
})
