import { withSignals } from '../../lib/deadline.ts'
import { isDenied } from '../../lib/verdict.ts'
import { type Clients, createClients } from './clients.ts'
import type { Lease } from './node-source.ts'

/** Asks the service nodes for something. If they deny it, results in false or rejects with their answer. */
export type Trial = (clients: Clients, signal: AbortSignal) => Promise<boolean>

export interface RenewalInit {
  /** The clients in use. Undefined in a tab that does not lead. */
  readonly clients: () => Clients | undefined
  /** Calls the app's `connect`. */
  readonly take: () => Promise<Lease>
  /** Replaces the node in use. */
  readonly adopt: (lease: Lease) => void
  /** Called when `connect` has got the peer id in use admitted. */
  readonly onAdmitted: () => void
  /** Closes a node that was not adopted. */
  readonly discard: (lease: Lease) => Promise<void>
}

/** One call of `connect`, shared by the requests that are refused at the same time. */
interface Candidate {
  /** Undefined if `connect` fails. */
  readonly lease: Promise<Lease | undefined>
  users: number
  isAdopted?: true
}

/**
 * Gives a refused request a second chance with a node from `connect`, which is where apps register their peer id. That node replaces
 * the one in use only if it is admitted, so a room that stays forbidden does not disturb the others.
 */
export class Renewal {
  readonly #init: RenewalInit
  /** Content topics that a new node has not helped. Undefined while there is no reason to think that `connect` would do better. */
  #tried: Set<string> | undefined
  #candidate: Candidate | undefined

  constructor(init: RenewalInit) {
    this.#init = init
  }

  /** Notes that the app may have logged in just now. */
  allow(contentTopic: string): void {
    this.#tried ??= new Set()
    this.#tried.delete(contentTopic)
    this.#candidate = undefined // Its `connect` has begun too early.
  }

  /**
   * Returns whether the second chance has helped.
   *
   * @param refused - the clients that were refused
   * @throws the signal's own reason, or the error of a trial that was not denied
   */
  async retry(
    contentTopic: string,
    refused: Clients | undefined,
    trial: Trial,
    signal: AbortSignal
  ): Promise<boolean> {
    const passes = (clients: Clients): Promise<boolean> =>
      trial(clients, signal).catch((error: unknown) => {
        if (isDenied(error)) {
          return false
        }
        throw error
      })
    const current = this.#init.clients()
    if (current !== undefined && current !== refused && (await passes(current))) {
      return true
    }
    if (this.#tried?.has(contentTopic) !== false) {
      return false
    }
    const candidate = (this.#candidate ??= this.#connect())
    candidate.users++
    try {
      const lease = await withSignals([signal], () => candidate.lease)
      if (lease === undefined) {
        return false
      }
      // Service nodes keep one subscription for each peer id, so a second node with the same id must not touch it.
      const isNew = current === undefined || lease.node.peerId !== current.node.peerId
      if (!(await passes(isNew ? createClients(lease.node) : current))) {
        if (this.#candidate === candidate) {
          this.#tried?.add(contentTopic)
        }
        return false
      }
      this.#tried = new Set()
      if (!isNew) {
        this.#init.onAdmitted()
      } else if (!candidate.isAdopted && this.#init.clients() === current) {
        signal.throwIfAborted()
        candidate.isAdopted = true
        this.#init.adopt(lease)
      }
      return true
    } finally {
      this.#leave(candidate).catch(() => {})
    }
  }

  #connect(): Candidate {
    const lease = this.#init.take().catch(() => {
      if (this.#candidate === candidate) {
        this.#tried = undefined // Nobody has logged in.
      }
      return undefined
    })
    const candidate: Candidate = { lease, users: 0 }
    return candidate
  }

  async #leave(candidate: Candidate): Promise<void> {
    if (--candidate.users === 0) {
      this.#candidate = this.#candidate === candidate ? undefined : this.#candidate
      const lease = await candidate.lease
      if (lease !== undefined && !candidate.isAdopted) {
        await this.#init.discard(lease)
      }
    }
  }
}
