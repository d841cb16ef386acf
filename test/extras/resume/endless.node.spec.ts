import { expect } from 'chai'
import { messageHash, toHex, type WakuMessage } from 'waku-light/message'
import { createResume } from 'waku-light/resume'
import { StoreClient } from 'waku-light/store'
import { Archive } from '../../helpers/archive.ts'
import { messageAt } from '../../helpers/collect.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import {
  archivePeer,
  CONTENT_TOPIC,
  entryOf,
  PUBSUB_TOPIC,
  query3Peer
} from '../../helpers/store-peers.ts'
import { HOUR_MS, World } from './world.ts'

const MINUTE = 60_000_000_000n

describe('a node that invents messages endlessly', () => {
  it('does not keep resume from asking another one', async () => {
    const world = new World()
    const now = BigInt(world.time.nowMs) * 1_000_000n
    const made = new Map<string, WakuMessage>()
    const endless = query3Peer(({ messageHashes, paginationForward, timeStart = 0n }) => {
      const known = messageHashes.flatMap((hash) => made.get(toHex(hash)) ?? [])
      if (known.length > 0) {
        return { messages: known.map((message) => entryOf(message)) }
      }
      const count = BigInt(made.size)
      const message = messageAt(paginationForward ? timeStart + count : now - count, `${count}`)
      const paginationCursor = messageHash(PUBSUB_TOPIC, message)
      made.set(toHex(paginationCursor), message)
      return { messages: [entryOf(message)], paginationCursor }
    }, 'endless')
    const answer: typeof endless.answer = async (request) => {
      await world.time.sleep(5_000)
      return await endless.answer(request)
    }
    const honest = new Archive({ maxPage: 3 })
    for (let index = 1n; index <= 10n; index++) {
      honest.add(messageAt(now - index * MINUTE, `honest ${index}`), PUBSUB_TOPIC)
    }
    const servicePeers = new FakePeers([{ ...endless, answer }, archivePeer(honest, 'honest')])
    const store = new StoreClient(servicePeers)
    const options = world.options({ contentTopics: [CONTENT_TOPIC] })
    let isFinished = false
    const resume = createResume({ archive: world.archive, store, node: { servicePeers } }, options)
    const running = resume.run().then(() => {
      isFinished = true
    })
    await world.time.runUntil(world.time.nowMs + 2 * HOUR_MS)
    expect(isFinished).to.equal(true) // Check now: later, a real timeout would end the run anyway.
    await running
    const texts = await world.texts()
    expect(texts.filter((text) => text.startsWith('honest'))).to.have.length(10)
  })
})
