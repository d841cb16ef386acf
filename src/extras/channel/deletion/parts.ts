import type { ChannelContext } from '../context.ts'
import type { Content } from '../view/channel-message.ts'
import type { Feed } from '../view/feed.ts'
import type { View } from '../view/view.ts'

/** Any other target matches no message, and stays out of the index. */
const MESSAGE_ID = /^[\da-f]{32,64}$/

/** The parts of a channel that deletion works with. */
export interface Parts<T> {
  readonly context: ChannelContext<T>
  readonly view: View<T>
  readonly feed: Feed<T>
}

/** What only the author of a message may do to it. */
export type Change = 'edit' | 'deletion'

/** What the app's data means. */
export interface Rules<T> {
  readonly placeholder: T
  /** An app that learns edits has to go through its stored messages again. */
  readonly hasEdits: boolean
  /** Only asked about related messages. Never throws. */
  readonly changeOf: (data: T) => Change | undefined
}

/** Returns what a message does to its target, if it is signed and not deleted itself. */
export function changeOf<T>(
  rules: Rules<T>,
  { about = '', data, isDeleted, signer }: Content<T>
): Change | undefined {
  return MESSAGE_ID.test(about) && !isDeleted && signer?.length ? rules.changeOf(data) : undefined
}
