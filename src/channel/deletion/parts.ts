import type { ChannelContext } from '../context.ts'
import type { Feed } from '../view/feed.ts'
import type { View } from '../view/view.ts'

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
