// Types of @waku/sdk 0.0.34 that later versions have renamed or narrowed.
import type {
  HealthStatus,
  IWaku,
  LightPushError,
  ProtocolError,
  ThisOrThat
} from '@waku/interfaces'

/** A failure of `lightPush.send`. */
export interface Failure {
  error: ProtocolError | LightPushError
  peerId?: IWaku['peerId']
}

/** The result of `lightPush.send`. */
export interface SDKProtocolResult {
  successes: IWaku['peerId'][]
  failures: Failure[]
}

/** The result at one node. */
export type CoreProtocolResult = ThisOrThat<'success', IWaku['peerId'], 'failure', Failure>

type Options = boolean | AddEventListenerOptions

/** Takes the name of an event as text, instead of a member of `WakuEvent`. */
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
