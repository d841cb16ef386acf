import { expect } from 'chai'
import { text } from 'waku-light'
import { parallel } from 'waku-light/store'
import { decodeStoreQueryRequest } from 'waku-light/wire'
import { collect, hashesOf } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { seed } from '../../helpers/property.ts'
import { walkToEnd } from '../random-walks.ts'
import { checkNodes, type Kind, type ListedNodes } from './listed-nodes.ts'

const KINDS: Kind[][] = [
  ['new', 'new'],
  ['new', 'old'],
  ['lossy', 'new'],
  ['lossy', 'old']
]

const READS: Record<string, (nodes: ListedNodes) => Promise<void>> = {
  async query(nodes) {
    const { store, criteria, options, given } = nodes
    nodes.expectRows(await collect(store.query(criteria, options)), given.forward)
  },
  async parallel(nodes) {
    const { store, criteria, options, given } = nodes
    const messages = store.query(criteria, { ...options, strategy: parallel(3) })
    nodes.expectRows(await collect(messages), given.forward)
  },
  async 'queryPages, resumed after each page'(nodes) {
    const { store, criteria, given } = nodes
    const breaks = Array<boolean>(200).fill(true)
    const { messages, pages } = await walkToEnd(store, criteria, { ...given, breaks }, () => ({}))
    nodes.expectRows(messages, given.forward)
    if (nodes.isStrict) expect(pages.at(-1)?.completeness).to.equal('complete')
  },
  async 'page, scrolled to both ends'(nodes) {
    const { store, criteria, given } = nodes
    const size = given.pageLimit
    const middle = await store.page(criteria, {
      size,
      around: nodes.union[given.count]?.message.timestamp
    })
    const messages = [...middle.messages]
    for (let page = middle; page.older; messages.unshift(...page.messages)) {
      page = await store.page(criteria, { size, before: page.older })
    }
    for (let page = middle; page.newer; messages.push(...page.messages)) {
      page = await store.page(criteria, { size, after: page.newer })
    }
    // With an old node, `page` rejects a message without a timestamp.
    const rows = nodes.matches.filter(({ message }) => nodes.isStrict || message.timestamp)
    nodes.expectRows(messages, true, rows)
  },
  async last({ store, criteria, given, matches, isStrict }) {
    const codec = given.forward ? text() : undefined
    const rows = matches.filter(({ message }) => !codec || message.payload[0] !== 0xff)
    const found = codec
      ? (await store.last(criteria, given.count, { codec })).map(({ messageHash }) => messageHash)
      : hashesOf(await store.last(criteria, given.count))
    const newest = rows.slice(-given.count)
    if (isStrict) expect(found).to.deep.equal(newest.map(({ hash }) => hash))
    const kept = rows.filter(({ hash }) => found.includes(hash))
    expect([found.length, kept.length]).to.deep.equal([newest.length, newest.length])
    const times = kept.flatMap(({ message }) => message.timestamp ?? [])
    const allTimes = rows.flatMap(({ message }) => message.timestamp ?? [])
    expect(times).to.deep.equal(allTimes.slice(allTimes.length - times.length))
  },
  async count({ store, criteria, given, matches }) {
    const limit = given.forward ? given.count : Infinity
    expect(await store.count(criteria, { limit })).to.equal(Math.min(limit, matches.length))
  },
  async queryHashes({ store, criteria, options, union, matches }) {
    // A hash does not show that a node has included the end of the range.
    const atEnd = union.filter(({ message }) => message.timestamp === (criteria.timeEnd ?? -1n))
    const hashes = hashesOf(await collect(store.queryHashes(criteria, options)))
    expect(hashes.filter((hash) => !atEnd.some((row) => row.hash === hash))).to.have.members(
      matches.map(({ hash }) => hash)
    )
  },
  async 'has and lookup'({ store, archives, isStrict }) {
    const held = archives.map(({ rows }) => rows.map(({ hash }) => hash))
    const asked = [...new Set(held.flat()), '0'.repeat(64)]
    const present = asked.map((hash) => held.slice(0, 2).flat().includes(hash))
    const options = isStrict ? {} : { within: {} }
    expect(await store.has(asked, options)).to.deep.equal(present)
    expect(hashesOf(await collect(store.lookup(asked, options)))).to.have.members(
      asked.filter((_, index) => present[index])
    )
  }
}

describe(`reads of listed nodes (seed ${seed}) [long]`, () => {
  useFakeClock()

  for (const kinds of KINDS) {
    for (const [name, read] of Object.entries(READS)) {
      it(`give the union of the first two, ${kinds.join(' and ')}: ${name}`, () =>
        checkNodes(kinds, kinds.every((kind) => kind === 'new') ? 50 : 10, read))
    }
  }

  it('download messages from only one node if the histories are equal', () =>
    checkNodes(
      ['new', 'new'],
      80,
      async (nodes) => {
        await READS[nodes.given.count % 2 ? 'query' : 'queryPages, resumed after each page']!(nodes)
        const senders = nodes.peers.requests
          .filter(({ bytes }) => decodeStoreQueryRequest(bytes, 1000).includeData)
          .map(({ peerId }) => peerId)
        expect([...new Set(senders)]).to.deep.equal(senders.length > 0 ? ['node-0'] : [])
      },
      (given) => ({
        ...given,
        nodes: given.nodes.map((node) => ({
          ...node,
          loss: 0,
          isEndExclusive: given.nodes[0]!.isEndExclusive
        })),
        // A list of hashes can't resume at a message without a timestamp.
        history: given.history.filter(({ time }) => time !== null || given.count % 2)
      })
    ))
})
