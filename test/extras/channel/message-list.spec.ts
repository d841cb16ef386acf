import { expect } from 'chai'
import * as fc from 'fast-check'
import { MESSAGE_VERSION, toAnchor } from '../../../src/base/message/anchor.ts'
import { createIdentity, identify } from '../../../src/base/message/identity.ts'
import type { Copy } from '../../../src/extras/channel/view/channel-message.ts'
import { MessageList } from '../../../src/extras/channel/view/message-list.ts'
import type { OutboxEntry } from '../../../src/extras/outbox/entry.ts'
import { check, seed } from '../../helpers/property.ts'

const DAY_MS = 86_400_000
const NOW_MS = 1_800_000_000_000

const content = { data: 'hello', sizeBytes: 5 }
const payload = new Uint8Array([1, 2, 3])
const secret = new Uint8Array(32).fill(7)
const messageHash = new Uint8Array(32).fill(9)

const toTimestamp = (ms: number): bigint => BigInt(ms) * 1_000_000n

function copy(id: string, timestamp: bigint, other: Partial<Copy> = {}): Copy {
  const identity = { id, replayId: id, isOwn: false, writtenAt: 0n }
  return { ...identity, timestamp, anchor: `${id}@${timestamp}`, isStored: false, ...other }
}

function entry(id: string, change: Partial<OutboxEntry> = {}): OutboxEntry {
  return {
    ...{ id, seq: 1, revision: 0, state: 'queued', contentTopic: '/a/1/b/c', ephemeral: false },
    ...{ confirm: 'stored', restamp: true, sizeBytes: 1, fingerprint: '', attempts: 0, sent: [] },
    ...{ enqueuedAtMs: NOW_MS, ...change }
  }
}

describe('the identity of a message', () => {
  const { id, meta } = createIdentity({ payload }, secret, NOW_MS)
  const sentAfter = (ms: number, change = {}) =>
    identify({ meta, payload, messageHash, timestamp: toTimestamp(NOW_MS + ms), ...change }, secret)

  it('has an anchor once the message is published, and then that of its best copy', () => {
    const list = new MessageList<string>()
    const sent = [{ timestamp: 5n, messageHash }] as unknown as OutboxEntry['sent']
    const anchors = (['sending', 'unknown', 'published'] as const).map((state) => {
      list.setEntry(entry('a', { state, sent }), { replayId: 'a', content })
      return list.messages[0]?.anchor
    })
    expect(anchors).to.deep.equal([undefined, undefined, toAnchor(sent[0]!, MESSAGE_VERSION)])
    list.addCopy(copy('a', 7n, { isStored: true }), content)
    list.addCopy(copy('a', 6n), content)
    expect(list.messages[0]?.anchor).to.equal('a@7')
  })

  it('stays the same when the message is sent again', () => {
    for (const ms of [0, 45_000, -45_000, DAY_MS, -DAY_MS]) {
      expect(sentAfter(ms)).to.include({ id, isOwn: true, writtenAt: toTimestamp(NOW_MS) })
    }
  })

  it('is the message hash if the meta is not from a channel', () => {
    for (const other of [undefined, new Uint8Array(), meta.subarray(1), new Uint8Array(28)]) {
      const identity = sentAfter(0, { meta: other })
      expect(identity).to.include({ id: '09'.repeat(32), isOwn: false })
    }
  })

  it('is the same for copies of an encrypted message, whatever their meta and time', () => {
    const { id, meta } = createIdentity({ payload, version: 1 }, secret, NOW_MS)
    const other = createIdentity({ payload, version: 1 }, messageHash, NOW_MS + DAY_MS)
    expect(sentAfter(0, { version: 1, meta })).to.include({ id, isOwn: true, writtenAt: 0n })
    for (const forged of [other.meta, undefined]) {
      const identity = sentAfter(DAY_MS, { version: 1, meta: forged })
      expect(identity).to.include({ id, isOwn: false, writtenAt: 0n })
    }
  })

  it('cannot be forged to look like an own message', () => {
    const stranger = new Uint8Array(32).fill(8)
    const forged = createIdentity({ payload }, stranger, NOW_MS)
    expect(sentAfter(0, { meta: forged.meta }).isOwn).to.equal(false)
    expect(sentAfter(0, { payload: new Uint8Array([4]) }).isOwn).to.equal(false)
  })
})

