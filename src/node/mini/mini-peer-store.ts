import type { PeerStore } from '@libp2p/interface'

/** Creates a peer store without the methods that `keepPeersInMemory` adds to it. */
export function createPeerStore(): PeerStore {
  const store = {} as PeerStore
  return Object.assign(store, {
    getInfo: async (id) => ({ id: (await store.get(id)).id, multiaddrs: [] }),
    consumePeerRecord: async () => false // the store keeps no addresses
  } satisfies Partial<PeerStore>)
}
