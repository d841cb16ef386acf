// Channels on a network as it is really deployed: one to three models of the reference node, with different services, holes in their
// stores and rate limits. Two people write while nodes restart and their devices switch networks, and a reader joins last. Each of them has
// a link with its own bandwidth.
import { setTimeout as delay } from 'node:timers/promises'
import { type Channel, openChannel, text } from 'waku-light/channel'
import { fromMilliseconds } from 'waku-light/internal'
import { LightPushClient } from 'waku-light/light-push'
import type { LightNode } from 'waku-light/node'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { RELEASES } from '../../service-node/test/reference-node/releases.ts'
import { hooksOf } from '../../src/base/peers/transport/connection-hooks.ts'
import { Random } from '../fuzz/random.ts'
import { HOSTS, hostFor } from '../helpers/hosts.ts'
import { SlowLink } from '../helpers/slow-link.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { formatError } from './call-monitor.ts'
import { createCapacityRandom } from './capacity.ts'
import { shuffle } from './clients.ts'

const NETWORK = { clusterId: 42, shards: [0] }
const PUBSUB_TOPIC = '/waku/2/rs/42/0'
const TOPIC = '/deployment/1/chat/text'
const SERVICES = ['light-push', 'store', 'filter'] as const
/** Messages of each writer. Together they exceed the rate limit of a node. */
const WRITTEN = 8
/** The topic of the plain pushes around a switch of networks. */
const PUSH_TOPIC = '/deployment/1/switch/text'
/** The most switches of each writer. */
const SWITCHES = 2

/** Runs one seed, and returns what was lost, doubled or misreported. */
export async function runDeployment(seed: number): Promise<string[]> {
  const random = new Random(seed)
  const capacity = createCapacityRandom(seed)
  const nodes = await startNodes(random, capacity)
  const links: SlowLink[] = []
  const channels: Channel<string>[] = []
  const lightNodes = new Map<SlowLink, LightNode>()
  const violations: string[] = []
  const open = async (isWriter: boolean): Promise<Channel<string>> => {
    const link = new SlowLink({
      kbitPerSecond: capacity.pick([400, 1_600, Infinity]),
      roundTripMs: capacity.pick([0, 20, 50])
    })
    const createLightNode = HOSTS[hostFor(seed + links.length)]
    links.push(link)
    const serviceNodes = await Promise.all(
      shuffle(random, nodes).map(({ address }) => link.relay(address))
    )
    const channel = await openChannel(TOPIC, {
      codec: text(),
      connect: async () => {
        const node = await createLightNode({
          network: NETWORK,
          serviceNodes,
          minRedialMs: 100,
          maxRedialMs: 2_000
        })
        lightNodes.set(link, node)
        return node
      },
      // The reader keeps the default intervals, so that no later comparison makes up for its first one.
      platform: {
        sessions: new Map(),
        resume: isWriter ? { intervalMs: 2_000, pollIntervalMs: 1_000 } : {}
      }
    })
    channels.push(channel)
    return channel
  }
  try {
    addHistory(random, nodes.filter(isStore))
    await connectAll(nodes)
    const writers = [await open(true), await open(true)]
    const fork = (): Random => new Random(random.int(2 ** 32))
    await Promise.all([
      restartOne(fork(), nodes),
      ...writers.map((writer, index) => write(fork(), writer, index)),
      ...links.map(async (link, index) => {
        const own = fork()
        const node = await waitFor('a light node', () => lightNodes.get(link))
        await switchNetworks(own, link, node, index)
      })
    ])
    await waitFor('all messages to be stored', () =>
      writers.every(
        ({ messages }) => messages.filter(({ status }) => status === 'stored').length === WRITTEN
      )
    )
    violations.push(...findDoubledPushes(nodes))
    const stored = textsOf(nodes)
    for (const { data, status } of writers.flatMap(({ messages }) => messages)) {
      if (status === 'stored' && !stored.has(data)) {
        violations.push(`${data} is shown as stored, and is in no store`)
      }
    }
    await waitFor('the writers to show all that is stored', async () => {
      await delay(200)
      const faults = await Promise.all(writers.map((writer) => readAll(writer, stored)))
      return faults.flat().length === 0
    }).catch(async () => {
      for (const writer of writers) {
        violations.push(...(await readAll(writer, stored)).map((fault) => `a writer ${fault}`))
      }
    })

    const stores = nodes.filter(isStore)
    const dead = stores.length > 1 && random.chance(0.3) ? random.pick(stores) : undefined
    await dead?.stop()
    const reachable = textsOf(nodes.filter((node) => node !== dead))
    violations.push(
      ...(await readAll(await open(false), reachable)).map((fault) => `the last reader ${fault}`)
    )
  } catch (error) {
    violations.push(`${formatError(error)}: ${channels.map(describeChannel).join(' | ')}`)
  } finally {
    await Promise.allSettled(channels.map((channel) => channel.close()))
    await Promise.all(links.map((link) => link.close()))
    await Promise.all(nodes.map((node) => node.stop()))
  }
  const deployment = nodes.map(({ options }) => options.services?.join('+')).join(', ')
  return violations.map((violation) => `with nodes for ${deployment}: ${violation}`)
}

