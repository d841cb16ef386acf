import { expect } from 'chai'
import { StoreClient } from 'waku-light/store'
import { STORE_BETA4_PROTOCOL } from 'waku-light/wire'
import { Archive } from '../../helpers/archive.ts'
import { collect, hashesOf, messageAt } from '../../helpers/collect.ts'
import { type FakePeer, FakePeers } from '../../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, hashOf, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'

const messages = [1000n, 1001n, 1002n, 1003n].map((time) => messageAt(time, `${time}`))
const hashes = hashesOf(messages.map((message) => ({ messageHash: hashOf(message) })))

/** A beta4 node that has some of the messages. */
function holding(...indexes: number[]): FakePeer {
  const archive = new Archive()
  for (const index of indexes) {
    archive.add(messages[index] as (typeof messages)[number], PUBSUB_TOPIC)
  }
  return { ...archivePeer(archive), protocols: [STORE_BETA4_PROTOCOL] }
}

describe('StoreClient.queryPages, if the node has lost the last delivered message', () => {
  it('continues by time', async () => {
    const criteria = { contentTopics: [CONTENT_TOPIC] }
    // The last page of messages 0 to 2, as a token of version 1. It names the last message by its hash.
    const position =
      'WzEsIjE1YTMxZTQ5OTAyNThjYmYiLFsicGVlciIsIi92YWMvd2FrdS9zdG9yZS8yLjAuMC1iZXRhNCIsIjVjOTBjYWZlZDQ1ZTY1YjgiLG51bGwsW1tudWxsLCJmVUxYVXlrelk0UWU2OFhHendBNkppenUtbXpyMmNYQXRaZXg1WWhiSnRBIl1dXSxbIjEwMDIiLCJpZUR6djFXVy1XWXF5UFBSVXdsbFI0QVlvdVIxUjFTSWg0LWk3elRNNDZnIiwiL3ZhYy93YWt1L3N0b3JlLzIuMC4wLWJldGE0IixbImZVTFhVeWt6WTRRZTY4WEd6d0E2Sml6dS1tenIyY1hBdFpleDVZaGJKdEEiXSxudWxsXV0'
    const peers = new FakePeers([holding(0, 1, 3)])
    const pages = await collect(new StoreClient(peers).queryPages(criteria, { position }))
    expect(pages.flatMap((page) => hashesOf(page.messages))).to.deep.equal(hashes.slice(3))
    expect(peers.requests).to.have.length(2)
    expect(peers.notes[1]).to.equal('peer: ERR_PROTOCOL_VIOLATION')
  })
})
