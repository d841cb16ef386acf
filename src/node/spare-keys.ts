import { generateKeyPair } from '@libp2p/crypto/keys'
import type { Connection, MultiaddrConnection, PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import type { Multiaddr } from '@multiformats/multiaddr'
import { withDeadline } from '../base/lib/async/deadline.ts'
import { createRequestId } from '../base/lib/bytes.ts'
import type { KeyChanger } from '../base/peers/dialing/admissions.ts'
import { type Peer, withoutPeerId } from '../base/peers/model/peer.ts'
import { exchange } from '../base/peers/requests/request.ts'
import type { CreateEncrypter } from '../base/peers/transport/adapters.ts'
import { hooksOf, OUR_NODE } from '../base/peers/transport/connection-hooks.ts'
import { encodeFilterSubscribeRequest, FILTER_SUBSCRIBE_PROTOCOL } from '../base/wire/filter.ts'
import { ConnectionError } from '../errors.ts'
import { generatePrivateKey } from './crypto.ts'
import type { HostComponents } from './host.ts'
import type { LightNodeOptions } from './light-node.ts'

/** How long requests wait for the answer to the unsubscribe, or for the node's name. In milliseconds. */
const ANSWER_MS = 5_000
const MAX_RESPONSE_BYTES = 4_096

/** Our keys at one service node. */
interface Keys {
  /**
   * - `settled`: no connection has died since the last one was admitted, or since the spare key was made
   * - `lost`: one has died, and the node may still hold it
   * - `unsubscribing`: the node does hold it, so the next connection ends its subscription
   */
  state: 'settled' | 'lost' | 'unsubscribing'
  spare?: Promise<PrivateKey>
  usesSpare: boolean
  /** The node's addresses. */
  multiaddrs: readonly Multiaddr[]
}

/**
 * Gets a light node back into a node that holds its dead connection, and therefore turns its peer id away. After a connection has died,
 * it takes these steps, and goes on to the next whenever a dial is turned away:
 *
 * 1. Dial with the same key. That is enough for most nodes, and keeps the subscription.
 * 2. If filter is in use, do so again, and send an unsubscribe ahead, which logos-delivery executes all the same. It may otherwise wait
 *    20 s for the dead subscriber with each message, and then find the message too old to store.
 * 3. Make a spare key for this node alone, and keep using it.
 * 4. Fall back to our own key, for this dial. The node may be full, so only another dead connection leads to another key.
 */
class SpareKeys implements KeyChanger {
  /** By the node's first address. */
  readonly #nodes = new Map<string, Keys>()
  readonly #sendsAhead: boolean

  /** @param sendsAhead - false if the negotiation is not optimistic. A node then reads nothing from a connection that it turns away */
  constructor(sendsAhead: boolean) {
    this.#sendsAhead = sendsAhead
  }

  /** Wraps an encrypter, so that it proves the key of each address. */
  encrypter(create: CreateEncrypter<HostComponents>): CreateEncrypter<HostComponents> {
    return (components) => {
      const own = create(components)
      const secureWithOwn = own.secureOutbound.bind(own)
      own.secureOutbound = async (wire, options) => {
        const spare = this.keyAt((wire as MultiaddrConnection).remoteAddr)
        if (spare === undefined) {
          return await secureWithOwn(wire, options)
        }
        const { logger, upgrader } = components
        const privateKey = await spare
        const peerId = peerIdFromPrivateKey(privateKey)
        const other = create({ logger, upgrader, privateKey, peerId } as HostComponents)
        return await other.secureOutbound(wire, options)
      }
      return own
    }
  }

  /** Returns the spare key that is in use at an address. Undefined for our own key. */
  keyAt(address: Multiaddr): Promise<PrivateKey> | undefined {
    const keys = this.#keysAt(address)
    return keys?.usesSpare === true ? keys.spare : undefined
  }

  /** True if the next connection to an address has to send the unsubscribe ahead. */
  unsubscribesAt(address: Multiaddr): boolean {
    return this.#keysAt(address)?.state === 'unsubscribing'
  }

  #keysAt(address: Multiaddr): Keys | undefined {
    const wanted = withoutPeerId(address)
    return [...this.#nodes.values()].find(({ multiaddrs }) =>
      multiaddrs.map(withoutPeerId).includes(wanted)
    )
  }

  onDial(peer: Peer): void {
    const keys = this.#nodes.get(peer.address)
    if (keys?.state === 'settled') {
      keys.usesSpare = keys.spare !== undefined
    }
  }

  onOpen(peer: Peer, connection: Connection): Promise<unknown> | undefined {
    const keys = this.#nodes.get(peer.address)
    if (keys === undefined || (keys.state === 'settled' && !keys.usesSpare)) {
      return undefined
    }
    // Usually the node closes the connection instead of answering the unsubscribe.
    return Promise.allSettled([
      keys.state === 'unsubscribing' && unsubscribe(connection),
      keys.usesSpare && replaceAtOurNode(connection)
    ])
  }

  onEnd(peer: Peer, isHeld: boolean, agentVersion: string | undefined): void {
    // Our own node ties logins to the peer id, and keeps a queue for each subscriber. A node without a name may be ours.
    if (agentVersion === undefined || agentVersion === OUR_NODE) {
      this.#nodes.delete(peer.address)
      return
    }
    const keys = this.#nodes.get(peer.address) ?? { usesSpare: false, multiaddrs: [] }
    this.#nodes.set(peer.address, { ...keys, state: isHeld ? 'lost' : 'settled' })
  }

  onTurnedAway(peer: Peer): boolean {
    const keys = this.#nodes.get(peer.address)
    if (keys === undefined) {
      return false
    }
    keys.multiaddrs = peer.multiaddrs
    if (keys.state === 'settled') {
      const { usesSpare } = keys
      keys.usesSpare = false
      return usesSpare
    }
    if (keys.state === 'lost' && this.#sendsAhead && peer.services.has('filter')) {
      keys.state = 'unsubscribing'
    } else {
      keys.state = 'settled'
      keys.spare = generateKey()
      keys.usesSpare = true
    }
    return true
  }
}

