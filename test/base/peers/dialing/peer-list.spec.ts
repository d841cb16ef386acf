import { expect } from 'chai'
import { rank } from '../../../../src/base/peers/dialing/peer-list.ts'
import { Peer, type PeerScore } from '../../../../src/base/peers/model/peer.ts'
import { ConnectionError, RemoteStatusError } from '../../../../src/errors.ts'

const BUSY = new RemoteStatusError({ statusCode: 429, statusDesc: '', requestId: '', peerId: '' })
const WANTED = ['/vac/waku/store-query/3.0.0']

/** Creates a peer, and applies its history. */
function peer(name: string, set: (peer: Peer) => void = () => undefined): Peer {
  const made = new Peer(name)
  set(made)
  return made
}

describe('rank', () => {
  it('sorts by refusal, then missing protocol, then rate limit, then connection and score', () => {
    const fail = (score: PeerScore): void => {
      for (let count = 0; count < 10; count++) {
        score.failed()
      }
    }
    const inOrder = [
      peer('connected'),
      peer('good', (one) => one.forService(WANTED).score.succeeded()),
      peer('untried'),
      peer('failing', (one) => {
        fail(one.dialScore)
        fail(one.forService(WANTED).score)
      }),
      peer('rate limited', (one) => one.forService(WANTED).pace.report(BUSY)),
      peer('rate limited and failing', (one) => {
        one.forService(WANTED).pace.report(BUSY)
        fail(one.dialScore)
      }),
      peer('unsupported', (one) => {
        one.protocols = ['/other/1']
        one.forService(WANTED).score.succeeded()
      }),
      peer('unsupported and rate limited', (one) => {
        one.protocols = ['/other/1']
        one.forService(WANTED).pace.report(BUSY)
      }),
      peer('refused', (one) => {
        one.refusal = new ConnectionError('no')
        one.forService(WANTED).score.succeeded()
      })
    ]
    const isConnected = ({ peerId }: Peer): boolean => peerId === 'connected'
    for (const given of [inOrder, [...inOrder].reverse()]) {
      const names = rank(given, WANTED, isConnected).map(({ peerId }) => peerId)
      expect(names).to.deep.equal(inOrder.map(({ peerId }) => peerId))
    }
  })

  it('keeps the configured order of nodes without a history', () => {
    const peers = ['b', 'a', 'c'].map((name) => peer(name))
    expect(rank(peers, [], () => false)).to.deep.equal(peers)
  })
})
