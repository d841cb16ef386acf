import { setTimeout as sleep } from 'node:timers/promises'
import type { IDecodedMessage } from 'waku-light-sdk'
import { waitFor } from '../../../test/helpers/wait-for.ts'
import { type Behaviour, numbers, outcomeOf, textOf, textOrResultOf, type User } from '../rig.ts'

const NO_CURSOR =
  'Store query failed with status code: 300, description: BAD_RESPONSE: archive error: DRIVER_ERROR: cursor not found'

async function readAll({ node, decoder }: User): Promise<IDecodedMessage[]> {
  const messages: IDecodedMessage[] = []
  await node.store.queryWithOrderedCallback([decoder], (message) => void messages.push(message))
  return messages
}

export const STORE: readonly Behaviour[] = [
  {
    name: 'pages forward by default, and backward with the oldest of each page first',
    async run(rig) {
      const { pages } = await rig.withHistory(25)
      return [
        await pages(),
        await pages({ paginationForward: false, paginationLimit: 10 }),
        await pages({ paginationLimit: 5_000 }),
        await pages({ paginationForward: undefined })
      ]
    },
    expected: [
      [numbers(20), numbers(5, 20)],
      [numbers(10, 15), numbers(10, 5), numbers(5)],
      [numbers(25)],
      [numbers(20, 5), numbers(5)]
    ]
  },
  {
    name: 'makes pages of 1 to 100 messages',
    async run(rig) {
      const service = await rig.service()
      const { send, pages, node, decoder } = await rig.user([service])
      await Promise.all(numbers(3).map((text) => send(text)))
      for (const text of numbers(98, 3)) {
        await send(text)
      }
      await waitFor('the archive', () => service.messageCount() === 101)
      const sizes = []
      for (const paginationLimit of [0, 1, 100, 101, -1, Number.NaN]) {
        for await (const page of node.store.queryGenerator([decoder], { paginationLimit })) {
          sizes.push(page.length)
          break
        }
      }
      return [sizes, await outcomeOf(() => pages({ paginationLimit: 1.5 }))]
    },
    expected: [[20, 1, 100, 100, 100, 20], 'throws']
  },
  {
    name: 'includes both ends of a time range at logos-delivery 0.38',
    async run(rig) {
      const { send, pages } = await rig.user([await rig.model(undefined, '0.38')])
      // The original rounds other times by up to 128 ns.
      const startMs = 4 * Math.floor(Date.now() / 4)
      for (const text of numbers(3)) {
        await send(text, startMs + 4 * Number(text))
      }
      const between = (from: number, to: number, paginationForward = true) =>
        pages({
          timeStart: new Date(startMs + from),
          timeEnd: new Date(startMs + to),
          paginationForward
        })
      return [await between(0, 4), await between(4, 4, false), await between(8, 0)]
    },
    expected: [[['0', '1']], [['1']], []]
  },
  {
    name: 'looks up hashes with any decoders',
    async run(rig) {
      const user = await rig.withHistory(1)
      const { node, decoder, pages } = user
      const messageHashes = (await readAll(user)).map(({ hash }) => hash)
      const neighbour = node.createDecoder({ contentTopic: '/app/1/other/plain' })
      const other = node.createDecoder({ contentTopic: '/b/1/b/c' })
      const results = []
      for (const decoders of [[neighbour], [decoder, decoder, other]]) {
        for await (const page of node.store.queryGenerator(decoders, { messageHashes })) {
          results.push((await Promise.all(page)).map(textOf))
        }
      }
      return [...results, await pages({ messageHashes: [] })]
    },
    expected: [[undefined], ['0'], [['0']]]
  },
  {
    name: 'selects by time, by hash and by node',
    async run(rig) {
      const user = await rig.withHistory(5)
      const { pages, startMs } = user
      const hashes = (await readAll(user)).map(({ hash }) => hash)
      return [
        await pages({ timeStart: new Date(startMs + 5), timeEnd: new Date(startMs + 25) }),
        await pages({ messageHashes: [hashes[3]!, new Uint8Array(32), hashes[1]!] }),
        await outcomeOf(() => pages({ contentTopics: ['/app/1/other/plain'] })),
        await pages({ peerId: user.node.libp2p.getPeers()[0] })
      ]
    },
    expected: [[['1', '2']], [['1', '3']], 'throws', [numbers(5)]]
  },
  {
    name: 'reads a range of more than a day',
    async run(rig) {
      const { pages, startMs } = await rig.withHistory(1)
      return await pages({
        timeStart: new Date(startMs - 36 * 3_600_000),
        timeEnd: new Date(startMs + 5)
      })
    },
    expected: [['0']],
    difference: { original: [], row: 'a time range of more than a day' }
  },
  {
    name: 'finds nothing at a node that is not known, or has no store',
    async run(rig) {
      const { node, pages } = await rig.withHistory(1)
      const { address, peerId } = await rig.model(['filter'])
      await node.dial(address)
      await waitFor('identify', async () =>
        (await node.getConnectedPeers()).every(({ protocols }) => protocols.length > 0)
      )
      const other = node.libp2p.getPeers().find((id) => id.toString() === peerId.toString())
      return [await pages({ peerId: node.peerId }), await pages({ peerId: other })]
    },
    expected: [[], []]
  },
  {
    name: 'continues after a cursor, in both directions',
    async run(rig) {
      const user = await rig.withHistory(6)
      const cursors = (await readAll(user)).map((message) => user.node.store.createCursor(message))
      return [
        await user.pages({ paginationCursor: cursors[2], paginationLimit: 2 }),
        await user.pages({ paginationCursor: cursors[2], paginationForward: false }),
        await user.pages({ paginationCursor: cursors[5] }),
        await user.pages({ paginationCursor: cursors[4], timeEnd: new Date(user.startMs + 5) }),
        await textOrResultOf(() => user.pages({ paginationCursor: new Uint8Array(32) }))
      ]
    },
    expected: [[['3', '4'], ['5']], [['0', '1']], [], [], NO_CURSOR]
  },
  {
    name: 'does not find a cursor of the wrong length at logos-delivery',
    async run(rig) {
      const { pages } = await rig.user([await rig.model()])
      return await textOrResultOf(() => pages({ paginationCursor: Uint8Array.of(2, 3) }))
    },
    expected: NO_CURSOR
  },
  {
    name: 'continues after a cursor among messages with one timestamp',
    async run(rig) {
      const user = await rig.user()
      const nowMs = Date.now()
      for (const text of numbers(7)) {
        await user.send(text, nowMs)
      }
      await waitFor('the archive', async () => (await readAll(user)).length === 7)
      const all = await readAll(user)
      const paginationCursor = user.node.store.createCursor(all[3]!)
      const places = async (paginationForward: boolean) =>
        (await user.pages({ paginationCursor, paginationForward }))
          .flat()
          .map((text) => all.findIndex((one) => textOf(one) === text))
      return [await places(true), await places(false)]
    },
    expected: [
      [4, 5, 6],
      [0, 1, 2]
    ]
  },
  {
    name: 'calls back with whole pages, and ends after the first in which a call returns true',
    async run(rig) {
      const { node, decoder } = await rig.withHistory(6)
      const results = []
      for (const form of ['queryWithOrderedCallback', 'queryWithPromiseCallback'] as const) {
        for (const [paginationForward, stops, slow] of [
          [true, '012345', ''],
          [false, '012345', ''],
          [true, '1', ''],
          [false, '4', '4']
        ] as const) {
          let log = ''
          const callback = async (message: unknown) => {
            const text = textOf((await message) as IDecodedMessage) ?? ''
            log += text
            if (text === slow) {
              await sleep(1)
              log += '!'
            }
            return stops.includes(text)
          }
          await node.store[form]([decoder], callback, { paginationLimit: 3, paginationForward })
          results.push(log)
        }
      }
      return results
    },
    expected: ['012', '345', '012', '34!5', '012', '345', '012', '345!'],
    difference: {
      original: ['012', '345', '012345', '345!', '012', '345', '012345', '345!'],
      row: 'a store callback is asynchronous, or returns true'
    }
  },
  {
    name: 'throws for decoders that do not fit, and without a node',
    async run(rig) {
      const { node, decoder } = await rig.user()
      const other = node.createDecoder({ contentTopic: '/b/1/b/c' })
      const queries = [[], [decoder, decoder], [decoder, other]].map((list) =>
        node.store.queryGenerator(list)
      )
      queries.push((await rig.node()).store.queryGenerator([decoder]))
      const withoutStore = await rig.node()
      await withoutStore.dial((await rig.model(['filter'])).address)
      queries.push(withoutStore.store.queryGenerator([decoder]))
      queries.push((await rig.node({ autoStart: false })).store.queryGenerator([decoder]))
      return await Promise.all(queries.map((query) => textOrResultOf(() => query.next())))
    },
    expected: [
      'No decoders provided',
      'API does not support different decoder per content topic',
      'API does not support querying multiple pubsub topics at once',
      ...Array<string>(3).fill('No peers available to query')
    ]
  },
  {
    name: 'prefers the nodes of store.peers',
    async run(rig) {
      const [empty, archive] = [await rig.service(), await rig.service()]
      await (await rig.user([archive])).send('a')
      await waitFor('the archive', () => archive.messageCount())
      const { node, pages } = await rig.user([empty, archive], {
        store: { peers: [archive.address] }
      })
      await waitFor('health', () => node.health === rig.sdk.HealthStatus.SufficientlyHealthy)
      return await pages()
    },
    expected: [['a']]
  },
  {
    name: 'yields the messages in spite of includeData: false',
    run: async (rig) => await (await rig.withHistory(1)).pages({ includeData: false }),
    expected: [['0']],
    difference: { original: [[undefined]], row: '`includeData: false`' }
  },
  {
    name: 'skips a message whose decoder throws',
    async run(rig) {
      const user = await rig.withHistory(1)
      user.decoder.fromProtoObj = () => Promise.reject(new Error('not mine'))
      return await outcomeOf(() => user.pages())
    },
    expected: [[undefined]],
    difference: { original: 'throws', row: 'a decoder throws' }
  },
  {
    name: 'throws if the history breaks off',
    async run(rig) {
      const service = await rig.service()
      const { node, decoder, send } = await rig.user([service])
      await Promise.all(numbers(3).map((text) => send(text)))
      await waitFor('the archive', () => service.messageCount() === 3)
      const pages = node.store.queryGenerator([decoder], { paginationLimit: 1 })
      await pages.next()
      await service.close()
      await waitFor('the outage', () => node.libp2p.getConnections().length === 0)
      return await outcomeOf(async () => (await pages.next()).done)
    },
    expected: 'throws',
    difference: { original: true, row: 'the node fails during a query' }
  }
]
