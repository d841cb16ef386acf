import { monotonicNow } from '../../lib/clock.ts'
import { isForbiddenSomewhere } from '../../lib/verdict.ts'
import type { Access, Handover } from '../tabs/tab-messages.ts'
import type { Topic } from '../topics.ts'

/** The pauses before the third and the second attempt for a refusal. The first has none. */
const PAUSES_MS = [20_000, 5_000]
const ATTEMPTS = PAUSES_MS.length + 1
/**
 * If a server keeps one peer id for each login, two devices displace each other. So after this many renewals in a row, each within
 * {@link CALM_MS}, only a message that the user has written gets another.
 */
const MAX_RENEWALS = 10
/** Long enough for both devices to ask a store node, and so to notice that they were displaced. */
const CALM_MS = 150_000
/** For this long after `synced`, a node that cannot check permissions may mean a refusal. Later it is an outage. */
const RECENT_MS = 30_000
/** Attempts that nobody waits for are put off while there have been this many in {@link WINDOW_MS}. */
const MAX_IN_WINDOW = 3
const WINDOW_MS = 20_000

/** Something that the service nodes refuse the node in use, or have refused lately. */
export interface Refusal {
  readonly access: Access
  /** Undefined once the refusal is over, or may be. */
  error: Error | undefined
  endedAtMs: number
  /** How many more attempts it may cause, and when the next one is due. */
  attempts: number
  dueAtMs: number
  /** Whether the user has written a refused message. Ephemeral ones may come from a timer. */
  isWritten: boolean
  /** Whether the nodes that the tabs have already are still to be tried. */
  isNew: boolean
  /** Whether a node that `connect` has made since was refused too. */
  isConfirmed?: boolean
}

/**
 * How an attempt has failed.
 *
 * - `no-node`: `connect` has failed in all tabs, so the user is probably logged out.
 * - `all-refused`: its nodes were admitted for nothing.
 * - `unclear`: the login works for something else, but not every tab could be tried.
 * - `forbidden`: the login works, and does not allow this.
 */
export type Failure = 'no-node' | 'all-refused' | 'unclear' | 'forbidden'

