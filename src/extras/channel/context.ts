import type { ChannelSettings } from './options.ts'
import type { Session } from './session/session.ts'
import type { Topic } from './topics.ts'
import type { Decoder } from './view/decoder.ts'

/** What the parts of one channel share. */
export interface ChannelContext<T> extends Session {
  readonly topic: Topic
  /** Identifies the topic. */
  readonly key: string
  readonly settings: ChannelSettings<T>
  readonly decoder: Decoder<T>
  /** Aborted when the channel is closed. */
  readonly signal: AbortSignal
  /** Aborted a little later, when the channel must stop writing. If its topic or its storage is deleted, that is at once. */
  readonly released: AbortSignal
  /** Tells the app's listeners if the messages or the status have changed. */
  readonly notify: () => void
}
