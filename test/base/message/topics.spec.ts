import { expect } from 'chai'
import { InvalidArgumentError } from 'waku-light/errors'
import { assertNetworkConfig, formatPubsubTopic, parsePubsubTopic } from 'waku-light/internal'
import { toPubsubTopic, toShard } from 'waku-light/message'
import { parseContentTopic } from '../../../src/base/message/topics.ts'
import vectors from '../../vectors/sharding.json' with { type: 'json' }
import { recorded } from '../wire/recorded.ts'

function throwsFor(parameter: string, call: () => unknown): void {
  expect(call).to.throw(InvalidArgumentError).with.property('parameter', parameter)
}

describe('parseContentTopic', () => {
  it('parses a topic of four parts as generation 0', () => {
    expect(parseContentTopic('/toychat/2/huilong/proto')).to.deep.equal({
      generation: 0,
      application: 'toychat',
      version: '2',
      name: 'huilong',
      encoding: 'proto'
    })
  })

  it('parses the generation of a topic of five parts', () => {
    expect(parseContentTopic('/7/toychat/2/huilong/proto')).to.include({
      generation: 7,
      application: 'toychat'
    })
    expect(parseContentTopic('/0/0/0/0/0')).to.include({
      generation: 0,
      application: '0',
      encoding: '0'
    })
  })

  it('names the parameter for any other value', () => {
    const malformed = [
      '',
      'bogus',
      '/',
      '/a/1/b',
      '/0/a/1/b/proto/x',
      '//1/b/proto',
      '/a//b/proto',
      '/a/1//proto',
      '/a/1/b/',
      '/x/a/1/b/proto',
      '//a/1/b/proto',
      '/-1/a/1/b/proto',
      '/1.5/a/1/b/proto',
      '/1234567890/a/1/b/proto',
      ' /a/1/b/proto',
      undefined,
      null,
      5
    ]
    for (const topic of malformed) {
      throwsFor('contentTopic', () => parseContentTopic(topic as string))
      throwsFor('criteria.contentTopics[1]', () =>
        parseContentTopic(topic as string, 'criteria.contentTopics[1]')
      )
    }
  })
})

describe('toShard', () => {
  const firstShards = (count: number): number[] => Array.from({ length: count }, (_, id) => id)

  for (const { source, application, version, shardCount, shard } of vectors) {
    it(`maps ${application}/${version} to shard ${shard} of ${shardCount} (${source})`, () => {
      expect(toShard(`/${application}/${version}/any/proto`, firstShards(shardCount))).to.equal(
        shard
      )
      expect(toShard(`/0/${application}/${version}/other/json`, firstShards(shardCount))).to.equal(
        shard
      )
    })
  }

  it('accepts and rejects the same topics as the reference node', () => {
    const cases = recorded('lightpush3').filter(({ id }) =>
      /auto-(ct|generation|topic-absent)/.test(id)
    )
    expect(cases).to.have.length(13)
    for (const { note, decoded } of cases) {
      const quoted = /content topic "(.*?)"/.exec(note)?.[1]
      const topic = quoted ?? '/toychat/2/huilong/proto'
      if (decoded.status_code === 200) {
        expect(toShard(topic, firstShards(8)), note).to.equal(3)
      } else {
        throwsFor('contentTopic', () => toShard(topic, firstShards(8)))
      }
    }
  })

  it('rejects a generation other than 0', () => {
    throwsFor('topic', () => toShard('/1/toychat/2/huilong/proto', [0], 'topic'))
  })

  it('chooses from the given shard ids', () => {
    expect(toShard('/toychat/2/huilong/proto', [32])).to.equal(32)
    const eight = [10, 20, 30, 40, 50, 60, 70, 80]
    expect(toShard('/toychat/2/huilong/proto', eight)).to.equal(40)
  })

  it('rejects invalid lists of shards', () => {
    for (const shards of [[], [-1], [1.5], [1024], ['1'], [3, 3], '8', undefined]) {
      throwsFor('shards', () => toShard('/a/1/b/proto', shards as never))
    }
    expect(toShard('/a/1/b/proto', [1023])).to.equal(1023)
  })
})

