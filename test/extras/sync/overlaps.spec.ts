import { expect } from 'chai'
import { RECONCILIATION_PROTOCOL } from 'waku-light/wire'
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
