import { Pace, type ServicePeer } from 'waku-light/internal'

const MAX_REQUESTS = 32

/** Returns a connected peer as readers see it. It has no health to track, because `PeerWatch` takes silent peers off the list. */
export function createStorePeer(peerId: string): ServicePeer {
  return {
    peerId,
    pace: new Pace(MAX_REQUESTS, Infinity),
    shards: undefined,
    listIndex: undefined,
    lacksService: false,
    isFailing: false,
    isUnresponsive: false,
    dialRefusal: undefined,
    isRedialing: false,
    isDownloading: false,
    isCutOff: false,
    reachedAtMs: -Infinity,
    dropError: undefined,
    hasId: (other) => other === peerId,
    mayOffer: () => true,
    mayBeSending: () => false,
    ping() {},
    disconnectIfSilent: () => false,
    probe: () => Promise.resolve(),
    recheck() {},
    demote() {}
  }
}
