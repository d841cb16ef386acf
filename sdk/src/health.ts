import { HealthStatus, type IWaku, WakuEvent } from '@waku/interfaces'
import { poolOf } from 'waku-light/internal'
import type { Session } from './session.ts'

/** Apps add their listener after `waitForPeers()`, and count on getting the first event all the same. */
const HEALTH_DELAY_MS = 100

/** Sends `waku:connection` and `waku:health` until the session is closed. Returns a function that gives the current health. */
export function reportHealth(waku: IWaku, { node, signal }: Session): () => HealthStatus {
  let reported: HealthStatus = HealthStatus.Unhealthy
  let health: HealthStatus = reported
  let hasPeers = false
  let timer: ReturnType<typeof setTimeout> | undefined
  /** Goes by the connected nodes with filter and with light push. As in `@waku/sdk`, one of these and several of those change nothing. */
  const getHealth = (): HealthStatus => {
    const [filter, lightPush] = (['filter', 'light-push'] as const).map(
      (service) =>
        node.peers.filter(({ isConnected, services }) => isConnected && services?.includes(service))
          .length
    ) as [number, number]
    const one = filter === lightPush ? HealthStatus.MinimallyHealthy : health
    const levels = [HealthStatus.Unhealthy, one]
    health = levels[Math.min(filter, lightPush)] ?? HealthStatus.SufficientlyHealthy
    return health
  }
  const reportConnection = (): unknown =>
    waku.events.safeDispatchEvent(WakuEvent.Connection, { detail: waku.isConnected() })
  const check = (): void => {
    if (hasPeers !== node.connectedPeers.length > 0) {
      hasPeers = !hasPeers
      reportConnection()
    }
    getHealth() // A state counts even if it is too short to be reported.
    clearTimeout(timer)
    timer = setTimeout(() => {
      timer = undefined
      if (!signal.aborted && reported !== getHealth()) {
        reported = getHealth()
        waku.events.safeDispatchEvent(WakuEvent.Health, { detail: reported })
      }
    }, HEALTH_DELAY_MS)
  }
  for (const type of ['peer:connect', 'peer:identify', 'peer:disconnect'] as const) {
    waku.libp2p.addEventListener(type, check, { signal })
  }
  // The light node may learn a node's services after these events.
  poolOf(node).onChange(() => {
    if (timer === undefined && !signal.aborted && reported !== getHealth()) {
      check()
    }
  })
  for (const type of ['online', 'offline']) {
    globalThis.addEventListener?.(type, reportConnection, { signal })
  }
  return getHealth
}
