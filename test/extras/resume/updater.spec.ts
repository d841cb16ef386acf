import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import type { StoredMessage } from 'waku-light/store'
import { compareTails } from '../../../src/extras/resume/comparing.ts'
import { createContext, type StoreContext } from '../../../src/extras/resume/context.ts'
import { toSettings } from '../../../src/extras/resume/options.ts'
import { catchUp } from '../../../src/extras/resume/reading.ts'
import { Scope } from '../../../src/extras/resume/scope.ts'
import { history } from '../archive/messages.ts'

const SECOND = 1_000_000_000n

/** A store node that has everything. */
function storeOf(messages: readonly StoredMessage[]): StoreContext['store'] {
  const select = (timeStart: unknown = 0n): StoredMessage[] =>
    messages.filter(({ timestamp = 0n }) => timestamp >= (timeStart as bigint))
  return {
    async *queryPages({ timeStart }: { timeStart?: unknown }) {
      yield { messages: select(timeStart), completeness: 'complete' }
    },
    async *queryHashes({ timeStart }: { timeStart?: unknown }) {
      yield* select(timeStart)
    },
    async *lookup() {
      yield* messages
    }
  } as StoreContext['store']
}

describe('ArchiveUpdater', () => {
  it('does not record a range whose messages were pruned while it was compared', async () => {
    const messages = history(600)
    const archive = createMemoryArchive()
    const { signal } = new AbortController()
    const pruning: { before?: bigint } = {}
    const init: Pick<StoreContext, 'archive' | 'store'> = {
      archive: {
        ...archive,
        has: async (hashes) => {
          const known = await archive.has(hashes)
          if (pruning.before !== undefined) {
            await archive.prune(pruning)
          }
          return known
        }
      },
      store: storeOf(messages.slice(0, 300))
    }
    const settings = toSettings(init, { windowMs: 1, clock: () => 2_000_000_000_000 })
    const hooks = { onChange: () => {}, isFatal: () => true }
    const context = createContext(init, settings, hooks) as StoreContext
    const scope = new Scope(undefined, undefined)
    const request = { signal, policy: {}, onAnswer() {} }
    await catchUp(context, [scope], request)
    await archive.putMany(messages)
    pruning.before = (messages[400]?.timestamp ?? 0n) + SECOND / 2n
    await compareTails({ ...context, store: storeOf(messages) }, [scope.tail], [], request)
    const compared = (await archive.getCoverage(scope.name))?.compared
    expect(compared).to.deep.equal([
      { from: pruning.before, to: (messages.at(-1)?.timestamp ?? 0n) - 60n * SECOND }
    ])
  })
})