/** Remembers what is refused, and limits how often that leads to calls of `connect`. */
export class Refusals {
  /** When the app has last called `synced`. */
  syncedAtMs = -Infinity
  readonly #all = new Map<string, Refusal>()
  /** What has ever been admitted. If that is refused, the server may be restarting, so a later attempt is worth it. */
  readonly #admitted = new Set<string>()
  readonly #onChange: () => void
  /** When the one attempt is due that a reconnection has earned. */
  #reconnectedDueAtMs = Infinity
  /** Set while nothing has worked since an attempt failed. Further refusals have the same cause, and share its repetitions. */
  #shared: Pick<Refusal, 'attempts' | 'dueAtMs'> | undefined
  /** When the last attempts have ended in vain. Those after `synced` count apart, so that the others cannot delay a login. */
  readonly #inVainAtMs = { synced: [] as number[], other: [] as number[] }
  #chargedAtMs = -Infinity
  /** The attempts in a row that have helped, and when the last one has. */
  #renewals = { count: 0, atMs: -Infinity }

  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** The refusals that are not over, and that another node might not get. */
  get standing(): Refusal[] {
    return [...this.#all.values()].filter((refusal) => this.#isStanding(refusal))
  }

  /** When an attempt may call `connect`. Infinity if none may. */
  get dueAtMs(): number {
    const times = this.standing
      .filter(({ isWritten }) => isWritten || !this.#isContested)
      .map(({ attempts, dueAtMs }) =>
        Math.min(attempts > 0 ? dueAtMs : Infinity, this.#reconnectedDueAtMs)
      )
    return Math.min(...times)
  }

  get dueInMs(): number {
    return this.dueAtMs - monotonicNow()
  }

  /** Whether a node that cannot check permissions counts as refusing. */
  get isAfterLogin(): boolean {
    return monotonicNow() - this.syncedAtMs < RECENT_MS
  }

  isStanding(access: Access): boolean {
    return this.#isStanding(this.#all.get(toName(access)))
  }

  isOver(access: Access): boolean {
    return this.#all.get(toName(access))?.error === undefined
  }

  /** Returns the 403 that an action on a topic has got. */
  errorOf(access: Access): Error | undefined {
    const error = this.#all.get(toName(access))?.error
    return isForbiddenSomewhere(error) ? error : undefined
  }

  /** Notes that the node in use was refused. */
  note(access: Access, error: Error, isWritten = false): void {
    if (this.isOver(access)) {
      this.#forgetOld()
    }
    const isPush = access.action === 'push'
    const refusal = this.#all.get(toName(access)) ?? {
      ...this.#create(access),
      dueAtMs: isPush ? -Infinity : this.#pacedAtMs('other')
    }
    if (refusal.error === undefined && this.#shared !== undefined) {
      refusal.attempts = Math.min(refusal.attempts, this.#shared.attempts)
      refusal.dueAtMs = Math.max(refusal.dueAtMs, this.#shared.dueAtMs)
    }
    refusal.error = error
    refusal.isWritten ||= isWritten
    refusal.isNew = isPush || !this.#isContested
    this.#all.set(toName(access), refusal)
    this.#onChange()
  }

  /** Notes that the node in use was admitted, or the one that is about to replace it. */
  admit(access: Access): void {
    this.#admitted.add(toName(access))
    this.#shared = undefined
    if (this.#all.delete(toName(access))) {
      this.#onChange()
    }
  }

  /** Notes that an attempt has helped. */
  noteRenewal(): void {
    this.#renewals = { count: this.#renewals.count + 1, atMs: monotonicNow() }
  }

  /** Ends refusals that may be over. If they come back soon, they have only the attempts that they had left. */
  suspend(refusals: readonly Refusal[]): void {
    const ended = refusals.filter(({ error }) => error !== undefined)
    for (const refusal of ended) {
      refusal.error = undefined
      refusal.isConfirmed = false
      refusal.isWritten = false
      refusal.endedAtMs = monotonicNow()
    }
    if (ended.length > 0) {
      this.#onChange()
    }
  }

  /** Gives each refusal another attempt, because the app may have logged in. Reading the given topic gets it at once. */
  noteSynced({ contentTopic }: Topic): void {
    this.syncedAtMs = monotonicNow()
    this.#renewals.count = 0
    for (const refusal of this.#all.values()) {
      const { access } = refusal
      const isAwaited = access.contentTopic === contentTopic && access.action !== 'push'
      allowOne(refusal, isAwaited ? -Infinity : this.#pacedAtMs('synced'))
    }
    this.#reopenPushes('synced')
  }

  /** Ends the pause of a refusal that a call of the app waits for. */
  hurry(access: Access): void {
    const refusal = this.#all.get(toName(access))
    if (refusal?.attempts === ATTEMPTS) {
      refusal.dueAtMs = -Infinity
      this.#onChange()
    }
  }

  /** @param isAfterOutage - false if the service node may only have hung up on a peer id that was displaced */
  noteReconnection(isAfterOutage: boolean): void {
    this.#forgetOld()
    if (isAfterOutage) {
      this.#renewals.count = 0
    }
    if (this.standing.some(({ access }) => access.action !== 'push')) {
      this.#reconnectedDueAtMs = this.#pacedAtMs('other')
    }
    this.#reopenPushes('other')
  }

  /** Takes back the attempt that a reconnection has earned. Returns whether there was one. */
  takeReconnection(): boolean {
    const wasEarned = this.#reconnectedDueAtMs < Infinity
    this.#reconnectedDueAtMs = Infinity
    return wasEarned
  }

  /** Returns the standing refusals that are new, or all of them. They are not new afterwards. */
  takeNew(isAll: boolean): Refusal[] {
    const taken = this.standing.filter(({ isNew }) => isNew || isAll)
    for (const refusal of taken) {
      refusal.isNew = false
    }
    return taken
  }

  /** Notes that an attempt has not helped against some refusals. */
  charge(refusals: readonly Refusal[], failure: Failure): void {
    if (refusals.length === 0) {
      return
    }
    for (const refusal of refusals) {
      const isFinal = failure === 'forbidden' && !this.#admitted.has(toName(refusal.access))
      Object.assign(refusal, afterFailure(isFinal ? 0 : refusal.attempts))
    }
    if (failure === 'no-node' || failure === 'all-refused') {
      const { attempts, dueAtMs } = afterFailure(this.#shared?.attempts ?? ATTEMPTS)
      // A user whose node may read nothing may still be allowed to write.
      this.#shared = { attempts: failure === 'no-node' ? attempts : Math.max(1, attempts), dueAtMs }
    }
    const cause = this.syncedAtMs >= this.#chargedAtMs && this.isAfterLogin ? 'synced' : 'other'
    this.#chargedAtMs = monotonicNow()
    this.#inVainAtMs[cause] = [...this.#inVainAtMs[cause], monotonicNow()].slice(-MAX_IN_WINDOW)
  }

  /** Returns what the next leading tab has to know, so that it does not start all attempts again. */
  save(): Omit<Handover, 'callIds'> {
    this.#forgetOld()
    const allowances = [...this.#all.values()].map(({ access, attempts, dueAtMs }) => ({
      access,
      attempts,
      dueInMs: dueAtMs - monotonicNow(),
      wasAdmitted: this.#admitted.has(toName(access))
    }))
    return {
      allowances,
      renewals: this.#renewals.count,
      syncedAgoMs: monotonicNow() - this.syncedAtMs
    }
  }

  /** Replaces all refusals with the result of {@link Refusals.save}. */
  restore({ allowances = [], renewals = 0, syncedAgoMs = Infinity }: Partial<Handover>): void {
    this.syncedAtMs = monotonicNow() - syncedAgoMs
    this.#renewals = { count: renewals, atMs: monotonicNow() }
    this.#all.clear()
    this.#shared = undefined
    this.#reconnectedDueAtMs = Infinity
    for (const { dueInMs, wasAdmitted, ...saved } of allowances) {
      if (wasAdmitted) {
        this.#admitted.add(toName(saved.access))
      }
      const dueAtMs = monotonicNow() + dueInMs
      this.#all.set(toName(saved.access), { ...this.#create(saved.access), ...saved, dueAtMs })
    }
  }

  /** Only a message can tell whether pushes are still refused, so the next one gets an attempt. */
  #reopenPushes(cause: 'synced' | 'other'): void {
    this.#shared = undefined
    const pushes = [...this.#all.values()].filter(({ access }) => access.action === 'push')
    pushes.forEach((refusal) => allowOne(refusal, this.#pacedAtMs(cause)))
    this.suspend(pushes)
    this.#onChange()
  }

  #create(access: Access): Refusal {
    return {
      access,
      error: undefined,
      endedAtMs: monotonicNow(),
      attempts: ATTEMPTS,
      dueAtMs: -Infinity,
      isWritten: false,
      isNew: false
    }
  }

  get #isContested(): boolean {
    return this.#renewals.count >= MAX_RENEWALS
  }

  #isStanding(refusal: Refusal | undefined): boolean {
    return (
      refusal?.error !== undefined && (this.isAfterLogin || isForbiddenSomewhere(refusal.error))
    )
  }

  #pacedAtMs(cause: 'synced' | 'other'): number {
    return (this.#inVainAtMs[cause].at(-MAX_IN_WINDOW) ?? -Infinity) + WINDOW_MS
  }

  #forgetOld(): void {
    if (monotonicNow() - this.#renewals.atMs > CALM_MS) {
      this.#renewals.count = 0
    }
    for (const [name, { error, endedAtMs }] of this.#all) {
      if (error === undefined && monotonicNow() - endedAtMs > CALM_MS) {
        this.#all.delete(name)
      }
    }
  }
}

function afterFailure(before: number): Pick<Refusal, 'attempts' | 'dueAtMs'> {
  const attempts = Math.max(0, before - 1)
  return { attempts, dueAtMs: monotonicNow() + (PAUSES_MS[attempts - 1] ?? 0) }
}

function allowOne(refusal: Refusal, dueAtMs: number): void {
  refusal.dueAtMs = Math.min(refusal.attempts > 0 ? refusal.dueAtMs : Infinity, dueAtMs)
  refusal.attempts = Math.max(refusal.attempts, 1)
}

/** Permissions go by the content topic alone. */
function toName({ action, contentTopic }: Access): string {
  return `${action} ${contentTopic}`
}

export function toAccess(action: Access['action'], { contentTopic, pubsubTopic }: Topic): Access {
  return { action, contentTopic, pubsubTopic }
}
