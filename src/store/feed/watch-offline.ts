import { isOffline, onOnline } from '../../base/lib/listeners.ts'
import { OFFLINE } from '../../base/lib/offline.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { ConnectionError } from '../../errors.ts'

/**
 * Calls a listener with an error when the light node's status becomes `offline`, and without one when that ends. Calls wait for the
 * network, so a feed would otherwise learn of it only after their timeout.
 */
export function watchOffline(
  peers: ServicePeers,
  listener: (error: Error | undefined) => void,
  signal: AbortSignal
): void {
  let wasOffline = false
  const check = (): void => {
    // A node on the same machine works without a network.
    if (wasOffline !== (!peers.isConnected && isOffline())) {
      wasOffline = !wasOffline
      listener(wasOffline ? new ConnectionError(OFFLINE) : undefined)
    }
  }
  signal.addEventListener('abort', peers.onChange(check))
  globalThis.addEventListener?.('offline', check, { signal })
  onOnline(check, signal)
  check()
}
