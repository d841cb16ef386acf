import { expect } from 'chai'
import { RateLimiter } from '../src/limits/rate-limiter.ts'

describe('RateLimiter', () => {
  it('gives a peer no new allowance when it prunes its buckets', () => {
    const limiter = new RateLimiter({ perPeer: { count: 3, periodMs: 1_000 } }, () => 0)
    const admitted = Array.from({ length: 5 }, () => {
      limiter.prune()
      return limiter.admit('peer', '127.0.0.1')
    })
    expect(admitted).to.deep.equal([true, true, true, false, false])
  })
})
