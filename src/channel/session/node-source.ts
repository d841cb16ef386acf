import { InvalidArgumentError } from '../../errors.ts'
import { Pauses, retry } from '../../lib/backoff.ts'
import { createRequestId } from '../../lib/bytes.ts'
import { assertMethod } from '../../lib/checks.ts'
import { withSignals } from '../../lib/deadline.ts'
import type { LightNode } from '../../node/light-node.ts'
import { addUser, type NodeUser } from './node-users.ts'

export interface NodeSourceInit extends NodeUser {
  readonly connect: () => Promise<LightNode>
  /** Whether another session of this tab has no node yet. */
  readonly isNodeAwaited: () => boolean
  /** Aborted when the session ends. */
  readonly ended: AbortSignal
}

/** One use of a node. */
export interface Lease {
  readonly node: LightNode
  /** Closes the node unless it has other users. */
  readonly release: () => Promise<void>
}

/** Gets the nodes of a session from the app's `connect`, and releases them. */
export class NodeSource {
  /** Identifies the last call of `connect`, if it has failed. */
  failureId: string | undefined
  /** A node that is open, but not in use. See {@link NodeSource.keep}. */
  spare: Lease | undefined
  readonly #init: NodeSourceInit
  #isSparing = false
  /** The node that `connect` has returned twice. */
  #shared: LightNode | undefined

  constructor(init: NodeSourceInit) {
    this.#init = init
    init.ended.addEventListener('abort', () => this.keep(undefined))
  }

  /**
   * Calls `connect`. A node that comes after the signal was aborted is released.
   *
   * @throws what `connect` throws, {@link InvalidArgumentError}, or the signal's own reason
   */
  async take(signal: AbortSignal): Promise<Lease> {
    const { connect, maxMessageBytes, isNodeAwaited } = this.#init
    const connecting = Promise.resolve()
      .then(connect)
      .then((node) => {
        assertMethod('connect()', node, 'onStateChange')
        if (node.state.status === 'closed') {
          throw new InvalidArgumentError('connect', 'has returned a closed node; create a new one')
        }
        return { node, release: addUser(node, { maxMessageBytes }, isNodeAwaited) }
      })
    try {
      const lease = await withSignals([signal], () => connecting)
      this.failureId = undefined
      this.keep(undefined)
      return lease
    } catch (error) {
      this.failureId = createRequestId()
      connecting
        .then((lease) => (this.#isSparing ? this.giveBack(lease) : lease.release()))
        .catch(() => {})
      throw error
    }
  }

  /**
   * From now on, keeps a node open until the session ends if `connect` returns it again. An app that has only one node could not
   * connect any more if an outage closed it.
   */
  spareShared(): void {
    this.#isSparing = true
  }

  /** Keeps a node open until `connect` returns one again, or the session ends. Apps keep the latest one for calls of their own. */
  keep(lease: Lease | undefined): void {
    this.spare?.release().catch(() => {})
    this.spare = lease
  }

  /** Releases a node, and the spare one. Does not wait if it has to ask `connect` first. */
  async giveBack(lease: Lease): Promise<void> {
    const { node } = lease
    const { ended } = this.#init
    if (!this.#isSparing || node.state.status === 'closed' || ended.aborted) {
      this.keep(undefined)
      return await lease.release()
    }
    this.keep(lease)
    // After a failure, this tab is probably not logged in, and asking would be polling.
    if (node !== this.#shared && this.failureId === undefined) {
      this.#keepIfShared(node).catch(() => {})
    }
  }

  /** Calls `connect` until it returns a node. That releases the given one, unless it is the same. */
  async #keepIfShared(node: LightNode): Promise<void> {
    const { ended } = this.#init
    const next = await retry(new Pauses(), () => this.take(ended), ended)
    if (next.node === node && !ended.aborted) {
      this.#shared = node
      this.keep(next)
    } else {
      await next.release()
    }
  }
}
