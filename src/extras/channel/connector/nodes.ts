import { delay, withSignals } from '../../../base/lib/async/deadline.ts'
import { assertMethod, assertNode } from '../../../base/lib/checks.ts'
import { ConnectionError, InvalidArgumentError } from '../../../errors.ts'
import type { LightNode } from '../../../node/light-node.ts'
import { toError } from '../tabs/tab-errors.ts'
import { addUser, type NodeUser } from './node-users.ts'

/** A call of `connect` that takes longer than this may never return. */
export const STALLED_MS = 10_000
/** How long a call of a channel, or an attempt, waits for `connect`. */
export const CONNECT_TIMEOUT_MS = 30_000

export interface NodesInit extends NodeUser {
  readonly connect: () => Promise<LightNode>
  /** Whether another session of this tab has no node yet. */
  readonly isNodeAwaited: () => boolean
  /** Aborted when the session ends. */
  readonly ended: AbortSignal
}

interface NodesListener {
  /** `connect` has returned a node, however late, or the spare node has got a connection. */
  readonly onNode: (hasReturned: boolean) => void
  readonly onChange: () => void
}

interface Lease {
  readonly node: LightNode
  readonly release: () => Promise<void>
}

/** Keeps two nodes of a session open, which are usually the same: the one in use, and the one that `connect` has returned last. */
export class Nodes {
  /** Set if the last call of `connect` has failed. */
  failure: Error | undefined
  /** Set while the last call of `connect` is overdue. */
  stall: Error | undefined
  /** Whether `connect` returns the same node each time. Undefined until it has returned twice. */
  isShared: boolean | undefined
  readonly #init: NodesInit
  readonly #listener: NodesListener
  #current: Lease | undefined
  #latest: Lease | undefined
  #call: Promise<void> | undefined

  constructor(init: NodesInit, listener: NodesListener) {
    this.#init = init
    this.#listener = listener
  }

  get current(): LightNode | undefined {
    return ifOpen(this.#current)
  }

  /** Apps keep this one for calls of their own, and may register it by themselves. */
  get latest(): LightNode | undefined {
    return ifOpen(this.#latest)
  }

  /** The latest node, if it is not in use. */
  get spare(): LightNode | undefined {
    return this.latest === this.current ? undefined : this.latest
  }

  /**
   * Calls `connect`, or joins a call that has not stalled. Its node becomes the latest, even after the signal was aborted.
   *
   * @throws what `connect` throws, {@link InvalidArgumentError}, or the signal's own reason
   */
  async connect(signal: AbortSignal): Promise<void> {
    await withSignals([signal, this.#init.ended], () =>
      this.#call !== undefined && this.stall === undefined ? this.#call : this.#start()
    )
  }

  /** Notes that the running call of `connect` may never return, so that it is not joined. */
  noteStall(): void {
    if (this.#call !== undefined) {
      this.stall = new ConnectionError(
        'the channel is still waiting for the `connect` callback to return'
      )
      this.#listener.onChange()
    }
  }

  /** Waits for a running call of `connect`, however it ends. */
  async settled(signal: AbortSignal): Promise<void> {
    await withSignals([signal], async () => await this.#call?.catch(() => {}))
  }

  /** Puts the latest node into use. */
  useLatest(): void {
    const { spare } = this
    if (spare !== undefined) {
      this.#setCurrent(this.#lease(spare))
    }
  }

  /** Keeps only the latest node. */
  stopUsing(): void {
    this.#setCurrent(undefined)
  }

  /** Keeps a node open until the returned function is called. */
  hold(node: LightNode): () => Promise<void> {
    const { maxMessageBytes, isNodeAwaited } = this.#init
    return addUser(node, { maxMessageBytes }, isNodeAwaited)
  }

  /** Releases both nodes. Never rejects. */
  async release(): Promise<void> {
    const leases = [this.#current, this.#latest]
    this.#current = undefined
    this.#latest = undefined
    this.#listener.onChange()
    await Promise.allSettled(leases.map(async (lease) => await lease?.release()))
  }

  /** Notes why there is no new node. */
  fail(error: unknown): void {
    this.failure = toError(error)
    this.#listener.onChange()
  }

  #start(): Promise<void> {
    const { connect, ended } = this.#init
    const settled = new AbortController()
    withSignals([settled.signal, ended], (signal) => delay(STALLED_MS, signal)).then(
      () => this.#call === call && this.noteStall(),
      () => {}
    )
    const call: Promise<void> = Promise.resolve()
      .then(connect)
      .finally(() => {
        settled.abort()
        if (this.#call === call) {
          this.#call = undefined
          this.stall = undefined
        }
      })
      .then((node) => this.#accept(node))
      .catch((error: unknown) => {
        this.fail(error)
        throw error
      })
    this.#call = call
    this.stall = undefined
    return call
  }

  async #accept(node: LightNode): Promise<void> {
    assertMethod('connect()', node, 'onStateChange')
    assertNode(node, 'connect().servicePeers')
    if (node.state.status === 'closed') {
      throw new InvalidArgumentError(
        'connect',
        'callback must not return a closed node; create a new one'
      )
    }
    const lease = this.#lease(node)
    if (this.#init.ended.aborted) {
      return await lease.release()
    }
    if (this.latest !== undefined) {
      this.isShared = node === this.latest
    }
    this.#latest?.release().catch(() => {})
    this.#latest = lease
    this.failure = undefined
    this.#listener.onNode(true)
    this.#listener.onChange()
  }

  #setCurrent(lease: Lease | undefined): void {
    const before = this.#current
    this.#current = lease
    before?.release().catch(() => {})
    this.#listener.onChange()
  }

  #lease(node: LightNode): Lease {
    const release = this.hold(node)
    let before = node.state.status
    const removeListener = node.onStateChange(({ status }) => {
      if (status === 'ready' && before !== 'ready' && node === this.spare) {
        this.#listener.onNode(false)
      }
      before = status
      this.#listener.onChange()
    })
    return {
      node,
      async release() {
        removeListener()
        await release()
      }
    }
  }
}

export function isReady(node: LightNode | undefined): boolean {
  return node?.state.status === 'ready'
}

function ifOpen(lease: Lease | undefined): LightNode | undefined {
  return lease?.node.state.status === 'closed' ? undefined : lease?.node
}
