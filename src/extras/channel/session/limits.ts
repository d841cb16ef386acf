import { MAX_NEEDED_MESSAGES } from '../../archive/retention.ts'

/** The limits of a storage that are no options. The simulation makes them small. */
export interface Limits {
  /** Of messages that wait to be sent. @default that of an outbox */
  readonly maxEntries?: number
  /** Of finished messages that the outbox remembers, for each outcome. @default that of an outbox */
  readonly maxFinished?: number
  /** A first visit fetches about this many messages. If they do not fill its first page, the channel asks for more. */
  readonly firstCount: number
  /** Of messages that wait in memory for a failed storage. Earlier ones are fetched from a store node again. */
  readonly maxUnsaved: number
  /** Of messages that a topic keeps for its readers. */
  readonly maxNeeded: number
}

export const LIMITS: Limits = {
  firstCount: 200,
  maxUnsaved: 100,
  maxNeeded: MAX_NEEDED_MESSAGES
}
