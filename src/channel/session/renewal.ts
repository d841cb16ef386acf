import { monotonicNow } from '../../lib/clock.ts'
import { delay, withSignals } from '../../lib/deadline.ts'
import { isDenied } from '../../lib/verdict.ts'
import type { LightNode } from '../../node/light-node.ts'
import { type Clients, createClients } from './clients.ts'

/** An app may call `synced` very often while another room stays forbidden. That leads to only this many calls of `connect` in {@link WINDOW_MS}. */
const MAX_UNASKED = 3
const WINDOW_MS = 20_000

/** Asks the service nodes for something. If they deny it, results in false or rejects with their answer. */
export type Trial = (clients: Clients, signal: AbortSignal) => Promise<boolean>

export interface RenewalInit {
  /** The clients in use. Undefined in a tab that does not lead. */
  readonly clients: () => Clients | undefined
  /** The latest node of `connect`, if it is not the one in use. */
  readonly spare: () => LightNode | undefined
  /** Calls the app's `connect`, whose node becomes the spare one or is the one in use. Results in false if it fails. */
  readonly connect: () => Promise<boolean>
  /** Replaces the node in use with the spare one. */
  readonly adopt: () => void
}

/** What follows one call of `synced`. */
interface Round {
  readonly atMs: number
  connecting?: Promise<boolean>
  /** Set when `connect` has failed, or its node has been answered. That node may need a while for its first connection. */
  isOver?: true
}

/**
 * Gives refused requests a second chance. Each call of `synced` allows one call of `connect`, which is where apps register their peer id.
 * Its node replaces the one in use only if it is admitted, so a room that stays forbidden does not disturb the others.
 */
export class Renewal {
  readonly #init: RenewalInit
  #round: Round | undefined
  /** When `connect` was last called, oldest first. */
  #connectedAtMs: readonly number[] = []

  constructor(init: RenewalInit) {
    this.#init = init
  }

  /** True if a refusal would lead to a call of `connect` at once. */
  get isDue(): boolean {
    return this.#isUnused && this.#waitMs <= 0
  }

  /** The time since the last call of `synced`. */
  get ageMs(): number {
    return monotonicNow() - (this.#round?.atMs ?? -Infinity)
  }

  /** Notes that the app may have logged in just now. */
  allow(): void {
    this.#round = { atMs: monotonicNow() }
  }

  /**
   * Returns whether the second chance has helped.
   *
   * @param refused - the clients that were refused
   * @param isAsked - whether the app waits for this very request
   * @throws the signal's own reason, or the error of a trial that was not denied
   */
  async retry(
    refused: Clients | undefined,
    trial: Trial,
    isAsked: boolean,
    signal: AbortSignal
  ): Promise<boolean> {
    const isFinal = this.#round?.isOver
    const { spare } = this.#init
    // A spare node that has lost its service node must not keep `connect` from being called.
    const idle = spare()?.state.status === 'ready' ? spare() : undefined
    if (await this.#tryNodes(refused, idle, trial, signal)) {
      return true
    }
    if (!isAsked && this.#isUnused && this.#waitMs > 0) {
      await delay(this.#waitMs, signal)
    }
    const round = this.#round
    if (round === undefined || (isFinal && round.isOver)) {
      return false
    }
    const connecting = (round.connecting ??= this.#connect())
    // Without a spare node, `connect` has registered the peer id in use.
    const isAdmitted =
      (await withSignals([signal], () => connecting)) &&
      (await this.#tryNodes(spare() && refused, spare(), trial, signal))
    round.isOver = true
    return isAdmitted
  }

  get #isUnused(): boolean {
    return this.#round !== undefined && this.#round.connecting === undefined
  }

  /** How long a request that the app does not wait for has to put off a call of `connect`. */
  get #waitMs(): number {
    return (this.#connectedAtMs.at(-MAX_UNASKED) ?? -Infinity) + WINDOW_MS - monotonicNow()
  }

  #connect(): Promise<boolean> {
    this.#connectedAtMs = [...this.#connectedAtMs, monotonicNow()].slice(-MAX_UNASKED)
    return this.#init.connect()
  }

  /** Tries the node in use, unless it was refused, and then the spare one. An app may have registered that by itself. */
  async #tryNodes(
    refused: Clients | undefined,
    node: LightNode | undefined,
    trial: Trial,
    signal: AbortSignal
  ): Promise<boolean> {
    const { clients, spare, adopt } = this.#init
    const passes = (using: Clients): Promise<boolean> =>
      trial(using, signal).catch((error: unknown) => {
        if (isDenied(error)) {
          return false
        }
        throw error
      })
    const current = clients()
    if (current !== undefined && current !== refused && (await passes(current))) {
      return true
    }
    if (node === undefined || !(await passes(createClients(node)))) {
      return false
    }
    if (node === spare()) {
      adopt()
    }
    return true
  }
}
