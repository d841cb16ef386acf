import { assertInteger } from '../../base/lib/checks.ts'
import type { MessagePage } from '../model/page.ts'
import { assertStrategy, RunningWalk, type WalkInit, type WalkStrategy } from '../walk/strategy.ts'
import { walk } from '../walk/walk.ts'

/** Largest number of pages that may be held. */
const MAX_PAGES = 100

/**
 * Requests the next pages while the app handles the current one. Aborts them when you leave the loop.
 *
 * @param pages - how many pages to hold or request in addition to the current one, 0 to 100
 * @param strategy - fetches the pages. Default: page by page
 * @throws an {@link InvalidArgumentError} for any other number of pages, or an invalid `strategy`
 *
 * @example
 * ```ts
 * for await (const message of store.query(criteria, { strategy: readAhead(1) })) await save(message)
 * ```
 */
export function readAhead<Page extends MessagePage = MessagePage>(
  pages: number,
  strategy?: WalkStrategy<Page>
): WalkStrategy<Page> {
  assertInteger('pages', pages, 0, MAX_PAGES)
  const inner = strategy ?? ({ begin: walk } as WalkStrategy as WalkStrategy<Page>)
  assertStrategy(inner)
  return { begin: (init) => prefetchPages(init, pages, inner) }
}

async function* prefetchPages<Page extends MessagePage>(
  init: WalkInit,
  limit: number,
  strategy: WalkStrategy<Page>
): AsyncGenerator<Page> {
  const { signal } = init
  const running = new RunningWalk(strategy, init)
  const requested: Promise<Page | undefined>[] = []
  try {
    for (;;) {
      signal?.throwIfAborted()
      while (requested.length <= limit) {
        requested.push(running.ask())
      }
      const page = await requested.shift()
      if (page === undefined) {
        return
      }
      yield page
    }
  } finally {
    await running.close()
  }
}
