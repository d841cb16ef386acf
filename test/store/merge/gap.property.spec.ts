import { expect } from 'chai'
import { hasErrorCode } from 'waku-light/errors'
import type { MessagePage } from 'waku-light/store'
import { hashesOf } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { seed } from '../../helpers/property.ts'
import { BASE } from '../random-walks.ts'
import { checkNodes, type ListedNodes, parsePosition } from './listed-nodes.ts'

/** The sample of "Continue later" in the guide to history. */
class App {
  readonly hashes: string[] = []
  page: MessagePage | undefined
  hasMissed = false
  readonly #nodes: ListedNodes

  constructor(nodes: ListedNodes) {
    this.#nodes = nodes
  }

  async run(isOnePage = false): Promise<void> {
    const { store, criteria, options } = this.#nodes
    for await (const page of store.queryPages(criteria, {
      ...options,
      position: this.page?.position
    })) {
      this.hashes.push(...hashesOf(page.messages))
      this.page = page
      this.hasMissed ||= page.missingPeerIds !== undefined
      if (isOnePage) break
    }
  }

  expectEnd(isInDoubt: boolean): void {
    expect(parsePosition(this.page!.position)[0]).to.equal(isInDoubt ? 3 : 2)
    if (isInDoubt || this.#nodes.isStrict) {
      expect(this.page?.completeness).to.equal(isInDoubt ? 'unverifiable' : 'complete')
    }
  }
}

describe(`positions of a read that has missed a listed node (seed ${seed}) [long]`, () => {
  const clock = useFakeClock()

  for (const kinds of [
    ['new', 'new'],
    ['old', 'new']
  ] as const) {
    /** The node `down` fails at a random request. Messages are either old, or recent enough for positions to look back. */
    const check = (title: string, property: (nodes: ListedNodes, down: number) => Promise<void>) =>
      it(`${title}: ${kinds.join(' and ')}`, () =>
        checkNodes(kinds, kinds[0] === 'new' ? 30 : 10, async (nodes) => {
          const { count, maxPage, breaks } = nodes.given
          clock.nowMs = Number(BASE / 1_000_000n) + (breaks[0] ? 0 : 1e9)
          nodes.answersLeft[count % 2] = maxPage >> 1
          await property(nodes, count % 2)
        }))

    check('repeat nothing during the outage, and give every message after it', async (nodes) => {
      const app = new App(nodes)
      await app.run()
      app.expectEnd(app.hasMissed)
      for (let run = 0; run < 2; run++) {
        await clock.pass(60_000 * run)
        await app.run()
      }
      expect(app.hashes).to.have.members([...new Set(app.hashes)])
      nodes.answersLeft.fill(Infinity)
      await app.run()
      app.expectEnd(false)
      nodes.expectAll(app.hashes)
    })

    check('go back for the node that returns, while the other one is down', async (nodes, down) => {
      const app = new App(nodes)
      await app.run()
      nodes.answersLeft.fill(Infinity)[1 - down] = 0
      await app.run()
      app.expectEnd(true)
      nodes.expectAll(app.hashes)
    })

    check(
      'let a query for each page end, unless the app pauses for a minute',
      async (nodes, down) => {
        const app = new App(nodes)
        let pauseMs = nodes.given.breaks[1] ? 60_000 : 59_000
        const goesBack = pauseMs === 60_000
        for (let run = 0; (app.page?.completeness ?? 'more') === 'more'; run++) {
          expect(run).to.be.below(200)
          if (app.hasMissed) {
            nodes.answersLeft[down] = goesBack || run % 2 ? Infinity : 0
            await clock.pass(pauseMs)
            pauseMs = 0
          }
          await app.run(true)
        }
        const hasGoneBack = goesBack && pauseMs === 0
        app.expectEnd(app.hasMissed && !hasGoneBack)
        if (hasGoneBack) nodes.expectAll(app.hashes)
        else expect(app.hashes).to.have.members([...new Set(app.hashes)])
      }
    )

    for (const method of ['query', 'queryHashes'] as const) {
      check(`let ${method} get the rest after its error`, async (nodes, down) => {
        const { store, criteria, options } = nodes
        const hashes: string[] = []
        const read = async (position?: string): Promise<void> => {
          for await (const one of store[method](criteria, { ...options, position })) {
            hashes.push(...hashesOf([one]))
          }
        }
        const error = await read().catch((error: unknown) => error)
        expect(error !== undefined).to.equal(down === 0 && nodes.answersLeft[0]! < 0)
        nodes.expectAll(hashes, 1 - down)
        if (error !== undefined) {
          if (!hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) throw error as Error
          nodes.answersLeft.fill(Infinity)
          await read(error.position)
          nodes.expectAll(hashes)
        }
      })
    }
  }
})
