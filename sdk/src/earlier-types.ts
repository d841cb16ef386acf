// Types of @waku/sdk 0.0.34 that later versions have renamed or narrowed.
import type {
  HealthStatus,
  IWaku,
  LightPushError,
  ProtocolError,
  ThisOrThat
} from '@waku/interfaces'

/** Describes a failure reported by `lightPush.send`. */
export interface Failure {
  error: ProtocolError | LightPushError
  peerId?: IWaku['peerId']
}

/** The result of `lightPush.send`. */
export interface SDKProtocolResult {
  successes: IWaku['peerId'][]
  failures: Failure[]
}

/** The result of a request to a single service node. */
export type CoreProtocolResult = ThisOrThat<'success', IWaku['peerId'], 'failure', Failure>

type Options = boolean | AddEventListenerOptions

/** Overloads that accept an event name as a string literal instead of a `WakuEvent` member. */
interface ListenByName {
  (
    type: 'waku:connection',
    listener: (event: CustomEvent<boolean>) => void,
    options?: Options
  ): void
  (
    type: 'waku:health',
    listener: (event: CustomEvent<HealthStatus>) => void,
    options?: Options
  ): void
}

declare module '@waku/interfaces' {
  interface LightNode {
    events: IWaku['events'] & Record<'addEventListener' | 'removeEventListener', ListenByName>
  }
}
