import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { stored, textsOf } from './messages.ts'

describe('archive.subscribe', () => {
  it('reports new messages until it is ended, or its signal is aborted', async () => {
    const archive = createMemoryArchive()
    const told: string[] = []
    const controller = new AbortController()
    const end = archive.subscribe((messages) => told.push(...textsOf(messages)))
    archive.subscribe((messages) => told.push(...textsOf(messages)), controller)
    await archive.putMany([stored(1n, 'both')])
    end()
    await archive.putMany([stored(2n, 'one')])
    controller.abort()
    await archive.putMany([stored(3n, 'none')])
    expect(told).to.deep.equal(['both', 'both', 'one'])
  })
})
