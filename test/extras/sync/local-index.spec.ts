import { expect } from 'chai'
import { openLocalIndex } from '../../../src/extras/sync/local-index.ts'
import type { SyncArchive } from '../../../src/extras/sync/options.ts'
import { makeMessages, NOW } from './fixtures.ts'

const { signal } = new AbortController()

describe('openLocalIndex', () => {
  /** Creates an archive that fails after its messages, with its subscribers. */
  function archiveOf(messages: ReturnType<typeof makeMessages>, failure?: Error) {
    const subscribed = new Set<unknown>()
    const archive: Pick<SyncArchive, 'walkKeys' | 'onAdd'> = {
      async *walkKeys() {
        yield* messages
        if (failure !== undefined) {
          throw failure
        }
      },
      onAdd: (listener) => {
        subscribed.add(listener)
        return () => subscribed.delete(listener)
      }
    }
    return { archive: archive as SyncArchive, subscribed }
  }

  it('unsubscribes from an archive that cannot be read', async () => {
    const failure = new Error('out of order')
    const { archive, subscribed } = archiveOf(makeMessages(3), failure)
    const opened = openLocalIndex(archive, 10, 0n)
    expect(await opened.catch((error: unknown) => error)).to.equal(failure)
    expect(subscribed.size).to.equal(0)
  })

  it('reads the archive again for messages that did not fit into the index', async () => {
    const { archive } = archiveOf(makeMessages(9))
    const index = await openLocalIndex(archive, 8, 0n)
    expect(index.size).to.be.below(9)
    // Pruning up to an earlier time must not mark the index as complete again.
    index.prune(1n)
    const all = { timeStart: 1n, timeEnd: NOW }
    const selected = index.select(all, signal)
    expect(await selected.catch((error: unknown) => error)).to.have.property(
      'code',
      'ERR_LIMIT_EXCEEDED'
    )
    const covered = await index.select({ timeStart: NOW - 1n, timeEnd: NOW }, signal)
    expect(covered.size).to.equal(index.size)
  })
})
