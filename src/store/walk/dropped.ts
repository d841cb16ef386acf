import { isUnsupported } from '../../base/lib/verdict.ts'
import type { MessagePage } from '../model/page.ts'
import type { WalkStrategy } from './strategy.ts'

/** A page that may come from `sources`. */
interface MergedPage extends MessagePage {
  readonly sources?: readonly { readonly peerId: string; readonly failure?: { error: Error } }[]
}

/** Returns the nodes that `sources` has gone on without, and that may have more later. Other strategies drop none. */
export function findDropped(page: MergedPage): string[] {
  return (page.sources ?? []).flatMap(({ peerId, failure }) =>
    failure === undefined || isUnsupported(failure.error) ? [] : peerId
  )
}

/** Returns a strategy that adds those nodes to a list, since the result of `page` does not name them. */
export function collectDropped({ begin }: WalkStrategy, dropped: string[]): WalkStrategy {
  async function* watch(pages: AsyncGenerator<MessagePage>): AsyncGenerator<MessagePage> {
    for await (const page of pages) {
      dropped.push(...findDropped(page))
      yield page
    }
  }
  return { begin: (init) => watch(begin(init)) }
}
