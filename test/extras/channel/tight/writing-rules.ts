import { hasErrorCode } from 'waku-light/errors'
import { isFinished, isRetryable } from '../../../../src/extras/outbox/entry.ts'
import type { Written } from './ledger.ts'
import type { Room } from './room.ts'
import type { Account, Visit } from './user.ts'

interface Send extends Written {
  readonly visit: Visit
  readonly atMs: number
  /** A `flush` has rejected after the outbox had dropped it. */
  isReported?: boolean
}

/** Calls `send` and `flush`, and checks what they have promised. */
export class WritingRules {
  readonly #room: Room
  readonly #sends: Send[] = []

  constructor(room: Room) {
    this.#room = room
  }

  /** @param relation - the end of a related text */
  send(visit: Visit, relation = ''): Written {
    const room = this.#room
    const { user, tab, channel, account } = visit
    const written = room.ledger.add(room.nextText(user.name) + relation, account)
    const send: Send = Object.assign(written, { visit, atMs: room.time.nowMs })
    const waiting = this.#countWaiting(account)
    this.#sends.push(send)
    room.note(`${user.name} sends ${send.text}`)
    const onRejected = async (error: unknown): Promise<void> => {
      send.rejection = String(error)
      room.note(`${send.text} is rejected: ${send.rejection}`)
      if (hasErrorCode(error, 'ERR_LIMIT_EXCEEDED')) {
        room.reached.add('maxEntries')
        const count = Math.max(await this.#countWaiting(account), await waiting)
        // A call in a tab that has crashed still sees the outbox of that moment.
        if (count < room.limits.maxEntries - 1 && !tab.isDead) {
          room.problem('send-limit', `${send.text} is rejected while only ${count} messages wait`)
        }
      } else if (
        !(user.browser.failsAllWrites && user.lacksRoom(error)) &&
        !(hasErrorCode(error, 'ERR_CLOSED') && (visit.isClosed || account.isDeleted)) &&
        !(hasErrorCode(error, 'ERR_STORAGE') && account.isDeleted)
      ) {
        room.problem('call', `send: ${send.rejection}`)
      }
    }
    tab
      .run(() => channel.send(send.text))
      .then((id) => {
        send.id = id
        send.savedAtMs = room.time.nowMs
      }, onRejected)
      .catch((error) => room.problem('call', String(error)))
    return send
  }

  /** `flush` must not resolve while a message is not stored, unless an earlier call has said that it was dropped. */
  async flush(visit: Visit): Promise<void> {
    const room = this.#room
    const { user, tab, channel, account } = visit
    const owed = this.#owed(account)
    const deleted = this.#resolved(account).filter(
      ({ text }) =>
        !room.network.pushed.has(text) &&
        room.ledger.withdrawalsOf(text).some((one) => this.#fate(one.text).isStored)
    )
    room.note(`${user.name} flushes`)
    try {
      await tab.run(() => channel.flush())
      const lost = this.#owed(account).filter(
        (one) => owed.includes(one) && !one.isReported && !this.#fate(one.text).isStored
      )
      if (lost.length > 0) {
        room.problem('flush', `it resolves, and no node has ${lost.map(({ text }) => text).join()}`)
      }
    } catch (error) {
      room.note(`the flush of ${user.name} rejects: ${String(error)}`)
      if (hasErrorCode(error, 'ERR_NOT_STORED')) {
        for (const { text } of deleted.filter(({ id = '' }) => error.ids.includes(id))) {
          room.problem('flush-withdrawn', `it reports ${text}, which was deleted before it left`)
        }
        for (const send of await this.#dropped(account)) {
          send.isReported = true
        }
      } else if (!visit.isClosed && !account.isDeleted) {
        room.problem('call', `flush: ${String(error)}`)
      }
    }
  }

  /** Each call has ended, and no node has seen a message whose call was rejected. */
  checkCalls(): void {
    const room = this.#room
    for (const { text, id, rejection, visit } of this.#sends) {
      if (rejection !== undefined && room.network.offered.has(text)) {
        room.problem('rejected-but-sent', `${text} reached a node after ${rejection}`)
      } else if ((id ?? rejection) === undefined && !visit.tab.isDead) {
        room.problem('call', `the send of ${text} hangs`)
      }
    }
  }

  /** Each message is stored, published where no store could confirm it, or listed with a reason. Otherwise an error says that some were dropped. */
  async checkOutcomes({ user, account, channel }: Visit): Promise<void> {
    const room = this.#room
    const dropped = await this.#dropped(account)
    if (dropped.length > 0) {
      room.reached.add('maxFinished')
    }
    const saysDropped = hasErrorCode(channel.status.error, 'ERR_NOT_STORED')
    for (const send of this.#owed(account)) {
      const { isAccepted, isStored } = this.#fate(send.text)
      const listed = channel.messages
        .flatMap((one) => [one, ...(one.related ?? [])])
        .find(({ data }) => data === send.text)
      if (!isStored && dropped.includes(send)) {
        room.reached.add('maxFinished, of messages that are not stored')
      }
      // A published message may leave the list and the outbox. `flush` still has to report it.
      const entry = await account.outbox.entry(send.id ?? '')
      const hasLeft = entry === undefined || (listed === undefined && entry.reason !== undefined)
      const isAccountedFor =
        isStored ||
        (isAccepted && (hasLeft || user.shutOutUntilMs >= send.atMs)) ||
        listed?.reason !== undefined ||
        // A related message is listed only with its target. `retry()` finds it in the outbox.
        (send.kind !== undefined &&
          entry !== undefined &&
          isRetryable(entry) &&
          !entry.isCancelled) ||
        (dropped.includes(send) && (saysDropped || send.isReported))
      if (!isAccountedFor) {
        room.problem(
          'send-forgotten',
          `${send.text} is ${listed?.status ?? 'not listed'}, without a reason or an error; accepted: ${isAccepted}, dropped: ${dropped.includes(send)}, error: ${channel.status.error?.name}`
        )
      }
    }
  }

  #fate(text: string): { readonly isAccepted: boolean; readonly isStored: boolean } {
    return this.#room.network.fates.get(text) ?? { isAccepted: false, isStored: false }
  }

  #resolved(account: Account): Send[] {
    return this.#sends.filter(({ visit, id }) => visit.account === account && id !== undefined)
  }

  #owed(account: Account): Send[] {
    return this.#resolved(account).filter((send) => !this.#room.ledger.mayBeWithdrawn(send))
  }

  /** The messages that the outbox no longer has. */
  async #dropped(account: Account): Promise<Send[]> {
    const sends = this.#resolved(account)
    const ids = new Set<string | undefined>((await account.outbox.entries()).map(({ id }) => id))
    return sends.filter(({ id }) => !ids.has(id))
  }

  /** Counts the messages that wait to be published. */
  async #countWaiting({ outbox }: Account): Promise<number> {
    const entries = await outbox.entries()
    return entries.filter((entry) => !isFinished(entry) && entry.state !== 'published').length
  }
}
