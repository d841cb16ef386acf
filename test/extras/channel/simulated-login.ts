import type { Channel } from 'waku-light/channel'
import { ConnectionError, hasErrorCode } from 'waku-light/errors'
import type { ConnectionChange, LightNode } from 'waku-light/node'
import {
  decodeFilterSubscribeRequest,
  decodeLightPushRequest,
  decodeStoreQueryRequest,
  decodeWakuMessage,
  encodeFilterSubscribeResponse,
  encodeLightPushResponse,
  encodeStoreQueryResponse,
  FILTER_SUBSCRIBE_PROTOCOL,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { Listeners } from '../../../src/base/lib/listeners.ts'
import type { NodeState, NodeStatus } from '../../../src/node/light-node.ts'
import type { FakeRequest } from '../../helpers/fake-peers.ts'
import type { Tab } from './simulated-browser.ts'
import { Link, type Network } from './simulated-network.ts'
import type { Options, World } from './simulated-world.ts'

export const ROOMS = ['/app/1/a/text', '/app/1/b/text', '/app/1/c/text']
export const SECRET = '/app/1/secret/text'
/** Nobody may write here. */
export const NEWS = '/app/1/news/text'
export const ACTIONS = ['push', 'subscribe', 'query']

export interface Setup {
  /** What needs a session. */
  guarded?: string[]
  /** The server refuses by throwing, and has done so for less than a minute. */
  throws?: boolean
  /** The server keeps only the last peer id. */
  replaces?: boolean
  /** `connect` returns a node even if the server has not registered it. */
  isCareless?: boolean
  /** `connect` always returns the same node of its tab. */
  isShared?: boolean
  /** All nodes have the same peer id. */
  hasFixedKey?: boolean
  /** The time that a registration, a refusal or a new node's first connection takes on top of the usual. */
  lagMs?: () => number
  /** The same for the registration alone. */
  connectMs?: number
}

interface Request {
  peerId: string
  tab: Tab
  action: string
  topic: string
}

/** An app with a login, and its server. */
export class App {
  /** The tabs that know the credentials. */
  loggedIn: (tab: Tab) => boolean = () => true
  connects = 0
  /** The calls of `connect` that have returned a node, and those that have thrown. */
  returns = 0
  throws = 0
  /** What is refused whatever the session. */
  forbids: (request: Request) => boolean = () => false
  /** Each request about a topic, admitted or not. */
  readonly requests: Request[] = []
  /** How long a query waits, as under a rate limit. */
  queryMs = 0
  /** Replaces `lagMs` for the first connection of new nodes. */
  dialMs: number | undefined
  /** While set, `connect` never settles: in all tabs, or in this one. */
  hangs: boolean | Tab = false
  /** Until then, the server registers nobody. */
  failsUntilMs = 0
  /** The node that `connect` has returned last in each tab. */
  readonly returned = new Map<Tab, LightNode>()
  /** The node that `connect` has made last. */
  last: LightNode | undefined
  /** The peer ids that may enter the secret room. */
  readonly members = new Set<string>()
  readonly open = new Set<LightNode>()
  readonly sessions = new Set<string>()
  readonly #world: World
  readonly #setup: Setup
  readonly #shared = new Map<Tab, LightNode>()
  readonly #cutOff = new Set<string>()
  readonly #tabs = new Map<LightNode, Tab>()
  readonly #outages = new Listeners<void>()
  #nodes = 0
  #busyUntilMs = 0

  constructor(world: World, setup: Setup = {}) {
    this.#world = world
    this.#setup = setup
  }

  join(topic: string, tab: Tab, options?: Options): Promise<Channel<string>> {
    return this.#world.open({ ...options, connect: () => this.#connect(tab) }, tab, topic)
  }

  /** @param isNoticed - the nodes hang up, as they do when a message is due */
  endSession(isNoticed = true): void {
    const { network } = this.#world
    this.sessions.clear()
    this.loggedIn = () => false
    network.nodes.forEach((node) => isNoticed && network.restart(node, 0))
  }

  /** Takes all service nodes down. Each light node dials until they are back. */
  startOutage(ms: number): void {
    const { network } = this.#world
    network.nodes.forEach((node) => network.restart(node, ms))
    this.#outages.emit()
  }

  /** The open nodes that are neither in use, nor the last that `connect` has returned in their tab. */
  get unused(): string[] {
    const isNeeded = (node: LightNode, tab: Tab): boolean =>
      tab.isDead ||
      this.returned.get(tab) === node ||
      this.#shared.get(tab) === node ||
      nodeInUse(tab) === node
    return [...this.open]
      .filter((node) => !isNeeded(node, this.#tabs.get(node)!))
      .map(({ peerId }) => peerId)
  }

  /** The open nodes that a tab has got from `connect`, or is still to get. */
  openIn(tab: Tab): LightNode[] {
    const isAppsOwn = this.#shared.has(tab) && !this.returned.has(tab)
    return [...this.open].filter((node) => this.#tabs.get(node) === tab && !isAppsOwn)
  }

  /** Waits until no `connect` is running. */
  async idle(): Promise<void> {
    while (this.#world.time.nowMs < this.#busyUntilMs + 200) await this.#world.pass(100)
  }

  cutOff(node: LightNode): void {
    Object.assign(node, { state: { status: 'connecting', services: [] } })
    this.#cutOff.add(node.peerId)
  }

  async #connect(tab: Tab): Promise<LightNode> {
    const { isShared, isCareless, replaces, lagMs = () => 0, connectMs = 0 } = this.#setup
    this.connects++
    if (this.hangs === true || this.hangs === tab) await new Promise(() => {})
    const node = this.#shared.get(tab) ?? this.#createNode(tab)
    if (isShared) this.#shared.set(tab, node)
    this.last = node
    const isLoggedIn = this.loggedIn(tab) && this.#world.time.nowMs >= this.failsUntilMs
    const ms = 100 + connectMs + lagMs()
    this.#busyUntilMs = this.#world.time.nowMs + ms
    await new Promise((resolve) => setTimeout(resolve, ms))
    if (isLoggedIn) {
      if (replaces) this.sessions.clear()
      this.sessions.add(node.peerId)
    } else if (!isCareless) {
      if (!isShared) await node.close()
      this.throws++
      throw new Error('not logged in')
    }
    this.returned.set(tab, node)
    this.returns++
    return node
  }

  #createNode(tab: Tab): LightNode {
    const { network } = this.#world
    const peerId = `light-${this.#setup.hasFixedKey ? 0 : this.#nodes++}`
    const { lagMs } = this.#setup
    const dialMs = this.dialMs ?? lagMs?.()
    const dialed = lagMs && new Promise((resolve) => setTimeout(resolve, dialMs))
    const guarded: Pick<Network, 'nodes' | 'isUp' | 'answer'> = {
      nodes: network.nodes,
      isUp: (node) => network.isUp(node) && !this.#cutOff.has(peerId),
      answer: async (node, link, request) => {
        await dialed
        if (this.#cutOff.has(peerId)) throw new ConnectionError('the connection was lost')
        if (this.queryMs > 0 && request.protocol === STORE_QUERY_3_PROTOCOL) {
          await new Promise((resolve) => setTimeout(resolve, this.queryMs))
        }
        const refusal = this.#refuse(peerId, tab, request)
        await new Promise((resolve) => setTimeout(resolve, refusal ? 50 + (lagMs?.() ?? 0) : 0))
        if (request.protocol === FILTER_SUBSCRIBE_PROTOCOL) {
          const { type, requestId } = decodeFilterSubscribeRequest(request.bytes)
          // The network knows subscribers, but not their topics. And a subscription belongs to the peer id.
          if (type === 'unsubscribe')
            return encodeFilterSubscribeResponse({ requestId, statusCode: 200 })
          if (type === 'unsubscribe-all' && this.#setup.hasFixedKey) node.subscribers.clear()
        }
        return refusal ?? (await network.answer(node, link, request))
      }
    }
    const inner = Link.connect(tab, guarded as Network)
    const states = new Listeners<NodeState>()
    const connections = new Listeners<ConnectionChange>()
    const isUp = (): boolean => network.nodes.some(guarded.isUp)
    const set = (status: NodeStatus): void => {
      if (node.state.status !== status && node.state.status !== 'closed') {
        Object.assign(node, { state: { status, services: [] } })
        states.emit(node.state)
        for (const one of network.nodes) {
          connections.emit({ peerId: one.peerId, connected: status === 'ready' })
        }
      }
    }
    const dial = (ms: number): void => {
      setTimeout(() => this.open.has(node) && (isUp() ? set('ready') : dial(1_000)), ms)
    }
    const node: LightNode = {
      ...inner,
      peerId,
      state: { status: dialed || !isUp() ? 'connecting' : 'ready', services: [] },
      onStateChange: (listener) => states.add(listener),
      onConnectionChange: (listener) => connections.add(listener),
      close: async () => {
        this.open.delete(node)
        set('closed')
        await inner.close()
      }
    }
    inner.servicePeers.pushHost.onConnectionChange = node.onConnectionChange
    inner.onConnectionChange((change) => connections.emit(change))
    this.#outages.add(() =>
      tab.queue(() => {
        set('connecting')
        dial(500)
      })
    )
    dial(dialMs ?? 0)
    this.#tabs.set(node, tab)
    this.open.add(node)
    return node
  }

  #refuse(peerId: string, tab: Tab, { protocol, bytes }: FakeRequest): Uint8Array | undefined {
    const { guarded = ACTIONS, throws } = this.#setup
    const judge = (action: string, topics: readonly string[], temporary: number) => {
      const requests = topics.map((topic) => ({ peerId, tab, action, topic }))
      this.requests.push(...requests)
      if (requests.some(this.forbids)) return { statusCode: 403 }
      if (action === 'push' && topics.includes(NEWS)) return { statusCode: 403 }
      if (topics.includes(SECRET) && !this.members.has(peerId)) return { statusCode: 403 }
      if (topics.join() === SECRET) return undefined
      if (this.sessions.has(peerId) || !guarded.includes(action)) return undefined
      return throws
        ? { statusCode: temporary, statusDesc: 'the node cannot check permissions just now' }
        : { statusCode: 403 }
    }
    if (protocol === LIGHT_PUSH_3_PROTOCOL) {
      const { requestId, message } = decodeLightPushRequest(bytes)
      const status = judge('push', [decodeWakuMessage(message).contentTopic], 500)
      return status && encodeLightPushResponse({ requestId, ...status })
    }
    if (protocol === FILTER_SUBSCRIBE_PROTOCOL) {
      const { requestId, type, contentTopics } = decodeFilterSubscribeRequest(bytes)
      const status = type === 'subscribe' ? judge('subscribe', contentTopics, 503) : undefined
      return status && encodeFilterSubscribeResponse({ requestId, ...status })
    }
    const { requestId, contentTopics = [] } = decodeStoreQueryRequest(bytes, 1_000)
    const status = judge('query', contentTopics, 503)
    return status && encodeStoreQueryResponse({ requestId, ...status, messages: [] })
  }
}

/** Defined only for the tab that leads. */
export function nodeInUse({ sessions, browser }: Tab): LightNode | undefined {
  try {
    return sessions.get(browser.name)?.connection?.clients.node
  } catch {
    return undefined
  }
}

export const shows403 = ({ status: { error } }: Channel<string>) =>
  hasErrorCode(error, 'ERR_REMOTE_STATUS') && error.statusCode === 403

export const statesOf = (rooms: Channel<string>[]) =>
  rooms.map(({ status }) => status.error?.message ?? status.connection)
