import type { IDecodedMessage } from 'waku-light-sdk'
import { type Behaviour, numbers, outcomeOf, textOf, type User } from '../../../../sdk/test/rig.ts'
import { waitFor } from '../../../helpers/wait-for.ts'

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
        await pages({ paginationLimit: 5_000 })
      ]
    },
    expected: [
      [numbers(20), numbers(5, 20)],
      [numbers(10, 15), numbers(10, 5), numbers(5)],
      [numbers(25)]
    ]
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
    name: 'throws for a query at an unknown node',
    async run(rig) {
      const { node, pages } = await rig.user()
      return await outcomeOf(() => pages({ peerId: node.peerId }))
    },
    expected: 'throws',
    difference: { original: [], row: 'the `peerId` of a query is not known' }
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
        await outcomeOf(() => user.pages({ paginationCursor: new Uint8Array(32) }))
      ]
    },
    expected: [[['3', '4'], ['5']], [['0', '1']], [], [], 'throws']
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
    name: 'ends a query with promises after the page for which the callback returns true',
    async run(rig) {
      const { node, decoder } = await rig.withHistory(6)
      const texts: unknown[] = []
      await node.store.queryWithPromiseCallback(
        [decoder],
        async (message) => texts.push(textOf(await message)) >= 2,
        { paginationLimit: 3 }
      )
      return texts
    },
    expected: numbers(3)
  },
  {
    name: 'ends an ordered query with the message for which the callback returns true',
    async run(rig) {
      const { node, decoder } = await rig.withHistory(6)
      const texts: unknown[] = []
      await node.store.queryWithOrderedCallback(
        [decoder],
        (message) => texts.push(textOf(message)) >= 2,
        { paginationLimit: 3 }
      )
      return texts
    },
    expected: numbers(2),
    difference: { original: numbers(3), row: 'the callback of `queryWithOrderedCallback`' }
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
      return await Promise.all(queries.map((query) => outcomeOf(() => query.next())))
    },
    expected: ['throws', 'throws', 'throws', 'throws']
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
    name: 'returns messages in spite of includeData: false',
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
