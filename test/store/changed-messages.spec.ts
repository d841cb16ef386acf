import { expect } from 'chai'
import { toHex } from 'waku-light/message'
import { follow, parallel, StoreClient, type StoredMessage, sources } from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { failure } from '../helpers/collect.ts'
import { useFakeClock } from '../helpers/fake-clock.ts'
import { FakePeers } from '../helpers/fake-peers.ts'
import { archivePeer } from '../helpers/store-peers.ts'
import { put, TOPIC_SETS } from './follow/feed.ts'

const NOW = 1_700_000_000_000
const contentTopics = TOPIC_SETS.shards
const STRATEGIES = {
  none: undefined,
  parallel: parallel(3),
  sources: sources(2)
}

/** Replaces every field, as an app might for JSON. Returns the hash that the message had. */
function change(message: StoredMessage): string {
  const hash = toHex(message.messageHash)
  for (const name of Object.keys(message)) Object.assign(message, { [name]: 'changed' })
  return hash
}

describe('StoreClient, if the app changes what it has got', () => {
  const clock = useFakeClock({ startMs: NOW })

  function setUp() {
    const archive = new Archive({ maxPage: 4 })
    const add = (index: number) => put(archive, NOW + index, index, 0, contentTopics[index % 3])
    const hashes = Array.from({ length: 30 }, (_, index) => toHex(add(index).messageHash))
    const store = new StoreClient(
      new FakePeers([archivePeer(archive, 'a'), archivePeer(archive, 'b')])
    )
    return { add, hashes, store }
  }

  for (const [name, strategy] of Object.entries(STRATEGIES)) {
    for (const direction of ['forward', 'backward'] as const) {
      it(`gives the same pages and positions ${direction}, with the strategy ${name}`, async () => {
        const read = async (isChanging: boolean) => {
          const seen: string[] = []
          const options = { direction, strategy, pageLimit: 2 }
          for await (const page of setUp().store.queryPages({ contentTopics }, options)) {
            seen.push(...page.messages.map(({ messageHash }) => toHex(messageHash)))
            if (isChanging) {
              ;(page.messages as StoredMessage[]).splice(0).forEach(change)
              Object.assign(page, { completeness: 'changed' })
            }
            seen.push(page.position)
          }
          return seen
        }
        expect(await read(true)).to.deep.equal(await read(false))
      })
    }

    it(`follows on, with the strategy ${name}`, async () => {
      const { add, hashes, store } = setUp()
      const seen: string[] = []
      const leaving = new AbortController()
      const ended = failure(async () => {
        const options = { strategy, signal: leaving.signal }
        for await (const message of follow(store, { contentTopics }, options)) {
          seen.push(change(message))
        }
      })
      for (const index of [40, 35, 50]) {
        await clock.pass(4_000)
        hashes.push(toHex(add(index).messageHash))
      }
      await clock.pass(4_000)
      leaving.abort('enough')
      expect(await ended).to.equal('enough')
      expect(seen).to.deep.equal(hashes)
    })
  }

  it('looks up each message once at nodes with different shards', async () => {
    const archive = new Archive()
    const { messageHash } = put(archive, NOW, 1)
    const peers = [
      [0, 1, 2, 3],
      [4, 5, 6, 7]
    ].map((shards) => ({ ...archivePeer(archive, `${shards[0]}`), shards }))
    const seen: string[] = []
    for await (const message of new StoreClient(new FakePeers(peers)).lookup([messageHash])) {
      seen.push(change(message))
    }
    expect(seen).to.deep.equal([toHex(messageHash)])
  })
})
