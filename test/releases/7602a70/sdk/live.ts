import { setTimeout as sleep } from 'node:timers/promises'
import type { IDecodedMessage, LightPushSDKResult } from 'waku-light-sdk'
import {
  type Behaviour,
  bytes,
  FORGETFUL,
  outcomeOf,
  TOPIC,
  textOf
} from '../../../../sdk/test/rig.ts'
import { waitFor } from '../../../helpers/wait-for.ts'
import { PROOF } from './messages.ts'

const summarize = ({ successes, failures }: LightPushSDKResult) => [
  successes.length,
  ...failures.map(({ error }) => error)
]
const once = { autoRetry: false }

export const LIVE: readonly Behaviour[] = [
  {
    name: 'delivers new messages once from two nodes, ephemeral ones too, and no history',
    async run(rig) {
      const nodes = await rig.pair()
      const { node, decoder, encoder, send } = await rig.user(nodes)
      await send('old')
      await waitFor('both archives', () => nodes.every((one) => one.messageCount() === 1))
      const received: IDecodedMessage[] = []
      const isSubscribed = await node.filter.subscribe(
        [decoder],
        (message) => void received.push(message)
      )
      const { successes } = await node.lightPush.send(encoder, {
        payload: bytes('a'),
        rateLimitProof: PROOF
      })
      const ephemeral = node.createEncoder({ contentTopic: TOPIC, ephemeral: true })
      await node.lightPush.send(ephemeral, { payload: bytes('b') }, { useLegacy: true })
      await waitFor('messages', () => received.length >= 2)
      await sleep(500)
      return [
        isSubscribed,
        nodes.some(({ peerId }) => peerId === successes[0]?.toString()),
        ...received.map((one) => [textOf(one), one.ephemeral, one.rateLimitProof?.epoch[0]]).sort()
      ]
    },
    expected: [true, true, ['a', false, 99], ['b', true, undefined]]
  },
  {
    name: 'keeps one callback for each decoder',
    async run(rig) {
      const { node, decoder, listen, send } = await rig.user()
      const replaced = await listen()
      const first = await listen()
      const second = await listen(node.createDecoder({ contentTopic: TOPIC }))
      await send('a')
      await waitFor('a', () => first.length + second.length === 2)
      const isEnded = await node.filter.unsubscribe(decoder)
      await send('b')
      await waitFor('b', () => second.length === 2)
      node.filter.unsubscribeAll()
      await send('c')
      await sleep(300)
      return [
        replaced,
        first,
        second,
        isEnded,
        await outcomeOf(() => node.filter.subscribe([], () => {}))
      ]
    },
    expected: [[], ['a'], ['a', 'b'], true, 'throws']
  },
  {
    name: 'keeps a subscription that was made before any node was known',
    async run(rig) {
      const service = await rig.service()
      const { send } = await rig.user([service])
      const node = await rig.node()
      let text: unknown
      const result = await node.filter.subscribe(
        node.createDecoder({ contentTopic: TOPIC }),
        (message) => {
          text = textOf(message)
        }
      )
      await node.dial(service.address)
      return [result, await waitFor('a', () => send('a').then(() => sleep(200, text)))]
    },
    expected: [false, 'a']
  },
  {
    name: 'reports why a message was not sent',
    async run(rig) {
      const { node, encoder } = await rig.user()
      const lonely = await rig.user([await rig.service({ standalone: false })])
      const payload = bytes('a')
      return [
        await node.lightPush.send(encoder, { payload: bytes('') }, once),
        await node.lightPush.send(encoder, { payload: new Uint8Array(2e6) }, once),
        await lonely.node.lightPush.send(encoder, { payload }, once),
        await (await rig.node()).lightPush.send(encoder, { payload })
      ].map(summarize)
    },
    expected: [
      [0, 'Payload is empty'],
      [0, 'Size is too big'],
      [0, 'Remote peer rejected'],
      [0, 'No peer available']
    ]
  },
  {
    name: 'sends a message that was written without a connection',
    async run(rig) {
      const link = await rig.link(await rig.service())
      const { node, send } = await rig.user([link])
      link.cut()
      await waitFor('the outage', () => node.libp2p.getConnections().length === 0)
      const sending = send('a')
      await sleep(500)
      link.stopFaults()
      return summarize(await sending)
    },
    expected: [1],
    difference: { original: [0, 'No peer available'], row: '`send` without a connection' }
  },
  {
    name: 'delivers what was published during an outage',
    async run(rig) {
      const service = await rig.service(FORGETFUL)
      const link = await rig.link(service)
      const [reader, writer] = [await rig.user([link]), await rig.user([service])]
      const texts = await reader.listen()
      link.cut()
      await waitFor('the outage', () => reader.node.libp2p.getConnections().length === 0)
      await writer.send('missed')
      await writer.send('last')
      await waitFor('the archive', () => service.messageCount() === 2)
      link.stopFaults()
      await waitFor('a connection', () => reader.node.dial(link.address).catch(() => undefined))
      await (rig.isOriginal ? sleep(3_000) : waitFor('both', () => texts.length > 1))
      return texts.filter((text) => text === 'missed')
    },
    expected: ['missed'],
    difference: { original: [], row: 'a subscription is interrupted' }
  }
]
