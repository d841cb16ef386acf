import { expect } from 'chai'
import type { StoredMessage } from 'waku-light'
import { type LastDelivered, toLastDelivered } from '../../../src/store/model/position.ts'

function rowOf(timestamp: bigint, hash: number): StoredMessage {
  const messageHash = Uint8Array.of(hash)
  return { payload: messageHash, contentTopic: '', pubsubTopic: '', messageHash, timestamp }
}

function toLast(
  messages: readonly StoredMessage[],
  before: LastDelivered | undefined,
  forward: boolean
): LastDelivered | undefined {
  const version = { protocol: '/any/1', sortKey: (message: StoredMessage) => message }
  return toLastDelivered(messages, version, before, forward)
}

/** Messages with the same timestamp and consecutive hashes. */
function rows(time: bigint, from: number, to: number): StoredMessage[] {
  return Array.from({ length: to - from }, (_, index) => rowOf(time, from + index))
}

const numbers = (hashes: readonly Uint8Array[] | undefined): (number | undefined)[] | undefined =>
  hashes?.map(([hash]) => hash)

describe('toLastDelivered', () => {
  it('keeps only the hashes with the latest timestamp, across pages', () => {
    const first = toLast([rowOf(1n, 1), rowOf(2n, 2)], undefined, true)
    const second = toLast([rowOf(2n, 3)], first, true)
    expect(numbers(second?.hashes)).to.deep.equal([2, 3])
    expect(numbers(toLast([rowOf(3n, 4)], second, true)?.hashes)).to.deep.equal([4])
    expect(toLast([], second, true)).to.equal(second)
  })

  it('keeps up to 32 hashes beyond the last one if more than 32 share the timestamp', () => {
    for (const forward of [true, false]) {
      const behind = forward ? [200] : [100]
      const beyond = (count: number): StoredMessage[] =>
        rows(1n, forward ? 201 : 100 - count, forward ? 201 + count : 100)
      const few = [
        ...rows(1n, 101, 101 + 33 - 5),
        ...beyond(5),
        ...behind.map((hash) => rowOf(1n, hash))
      ]
      const last = toLast(few, undefined, forward)
      expect(last?.hashes).to.equal(undefined)
      expect(numbers(last?.beyond)).to.deep.equal(
        beyond(5).map(({ messageHash }) => messageHash[0])
      )
      // the next page keeps the hashes beyond its own last one
      const next = toLast([rowOf(1n, (behind[0] as number) + (forward ? 2 : -2))], last, forward)
      expect(next?.hashes).to.equal(undefined)
      expect(next?.beyond).to.have.length(3)
      for (const [count, length] of [
        [32, 32],
        [33, undefined]
      ] as const) {
        const many = [...beyond(count), ...behind.map((hash) => rowOf(1n, hash))]
        expect(toLast(many, undefined, forward)?.beyond?.length).to.equal(length)
      }
    }
  })
})
