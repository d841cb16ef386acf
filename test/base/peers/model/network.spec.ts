import { expect } from 'chai'
import { toPubsubTopic } from '../../../../src/base/message/topics.ts'
import { copyNetwork, toNetworkConfig } from '../../../../src/base/peers/cluster.ts'
import { thrown } from '../../../helpers/collect.ts'

const EIGHT = [0, 1, 2, 3, 4, 5, 6, 7]

describe('toNetworkConfig', () => {
  it('uses the shards of a public cluster, whichever shards the node serves', () => {
    for (const [clusterId, shards] of [
      [1, EIGHT],
      [2, EIGHT],
      [3, EIGHT],
      [16, [32]]
    ] as const) {
      for (const served of [[], [5], [0, 1, 2], [32, 64]]) {
        expect(toNetworkConfig({ clusterId, shards: served })).to.deep.equal({ clusterId, shards })
      }
    }
  })

  it('puts every content topic of the Status network on shard 32', () => {
    const network = toNetworkConfig({ clusterId: 16, shards: [32, 64] })
    expect(toPubsubTopic('/status/1/community/rfc26', network)).to.equal('/waku/2/rs/16/32')
  })

  it('uses autosharding if the shards are numbered from 0 without gaps', () => {
    for (const shards of [[0], [0, 1, 2]]) {
      expect(toNetworkConfig({ clusterId: 66, shards })).to.deep.equal({ clusterId: 66, shards })
    }
  })

  it('uses static sharding for any other set of shards', () => {
    expect(toNetworkConfig({ clusterId: 66, shards: [32, 64] })).to.deep.equal({
      clusterId: 66,
      pubsubTopics: ['/waku/2/rs/66/32', '/waku/2/rs/66/64']
    })
    expect(toNetworkConfig({ clusterId: 66, shards: [0, 2] })).to.have.property('pubsubTopics')
  })

  it('throws UnsupportedError if the metadata is incomplete', () => {
    expect(thrown(() => toNetworkConfig({ shards: [0] }))).to.include({ code: 'ERR_UNSUPPORTED' })
    expect(thrown(() => toNetworkConfig({ clusterId: 66, shards: [] }))).to.include({
      code: 'ERR_UNSUPPORTED'
    })
  })

  it('throws ProtocolViolationError if a cluster or shard is out of range', () => {
    expect(toNetworkConfig({ clusterId: 0xffff, shards: [1023] })).to.have.property('pubsubTopics')
    for (const metadata of [
      { clusterId: 0x10000, shards: [0] },
      { clusterId: 66, shards: [1024] },
      { clusterId: 1, shards: [1024] }
    ]) {
      expect(thrown(() => toNetworkConfig(metadata))).to.include({ code: 'ERR_PROTOCOL_VIOLATION' })
    }
  })
})

describe('copyNetwork', () => {
  it('copies the arrays', () => {
    const shards = [3, 1]
    const pubsubTopics = ['/waku/2/rs/5/1', 'unnamed']
    const automatic = copyNetwork({ clusterId: 0, shards })
    const fixed = copyNetwork({ clusterId: 5, pubsubTopics })
    shards.pop()
    pubsubTopics.pop()
    expect(automatic).to.deep.equal({ clusterId: 0, shards: [3, 1] })
    expect(fixed).to.deep.equal({ clusterId: 5, pubsubTopics: ['/waku/2/rs/5/1', 'unnamed'] })
  })

  it('accepts an array that a framework has wrapped in a proxy', () => {
    const pubsubTopics = new Proxy(['/waku/2/rs/5/1'], {})
    const network = { clusterId: 5, pubsubTopics: ['/waku/2/rs/5/1'] }
    expect(copyNetwork({ clusterId: 5, pubsubTopics })).to.deep.equal(network)
  })
})
