import { assertInteger } from '../../base/lib/checks.ts'
import type { MessagePage } from '../model/page.ts'
import { assertStrategy, RunningWalk, type WalkInit, type WalkStrategy } from '../walk/strategy.ts'
import { walk } from '../walk/walk.ts'

/** Largest number of pages that may be held. */
const MAX_PAGES = 100

/**
 * Creates a strategy that prefetches the next pages while your app handles the current one. Pending
 * requests are aborted when you exit the loop.
 *
 * @param pages - the number of pages to prefetch beyond the current one, from 0 to 100
 * @param strategy - the strategy that fetches the pages. By default, they are fetched one at a time
 * @throws an {@link InvalidArgumentError} if `pages` is out of range or `strategy` is invalid
 *
 * @example
 * ```ts
 * for await (const message of store.query(criteria, { strategy: readAhead(1) })) {
 *   await save(message)
 * }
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
