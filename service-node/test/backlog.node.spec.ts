import { expect } from 'chai'
import { Backlog } from '../src/relay/backlog.ts'
import { NOW, TOPIC } from './helpers/messages.ts'

describe('the backlog of the relay', () => {
  const encoded = new Uint8Array(1_000_000)
  const message = (key: string) => ({ key, encoded, pubsubTopic: TOPIC, timestamp: NOW })
  const keysOf = (entries: { key: string }[]) => entries.map(({ key }) => key).join('')

  it('keeps a sent message until it is confirmed, for at most 100 s', () => {
    let now = NOW
    const backlog = new Backlog(() => now)
    backlog.add(message('a'))
    backlog.add(message('b'))
    now += 100_000_000_000n
    backlog.prune(1)
    expect(keysOf(backlog.sentAfter(0))).to.equal('b')
    now++
    backlog.prune(1)
    expect(keysOf(backlog.sentAfter(0))).to.equal('')
  })

  it('holds 8 MiB, and neither waiting nor sent messages push out all of the others', () => {
    const backlog = new Backlog(() => NOW)
    expect([...'aabcde'].filter((key) => backlog.hold(message(key))).join('')).to.equal('aabcd')
    for (const key of 'fghijklmnopqrstuvwxyz') {
      backlog.add(message(key))
      expect(backlog.sentAfter(0).length).to.be.at.most(8)
    }
    backlog.prune(0)
    expect([backlog.waiting(), backlog.sentAfter(0)].map(keysOf)).to.deep.equal(['abcd', 'wxyz'])
  })
})
