import type { ServicePeers } from './service-peers.ts'

/** Calls a listener with the number of connected nodes whenever it rises. Returns a function that removes it. */
export function onConnect(peers: ServicePeers, listener: (count: number) => void): () => void {
  const countConnected = (): number => peers.peers.filter(({ isConnected }) => isConnected).length
  let before = countConnected()
  return peers.onChange(() => {
    const count = countConnected()
    if (count > before) {
      listener(count)
    }
    before = count
  })
}
