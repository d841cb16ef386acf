import { expect } from 'chai'
import { toHex } from 'waku-light/message'
import { createMemoryArchive } from '../../../src/extras/archive/index.ts'
import { IncomingMessages } from '../../../src/extras/sync/incoming-messages.ts'
import { toSyncSettings } from '../../../src/extras/sync/options.ts'
import { makeMessages, NOW } from './fixtures.ts'

describe('IncomingMessages', () => {
  const window = { timeStart: NOW - 1_000n, timeEnd: NOW }

  function create(archive = createMemoryArchive()): IncomingMessages {
    return new IncomingMessages({
      settings: toSyncSettings({ contentTopics: 'all' }),
      archive,
      index: { add: () => undefined },
      peerId: 'theirs',
      window,
      emit: () => undefined
    })
  }

  it('accepts messages from the start of the window to before its end', async () => {
    const results: unknown[] = []
    for (const offset of [-1_001n, -1_000n, -1n, 0n]) {
      const archive = createMemoryArchive()
      const incoming = create(archive)
      const [message] = makeMessages(1, { timestamp: NOW + offset })
      const { pubsubTopic, messageHash, ...rest } = message!
      const reason = incoming.accept(pubsubTopic, rest, 1, 'transfer')
      const count = await incoming.store('transfer')
      results.push([reason, count, ...(await archive.has([messageHash]))])
    }
    const outside = ['outside', 0, false]
    const taken = [undefined, 1, true]
    expect(results).to.deep.equal([outside, taken, taken, outside])
  })

  it('lists as missing only messages of its window that are not stored', async () => {
    const incoming = create()
    const [arrived, expected, ...others] = [-1n, -1_000n, -1_001n, 0n].flatMap((offset) =>
      makeMessages(1, { timestamp: NOW + offset })
    )
    const { pubsubTopic, messageHash: hash, ...rest } = arrived!
    incoming.accept(pubsubTopic, rest, 1, 'transfer')
    const ids = [expected!, ...others].map(({ timestamp = 0n, messageHash }) => ({
      timestamp,
      hash: messageHash
    }))
    incoming.expect([{ timestamp: NOW - 1n, hash }, ...ids], true)
    expect(incoming.missing.map(toHex)).to.deep.equal([hash, expected!.messageHash].map(toHex))
    await incoming.store('transfer')
    expect(incoming.missing.map(toHex)).to.deep.equal([toHex(expected!.messageHash)])
  })
})
