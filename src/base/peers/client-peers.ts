import type { ManagedServicePeers } from './service-peers.ts'

/** What the helpers of a client need of its service peers. An app's own ones may lack all of it. */
export type WatchedPeers = Partial<
  Pick<ManagedServicePeers, 'closing' | 'isConnected' | 'onChange' | 'peers'>
>

/** The service peers of each client. A member would get in the way of apps' subclasses and mocks. */
export const PEERS_OF_CLIENTS = /* @__PURE__ */ new WeakMap<object, WatchedPeers>()

/** Calls a listener whenever one more node is connected. Returns a function that removes it. */
export function onConnect(peers: WatchedPeers | undefined, listener: () => void): () => void {
  const countConnected = (): number =>
    peers?.peers?.filter(({ isConnected }) => isConnected).length ?? 0
  let before = countConnected()
  const stop = peers?.onChange?.(() => {
    const count = countConnected()
    if (count > before) {
      listener()
    }
    before = count
  })
  return () => stop?.()
}
