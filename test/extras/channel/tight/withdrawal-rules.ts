import type { CancelOutcome } from 'waku-light/channel'
import { hasErrorCode } from 'waku-light/errors'
import { isFinished, type OutboxState } from 'waku-light/outbox'
import type { Stop, Written } from './ledger.ts'
import type { Room } from './room.ts'
import type { Visit } from './user.ts'

/** `remove` has no result, so the state of the message says what `cancel` would have found. */
const OUTCOMES: Record<OutboxState, CancelOutcome> = {
  queued: 'cancelled',
  failed: 'cancelled',
  sending: 'may-have-left',
  unknown: 'may-have-left',
  published: 'sent',
  stored: 'sent'
}

/** Calls `cancel`, `remove` and `retry`, and checks that no withdrawn text leaves the browser. */
export class WithdrawalRules {
  readonly #room: Room
  /** The texts that `cancel` or `remove` have withdrawn, and the call that did it. */
  readonly #stopped = new Map<string, string>()
  /** The calls of `cancel` and `remove` that have not ended. */
  readonly #running = new Set<{ readonly visit: Visit; readonly call: string }>()

  constructor(room: Room) {
    this.#room = room
    room.network.onPush = (text) => this.#checkPush(text)
  }

  stop(visit: Visit, how: Stop['how'], written: Written): void {
    const running = { visit, call: `${how} of ${written.text}` }
    this.#running.add(running)
    this.#stop(visit, how, written)
      .finally(() => this.#running.delete(running))
      .catch((error) => {
        // The outbox forgets finished messages, and `cancel` then knows nothing of them.
        if (!(how === 'cancel' && hasErrorCode(error, 'ERR_INVALID_ARGUMENT'))) {
          this.#checkRejection(visit, how, error)
        }
      })
  }

  /** Retries one message, or all that have failed. */
  retry(visit: Visit, written?: Written): void {
    const { user, tab, channel } = visit
    this.#room.note(`${user.name} retries ${written?.text ?? 'all'}`)
    tab
      .run(() => (written?.id === undefined ? channel.retry() : channel.retry(written.id)))
      .catch((error) => {
        const isRefused = written !== undefined && hasErrorCode(error, 'ERR_INVALID_ARGUMENT')
        if (!isRefused && !hasErrorCode(error, 'ERR_LIMIT_EXCEEDED')) {
          this.#checkRejection(visit, 'retry', error)
        }
      })
  }

  /** No node has accepted a cancelled message, none waits for a deletion that has ended, and nothing is left of a deleted, unsent one. */
  async checkOutcomes({ account, channel }: Visit): Promise<void> {
    const room = this.#room
    const { ledger, network } = room
    for (const { text, id = '', stops } of ledger.all.filter((one) => one.account === account)) {
      if (stops.some(({ outcome }) => outcome === 'cancelled') && network.fates.has(text)) {
        room.problem('cancelled-but-sent', `a node has accepted ${text}`)
      }
      const entry = await account.outbox.entry(id)
      const deletions = await Promise.all(
        ledger.withdrawalsOf(text).map((one) => account.outbox.entry(one.id ?? ''))
      )
      if (
        entry?.state === 'queued' &&
        deletions.length > 0 &&
        deletions.every((one) => one === undefined || isFinished(one))
      ) {
        room.problem('held-for-ever', `${text} still waits, although its deletion has ended`)
      }
      const isDeleted = ledger
        .withdrawalsOf(text)
        .some((one) => network.fates.get(one.text)?.isStored)
      if (isDeleted && !network.pushed.has(text)) {
        room.reached.add('a message that was deleted before it left')
        if (
          (entry?.state ?? 'failed') === 'failed' &&
          channel.messages.some((one) => one.id === id)
        ) {
          room.problem('unsent-but-listed', `${text} has never left, and keeps a placeholder`)
        }
        if ((await account.outbox.message(id)) !== undefined) {
          room.problem('deleted-but-queued', `the outbox still has ${text}`)
        }
      }
    }
  }

  checkCalls(): void {
    for (const { call } of [...this.#running].filter(({ visit }) => !visit.tab.isDead)) {
      this.#room.problem('call', `${call} hangs`)
    }
  }

  async #stop(visit: Visit, how: Stop['how'], written: Written): Promise<void> {
    const room = this.#room
    const { user, tab, channel, account } = visit
    const { id = '', text } = written
    const related = room.ledger.about(id).filter((one) => one.account === account && one.id)
    const stop: Stop = { how, account }
    written.stops.push(stop)
    room.note(`${user.name} calls ${how} for ${text}`)
    if (how === 'cancel') {
      stop.outcome = await tab.run(() => channel.cancel(id))
    } else {
      await tab.run(() => channel.remove(id))
      const entry = await account.outbox.entry(id)
      stop.outcome = entry && OUTCOMES[entry.state]
    }
    const { outcome } = stop
    room.note(`${how} of ${text}: ${outcome ?? 'done'}`)
    room.reached.add(`${how} of ${written.kind ?? 'a post'}: ${outcome ?? 'done'}`)
    if (outcome === 'cancelled' || outcome === 'may-have-left') {
      const along = related.filter(
        (one) =>
          (one.kind === 'edits' || (one.kind === 'likes' && outcome === 'cancelled')) &&
          !room.network.fates.has(one.text)
      )
      for (const one of [written, ...along]) {
        this.#stopped.set(one.text, `${how} of ${text}`)
      }
    }
  }

  #checkPush(text: string): void {
    const room = this.#room
    const { ledger, network, time } = room
    // A push in the same millisecond was already under way.
    const deletion = ledger
      .withdrawalsOf(text)
      .find(
        ({ savedAtMs = Infinity, stops }) =>
          savedAtMs < time.nowMs && stops.every(({ outcome }) => outcome !== undefined)
      )
    const cause = this.#stopped.get(text) ?? deletion?.text
    if (room.kind === 'related') {
      room.note(`a push of ${text} starts`)
    }
    if (cause !== undefined) {
      const rule = network.pushed.has(text) ? 'withdrawn-but-repeated' : 'withdrawn-but-sent'
      room.problem(rule, `${text} is pushed after ${cause}`)
    }
  }

  #checkRejection({ user, account, isClosed }: Visit, call: string, error: unknown): void {
    this.#room.note(`${call} rejects: ${String(error)}`)
    if (!isClosed && !account.isDeleted && !user.lacksRoom(error)) {
      this.#room.problem('call', `${call}: ${String(error)}`)
    }
  }
}
