import type { CancelOutcome } from 'waku-light/channel'
import { parse } from '../related-texts.ts'

/** A user's storage. The ledger only compares them. */
type Account = object

/** A call of `cancel` or `remove`. */
export interface Stop {
  readonly how: 'cancel' | 'remove'
  readonly account: Account
  /** Stays unset if the call rejects or its tab crashes. It may have had its effect all the same. */
  outcome?: CancelOutcome | undefined
}

/** A message that somebody has written. */
export interface Written extends Readonly<ReturnType<typeof parse>> {
  readonly text: string
  /** Unset for the messages of others. */
  readonly account: Account | undefined
  readonly stops: Stop[]
  /** Both are set once `send` has resolved. */
  id?: string
  savedAtMs?: number
  rejection?: string
}

/** Who has written what about which message, and what they have taken back. */
export class Ledger {
  readonly #written = new Map<string, Written>()
  readonly #related = new Map<string | undefined, Written[]>()

  get all(): Written[] {
    return [...this.#written.values()]
  }

  add(text: string, account?: Account): Written {
    const written: Written = { text, ...parse(text), account, stops: [] }
    this.#written.set(text, written)
    if (written.target !== undefined) {
      this.#related.set(written.target, [...this.about(written.target), written])
    }
    return written
  }

  get(text: string): Written | undefined {
    return this.#written.get(text)
  }

  about(id: string | undefined): readonly Written[] {
    return this.#related.get(id) ?? []
  }

  /** The author's deletions of a text, or of the message that it edits. Leaves out rejected and cancelled ones. */
  deletionsOf(text: string): Written[] {
    const { id, kind, target, author } = this.get(text) ?? {}
    return [...this.about(id), ...(kind === 'edits' ? this.about(target) : [])].filter(
      (one) =>
        one.kind === 'deletes' &&
        one.author === author &&
        one.rejection === undefined &&
        !one.stops.some(({ outcome }) => outcome === 'cancelled')
    )
  }

  /** The same without deletions of other people's posts, which hold nothing back. */
  withdrawalsOf(text: string): Written[] {
    return this.deletionsOf(text).filter(({ target, author }) =>
      this.all.some((one) => one.id === target && one.author === author)
    )
  }

  /** Whether a storage may have erased or removed a text. */
  mayBeGone(text: string, account: Account): boolean {
    return (
      this.deletionsOf(text).length > 0 ||
      (this.get(text)?.stops ?? []).some((one) => one.how === 'remove' && one.account === account)
    )
  }

  /** Whether the author has done something after which a message need not be sent. */
  mayBeWithdrawn({ text, kind, target, account, stops }: Written): boolean {
    if (stops.some((one) => one.account === account) || this.deletionsOf(text).length > 0) {
      return true
    }
    const post = target === undefined ? undefined : this.all.find(({ id }) => id === target)
    if (post === undefined || post.account !== account || kind === 'deletes') {
      return false
    }
    const takesAlong = ({ outcome = 'cancelled' }: Stop): boolean =>
      outcome === 'cancelled' || (outcome === 'may-have-left' && kind === 'edits')
    return (
      post.stops.some((one) => one.account === account && takesAlong(one)) ||
      this.deletionsOf(post.text).length > 0
    )
  }
}
