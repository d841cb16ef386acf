import { InvalidArgumentError } from '../../errors.ts'
import { Pauses, retry } from '../../lib/backoff.ts'
import { assertMethod } from '../../lib/checks.ts'
import { delay, withSignals } from '../../lib/deadline.ts'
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
  /** Whether the last call of `connect` has failed. */
  hasFailed = false
  readonly #init: NodeSourceInit
  #isSparing = false
  /** The node that `connect` has returned twice. */
  #shared: LightNode | undefined

  constructor(init: NodeSourceInit) {
    this.#init = init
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
      this.hasFailed = false
      return lease
    } catch (error) {
      this.hasFailed = true
      connecting.then((lease) => this.giveBack(lease)).catch(() => {})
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

  /** Releases a node. Does not wait if it has to ask `connect` first. */
  async giveBack({ node, release }: Lease): Promise<void> {
    const mayBeShared = this.#isSparing && node !== this.#shared && node.state.status !== 'closed'
    if (mayBeShared && !this.#init.ended.aborted) {
      this.#keepIfShared(node)
        .finally(release)
        .catch(() => {})
    } else {
      await release()
    }
  }

  /** Calls `connect` until it returns a node. If that is the given one, waits for the end of the session. */
  async #keepIfShared(node: LightNode): Promise<void> {
    const { ended } = this.#init
    const next = await retry(new Pauses(), () => this.take(ended), ended)
    await next.release()
    if (next.node === node) {
      this.#shared = node
      await delay(Infinity, ended)
    }
  }
}
