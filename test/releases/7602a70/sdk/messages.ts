import type { IDecodedMessage } from 'waku-light-sdk'
import {
  type Behaviour,
  bytes,
  NETWORK_CONFIG,
  outcomeOf,
  TOPIC
} from '../../../../sdk/test/rig.ts'

const routingInfo = { clusterId: 66, shardId: 3, pubsubTopic: '/waku/2/rs/66/3' }
const [proof, merkleRoot, epoch, shareX, shareY, nullifier, rlnIdentifier] = [...'abcdefg'].map(
  bytes
)
export const PROOF = {
  proof,
  merkleRoot,
  epoch,
  shareX,
  shareY,
  nullifier,
  rlnIdentifier
} as NonNullable<IDecodedMessage['rateLimitProof']>

export const MESSAGES: readonly Behaviour[] = [
  {
    name: 'encodes and decodes every field',
    async run({ sdk }) {
      const metaSetter = ({ payload }: { payload: Uint8Array }) => Uint8Array.of(payload.length)
      const encoder = sdk.createEncoder({
        contentTopic: TOPIC,
        routingInfo,
        ephemeral: true,
        metaSetter
      })
      const decoder = sdk.createDecoder(TOPIC, routingInfo)
      const payload = sdk.utf8ToBytes('grüß 👋')
      const wire = await encoder.toWire({
        payload,
        timestamp: new Date(1.7e12),
        rateLimitProof: PROOF
      })
      const proto = (await decoder.fromWireToProtoObj(wire))!
      const message = (await decoder.fromProtoObj(decoder.pubsubTopic, proto))!
      const { contentTopic, pubsubTopic, timestamp, version, ephemeral, hashStr } = message
      return [
        [contentTopic, pubsubTopic, timestamp, version, ephemeral, ...message.meta!],
        sdk.bytesToUtf8(message.payload),
        Object.values(message.rateLimitProof!).map(sdk.bytesToUtf8).join(''),
        Buffer.from(wire).includes('0a01611201621a01632201642a01653201663a0167', 0, 'hex'),
        [
          ...new Set([
            hashStr,
            ...[proto, message].map((one) => sdk.waku.messageHashStr(pubsubTopic, one))
          ])
        ],
        message instanceof sdk.DecodedMessage,
        await decoder.fromProtoObj(pubsubTopic, { ...proto, version: 1 })
      ]
    },
    expected: [
      [TOPIC, routingInfo.pubsubTopic, new Date(1.7e12), 0, true, 11],
      'grüß 👋',
      'abcdefg',
      true,
      ['5ff5f6ea03fa2a39809b03dca10206fd4e6987019144e2e076f7eed617be9d3d'],
      true,
      undefined
    ]
  },
  {
    name: 'finds the shard of a topic',
    async run(rig) {
      const topics = []
      for (const networkConfig of [undefined, NETWORK_CONFIG, { clusterId: 16 }]) {
        const node = await rig.node({ networkConfig, autoStart: false })
        for (const params of [
          { contentTopic: TOPIC },
          { contentTopic: TOPIC, shardId: 32 },
          { contentTopic: 'free', shardId: 0 }
        ]) {
          topics.push(await outcomeOf(() => node.createEncoder(params).pubsubTopic.slice(11)))
        }
      }
      return [...topics, await outcomeOf(() => rig.sdk.createDecoder('', routingInfo))]
    },
    expected: [
      '1/4',
      '1/4',
      'throws',
      '66/4',
      '66/4',
      'throws',
      'throws',
      '16/32',
      '16/0',
      'throws'
    ]
  },
  {
    name: 'has the helpers for topics, and the protocol ids',
    async run({ sdk: { utils, waku } }) {
      const info = utils.createRoutingInfo({ clusterId: 16 }, { pubsubTopic: '/waku/2/rs/16/32' })
      return [
        [
          info.clusterId,
          info.shardId,
          utils.isStaticShardingRoutingInfo(info),
          utils.isAutoShardingRoutingInfo(info)
        ],
        utils.AutoShardingRoutingInfo.fromContentTopic('/a/1/b/c', NETWORK_CONFIG).shardId,
        utils.StaticShardingRoutingInfo.fromShard(2, { clusterId: 5 }).pubsubTopic,
        utils.contentTopicToShardIndex('/a/1/b/c', 8),
        [...utils.contentTopicsByPubsubTopic(['/a/1/b/c', '/a/1/d/e'], 2, 8)],
        utils.pubsubTopicToSingleShardInfo(utils.formatPubsubTopic(3, 7)),
        utils.ensureValidContentTopic('/a/1/b/c'),
        await outcomeOf(() => utils.ensureValidContentTopic('/1/a/1/b/c')),
        [0, 1, undefined].map(utils.isDefined),
        [waku.LightPushCodec, waku.LightPushCodecV2, waku.StoreCodec]
      ]
    },
    expected: [
      [16, 32, true, false],
      4,
      '/waku/2/rs/5/2',
      4,
      [['/waku/2/rs/2/4', ['/a/1/b/c', '/a/1/d/e']]],
      { clusterId: 3, shard: 7 },
      { generation: 0, application: 'a', version: '1', topicName: 'b', encoding: 'c' },
      'throws',
      [false, true, false],
      [
        '/vac/waku/lightpush/3.0.0',
        '/vac/waku/lightpush/2.0.0-beta1',
        '/vac/waku/store-query/3.0.0'
      ]
    ]
  }
]
