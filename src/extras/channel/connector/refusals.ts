import { monotonicNow } from '../../../base/lib/async/clock.ts'
import { isForbiddenSomewhere } from '../../../base/lib/verdict.ts'
import type { Access, Handover } from '../tabs/tab-messages.ts'
import type { Topic } from '../topics.ts'

/** For this long after `synced`, a node that cannot check permissions may mean a refusal. Later it is an outage. */
const RECENT_MS = 30_000

/** Why a refusal is worth a call of `connect`. It is `awaited` if a call of the app fails without one. */
export type Cause = 'new' | 'message' | 'synced' | 'reconnection' | 'awaited'

/** Something that the service nodes have refused, and have not admitted since. */
export interface Refusal {
  readonly access: Access
  /** Whether it was admitted at some earlier time. */
  readonly hasWorked: boolean
  /** Those since the last call of `connect`. */
  readonly causes: Set<Cause>
  /** Undefined if the refusal may be over. */
  error?: Error | undefined
  /** When a fresh light node was last refused too. */
  confirmedAtMs: number
  /** Whether the app has answered it with `synced`. Showing a push's 403 again would make that app loop. */
  isAnswered?: boolean
}

/** Remembers what the node in use is refused. */
export class Refusals {
  /** When the app has last called `synced`. */
  syncedAtMs = -Infinity
  /** When the user's permissions may last have changed: at `synced`, or at a reconnection. */
  changedAtMs = -Infinity
  /** When something was last refused that had not been before. */
  refusedAtMs = -Infinity
  /** Whether nothing has been admitted since the last call of `connect`. Further refusals then have the same reason. */
  isLockedOut = false
  /** What was refused since the last attempt began. */
  readonly news = new Set<Refusal>()
  readonly #all = new Map<string, Refusal>()
  readonly #admitted = new Set<string>()
  readonly #onChange: () => void

  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** The refusals that are not over, and that another node might not get. */
  get standing(): Refusal[] {
    return [...this.#all.values()].filter(({ error }) => this.#isRefusal(error))
  }

  /** Those of queries and subscriptions. */
  get reads(): Refusal[] {
    return this.standing.filter(isRead)
  }

  /** Whether a node that cannot check permissions counts as refusing. */
  get isAfterLogin(): boolean {
    return monotonicNow() - this.syncedAtMs < RECENT_MS
  }

  get(access: Access): Refusal | undefined {
    return this.#all.get(toName(access))
  }

  isStanding(access: Access): boolean {
    return this.#isRefusal(this.get(access)?.error)
  }

  isOver(access: Access): boolean {
    return this.get(access)?.error === undefined
  }

  /** Returns the 403 that an action on a topic has got. That of a push counts only while a login might help. */
  errorOf(access: Access): Error | undefined {
    const refusal = this.get(access)
    const isShown =
      refusal !== undefined && (isRead(refusal) || !(isConfirmed(refusal) || refusal.isAnswered))
    return isShown && isForbiddenSomewhere(refusal.error) ? refusal.error : undefined
  }

  /** Notes that the node in use was refused. */
  note(access: Access, error: Error, causes: readonly Cause[] = []): void {
    const refusal = this.get(access) ?? this.#add(access)
    refusal.error = error
    causes.forEach((cause) => refusal.causes.add(cause))
    this.news.add(refusal)
    this.#onChange()
  }

  /** Notes that the node in use was admitted, or the one that is about to replace it. */
  admit(access: Access): void {
    this.#admitted.add(toName(access))
    this.isLockedOut = false
    if (this.#all.delete(toName(access))) {
      this.#onChange()
    }
  }

  /** Notes that a fresh node was tried against some refusals. */
  confirm(accesses: readonly Access[]): void {
    for (const refusal of accesses.flatMap((access) => this.get(access) ?? [])) {
      refusal.confirmedAtMs = monotonicNow()
    }
    this.#onChange()
  }

  /** Ends refusals that may be over. If they come back, they are not new. */
  suspend(refusals: readonly Refusal[]): void {
    for (const refusal of refusals) {
      refusal.error = undefined
    }
    this.#onChange()
  }

  /** Forgets that topics could not be read, if they are not open any more. */
  forgetClosed(open: ReadonlySet<string>): void {
    for (const [name, refusal] of this.#all) {
      if (isRead(refusal) && !open.has(refusal.access.contentTopic)) {
        this.#all.delete(name)
      }
    }
  }

  /** Notes that the user's permissions may have changed. */
  noteChange(cause: 'synced' | 'reconnection', awaited?: Topic): void {
    this.changedAtMs = monotonicNow()
    this.syncedAtMs = cause === 'synced' ? monotonicNow() : this.syncedAtMs
    for (const refusal of this.#all.values()) {
      const isAwaited = isRead(refusal) && refusal.access.contentTopic === awaited?.contentTopic
      refusal.causes.add(isAwaited ? 'awaited' : cause)
      refusal.isAnswered ||= cause === 'synced' && refusal.error !== undefined
    }
    this.#onChange()
  }

  /** Notes that `connect` was called for the standing refusals. Returns why. */
  takeCauses(): Set<Cause> {
    const taken = new Set(this.standing.flatMap(({ causes }) => [...causes]))
    this.standing.forEach(({ causes }) => causes.clear())
    return taken
  }

  save(): Pick<Handover, 'allowances' | 'admitted' | 'syncedAgoMs'> {
    const allowances = [...this.#all.values()].map(({ access, hasWorked, causes }) => ({
      access,
      wasAdmitted: hasWorked,
      attempts: Math.min(1, causes.size)
    }))
    const syncedAgoMs = monotonicNow() - this.syncedAtMs
    return { allowances, admitted: [...this.#admitted], syncedAgoMs }
  }

  /** Replaces all refusals with those that another tab has saved. */
  restore({ allowances = [], admitted = [], syncedAgoMs = Infinity }: Partial<Handover>): void {
    this.syncedAtMs = monotonicNow() - syncedAgoMs
    admitted.forEach((name) => this.#admitted.add(name))
    this.#all.clear()
    this.isLockedOut = false
    for (const { access, wasAdmitted, attempts } of allowances) {
      const causes = new Set<Cause>(attempts > 0 ? ['reconnection'] : [])
      const refusal = { access, hasWorked: wasAdmitted, causes, confirmedAtMs: monotonicNow() }
      this.#all.set(toName(access), refusal)
    }
  }

  #add(access: Access): Refusal {
    const hasWorked = this.#admitted.has(toName(access))
    // Neither the second read of a forbidden room is news, nor a first push after its session has ended.
    const first = this.reads.find(
      (one) =>
        !hasWorked &&
        one.access.contentTopic === access.contentTopic &&
        (access.action !== 'push' || one.hasWorked)
    )
    const causes = new Set<Cause>(first?.causes ?? ['new'])
    const refusal = { access, hasWorked, causes, confirmedAtMs: first?.confirmedAtMs ?? -Infinity }
    this.refusedAtMs = monotonicNow()
    this.#all.set(toName(access), refusal)
    return refusal
  }

  #isRefusal(error: Error | undefined): boolean {
    return error !== undefined && (this.isAfterLogin || isForbiddenSomewhere(error))
  }
}

export function isRead({ access }: Refusal): boolean {
  return access.action !== 'push'
}

export function isConfirmed({ confirmedAtMs }: Refusal): boolean {
  return confirmedAtMs > -Infinity
}

/** Permissions go by the content topic alone. */
function toName({ action, contentTopic }: Access): string {
  return `${action} ${contentTopic}`
}

export function toAccess(action: Access['action'], { contentTopic, pubsubTopic }: Topic): Access {
  return { action, contentTopic, pubsubTopic }
}
