import type { StoredMessage, WakuMessage } from '../../../base/message/message.ts'
import type { PushResult } from '../../../light-push/result.ts'
import type { ArchivedMessage } from '../../archive/archive.ts'
import type { OutboxMessage } from '../../outbox/entry.ts'
import type { FollowerState } from '../../resume/follower.ts'
import type { Topic } from '../topics.ts'

/** What the leading tab knows. */
export interface LeaderState {
  /** By the key of the topic. */
  readonly topics: Readonly<Record<string, FollowerState | undefined>>
  /** Whether its node is connected to a service node. */
  readonly isConnected?: boolean | undefined
  /** Why the storage fails, or why there is no node. */
  readonly error?: Error | undefined
  /** That of its node. */
  readonly peerId?: string | undefined
  /** Whether it is looking for a node that is admitted. */
  readonly isRenewing?: boolean | undefined
  /** How the service nodes disagree about the network. */
  readonly networkError?: Error | undefined
  /** How far the clock of this computer is ahead, if it is off by seconds. */
  readonly clockSkewMs?: number | undefined
  /** The newest timestamp that store nodes have shown, by content topic. */
  readonly newestStored?: Readonly<Record<string, bigint | undefined>> | undefined
  /** The limit of the network. */
  readonly maxMessageBytes?: number | undefined
}

/** Work that needs the connection, and so is done by the leading tab. */
export type Call = {
  readonly topic: Topic
} /** Results in false if there are no older messages. */ & (
  | { readonly name: 'loadOlder'; readonly count: number }
  /** Results in false if some node has not answered. Only the first request of a call of `synced` can follow a login. */
  | { readonly name: 'sync'; readonly isRepeat?: boolean; readonly tab?: string }
  /** Waits for the first two listed nodes, unless they are silent for `waitMs`. Results in the failure of the first, if any. */
  | { readonly name: 'confirm'; readonly waitMs: number }
  /** Reads the outbox again, and ends the attempts of cancelled messages. */
  | { readonly name: 'refresh' }
  /** Results once the leading tab holds and writes nothing of a content topic whose channels are closed. */
  | { readonly name: 'release' }
  | { readonly name: 'push'; readonly message: OutboxMessage; readonly untilMs: number }
)

/** Something that the service nodes allow or refuse. */
export interface Access extends Topic {
  readonly action: 'push' | 'query' | 'subscribe'
}

/** A refusal that is not new to the next leading tab. */
export interface KnownRefusal {
  readonly access: Access
  /** Above zero if it is still owed a call of `connect`. */
  readonly attempts: number
  readonly wasAdmitted: boolean
}

/** What a tab that takes the lead has to know, so that the tabs do not start the same attempts again and again. */
export interface Handover {
  readonly allowances: readonly KnownRefusal[]
  /** What has been admitted at some time. */
  readonly admitted: readonly string[]
  /** How often a `connect` that does not help has been called. */
  readonly repeats: number
  /** The attempts in a row that have helped. */
  readonly renewals: number
  /** The time since the last call of `synced`, and the calls that are still running. */
  readonly syncedAgoMs: number
  readonly callIds: readonly string[]
}

/** A refused message, ready to be sent through another node. */
export interface TrialPush {
  /** Names it in the event `stop-trial`. */
  readonly id: string
  readonly message: WakuMessage
  readonly pubsubTopic: string | undefined
  /** How far the clock that has stamped it is ahead of this computer's. */
  readonly clockOffsetMs: number
  readonly untilMs: number
}

/** What the leading tab can ask of any tab. Each method is about the node that `connect` has returned last in that tab. */
export interface TabMethods {
  /** Describes the node, if there is one and it is connected. */
  spare(): Promise<{ readonly peerId: string } | undefined>
  /** Calls the app's `connect`. */
  connect(isAfterLogin?: boolean): Promise<{ readonly peerId: string }>
  /** Tries to query or subscribe, and returns the error of each try. Without any, waits a while for a connection. */
  read(accesses: readonly Access[]): Promise<{
    readonly errors: readonly (Error | undefined)[]
    readonly isReady: boolean
  }>
  push(push: TrialPush): Promise<PushResult>
  /** Takes the lead, and goes on where the asking tab has stopped. */
  lead(handover: Handover): Promise<void>
}

/** News for all tabs. */
export type TabEvent =
  /** A channel was opened or closed, or needs other messages. */
  | { readonly type: 'needs' }
  /** A mark that the channels of this topic read has changed. */
  | { readonly type: 'marked'; readonly contentTopic: string }
  /** The message of a {@link TrialPush} must not be sent any more. */
  | { readonly type: 'stop-trial'; readonly id: string }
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
  /** The `connect` of a tab has returned a node. */
  | { readonly type: 'returned'; readonly tab: string }
  /** Asks each tab for a message of the type `tab`. */
  | { readonly type: 'roll-call' }
  | {
      readonly type: 'tab'
      readonly tab: string
      readonly hasSpare: boolean
      readonly hasNewNode: boolean
    }
  /** The leading tab calls a method of another one, and gets a `result`. */
  | {
      readonly type: 'request'
      readonly leader: string | undefined
      readonly tab: string
      readonly id: string
      readonly method: keyof TabMethods
      readonly argument: unknown
      readonly sentAtMs: number
    }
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
