import { messageSizeBytes } from 'waku-light/internal'
import type { IEncoder, IMessage, ISendOptions, LightPushSDKResult } from 'waku-light-sdk'
import { waitFor } from '../../../test/helpers/wait-for.ts'
import { type Behaviour, bytes, outcomeOf, type Rig, TOPIC } from '../rig.ts'

const once = { autoRetry: false }
const REJECTED = 'Remote peer rejected'

/** The number of successes, and each error with the index of its node. */
const summarize = ({ successes, failures }: LightPushSDKResult, nodes: { peerId: string }[]) => [
  successes.length,
  ...failures
    .map(({ error, peerId }) => `${error} ${nodes.findIndex((one) => peerId?.equals(one.peerId))}`)
    .sort()
]

/** Returns the text of the error that a call throws, or its result. */
function textOfError(call: () => unknown): unknown {
  try {
    return call()
  } catch (error) {
    return (error as Error).message ?? error
  }
}

/** On a busy machine, a node can answer too late to be listed. So this sends until all are listed, a few times at most. */
async function untilListed(
  count: number,
  send: () => Promise<LightPushSDKResult>
): Promise<LightPushSDKResult> {
  for (let tries = 1; ; tries++) {
    const result = await send()
    if (result.successes.length + result.failures.length === count || tries === 5) {
      return result
    }
  }
}

const idle = (rig: Rig, networkConfig: object) =>
  rig.node({ networkConfig, autoStart: false } as never)