/** Some node has light push, and some node a store. There may be no filter. */
async function startNodes(random: Random, capacity: Random): Promise<ReferenceNode[]> {
  const count = random.pick([1, 2, 2, 3, 3])
  const certainAt = { 'light-push': random.int(count), store: random.int(count), filter: -1 }
  return await Promise.all(
    Array.from({ length: count }, (_, index) =>
      ReferenceNode.start({
        ...NETWORK,
        release: random.pick(RELEASES),
        needsRelayPeer: count > 1,
        limits: {
          pushesPerSecond: capacity.pick([3, 5, 5]),
          queriesPerSecond: capacity.pick([10, 20, Infinity]),
          peersPerAddress: 5 + 2 * SWITCHES // A real device has a new address after each switch.
        },
        startsFull: capacity.chance(0.5),
        services: SERVICES.filter((service) => random.chance(0.6) || certainAt[service] === index)
      })
    )
  )
}

/** Fills the stores with up to 40 hours of messages. Each store misses one period, and a few single messages. */
function addHistory(random: Random, stores: readonly ReferenceNode[]): void {
  const count = 1 + random.int(240)
  const stepMs = random.pick([1_000, 65_000, 600_000])
  const nowMs = Date.now()
  for (const { archive } of stores) {
    const holeStart = random.int(count)
    const holeEnd = holeStart + random.int(count)
    for (let age = 0; age < count; age++) {
      if ((age < holeStart || age > holeEnd) && random.chance(0.95)) {
        const payload = new TextEncoder().encode(`old ${age}`)
        const timestamp = fromMilliseconds(nowMs - age * stepMs)
        archive.add({ payload, contentTopic: TOPIC, timestamp }, PUBSUB_TOPIC)
      }
    }
  }
}

async function connectAll(nodes: readonly ReferenceNode[]): Promise<void> {
  for (const [index, node] of nodes.entries()) {
    for (const { address } of nodes.slice(0, index)) {
      // On a busy machine, a handshake can time out.
      await waitFor('the nodes to connect', () =>
        node.connect(address).then(
          () => true,
          () => false
        )
      )
    }
  }
}

async function restartOne(random: Random, nodes: ReferenceNode[]): Promise<void> {
  const node = random.pick(nodes)
  await delay(random.int(1_500))
  await node.stop()
  await delay(random.int(1_500))
  nodes[nodes.indexOf(node)] = await node.restart()
  await connectAll(nodes)
}

async function write(random: Random, channel: Channel<string>, writer: number): Promise<void> {
  for (let index = 0; index < WRITTEN; index++) {
    await channel.send(`new ${writer}.${index}`)
    await delay(random.pick([0, 0, 500]))
  }
}

/** Switches a device's network just before or after a push. The nodes keep their halves of its connections. */
async function switchNetworks(
  random: Random,
  link: SlowLink,
  node: LightNode,
  writer: number
): Promise<void> {
  const lightPush = new LightPushClient(node)
  for (let rest = random.int(SWITCHES + 1); rest > 0; rest--) {
    await delay(random.int(1_500))
    const payload = new TextEncoder().encode(`switch ${writer}.${rest}`)
    const pushing = delay(random.int(60)).then(() =>
      lightPush.push({ contentTopic: PUSH_TOPIC, payload })
    )
    await delay(30)
    const client = random.pick(['silence', 'reset', 'end'] as const)
    await waitFor('the switch', () => {
      // The guide makes no promise for a connection that dies within its first round trip.
      const isSettled = node.streamHost
        .getConnections()
        .every((one) => hooksOf(one).agentVersion !== undefined)
      if (isSettled) {
        link.switchNetwork(client)
        node.reconnect() // as a browser's `online` event does
      }
      return isSettled
    })
    await pushing
  }
}

function findDoubledPushes(nodes: readonly ReferenceNode[]): string[] {
  const rows = nodes
    .flatMap(({ archive }) => archive.rows)
    .filter(({ message }) => message.contentTopic === PUSH_TOPIC)
  return [...Map.groupBy(rows, ({ message }) => new TextDecoder().decode(message.payload))]
    .filter(([, copies]) => new Set(copies.map(({ hash }) => hash)).size > 1)
    .map(([data]) => `${data} is stored twice`)
}

/** Scrolls back until the channel says `end`, and returns what is wrong with its list at that moment. */
async function readAll(channel: Channel<string>, expected: ReadonlySet<string>): Promise<string[]> {
  await waitFor('the end of the history', async () => (await channel.loadOlder()) === 'end')
  const shown = new Set(channel.messages.map(({ data }) => data))
  const lost = [...expected].filter((data) => !shown.has(data))
  const doubled = channel.messages.length - shown.size
  return [
    ...(lost.length > 0
      ? [`lacks ${lost.length} of ${expected.size} at the end: ${lost.slice(0, 5).join(', ')}`]
      : []),
    ...(doubled > 0 ? [`shows ${doubled} messages twice`] : [])
  ]
}

function isStore({ options }: ReferenceNode): boolean {
  return options.services?.includes('store') === true
}

function textsOf(nodes: readonly ReferenceNode[]): Set<string> {
  const rows = nodes
    .filter(isStore)
    .flatMap(({ archive }) => archive.rows)
    .filter(({ message }) => message.contentTopic === TOPIC)
  return new Set(rows.map(({ message }) => new TextDecoder().decode(message.payload)))
}

function describeChannel({ status, messages }: Channel<string>): string {
  const own = messages
    .filter(({ isOwn }) => isOwn)
    .map((one) => `${one.status} ${one.reason ?? ''}`)
  return `${status.connection}, ${status.error?.message ?? 'no error'}, ${own.join(', ')}`
}
