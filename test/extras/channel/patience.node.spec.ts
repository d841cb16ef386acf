import { expect } from 'chai'
import { STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { Deadline } from '../../../src/base/lib/async/deadline.ts'
import { Patience } from '../../../src/extras/channel/calls/patience.ts'
import { test as testOnce } from './owed-world.ts'
import { HOUR, inBothRoles, MINUTE, numbered, SECOND, type World } from './simulated-world.ts'

function slowDownStores({ network }: World): void {
  const answer = network.answer.bind(network)
  network.answer = async (node, link, request) => {
    const ms = request.protocol === STORE_QUERY_3_PROTOCOL ? 3 * SECOND : 0
    await new Promise((resolve) => setTimeout(resolve, ms))
    return await answer(node, link, request)
  }
}

inBothRoles('synced() during a long download', (test) => {
  for (const history of [undefined, 'all'] as const) {
    for (const isBack of [true, false]) {
      const what = history ? 'a whole history' : 'what was missed'
      test(`of ${what} ${isBack ? 'survives each short outage' : 'rejects a minute after its last progress [slow]'}`, async (world, open) => {
        if (history === undefined) {
          world.store(['first'], MINUTE)
          await world.finish((await open()).synced())
          world.crash()
          await world.pass(2 * HOUR)
        }
        numbered('missed', 500).forEach((text, index) => world.store([text], HOUR - index * 5_000))
        slowDownStores(world)
        const chat = await open({ history })
        let outcome = 'waiting'
        const syncing = chat.synced().then(
          () => (outcome = 'resolved'),
          ({ code }) => (outcome = code)
        )
        for (const downMs of [20 * SECOND, isBack ? 20 * SECOND : HOUR]) {
          await world.pass(70 * SECOND)
          world.network.nodes.forEach((node) => world.network.restart(node, downMs))
          await world.pass(20 * SECOND)
        }
        await world.pass(30 * SECOND)
        expect(outcome).to.equal('waiting')
        await (isBack ? world.finish(syncing) : world.pass(30 * SECOND))
        expect(outcome).to.equal(isBack ? 'resolved' : 'ERR_NO_USABLE_PEER')
      })
    }
  }
})

describe('the patience of synced()', () => {
  testOnce(
    'counts the bytes of a slow page, but not when the same page is downloaded again',
    async (world) => {
      const patience = new Patience(MINUTE, undefined)
      const download = async (signal: AbortSignal): Promise<void> => {
        await world.pass(70 * SECOND)
        await new Deadline([signal]).run(async (step) => step.renew())
      }
      await patience.run(download, new AbortController().signal)
      expect(patience.isOver).to.equal(false)
      await patience.run(download, new AbortController().signal)
      expect(patience.isOver).to.equal(true)
    }
  )
})