export const SENDING: readonly Behaviour[] = [
  {
    name: 'sends to as many nodes as numPeersToUse says, even if that of lightPush is lower',
    async run(rig) {
      const nodes = [await rig.service(), await rig.service(), await rig.service()]
      const counts = []
      for (const [expected, options] of [
        [2, { lightPush: { numPeersToUse: 1, maxAttempts: 1 }, filter: { numPeersToUse: 1 } }],
        [2, { numPeersToUse: 0, lightPush: { retryIntervalMs: 0 } }],
        [1, { numPeersToUse: 1.5, lightPush: { numPeersToUse: 0, maxAttempts: 0 } }],
        [3, { numPeersToUse: Infinity, lightPush: { useLegacy: true, maxAttempts: -1 } }]
      ] as const) {
        const { send } = await rig.user(nodes, options)
        counts.push(summarize(await untilListed(expected, () => send('a')), nodes))
      }
      return counts
    },
    expected: [[2], [2], [1], [3]]
  },
  {
    name: 'lists no failure beside a success',
    async run(rig) {
      const nodes = [await rig.service({ standalone: false }), await rig.service()]
      const { node, encoder, send } = await rig.user(nodes)
      return [
        await send('a'),
        await node.lightPush.send(encoder, { payload: bytes('b') }, once)
      ].map((result) => summarize(result, nodes))
    },
    expected: [[1], [1]],
    difference: {
      original: Array(2).fill([1, `${REJECTED} 0`]),
      row: 'one node refuses a message, another takes it'
    }
  },
  {
    name: 'lists a failure for each node if none has taken a message',
    async run(rig) {
      const nodes = [await rig.service({ standalone: false }), await rig.service()]
      const { node, encoder } = await rig.user(nodes)
      const { lightPush } = await rig.node()
      return [
        await node.lightPush.send(encoder, { payload: bytes('') }, once),
        await node.lightPush.send(encoder, { payload: new Uint8Array(160_000) }, once),
        await lightPush.send(encoder, { payload: bytes('') }, once)
      ].map((result) => summarize(result, nodes))
    },
    expected: [
      [0, 'Payload is empty 0', 'Payload is empty 1'],
      [0, `${REJECTED} 0`, `${REJECTED} 1`],
      [0, 'No peer available -1']
    ]
  },
  {
    name: 'lists no node that serves other shards',
    async run(rig) {
      const nodes = [await rig.service({ shards: [0] }), await rig.service({ shards: [1] })]
      const { node } = await rig.user(nodes)
      const send = async (shardId: number) => {
        const routingInfo = rig.sdk.utils.createRoutingInfo({ clusterId: 66 }, { shardId })
        const encoder = rig.sdk.createEncoder({ contentTopic: TOPIC, routingInfo })
        return summarize(await node.lightPush.send(encoder, { payload: bytes('a') }), nodes)
      }
      return [await send(0), await send(1), await send(2)]
    },
    expected: [[1], [1], [0, 'No peer available -1']]
  },
  {
    name: 'sends messages at the limits, and names the same error beyond them',
    async run(rig) {
      const service = await rig.service({ clusterId: 1, maxMessageBytes: 2 ** 20 + 1024 })
      const { node, encoder } = await rig.user([service], { networkConfig: undefined })
      const { routingInfo, pubsubTopic } = encoder
      const payload = bytes('a')
      const create = (options: object) =>
        rig.sdk.createEncoder({ contentTopic: TOPIC, routingInfo, ...options })
      const withMeta = (length: number) => create({ metaSetter: () => new Uint8Array(length) })
      const own = (wire?: Uint8Array, proto?: object) =>
        ({ pubsubTopic, toWire: async () => wire, toProtoObj: async () => proto }) as never
      const send = (coder: IEncoder, message: object = { payload }, options: ISendOptions = once) =>
        outcomeOf(async () => {
          const result = await node.lightPush.send(coder, message as IMessage, options)
          return summarize(result, [service]).at(-1)
        })
      const largest = 2 ** 20 - 38
      return {
        wire: (await encoder.toWire({ payload: new Uint8Array(largest) }))?.length,
        sent: [
          await send(encoder, { payload: new Uint8Array(largest) }),
          await send(withMeta(0)),
          await send(withMeta(64)),
          await send(create({ metaSetter: () => null, ephemeral: 1 })),
          await send(encoder, { payload, timestamp: new Date(0) }),
          await send(encoder, { payload, timestamp: new Date(-1) }),
          await send(encoder, { payload, timestamp: null, rateLimitProof: null }),
          await send(encoder, { payload }, { maxAttempts: 0, autoRetry: undefined }),
          await send(own(payload, { payload, contentTopic: TOPIC }))
        ],
        noTopic: await send(create({ routingInfo: {} })),
        tooLarge: await send(encoder, { payload: new Uint8Array(largest + 1) }),
        meta: [await send(withMeta(65)), await send(withMeta(105_024)), await send(withMeta(2e6))],
        noPayload: await send(encoder, {}),
        generic: [
          await send(encoder, null as never),
          await send(encoder, { payload, timestamp: new Date(Number.NaN) }),
          await send(create({ metaSetter: () => JSON.parse('') })),
          await send(Object.assign(create({}), { toProtoObj: async () => undefined }))
        ],
        nothing: [await send(own(payload)), await send(own())],
        thrown: [await send(create({ routingInfo: undefined })), await send(undefined as never)]
      }
    },
    expected: {
      wire: 2 ** 20,
      sent: Array(9).fill(1),
      noTopic: 'No peer available -1',
      tooLarge: 'Size is too big 0',
      meta: [`${REJECTED} 0`, `${REJECTED} 0`, 'Size is too big 0'],
      noPayload: 'Payload is empty 0',
      generic: Array(4).fill('Generic error 0'),
      nothing: ['Failed to encode 0', 'Size is too big 0'],
      thrown: ['throws', 'throws']
    }
  },
  {
    name: 'refuses the sizes that logos-delivery accepts and then drops',
    async run(rig) {
      const { node, encoder } = await rig.user([await rig.service({ maxMessageBytes: 2 ** 21 })])
      const empty = { contentTopic: TOPIC, timestamp: BigInt(Date.now()) * 1_000_000n }
      const overhead = messageSizeBytes({ ...empty, payload: new Uint8Array(100_000) }) - 100_000
      const counts = []
      for (const limit of [150 * 1024, 2 ** 20]) {
        const largestRelayed = limit - 10 - encoder.pubsubTopic.length
        for (const size of [largestRelayed, largestRelayed + 1, limit, limit + 1]) {
          const payload = new Uint8Array(size - overhead)
          counts.push((await node.lightPush.send(encoder, { payload }, once)).successes.length)
        }
      }
      return counts.join('')
    },
    expected: '10011001',
    difference: { original: '11111111', row: 'a message is just below 150 KiB or 1 MiB' }
  },
  {
    name: 'creates a node with any network config, and throws when a shard cannot be found',
    async run(rig) {
      const shardOf = async (config: object, params: object = {}) => {
        const node = await idle(rig, config)
        return textOfError(() => node.createDecoder({ contentTopic: TOPIC, ...params }).pubsubTopic)
      }
      const results = []
      for (const numShardsInCluster of [0, 1, -8, 1025, 2 ** 40, '8']) {
        results.push(await shardOf({ clusterId: 0, numShardsInCluster }))
      }
      for (const id of [-1, 65_536, '66']) {
        results.push(await shardOf({ clusterId: id }, { shardId: id }))
      }
      const { routingInfo } = (
        await idle(rig, { clusterId: 2, numShardsInCluster: 1 })
      ).createEncoder({ contentTopic: TOPIC })
      const { networkConfig, contentTopic, isAutoSharding } = routingInfo as never
      return [...results, await shardOf({}), [networkConfig, contentTopic, isAutoSharding]]
    },
    expected: [
      'Division by zero',
      ...['0/0', '0/4', '0/329', '0/698648223892', '0/4', '-1/-1', '65536/65536', '66/66'].map(
        (end) => `/waku/2/rs/${end}`
      ),
      'StaticSharding requires shardId or pubsubTopic',
      [{ clusterId: 2, numShardsInCluster: 1 }, TOPIC, true]
    ]
  },
  {
    name: 'accepts the same topics, and refuses the others with the same words',
    async run(rig) {
      const { utils, createDecoder } = rig.sdk
      const node = await idle(rig, { clusterId: 2, numShardsInCluster: 8 })
      const topics = [
        '',
        'a',
        '/a/1/b/c/d/e',
        '/x/a/1/b/c',
        '/1/a/1/b/c',
        '//1/b/c',
        '/a//b/c',
        '/a/1//c',
        '/a/1/b/',
        'x/a/1/b/c',
        '/-1/a/1/b/c'
      ]
      return [
        ...topics.map(
          (contentTopic) => () => node.createEncoder({ contentTopic }).routingInfo.shardId
        ),
        () => createDecoder('', undefined as never),
        () => createDecoder(TOPIC, undefined as never).contentTopic,
        () => utils.contentTopicToPubsubTopic('', 1, 8),
        () => utils.pubsubTopicToSingleShardInfo('/waku/2/rs/1'),
        () => utils.pubsubTopicToSingleShardInfo('/waku/2/rs/1/x'),
        () => utils.pubsubTopicToSingleShardInfo('/waku/2/rs/1/70000').shard,
        () => utils.createRoutingInfo({ clusterId: 2 }, { pubsubTopic: '/waku/2/rs/1/0' }),
        () => [0, 1].map((more) => utils.isWireSizeUnderCap(new Uint8Array(2 ** 20 + more)))
      ].map(textOfError)
    },
    expected: [
      'AutoSharding requires contentTopic',
      'Content topic format is invalid: a',
      'Content topic format is invalid: /a/1/b/c/d/e',
      'Invalid generation field in content topic: /x/a/1/b/c',
      'Generation greater than 0 is not supported: /1/a/1/b/c',
      'Application field cannot be empty: //1/b/c',
      'Version field cannot be empty: /a//b/c',
      'Topic name field cannot be empty: /a/1//c',
      'Encoding field cannot be empty: /a/1/b/',
      4,
      4,
      'Content topic must be specified',
      TOPIC,
      'Content topic must be specified',
      'Invalid pubsub topic',
      'Invalid clusterId or shard',
      70_000,
      "Pubsub topic does not match network config's cluster id",
      [true, false]
    ]
  },
  {
    name: 'writes the same bytes, and hashes a message without a timestamp alike',
    async run({ sdk }) {
      const routingInfo = { clusterId: 0, shardId: 0, pubsubTopic: 'p' }
      const metaSetter = () => new Uint8Array()
      const encoder = sdk.createEncoder({ contentTopic: 't', routingInfo, metaSetter })
      const wires = []
      for (const text of ['', 'a']) {
        const wire = await encoder.toWire({ payload: bytes(text), timestamp: new Date(0) })
        wires.push(Buffer.from(wire).toString('hex'))
      }
      const proto = await sdk
        .createDecoder('t', routingInfo)
        .fromWireToProtoObj(bytes('\n\x01a\x12\x01t'))
      return [...wires, proto?.version, sdk.waku.messageHashStr('p', proto!)]
    },
    expected: [
      '120174180050005a00f80100',
      '0a0161120174180050005a00f80100',
      undefined,
      '68d753f055b1a15b39499fdbbe86d614f986d0e50e62817b38e86b20a0935f82'
    ]
  },
  {
    name: 'skips bootstrap peers that are no addresses',
    async run(rig) {
      const { address } = await rig.service()
      const node = await rig.node({
        bootstrapPeers: ['', 'nonsense', address, address],
        store: { peers: [] },
        libp2p: { peerDiscovery: [] }
      })
      return await waitFor('the connection', () => node.libp2p.getPeers().length)
    },
    expected: 1
  }
]
