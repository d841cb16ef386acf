import { type Changing, delay, until } from '../../lib/deadline.ts'
import { isOffline } from '../../lib/listeners.ts'
import type { LeaderState } from './tab-messages.ts'

/** How long the leading tab may be without a connection before other tabs connect too. */
const OUTAGE_MS = 10_000
/** How long the leading tab has to connect once another tab has. */
const REDIAL_MS = 5_000

/** The node of a tab. */
export interface Standby extends Changing {
  readonly isConnected: boolean
  /** Keeps a node until the signal is aborted. If the tab leads by then, it goes on using that node. */
  standBy(signal: AbortSignal): Promise<void>
}

export interface StandbyInit {
  readonly tabs: Changing & { readonly leader: string | undefined; readonly state: LeaderState }
  readonly own: Standby
  /** Whether the storage fails in this tab, so that it must not lead. */
  readonly isBroken: () => boolean
  /** Asks the leading tab to connect at once. */
  readonly askToRedial: () => void
}

/**
 * Connects this tab during each long outage of the leading one, until the signal is aborted. Calls `takeOver` only when this tab is
 * connected and the leader is not, so the lead stays where it is while all tabs are offline.
 */
export async function runStandby(
  init: StandbyInit,
  takeOver: () => void,
  signal: AbortSignal
): Promise<void> {
  const { tabs, own, isBroken } = init
  const isNeeded = (): boolean => !!tabs.leader && !isConnected(tabs.state) && !isBroken()
  while (!signal.aborted) {
    const over = new AbortController()
    const outage = AbortSignal.any([signal, over.signal])
    const removeListener = tabs.onChange(() => isNeeded() || over.abort())
    let standing: Promise<void> | undefined
    try {
      await until(tabs, isNeeded, outage)
      await waitWhileOnline(OUTAGE_MS, outage)
      standing = own.standBy(outage)
      await outrunLeader(init, outage)
      removeListener()
      takeOver()
    } catch {
      removeListener()
    }
    await standing
  }
}

/** Earlier releases do not say whether their node is connected. Without a node, they have no status for any topic. */
function isConnected({ isConnected, topics }: LeaderState): boolean {
  return isConnected ?? Object.values(topics).some((topic) => topic && topic.status !== 'offline')
}

/** Waits, and starts again if the browser was offline at the start or at the end. */
async function waitWhileOnline(ms: number, signal: AbortSignal): Promise<void> {
  let wasOffline: boolean
  do {
    wasOffline = isOffline()
    await delay(ms, signal)
  } while (wasOffline || isOffline())
}

/** Resolves when this tab is connected, and the leader has had time to try again: it may only have been pausing between two dials. */
async function outrunLeader(
  { tabs, own, askToRedial }: StandbyInit,
  signal: AbortSignal
): Promise<void> {
  let asked: string | undefined
  do {
    await until(own, () => own.isConnected, signal)
    asked = tabs.leader
    askToRedial()
    await delay(REDIAL_MS, signal)
  } while (!own.isConnected || asked !== tabs.leader)
}
