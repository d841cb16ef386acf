import { expect } from 'chai'
import { RECONCILIATION_PROTOCOL } from 'waku-light/wire'
import { delay } from '../../../src/base/lib/async/deadline.ts'
import { caught } from '../../node/helpers/caught.ts'
import { closeSyncs, makeMessages, startSync } from './fixtures.ts'
import { MemoryNode } from './memory-network.ts'

describe('syncNow beside another session with the same peer', () => {
  afterEach(closeSyncs)

  async function start() {
    const node = new MemoryNode('ours')
    const peer = new MemoryNode('theirs')
    node.connect(peer)
    return { peer, ...(await startSync(node, [])) }
  }

  it('waits for its turn at a peer that answers one session at a time', async () => {
    const { peer, sync, archive } = await start()
    await startSync(peer, makeMessages(50), { serve: true })
    const results = await Promise.all([
      sync.syncNow(),
      sync.syncNow(),
      sync.syncNow({ peer: 'theirs' })
    ])
    expect(results.map(({ outcome }) => outcome)).to.have.members([
      'reconciled',
      'in-sync',
      'in-sync'
    ])
    expect(await archive.count()).to.equal(50)
  })

  it('tries again if the peer has yet to end the session that has just brought messages', async () => {
    const { peer, sync } = await start()
    await startSync(peer, makeMessages(5), { serve: true })
    await sync.syncNow()
    await delay(10)
    const answer = peer.handlers.get(RECONCILIATION_PROTOCOL)!
    peer.script(RECONCILIATION_PROTOCOL, async (frames) => {
      peer.handlers.set(RECONCILIATION_PROTOCOL, answer)
      await frames.read()
    })
    expect(await sync.syncNow()).to.include({ outcome: 'in-sync' })
  })

  it('gives up at a peer that answers none', async () => {
    const { peer, sync } = await start()
    peer.script(RECONCILIATION_PROTOCOL, async (frames) => {
      await frames.read()
    })
    const calls = [1, 2].map(() => caught(sync.syncNow({ peer: 'theirs' })))
    for (const error of await Promise.all(calls)) {
      expect(error).to.include({ detail: 'no-answer' })
    }
  })
})