describe('the message list', () => {
  it(`is the same whatever the order in which copies arrive (seed ${seed}) [long]`, async () => {
    const copies = fc.array(
      fc.record({
        id: fc.constantFrom('a', 'b', 'c', 'd'),
        timestamp: fc.bigInt(1n, 6n),
        isOwn: fc.boolean(),
        writtenAt: fc.constant(3n),
        isStored: fc.boolean(),
        isLate: fc.boolean()
      }),
      { maxLength: 12 }
    )
    await check(
      fc.property(copies, fc.iterator(fc.nat(), { minLength: Infinity }), (all, random) => {
        const list = new MessageList<string>()
        const other = new MessageList<string>()
        const shuffled = all
          .map((each) => ({ each, key: random.next().value ?? 0 }))
          .sort((a, b) => a.key - b.key)
        for (const each of all) {
          list.addCopy(copy(each.id, each.timestamp, each), content)
        }
        for (const { each } of shuffled) {
          other.addCopy(copy(each.id, each.timestamp, each), content)
        }
        expect(other.messages).to.deep.equal(list.messages)
        expect(list.messages).to.have.length(new Set(all.map(({ id }) => id)).size)
      }),
      1_000
    )
  })

  it('stays the same array, with the same messages, until something changes', () => {
    const list = new MessageList<string>()
    list.addCopy(copy('a', 1n), content)
    const { messages } = list
    expect(list.messages).to.equal(messages)
    list.addCopy(copy('b', 2n), content)
    expect(list.messages).not.to.equal(messages)
    expect(list.messages[0]).to.equal(messages[0])
  })

  it('prefers a copy that a store node has', () => {
    const list = new MessageList<string>()
    list.addCopy(copy('a', 1_000_000n, { isStored: true }), content)
    list.addCopy(copy('a', 2_000_000n), content)
    expect(list.messages.map(({ sentAt }) => sentAt.getTime())).to.deep.equal([1])
  })

  it('marks a message from another user as late, unless there was an earlier copy', () => {
    const list = new MessageList<string>()
    list.addCopy(copy('late', 1n, { isLate: true }), content)
    list.addCopy(copy('own', 2n, { isLate: true, isOwn: true }), content)
    list.addCopy(copy('known', 3n), content)
    list.addCopy(copy('known', 4n, { isLate: true, isStored: true }), content)
    expect(list.messages.map(({ isLate }) => isLate)).to.deep.equal([true, undefined, undefined])
  })

  it('does not let anybody move an old message to the end', () => {
    const list = new MessageList<string>()
    list.addCopy(copy('old', 1n, { isStored: true }), content)
    list.addCopy(copy('new', 2n, { isStored: true }), content)
    list.addCopy(copy('old', 3n, { isStored: true }), content)
    expect(list.messages.map(({ id }) => id)).to.deep.equal(['old', 'new'])
  })

  it('prefers the copy that is closest to the time of writing, with a handicap of 40 s before it', () => {
    const writtenAt = toTimestamp(NOW_MS)
    for (const [winner, loser] of [
      [1, 2],
      [39_999, -1],
      [-1_000, 41_001],
      [-1, -2]
    ] as const) {
      for (const delays of [
        [winner, loser],
        [loser, winner]
      ]) {
        const list = new MessageList<string>()
        for (const ms of delays) {
          list.addCopy(copy('a', toTimestamp(NOW_MS + ms), { writtenAt }), content)
        }
        expect(list.messages[0]?.sentAt.getTime()).to.equal(NOW_MS + winner)
      }
    }
  })

  it('puts messages that wait to be sent last, in their order', () => {
    const list = new MessageList<string>()
    list.setEntry(entry('z', { seq: 2 }), { replayId: 'z', content })
    list.setEntry(entry('a', { seq: 10 }), { replayId: 'a', content })
    list.addCopy(copy('later', toTimestamp(NOW_MS + DAY_MS)), content)
    expect(list.messages.map(({ id }) => id)).to.deep.equal(['later', 'z', 'a'])
  })

  it('keeps a message while its status changes', () => {
    const list = new MessageList<string>()
    const sent = [{ messageHash, timestamp: 5n, pubsubTopic: '', proof: new Uint8Array() }]
    const show = () => list.messages.map(({ data, isOwn, status }) => ({ data, isOwn, status }))
    list.setEntry(entry('a'), { replayId: 'a', content })
    expect(show()).to.deep.equal([{ data: 'hello', isOwn: true, status: 'sending' }])
    list.setEntry(entry('a', { state: 'sending', sent }))
    expect(show()).to.deep.equal([{ data: 'hello', isOwn: true, status: 'sending' }])
    list.addCopy(copy('a', 5n, { isOwn: true }), content)
    expect(list.messages.map(({ status }) => status)).to.deep.equal(['published'])
    list.addCopy(copy('a', 5n, { isOwn: true, isStored: true }), content)
    expect(list.messages.map(({ status }) => status)).to.deep.equal(['published'])
    list.setEntry(entry('a', { state: 'stored', sent }))
    expect(list.messages.map(({ status }) => status)).to.deep.equal(['stored'])
  })

  it('keeps the newest messages', () => {
    const list = new MessageList<string>()
    for (const [index, id] of ['a', 'b', 'c'].entries()) {
      list.addCopy(copy(id, BigInt(index + 1)), content)
    }
    expect(list.removeOldest()).to.equal(1n)
    expect(list.messages.map(({ id }) => id)).to.deep.equal(['b', 'c'])
    expect(list.sizeBytes).to.equal(10)
  })

  it('keeps thousands of messages in order while they are added, moved and removed', () => {
    const list = new MessageList<string>()
    const count = 3_001
    for (const isStored of [false, true]) {
      for (let step = 0; step < count; step++) {
        const index = (step * 1_237) % count
        list.addCopy(copy(`${index}`, BigInt(isStored ? index : step % 7), { isStored }), content)
      }
    }
    expect(list.countBefore(2_500n)).to.equal(2_500)
    expect(list.messages.filter(({ id }, index) => id !== `${index}`)).to.deep.equal([])
    for (let index = 0; index < count; index++) {
      expect(list.removeOldest()).to.equal(BigInt(index))
    }
    expect(list.messages).to.deep.equal([])
  })

  it('keeps a message that only the outbox has', () => {
    const list = new MessageList<string>()
    list.setEntry(entry('a', { state: 'failed', finishedAtMs: NOW_MS }), { replayId: 'a', content })
    expect(list.removeOldest()).to.equal(undefined)
    expect(list.size).to.equal(1)
  })

  it('keeps the id of the original if an altered replay is read first', () => {
    const list = new MessageList<string>()
    list.addCopy(copy('altered', 2n, { replayId: 'same' }), content)
    list.addCopy(copy('original', 1n, { replayId: 'same' }), content)
    expect(list.messages.map(({ id }) => id)).to.deep.equal(['original'])
  })
})
