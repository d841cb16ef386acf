// Random walks with `StoreClient.page`, for fake and real nodes alike.
import { expect } from 'chai'
import * as fc from 'fast-check'
import { toHex, type WakuMessage } from 'waku-light/message'
import type { HistoryPage, PageOptions, StoreCriteria } from 'waku-light/store'

/** The nodes of one walk. */
export interface PagedWorld {
  /** Four unused content topics, on several shards. */
  readonly topics: readonly string[]
  /** Timestamps are up to 100 units after `base`. */
  readonly base: bigint
  readonly unit: bigint
  /** Stores messages at every node. Returns their hashes. */
  add(messages: readonly WakuMessage[]): Promise<readonly Uint8Array[]>
  /** Reads a page at the node with this number, modulo the number of nodes. */
  page(node: number, criteria: StoreCriteria, options: PageOptions): Promise<HistoryPage>
}

const time = fc.oneof(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 100 }))
const drawn = fc.record({ topic: fc.nat(3), time })

export const pageWalk = fc.record({
  history: fc.array(drawn, { maxLength: 70, size: 'max' }),
  steps: fc.array(
    fc.record({
      option: fc.constantFrom('before', 'after', 'around'),
      target: fc.constantFrom('start', 'start', 'end', 'end', 'time', 'message', 'none'),
      time,
      size: fc.integer({ min: 1, max: 15 }),
      node: fc.nat(11),
      // An anchor must work with other criteria.
      topics: fc.oneof(
        fc.constant<number[]>([0, 1, 2, 3]),
        fc.subarray<number>([0, 1, 2, 3], { minLength: 1 })
      ),
      range: fc.option(fc.tuple(time, fc.nat(60)), { freq: 2 }),
      arriving: fc.array(drawn, { maxLength: 2 })
    }),
    { minLength: 1, maxLength: 10 }
  )
})
type PageWalk = typeof pageWalk extends fc.Arbitrary<infer Value> ? Value : never

/** Text that sorts like messages. A place sorts between them: after the text of a message comes that text with an ending. */
const keyOf = (timestamp: bigint | undefined, hash = ''): string =>
  `${String(timestamp).padStart(20, '0')} ${hash}`

const keysOf = ({ messages }: HistoryPage): string[] =>
  messages.map(({ timestamp, messageHash }) => keyOf(timestamp, toHex(messageHash)))

/** Checks each page against the history at that moment. Then walks from the last one to both ends, which must give the whole history. */
export async function walkPages(world: PagedWorld, { history, steps }: PageWalk): Promise<void> {
  const at = (time: number): bigint => world.base + BigInt(time) * world.unit
  const rows: { key: string; contentTopic: string; timestamp: bigint; messageHash: Uint8Array }[] =
    []
  const add = async (some: PageWalk['history']): Promise<void> => {
    const messages = some.map(({ topic, time }, index) => ({
      contentTopic: world.topics[topic] as string,
      timestamp: at(time),
      payload: new TextEncoder().encode(`${rows.length + index}`)
    }))
    const hashes = await world.add(messages)
    for (const [index, message] of messages.entries()) {
      const messageHash = hashes[index] as Uint8Array
      rows.push({ ...message, messageHash, key: keyOf(message.timestamp, toHex(messageHash)) })
    }
  }
  await add(history)
  let page = await world.page(0, { contentTopics: world.topics }, { size: 5 })
  const places = { start: keysOf(page)[0] ?? '', end: `${keysOf(page).at(-1) ?? ''}+` }
  if (page.messages.length === 0) places.end = ''

  for (const { option, target, time, size, node, topics, range, arriving } of steps) {
    await add(arriving)
    const contentTopics = topics.map((topic) => world.topics[topic] as string)
    const [timeStart, timeEnd] = range ? [at(range[0]), at(range[0] + range[1])] : []
    const all = rows
      .filter(({ contentTopic }) => contentTopics.includes(contentTopic))
      .filter(({ timestamp }) => timestamp >= (timeStart ?? 0n) && timestamp < (timeEnd ?? at(101)))
      .map(({ key }) => key)
      .sort()
    const row = rows[time % rows.length]
    const [value, place] =
      target === 'start' || target === 'end'
        ? [page[target], places[target]]
        : target === 'time'
          ? [at(time), keyOf(at(time))]
          : target === 'message' && row
            ? [row, row.key + (option === 'after' ? '+' : '')]
            : []
    const split = place === undefined ? all.length : all.filter((key) => key < place).length
    const newerCount = all.length - split
    const from =
      place === undefined || option === 'before'
        ? Math.max(0, split - size)
        : option === 'after'
          ? split
          : Math.max(0, split - size + Math.min(newerCount, Math.ceil(size / 2)))
    const to =
      place === undefined || option === 'before' ? split : Math.min(from + size, all.length)

    page = await world.page(node, { contentTopics, timeStart, timeEnd }, { size, [option]: value })
    expect(keysOf(page)).to.deep.equal(all.slice(from, to))
    expect(page.older).to.equal(from > 0 ? page.start : undefined)
    expect(page.newer).to.equal(to < all.length ? page.end : undefined)
    expect(page.start + page.end).to.match(/^[\w-]{128}$/)
    expect(page.rejected).to.deep.equal([])
    places.start = keysOf(page)[0] ?? place ?? ''
    places.end = to > from ? `${all[to - 1]}+` : (place ?? '')
  }

  const criteria = { contentTopics: world.topics }
  const joined: string[] = []
  let turn = 0
  for (let before: string | undefined = page.start; before;) {
    const older = await world.page(turn++, criteria, { size: 13, before })
    joined.unshift(...keysOf(older))
    before = older.older
  }
  for (let after: string | undefined = page.start; after;) {
    const newer = await world.page(turn++, criteria, { size: 11, after })
    joined.push(...keysOf(newer))
    after = newer.newer
  }
  expect(joined).to.deep.equal(rows.map(({ key }) => key).sort())
}
