import { expect } from 'chai'
import type { MessagePage } from 'waku-light/store'
import { collect, hashesOf } from '../../helpers/collect.ts'
import { seed } from '../../helpers/property.ts'
import { checkNodes, type ListedNodes, type Scenario } from './listed-nodes.ts'

/** Reads all pages. Before each, one node may go away, at once or after a request, while the other one is up. */
async function readThroughOutages(nodes: ListedNodes): Promise<MessagePage[]> {
  const { store, criteria, options, given, answersLeft } = nodes
  const pages: MessagePage[] = []
  for await (const page of store.queryPages(criteria, options)) {
    expect(pages.push(page)).to.be.below(500)
    const [down = 0, left = 0] = given.history[pages.length % given.history.length]?.luck ?? []
    answersLeft.fill(Infinity)[down % 3] = left % 2
  }
  answersLeft.fill(Infinity)
  return pages
}

const withTwoNodes = (given: Scenario): Scenario => ({ ...given, nodes: given.nodes.slice(0, 2) })

describe(`a read of two listed nodes that come and go (seed ${seed}) [long]`, () => {
  for (const kinds of [
    ['new', 'new'],
    ['old', 'new'],
    ['new', 'old']
  ] as const) {
    const property = async (nodes: ListedNodes): Promise<void> => {
      const { store, criteria, options, given, matches, archives } = nodes
      const pages = await readThroughOutages(nodes)
      const messages = pages.flatMap((page) =>
        given.forward ? page.messages : page.messages.toReversed()
      )
      const hashes = hashesOf(messages)
      const isShared = (hash: string): boolean =>
        archives.every(({ rows }) => rows.some((row) => row.hash === hash))
      const hasMissed = pages.some(({ missingPeerIds }) => missingPeerIds)
      const due = matches.filter(
        ({ hash }) => !hasMissed || isShared(hash) || hashes.includes(hash)
      )
      // A node that is back may add messages with the last timestamp, so only timestamps are in order.
      expect(hashes).to.have.members(due.map(({ hash }) => hash))
      const times = messages.flatMap(({ timestamp }) => timestamp ?? [])
      expect(given.forward ? times : times.reverse()).to.deep.equal(
        due.flatMap(({ message }) => message.timestamp ?? [])
      )
      const { position, completeness } = pages.at(-1)!
      if (hasMissed) {
        expect(completeness).to.equal('unverifiable')
        const rest = await collect(store.query(criteria, { ...options, position }))
        nodes.expectAll([...hashes, ...hashesOf(rest)])
      }
    }

    it(`gives each message once, and the missed ones from its position: ${kinds.join(' and ')}`, () =>
      checkNodes(kinds, 100, property, withTwoNodes))
  }
})