describe('formatPubsubTopic and parsePubsubTopic', () => {
  it('round-trip a shard', () => {
    for (const shard of [
      { clusterId: 0, shard: 0 },
      { clusterId: 16, shard: 7 },
      { clusterId: 65535, shard: 65535 }
    ]) {
      expect(parsePubsubTopic(formatPubsubTopic(shard))).to.deep.equal(shard)
    }
    expect(formatPubsubTopic({ clusterId: 1, shard: 3 })).to.equal('/waku/2/rs/1/3')
  })

  it('return undefined for topics in another format', () => {
    for (const topic of [
      '',
      'foo',
      '/waku/2/default-waku/proto',
      '/waku/2/rs/1',
      '/waku/2/rs/1/',
      '/waku/2/rs/1/3/4',
      '/waku/2/rs/65536/0',
      '/waku/2/rs/0/65536',
      '/waku/2/rs/-1/0',
      '/waku/2/rs/1/3 ',
      '/waku/2/rs/1/3\n',
      '/waku/2/rs/1/0x3',
      '/waku/1/rs/1/3'
    ]) {
      expect(parsePubsubTopic(topic), topic).to.equal(undefined)
    }
  })
})

describe('toPubsubTopic', () => {
  it('derives the shard with automatic sharding', () => {
    expect(
      toPubsubTopic('/toychat/2/huilong/proto', { clusterId: 1, shards: [0, 1, 2, 3, 4, 5, 6, 7] })
    ).to.equal('/waku/2/rs/1/3')
  })

  it('returns the only topic with static sharding, whatever the content topic', () => {
    expect(
      toPubsubTopic('anything', { clusterId: 16, pubsubTopics: ['/waku/2/rs/16/5'] })
    ).to.equal('/waku/2/rs/16/5')
  })

  it('names the content topic if it is malformed, and the pubsub topic if it is ambiguous', () => {
    throwsFor('topics[0]', () => toPubsubTopic('bogus', { clusterId: 1, shards: [0] }, 'topics[0]'))
    for (const pubsubTopics of [[], ['/waku/2/rs/1/0', '/waku/2/rs/1/1']]) {
      throwsFor('pubsubTopic', () => toPubsubTopic('/a/1/b/proto', { clusterId: 1, pubsubTopics }))
    }
  })
})

describe('assertNetworkConfig', () => {
  it('accepts both kinds of sharding at their limits, and named topics without a cluster', () => {
    for (const clusterId of [0, 65535]) {
      assertNetworkConfig({ clusterId, shards: [0] })
      assertNetworkConfig({ clusterId, shards: [1023, 0] })
      assertNetworkConfig({
        clusterId,
        pubsubTopics: [`/waku/2/rs/${clusterId}/0`, '/waku/2/default-waku/proto']
      })
    }
  })

  const wrong: readonly [string, object][] = [
    ['clusterId', { clusterId: -1, shards: [0] }],
    ['clusterId', { clusterId: 65536, shards: [0] }],
    ['clusterId', { clusterId: '1', shards: [0] }],
    ['clusterId', { shards: [0] }],
    ['shards', { clusterId: 1, shards: [] }],
    ['shards', { clusterId: 1, shards: [1024] }],
    ['shards', { clusterId: 1, shards: undefined }],
    ['shards', { clusterId: 1 }],
    ['pubsubTopics', { clusterId: 1, pubsubTopics: [] }],
    ['pubsubTopics', { clusterId: 1, pubsubTopics: '/waku/2/rs/1/0' }],
    ['pubsubTopics', { clusterId: 1, pubsubTopics: [''] }],
    ['pubsubTopics', { clusterId: 1, pubsubTopics: [5] }],
    ['pubsubTopics', { clusterId: 1, pubsubTopics: ['/waku/2/rs/1/0', '/waku/2/rs/2/0'] }]
  ]
  for (const [parameter, network] of wrong) {
    it(`names ${parameter} for ${JSON.stringify(network)}`, () => {
      throwsFor(parameter, () => assertNetworkConfig(network as never))
    })
  }
})
