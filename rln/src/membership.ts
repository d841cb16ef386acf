import { isRlnError, RlnError } from './errors.ts'
import { untilAborted } from './until-aborted.ts'
import { TREE_DEPTH, toRoot } from './values.ts'

/** A member's entry in the Merkle tree of all members. */
export interface Membership {
  /** The number of messages that the member may send per epoch. */
  readonly limit: number
  /** The index of the member's leaf in the Merkle tree of all members. */
  readonly index: number
  /** The member's Merkle path: the 20 sibling hashes, ordered from the leaf up to the root. */
  readonly path: readonly bigint[]
  /**
   * When the membership expires, in milliseconds since the Unix epoch. An expired membership keeps
   * working until someone erases it from the contract.
   */
  readonly expiresAtMs?: number | undefined
}

/** Looks up RLN memberships and Merkle roots for the prover, which caches the results. */
export interface MembershipSource {
  /**
   * Looks up a membership by its identity commitment. Resolves with `undefined` if the commitment
   * doesn't belong to a member.
   */
  getMembership(commitment: bigint, signal: AbortSignal): Promise<Membership | undefined>
  /** Returns the Merkle roots that service nodes accept, newest first. */
  getRoots(signal: AbortSignal): Promise<readonly bigint[]>
}

type KnownMembership = Membership & { readonly root: bigint }

const CHECK_AFTER_MS = 30_000
const TIMEOUT_MS = 15_000
/** For the routine check of a path, which may hold up a message that has its timestamp. */
const CHECK_TIMEOUT_MS = 5_000
/** Nodes know five roots. Two are left for members that register before the next check. */
const FRESH_ROOTS = 3
/** The circuit compares ids and limits in 16 bits. */
const MAX_LIMIT = 0xffff

/** Asks for the path only when its root gets old, because that request names the member and the one for roots does not. */
export class MembershipCache {
  readonly #source: MembershipSource
  readonly #commitment: bigint
  readonly #now: () => number
  #known: KnownMembership | undefined
  #checkedAtMs = 0
  #isRefused = false
  /** The expiry that the last warning was about. */
  #warnedOfMs: number | undefined

  constructor(source: MembershipSource, commitment: bigint, now: () => number = () => Date.now()) {
    this.#source = source
    this.#commitment = commitment
    this.#now = now
  }

  /** After a node's refusal, only the newest path will do. */
  markRefused(): void {
    this.#isRefused = true
  }

  async get(caller: AbortSignal): Promise<Membership> {
    const known = this.#known
    const needsWarning = known !== undefined && this.#needsWarning(known)
    const isChecked = Math.abs(this.#now() - this.#checkedAtMs) < CHECK_AFTER_MS
    if (known && !this.#isRefused && !needsWarning && isChecked) {
      return known
    }
    if (known === undefined || !(await this.#isFresh(known.root, caller))) {
      this.#known = await withTimeout(TIMEOUT_MS, caller, (signal) => this.#fetch(signal))
    } else {
      this.#known = needsWarning ? await this.#checkExpiry(known, caller) : known
    }
    caller.throwIfAborted()
    this.#checkedAtMs = this.#now()
    this.#isRefused = false
    this.#warnIfExpired(this.#known)
    return this.#known
  }

  /** The membership may have been extended or erased since it was read. During an outage, it stays as it is. */
  async #checkExpiry(known: KnownMembership, caller: AbortSignal): Promise<KnownMembership> {
    try {
      return await withTimeout(CHECK_TIMEOUT_MS, caller, (signal) => this.#fetch(signal))
    } catch (error) {
      if (isRlnError(error, 'ERR_RLN_NOT_A_MEMBER')) {
        throw error
      }
      return known
    }
  }

  async #isFresh(root: bigint, caller: AbortSignal): Promise<boolean> {
    try {
      const timeoutMs = this.#isRefused ? TIMEOUT_MS : CHECK_TIMEOUT_MS
      const roots = await withTimeout(timeoutMs, caller, (signal) => this.#source.getRoots(signal))
      return roots.slice(0, this.#isRefused ? 1 : FRESH_ROOTS).includes(root)
    } catch (error) {
      if (this.#isRefused) {
        throw error
      }
      return true // During an outage, the path is good until a node says otherwise.
    }
  }

  async #fetch(signal: AbortSignal): Promise<KnownMembership> {
    const found = await this.#source.getMembership(this.#commitment, signal)
    if (found === undefined) {
      this.#known = undefined
      throw new RlnError(
        'ERR_RLN_NOT_A_MEMBER',
        "the keystore's membership was never registered, or has been erased"
      )
    }
    const { limit, index, expiresAtMs } = found
    const path = [...found.path]
    const isWellFormed =
      path.length === TREE_DEPTH && Number.isInteger(limit) && limit > 0 && limit <= MAX_LIMIT
    const root = isWellFormed ? toRoot(this.#commitment, found) : undefined
    if (root === undefined || !(await this.#source.getRoots(signal)).includes(root)) {
      throw new RlnError(
        'ERR_RLN_RPC',
        'the membership source returned a Merkle path that does not match any of its roots; try again'
      )
    }
    return { limit, index, path, expiresAtMs, root }
  }

  #needsWarning({ expiresAtMs = Infinity }: Membership): boolean {
    return expiresAtMs <= this.#now() && expiresAtMs !== this.#warnedOfMs
  }

  /** An expired member stays in the tree, so nodes accept its proofs until somebody erases it. */
  #warnIfExpired(membership: Membership): void {
    if (this.#needsWarning(membership)) {
      this.#warnedOfMs = membership.expiresAtMs
      const time = new Date(membership.expiresAtMs ?? 0).toISOString()
      // eslint-disable-next-line no-console -- the proof succeeds, so no error can say this
      console.warn(
        `waku-light-rln: the membership expired at ${time}. It will stop working as soon as someone erases it, so register a new one`
      )
    }
  }
}

async function withTimeout<T>(
  ms: number,
  caller: AbortSignal,
  ask: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  const deadline = new AbortController()
  const problem = `the membership source did not respond within ${ms} ms`
  const timer = setTimeout(() => deadline.abort(new RlnError('ERR_RLN_RPC', problem)), ms)
  const signal = AbortSignal.any([caller, deadline.signal])
  try {
    return await untilAborted(Promise.resolve(ask(signal)), signal)
  } finally {
    clearTimeout(timer)
  }
}
