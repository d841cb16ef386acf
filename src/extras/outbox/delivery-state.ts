import type { HashFinder } from '../../base/peers/read-policy.ts'
import type { SentMessage } from './entry.ts'
import type { EntryChange } from './session.ts'

/** Why a look-up has not found the message. Undefined if there was none. */
export type Miss = 'absent' | 'no-answer' | 'forbidden' | undefined

/** What a delivery is doing. Each round starts from the saved entry, and ends with a pause. */
export type State =
  | { readonly name: 'starting' }
  /** Asks the store nodes for the copies that may have left. */
  | { readonly name: 'looking-up'; readonly store: HashFinder }
  /** Picks what to do for a message that isn't known to be stored. */
  | { readonly name: 'choosing'; readonly miss?: Miss; readonly isThorough?: boolean }
  /** Pushes the `previous` copy again, or one with a new timestamp. */
  | {
      readonly name: 'sending'
      readonly previous?: SentMessage
      readonly isRetried?: boolean | undefined
    }
  /** Brings the last copy to one more node. */
  | { readonly name: 'spreading'; readonly last: SentMessage }
  /** Leaves the store nodes time to receive the last copy. */
  | { readonly name: 'settling'; readonly last: SentMessage; readonly miss: Miss }
  /** That time is over, so the message needs a new timestamp or has failed. */
  | { readonly name: 'overdue'; readonly miss: Miss }
  | { readonly name: 'finishing' | 'giving-up'; readonly change: EntryChange }
  | { readonly name: 'pausing'; readonly pauseMs?: number | undefined }

export function toPause(pauseMs?: number): State {
  return { name: 'pausing', pauseMs }
}