/** `waku-light-sdk` makes a new light node with the same key at each start, while the service nodes still hold the old connections. */
const BY_GENERATED_KEY = /* @__PURE__ */ new WeakMap<PrivateKey, SpareKeys>()

/** Returns the spare keys of a light node. Undefined if the app has given it a key. */
export function spareKeysFor({
  privateKey,
  isKeyGenerated,
  optimisticNegotiation
}: LightNodeOptions): SpareKeys | undefined {
  const keys = new SpareKeys(optimisticNegotiation !== false)
  if (privateKey === undefined) {
    return keys
  }
  if (isKeyGenerated === true && !BY_GENERATED_KEY.has(privateKey)) {
    BY_GENERATED_KEY.set(privateKey, keys)
  }
  return BY_GENERATED_KEY.get(privateKey)
}

async function unsubscribe(connection: Connection): Promise<void> {
  const request = {
    protocols: [FILTER_SUBSCRIBE_PROTOCOL],
    encode: () =>
      encodeFilterSubscribeRequest({
        requestId: createRequestId(4),
        type: 'unsubscribe-all',
        contentTopics: []
      }),
    maxResponseBytes: MAX_RESPONSE_BYTES
  }
  await withDeadline('unsubscribe', {}, ANSWER_MS, (deadline) =>
    exchange(connection, request, deadline)
  )
}

/** Ends a connection with a spare key if our own node has taken over the address. The dial then goes on with our own key. */
async function replaceAtOurNode(connection: Connection): Promise<void> {
  const hooks = hooksOf(connection)
  const known = Promise.withResolvers<void>()
  hooks.onIdentified = () => {
    if (hooks.agentVersion === OUR_NODE) {
      hooks.isReplaced = true
      connection.abort(new ConnectionError('a different node is now running at this address'))
    }
    known.resolve()
  }
  connection.addEventListener('close', () => known.resolve())
  await withDeadline('identify', {}, ANSWER_MS, () => known.promise)
}

async function generateKey(): Promise<PrivateKey> {
  return (await generatePrivateKey?.()) ?? (await generateKeyPair('Ed25519'))
}
