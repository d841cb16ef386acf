// A node that admits only some users and topics.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { type Channel, type ChannelStorage, openChannel, text } from 'waku-light/channel'
import { FilterClient } from 'waku-light/filter'
import { LIGHT_PUSH_2, LIGHT_PUSH_3, LightPushClient } from 'waku-light/light-push'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createResume } from 'waku-light/resume'
import { sqliteStorage } from 'waku-light/sqlite'
import { StoreClient } from 'waku-light/store'
import { type AccessRequest, createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { pingSubscriptions } from '../../../src/extras/channel/connector/clients.ts'
import { isLong } from '../../helpers/property.ts'
import { waitFor } from '../../helpers/wait-for.ts'

const OPEN = '/app/1/open/text'
const CLOSED = '/app/1/closed/text'
const FORBIDDEN = { code: 'ERR_REMOTE_STATUS', statusCode: 403 }
/** Without a pause for refusals, a client asks several times within this time. */
const WATCH_MS = isLong ? 20_000 : 4_000

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))
const errorOf = (call: Promise<unknown>) => call.then(() => undefined).catch((error) => error)

describe('a client that a node refuses', () => {
  const closables: { close(): Promise<void> }[] = []
  let isAllowed: (request: AccessRequest) => boolean | Promise<boolean>
  let strict: ServiceNode
  let node: LightNode
  let connects: number

  async function startNode(options: object): Promise<ServiceNode> {
    const started = await createServiceNode({
      clusterId: 66,
      shardCount: 8,
      standalone: true,
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      admin: { port: 0 },
      ...options
    })
    closables.push(started)
    return started
  }

  async function connect(...nodes: ServiceNode[]): Promise<LightNode> {
    const serviceNodes = nodes.flatMap(({ multiaddrs }) => multiaddrs)
    const connected = await createLightNode({ serviceNodes })
    closables.push(connected)
    return connected
  }

  async function open(topic: string, storage?: ChannelStorage): Promise<Channel<string>> {
    const channel = await openChannel(topic, {
      codec: text(),
      storage,
      async connect() {
        connects++
        return node
      }
    })
    closables.push(channel)
    return channel
  }

  async function countRefusals(): Promise<number> {
    const metrics = await (await fetch(`${strict.adminUrl}/metrics`)).text()
    const counts = metrics.matchAll(
      /^waku_requests_total\{.*status="(?:403|forbidden)".*\} (\d+)/gm
    )
    return [...counts].reduce((sum, [, count]) => sum + Number(count), 0)
  }

  /** Waits for a number of refusals, and expects no more. */
  async function expectSilenceAfter(count: number): Promise<void> {
    await waitFor('the refusals', async () => (await countRefusals()) >= count)
    await sleep(WATCH_MS)
    expect(await countRefusals()).to.equal(count)
  }

  /** The same for a channel. Each of its attempts tries a query and a subscription before it calls `connect`, and again afterwards. */
  async function expectOnlyAttemptsAfter(count: number): Promise<void> {
    await waitFor('the first attempt', () => connects > 1)
    await sleep(WATCH_MS)
    const refusals = await countRefusals()
    const ofRunningAttempt = 2
    expect(refusals).to.be.at.most(count + 4 * (connects - 1) + ofRunningAttempt)
    expect(connects).to.be.at.most(5)
  }

  beforeEach(async () => {
    isAllowed = () => false
    connects = 0
    strict = await startNode({ authorize: (request: AccessRequest) => isAllowed(request) })
    node = await connect(strict)
  })

  afterEach(async () => {
    for (const closable of closables.splice(0).reverse()) await closable.close()
  })

  for (const version of [LIGHT_PUSH_3, LIGHT_PUSH_2]) {
    it(`reports a push as failed after one attempt with ${version.protocol}`, async () => {
      const client = new LightPushClient(node, { protocols: [version] })
      const { status, attempts } = await client.push({
        contentTopic: OPEN,
        payload: new Uint8Array(1)
      })
      expect(status).to.equal('failed')
      expect(attempts.map(({ reason }) => reason)).to.deep.equal(['refused'])
    })
  }

  it('says so, stops asking, and goes on when the app has logged in [long]', async () => {
    const chat = await open(OPEN)
    const id = await chat.send('hello')
    await waitFor('the refusals', () => chat.status.error && chat.messages[0]?.status === 'failed')
    expect(chat.status.error).to.include(FORBIDDEN)
    expect(chat.status.connection).to.equal('offline')
    await expectOnlyAttemptsAfter(4) // query, subscribe, and the push twice
    expect(await errorOf(chat.synced({ timeoutMs: 120_000 }))).to.include(FORBIDDEN)
    expect(await errorOf(chat.send('typing', { ephemeral: true }))).to.include(FORBIDDEN)

    isAllowed = () => true
    await chat.synced()
    await chat.retry(id)
    await chat.flush()
    await waitFor('it is live', () => chat.status.connection === 'live')
    expect(chat.status.error).to.equal(undefined)
  })

  for (const withdrawn of [['query', 'subscribe'], ['subscribe']]) {
    it(`is live again after synced() when it may ${withdrawn.join(' and ')} again`, async () => {
      isAllowed = () => true
      const chat = await open(OPEN)
      await waitFor('it is live', () => chat.status.connection === 'live')
      const refused: string[] = []
      isAllowed = ({ action }) => !(withdrawn.includes(action) && refused.push(action))
      node.removeServiceNode(strict.peerId) // A node that withdraws a permission hangs up too.
      await node.dial(strict.multiaddrs[0]!)
      await waitFor('the refusals', () => withdrawn.every((one) => refused.includes(one)))
      await errorOf(new StoreClient(node).last({ contentTopics: [OPEN] }, 1)) // The refusals arrive before its answer.

      isAllowed = () => true
      await chat.synced()
      await waitFor('it is live again', () => chat.status.connection === 'live')
    })
  }

  for (const how of ['returns false', 'throws']) {
    it(`registers a new peer id at synced() after its session has ended, if authorize ${how}`, async () => {
      const sessions = new Set<string>()
      isAllowed = ({ peerId }) =>
        sessions.has(peerId) || (how === 'throws' && Promise.reject(new Error('who is that?')))
      const nodes: LightNode[] = []
      const chat = await openChannel(OPEN, {
        codec: text(),
        async connect() {
          nodes.unshift(await connect(strict))
          sessions.add(nodes[0]!.peerId)
          return nodes[0]!
        }
      })
      closables.push(chat)
      await waitFor('it is live', () => chat.status.connection === 'live')
      sessions.clear()
      await chat.synced()
      await chat.send('next morning')
      await chat.flush()
      await waitFor('it is live again', () => chat.status.connection === 'live')
      expect(nodes.map(({ state }) => state.status)).to.deep.equal(['ready', 'closed'])
    })
  }

  for (const guarded of [['push'], ['push', 'query', 'subscribe']]) {
    it(`registers a new peer id by itself when the server has forgotten who may ${guarded.join(', ')}`, async () => {
      let registered: LightNode | undefined
      isAllowed = ({ peerId, action }) => !guarded.includes(action) || peerId === registered?.peerId
      const chat = await openChannel(OPEN, {
        codec: text(),
        connect: async () => (registered = await connect(strict))
      })
      closables.push(chat)
      await waitFor('it is live', () => chat.status.connection === 'live')
      const first = registered!
      registered = undefined
      await chat.send('Monday')
      await waitFor('an outcome', () => chat.messages[0]?.status !== 'sending' && registered)
      await chat.retry() // A busy machine may need longer to connect than the message waits.
      await chat.flush()
      await waitFor('the first node is closed', () => first.state.status === 'closed')
      await waitFor('it works', () => chat.status.connection === 'live' && !chat.status.error)
    })
  }

  it('gets pushes at a node whose peer id had subscribed before it had a subscription itself', async () => {
    isAllowed = () => true
    const privateKey = await generateKeyPair('Ed25519')
    const twins = []
    for (const _ of [0, 1]) {
      const twin = await createLightNode({ serviceNodes: strict.multiaddrs, privateKey })
      closables.push(twin)
      await twin.ready('filter')
      twins.push(twin)
    }
    const received: unknown[] = []
    for (const twin of twins) {
      const criteria = { contentTopics: [OPEN] }
      await new FilterClient(twin).subscribe(criteria, (message) => received.push(message))
      await new StoreClient(twins[1]!).last(criteria, 1) // The node's stream arrives before this answer.
    }
    await new LightPushClient(node).push({ contentTopic: OPEN, payload: new Uint8Array(1) })
    await waitFor('the message', () => received.length > 0)
  })

  it('gets pushes if a node with the same peer id has connected later, but has not subscribed', async () => {
    isAllowed = () => true
    const options = {
      serviceNodes: strict.multiaddrs,
      privateKey: await generateKeyPair('Ed25519')
    }
    const criteria = { contentTopics: [OPEN] }
    const startTwin = async (): Promise<LightNode> => {
      const twin = await createLightNode(options)
      closables.push(twin)
      await new StoreClient(twin).last(criteria, 1)
      return twin
    }
    const first = await startTwin()
    await startTwin()
    const received = new Set<number | undefined>()
    const expectPush = (byte: number) =>
      waitFor('a message', async () => {
        await new LightPushClient(node).push({ contentTopic: OPEN, payload: Uint8Array.of(byte) })
        return received.has(byte)
      })
    await new FilterClient(first).subscribe(criteria, ({ payload }) => received.add(payload[0]))
    await expectPush(1)
    await startTwin()
    pingSubscriptions(first)
    await expectPush(2)
  })

  it('sends and goes live by itself when authorize has stopped throwing', async () => {
    const failed = new Set<string>()
    isAllowed = ({ action }) => failed.add(action) && Promise.reject(new Error('restarting'))
    const chat = await open(OPEN)
    await chat.send('during')
    await waitFor('the failures', () => failed.size === 3)
    isAllowed = () => true
    await chat.flush()
    await waitFor('it is live', () => chat.status.connection === 'live')
  })

  it('leaves a refusing node alone at synced() while it is live at another', async () => {
    let subscribes = 0
    isAllowed = ({ action }) => action !== 'subscribe' || ++subscribes === 0
    node = await connect(strict, await startNode({}))
    const chat = await open(OPEN)
    await waitFor('both have answered', () => subscribes > 0 && chat.status.connection === 'live')
    await chat.synced()
    await chat.synced()
    await sleep(2_000) // Longer than the pause between two requests.
    expect(subscribes).to.equal(1)
  })

  it('does not keep asking whether a message is stored if it may only write [long]', async () => {
    isAllowed = ({ action }) => action === 'push'
    const chat = await open(OPEN)
    await chat.send('hello')
    await expectOnlyAttemptsAfter(3) // query, subscribe and look-up
    expect(chat.messages[0]?.status).to.equal('published')
  })

  it('polls the node that admits it, and leaves the other alone [slow]', async () => {
    node = await connect(strict, await startNode({}))
    const components = { node, store: new StoreClient(node), archive: createMemoryArchive() }
    const resume = createResume(components, { contentTopics: [OPEN], pollIntervalMs: 100 })
    const stop = new AbortController()
    const following = errorOf(resume.follow({ signal: stop.signal }))
    try {
      await expectSilenceAfter(1)
      expect(resume.state).to.include({ status: 'polling', error: undefined })
    } finally {
      stop.abort()
      await following
    }
  })

  it('keeps its other topics live, although they would share requests', async () => {
    isAllowed = ({ contentTopic }) => contentTopic !== CLOSED
    const folder = await mkdtemp(join(tmpdir(), 'waku-light-'))
    closables.push({ close: () => rm(folder, { recursive: true }) })
    const storage = sqliteStorage(join(folder, 'app.db'))
    const [allowed, closed] = await Promise.all([open(OPEN, storage), open(CLOSED, storage)])
    const errors: unknown[] = []
    allowed.onChange(() => allowed.status.error && errors.push(allowed.status.error))
    const [synced, refused] = await Promise.all([
      errorOf(allowed.synced()),
      errorOf(closed.synced())
    ])
    expect(synced).to.equal(undefined)
    expect(refused).to.include(FORBIDDEN)
    await waitFor('it is live', () => allowed.status.connection === 'live')
    await waitFor('the other is refused', () => closed.status.error)
    expect(closed.status.error).to.include(FORBIDDEN)
    expect(errors).to.deep.equal([])

    isAllowed = () => true
    await closed.synced()
    await waitFor('the other is live', () => closed.status.connection === 'live')
  })

  it('is told to subscribe again later if authorize hangs', async () => {
    isAllowed = () => new Promise(() => {})
    const error = await errorOf(
      new FilterClient(node).subscribe({ contentTopics: [OPEN] }, () => {})
    )
    expect(error.failures[0].error).to.include({ code: 'ERR_REMOTE_STATUS', statusCode: 503 })
  })

  it('subscribes to many topics at once again after it has found the forbidden one', async () => {
    isAllowed = ({ contentTopic }) => contentTopic !== CLOSED
    const client = new FilterClient(node)
    const sizes: number[] = []
    const subscribe = async (contentTopics: string[]): Promise<void> => {
      const subscription = await client.subscribe({ contentTopics }, () => {}, {
        onProgress: (event) => {
          if (event.type === 'filter:subscribed') sizes.push(event.detail.contentTopics.length)
        }
      })
      closables.push(subscription)
    }
    await subscribe([OPEN])
    await errorOf(subscribe([CLOSED, '/app/1/a/text']))
    await subscribe(['/app/1/b/text', '/app/1/c/text', '/app/1/d/text'])
    expect(sizes.at(-1)).to.equal(3)
  })
})
