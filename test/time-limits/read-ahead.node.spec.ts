import { expect } from 'chai'
import type { NodeEvent } from 'waku-light'
import { type PageOptions, StoreClient, type StoreClientInit } from 'waku-light/store'
import { ROOM, Setting } from './bad-nodes.ts'

const PICTURE_BYTES = 120_000

describe('reading ahead into an album, in a simulation', () => {
  let setting: Setting
  afterEach(() => setting.close())

  /** Scrolls back through 80 texts. Twelve pictures follow after the 88th. */
  async function scroll(kbit: number, nodes: number, options: PageOptions, init?: StoreClientInit) {
    setting = new Setting(nodes, { kbit })
    const { world } = setting
    for (let index = 0; index < 200; index++) {
      const payload = new Uint8Array(index >= 88 && index < 100 ? PICTURE_BYTES : 150).fill(index)
      world.network.publish(ROOM, payload, 600_000 * (index + 1))
    }
    const events: NodeEvent[] = []
    const node = setting.keep(await world.createNode({ onEvent: (one) => events.push(one) }))
    const store = new StoreClient(node, init)
    const indexes: number[] = []
    const times: number[] = []
    let before: string | undefined
    while (times.length < 4) {
      const readPage = async (): Promise<void> => {
        const page = await store.page({ contentTopics: [ROOM] }, { ...options, before })
        expect(page.completeness).to.equal('complete')
        indexes.push(...page.messages.toReversed().map(({ payload }) => payload[0]!))
        before = page.older
      }
      times.push(await setting.time(readPage))
    }
    expect(indexes).to.deep.equal(Array.from({ length: 80 }, (_, index) => index))
    expect(events.filter(({ outcome }) => outcome === 'failed')).to.deep.equal([])
    return Math.max(...times)
  }

  for (const kbit of [1_600, 400]) {
    for (const nodes of [1, 2]) {
      it(`abandons the answer, at ${kbit} kbit/s with ${nodes} nodes`, async () => {
        // Each node that was asked sends one window of 256 KiB before it hears of it.
        const windowMs = (256 * 1024 * 8) / kbit
        expect(await scroll(kbit, nodes, {})).to.be.below(nodes * windowMs + 1_500)
      })
    }

    it(`does not read ahead under a time limit, at ${kbit} kbit/s`, async () => {
      expect(await scroll(kbit, 1, { timeoutMs: 5_000 })).to.be.below(1_500)
      await setting.close()
      expect(await scroll(kbit, 1, {}, { requestTimeoutMs: 5_000 })).to.be.below(1_500)
    })
  }
})
