import { expect } from 'chai'
import { PeerScore, serviceOf, servicesOf, toPeers } from '../../../../src/base/peers/model/peer.ts'
import { useFakeClock } from '../../../helpers/fake-clock.ts'

const PEER_ID = '12D3KooWGyCFqLm5mGxnDhCMnUxtgWTHfzLpoUq7FbqmSWXfKdmA'
const GOOD = `/dns4/a.example/tcp/443/wss/p2p/${PEER_ID}`
const BAD = `/dns4/a.example/tcp/80/p2p/${PEER_ID}`
const WORSE = `/ip4/10.0.0.1/tcp/443/wss/p2p/${PEER_ID}`
const POLICY = { secureContextOnly: false, allowPrivateAddresses: false }

describe('toPeers', () => {
  it('throws if a node has no usable address, with the reason for the first one', () => {
    const { peers, skipped } = toPeers([BAD, WORSE], POLICY)
    expect(peers.map(({ peerId, refusal }) => ({ peerId, refusal }))).to.deep.equal([
      { peerId: PEER_ID, refusal: skipped[0]?.error }
    ])
    expect(skipped.map(({ error }) => error)).to.have.length(2)
  })

  it('accepts a node if one of its addresses is usable, wherever it is listed', () => {
    for (const addresses of [
      [GOOD, BAD],
      [BAD, GOOD],
      [BAD, GOOD, WORSE]
    ]) {
      const { peers, skipped } = toPeers(addresses, POLICY)
      expect(peers).to.have.length(1)
      expect(peers[0]?.refusal).to.equal(undefined)
      expect(peers[0]?.multiaddrs.map(String)).to.deep.equal([GOOD])
      expect(skipped).to.have.length(addresses.length - 1)
    }
  })
})

describe('servicesOf', () => {
  it('returns each service once, in a fixed order', () => {
    const protocols = [
      '/vac/waku/store-query/3.0.0',
      '/vac/waku/lightpush/3.0.0',
      '/vac/waku/store/2.0.0-beta4',
      '/ipfs/ping/1.0.0'
    ]
    expect(servicesOf(protocols)).to.deep.equal(['light-push', 'store'])
  })

  it('does not mistake the name of a service for a protocol', () => {
    expect(servicesOf(['store', 'sync', 'light-push'])).to.deep.equal([])
    expect(serviceOf('/ipfs/ping/1.0.0')).to.equal('/ipfs/ping/1.0.0')
  })
})

const MINUTE_MS = 60_000

describe('PeerScore', () => {
  const clock = useFakeClock()

  it('starts at 0, rises after a success and falls after a failure', () => {
    const [unknown, good, bad] = [new PeerScore(), new PeerScore(), new PeerScore()]
    good.succeeded()
    bad.failed()
    expect(unknown.value).to.equal(0)
    expect(good.value).to.be.above(0)
    expect(bad.value).to.be.below(0)
  })

  it('halves every minute', async () => {
    const score = new PeerScore()
    score.failed()
    const before = score.value
    await clock.pass(MINUTE_MS)
    expect(score.value).to.equal(before / 2)
    await clock.pass(9 * MINUTE_MS)
    expect(Math.abs(score.value)).to.be.below(0.01)
  })

  it('falls with each failure in a row down to a limit, and forgets them after a success', () => {
    const score = new PeerScore()
    const values = Array.from({ length: 20 }, () => {
      score.failed()
      return score.value
    })
    expect(values[1]).to.be.below(values[0] ?? 0)
    expect(values.at(-1)).to.equal(values.at(-2))
    score.succeeded()
    expect(score.value).to.equal(1)
    score.failed()
    expect(score.value).to.equal(values[0])
  })

  it('handles a clock that is set back [RE-9]', () => {
    const score = new PeerScore()
    score.failed()
    clock.nowMs -= 1000 * MINUTE_MS
    expect(score.value).to.equal(-2)
  })
})
