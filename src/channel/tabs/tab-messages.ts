import type { ArchivedMessage } from '../../archive/archive.ts'
import type { StoredMessage } from '../../message/message.ts'
import type { OutboxMessage } from '../../outbox/entry.ts'
import type { FollowerState } from '../../resume/follower.ts'
import type { Topic } from '../topics.ts'

/** What the leading tab knows. */
export interface LeaderState {
  /** By the key of the topic. */
  readonly topics: Readonly<Record<string, FollowerState | undefined>>
  /** Whether its node is connected to a service node. Earlier releases leave it out. */
  readonly isConnected?: boolean | undefined
  /** Why the storage fails, or why there is no node. */
  readonly error?: Error | undefined
  /** That of its node. Earlier releases leave it out. */
  readonly peerId?: string | undefined
  /** Identifies its last call of `connect`, if that has failed. It may still have a node from an earlier one. */
  readonly connectFailureId?: string | undefined
  /** How the service nodes disagree about the network. */
  readonly networkError?: Error | undefined
  /** How far the clock of this computer is ahead, if it is off by seconds. */
  readonly clockSkewMs?: number | undefined
  /** The limit of the network. */
  readonly maxMessageBytes?: number | undefined
}

/** Work that needs the connection, and so is done by the leading tab. */
export type Call = {
  readonly topic: Topic
} /** Results in false if there are no older messages. */ & (
  | { readonly name: 'loadOlder'; readonly count: number }
  /** Only the first request of a call of `synced` can follow a login. */
  | { readonly name: 'sync'; readonly isRepeat?: boolean }
  /** Reads the outbox again, and ends the attempts of cancelled messages. */
  | { readonly name: 'refresh' }
  /** Results once the leading tab holds and writes nothing of a content topic whose channels are closed. */
  | { readonly name: 'release' }
  | { readonly name: 'push'; readonly message: OutboxMessage; readonly untilMs: number }
)

/** News for all tabs. */
export type TabEvent =
  /** A channel was opened or closed, or needs other messages. */
  | { readonly type: 'needs' }
  /** A mark that the channels of this topic read has changed. */
  | { readonly type: 'marked'; readonly contentTopic: string }
  | { readonly type: 'ephemeral'; readonly message: StoredMessage }
  /** Messages that could not be saved in the archive. */
  | { readonly type: 'unsaved'; readonly messages: readonly ArchivedMessage[] }
  /** `forgetTopic` was called, or with a name `deleteConsumer`. */
  | {
      readonly type: 'forget'
      readonly contentTopic: string
      readonly consumer?: string | undefined
    }
  /** `deleteStorage` was called. */
  | { readonly type: 'delete' }

/** A message between tabs. */
export type TabMessage =
  | TabEvent
  /** The requests of a call are slow, but moving. */
  | { readonly type: 'progress'; readonly id: string }
  | { readonly type: 'ping' }
  /** Another tab is connected, and takes the lead unless the leading one connects soon. */
  | { readonly type: 'redial' }
  | {
      readonly type: 'leader'
      readonly leader: string
      readonly state: LeaderState
      readonly isWorking: boolean
    }
  | {
      readonly type: 'call'
      readonly leader: string | undefined
      readonly id: string
      readonly call: Call
    }
  | {
      readonly type: 'result'
      readonly id: string
      readonly value?: unknown
      readonly error?: Error
    }

/** Returns the name of the BroadcastChannel of a storage, and of the lock that its leading tab holds. */
export function toScope(name: string): string {
  return `waku-light/channel/${name}`
}
