import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Behaviour,
  bytes,
  numbers,
  outcomeOf,
  type Rig,
  type Service,
  TOPIC,
  textOf,
  textOrResultOf
} from '../../../../sdk/test/rig.ts'
import { waitFor } from '../../../helpers/wait-for.ts'

/**
 * Subscribes at two nodes, replaces them, and subscribes again: to the same topic and to a new one. The new nodes do not relay to each
 * other, so each of them has to push. Returns the results of `subscribe`, and the ephemeral messages that were lost.
 */
export async function replaceNodes(rig: Rig, way: 'hangUp, dial' | 'dial, hangUp' | 'dial, die') {
  const old = await Promise.all([rig.service(), rig.service()])
  const fresh = await Promise.all([rig.service(), rig.service()])
  const writers = await Promise.all(fresh.map((service) => rig.user([service])))
  const { node, listen } = await rig.user(old)
  await listen()
  const steps: Record<string, [Service[], (service: Service) => Promise<unknown>]> = {
    hangUp: [old, ({ address }) => node.hangUp(address)],
    dial: [fresh, ({ address }) => node.dial(address)],
    die: [old, (service) => service.close()]
  }
  for (const step of way.split(', ')) {
    const [services, change] = steps[step]!
    await Promise.all(services.map(change))
  }
  if (rig.isOriginal) {
    await sleep(1_000) // The original loses messages if it has not noticed the change yet.
  }
  const results = [TOPIC, '/app/1/new/plain'].map(async (contentTopic) => {
    const texts: unknown[] = []
    const isLive = await node.filter.subscribe(
      node.createDecoder({ contentTopic }),
      (message) => void texts.push(textOf(message))
    )
    const encoder = node.createEncoder({ contentTopic, ephemeral: true })
    const send = (text: string, index: number) =>
      writers[index % 2]!.node.lightPush.send(encoder, { payload: bytes(text) })
    await Promise.all(numbers(2).map(send))
    return { isLive, texts, send }
  })
  const outcomes = []
  for (const { isLive, texts, send } of await Promise.all(results)) {
    // A node pushes in order, so a later message shows that an earlier one is lost.
    for (const [index, text] of ['last 0', 'last 1'].entries()) {
      await waitFor(text, async () => texts.includes(text) || void (await send(text, index)))
    }
    outcomes.push(isLive, ...numbers(2).filter((text) => !texts.includes(text)))
  }
  return outcomes
}

export const FILTER: readonly Behaviour[] = [
  {
    name: 'loses no ephemeral message after subscribe, once its nodes are replaced',
    run: (rig) => replaceNodes(rig, 'dial, die'),
    expected: [true, true]
  },
  {
    name: 'returns false from unsubscribe only if the shard has no subscription, or no node is connected',
    async run(rig) {
      const service = await rig.service()
      const { node, decoder, listen, send } = await rig.user([service])
      const leave = (contentTopic: string) =>
        node.filter.unsubscribe(node.createDecoder({ contentTopic }))
      const results: unknown[] = [await leave(TOPIC)]
      const texts = await listen()
      results.push(await leave(TOPIC), await leave('/app/1/other/plain'), await leave('/b/1/b/c'))
      await send('a')
      results.push(await waitFor('a', () => texts[0]))
      results.push(await node.filter.unsubscribe(decoder), await node.filter.unsubscribe(decoder))
      await listen()
      await service.close()
      await waitFor('the outage', () => !node.isConnected())
      return [...results, await node.filter.unsubscribe(decoder)]
    },
    expected: [false, true, true, false, 'a', true, false, false]
  },
  {
    name: 'refuses a call of filter without decoders',
    async run(rig) {
      const { filter } = await rig.node()
      return [
        await textOrResultOf(() => filter.subscribe([], () => {})),
        await textOrResultOf(() => filter.unsubscribe([]))
      ]
    },
    expected: ['Cannot subscribe with 0 decoders.', 'Cannot unsubscribe with 0 decoders.']
  },
  {
    name: 'takes decoders of several shards in one call of filter',
    async run(rig) {
      const { node } = await rig.user()
      const topics = [{ contentTopic: TOPIC }, { contentTopic: '/b/1/b/c' }]
      const decoders = topics.map((topic) => node.createDecoder(topic))
      return await outcomeOf(async () => {
        const shards: string[] = []
        await node.filter.subscribe(decoders, ({ pubsubTopic }) => void shards.push(pubsubTopic))
        for (const topic of topics) {
          await node.lightPush.send(node.createEncoder(topic), { payload: bytes('a') })
        }
        await waitFor('both', () => shards.length === 2)
        return [new Set(shards).size, await node.filter.unsubscribe(decoders)]
      })
    },
    expected: [2, true],
    difference: { original: 'throws', row: '`subscribe` with decoders of several shards' }
  },
  {
    name: 'does not call back if a decoder returns undefined or throws',
    async run(rig) {
      const { decoder, listen, send } = await rig.user()
      const decode = decoder.fromProtoObj.bind(decoder)
      decoder.fromProtoObj = async (topic, proto) => {
        if (textOf(proto) === 'broken') {
          throw new Error('broken')
        }
        return textOf(proto) === 'foreign' ? undefined : await decode(topic, proto)
      }
      const texts = await listen()
      for (const text of ['broken', 'foreign', 'a']) {
        await send(text)
      }
      await waitFor('a', () => texts.includes('a'))
      return texts
    },
    expected: ['a'],
    difference: { original: [undefined, 'a'], row: "a subscription's decoder returns `undefined`" }
  },
  {
    name: 'keeps its subscriptions through a restart',
    async run(rig) {
      const service = await rig.service()
      const [{ node, listen }, { send }] = [await rig.user([service]), await rig.user([service])]
      const texts = await listen()
      await node.stop()
      await node.start()
      await node.dial(service.address)
      await send('a')
      return await waitFor('a', () => texts[0])
    },
    expected: 'a'
  }
]
