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

interface Details {
  'waku:connection': boolean
  'waku:health': HealthStatus
}

/** Takes the name of an event as text, instead of a member of `WakuEvent`. */
type ListenByName = <Name extends keyof Details>(
  type: Name,
  listener: (event: CustomEvent<Details[Name]>) => void,
  options?: boolean | AddEventListenerOptions
) => void

declare module '@waku/interfaces' {
  interface LightNode {
    events: IWaku['events'] & Record<'addEventListener' | 'removeEventListener', ListenByName>
  }
}
