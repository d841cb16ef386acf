import { HealthStatus, type IWaku, WakuEvent } from '@waku/interfaces'
import type { LightNode } from 'waku-light/node'

/** Apps add their listener after `waitForPeers()`, and count on getting the first event all the same. */
const HEALTH_DELAY_MS = 100

/** Goes by the number of connected nodes that offer filter, or of those that offer light push if they are fewer. */
export function healthOf(node: LightNode | undefined): HealthStatus {
  const connected = node?.peers.filter(({ isConnected }) => isConnected) ?? []
  const counts = (['filter', 'light-push'] as const).map(
    (service) => connected.filter(({ services }) => services?.includes(service)).length
  )
  const levels = [HealthStatus.Unhealthy, HealthStatus.MinimallyHealthy]
  return levels[Math.min(...counts)] ?? HealthStatus.SufficientlyHealthy
}

/** Sends `waku:connection` and `waku:health` when their values change. */
export function reportHealth(waku: IWaku): void {
  let { health } = waku
  let isConnected = false
  const check = (): void => {
    if (isConnected !== waku.isConnected()) {
      isConnected = !isConnected
      waku.events.safeDispatchEvent(WakuEvent.Connection, { detail: isConnected })
    }
    setTimeout(() => {
      if (health !== waku.health) {
        health = waku.health
        waku.events.safeDispatchEvent(WakuEvent.Health, { detail: health })
      }
    }, HEALTH_DELAY_MS)
  }
  for (const type of ['peer:connect', 'peer:identify', 'peer:disconnect'] as const) {
    waku.libp2p.addEventListener(type, check)
  }
}
