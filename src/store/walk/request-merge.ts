import type { RejectedEntry } from '../model/page.ts'
import type { RequestPosition } from '../model/position.ts'
import type { StoreSession } from '../session/session.ts'
import type { VerifiedPage } from '../session/verification.ts'
import { MessageQueue, takeMerged } from './merge.ts'
import type { WalkInit } from './strategy.ts'

/** The next messages of a node, and how far each request got. */
export interface NodePage extends Pick<VerifiedPage, 'messages' | 'rejected' | 'completeness'> {
  readonly isUnverifiable: boolean
  readonly requests: readonly RequestPosition[]
}

/** Merges the requests that criteria are split into. Holds one page of each, and aborts them when it ends. */
export async function* mergeRequests(
  session: StoreSession,
  requests: readonly AsyncGenerator<VerifiedPage>[],
  init: WalkInit
): AsyncGenerator<NodePage> {
  const queues = requests.map(() => new MessageQueue())
  const pages: VerifiedPage[] = []
  const fill = async (queue: MessageQueue, index: number): Promise<readonly RejectedEntry[]> => {
    if (!queue.needsPage) {
      return []
    }
    const { value } = (await requests[index]?.next()) as IteratorYieldResult<VerifiedPage>
    pages[index] = value
    queue.fill(value.messages, value.completeness !== 'more')
    return value.rejected
  }
  try {
    for (;;) {
      const rejected = await Promise.all(queues.map(fill))
      const messages = takeMerged(queues, session.version, init)
      const isVerified = pages.every(({ completeness }) => completeness !== 'unverifiable')
      const isDone = queues.every((queue) => queue.isDone)
      yield {
        messages,
        rejected: rejected.flat(),
        completeness: isDone ? (isVerified ? 'complete' : 'unverifiable') : 'more',
        isUnverifiable: !isVerified && (!isDone || requests.length > 1),
        requests: pages.map((page, index) => toRequestPosition(page, queues[index]))
      }
    }
  } finally {
    session.end()
    await Promise.all(requests.map((request) => request.return(undefined)))
  }
}

/** How far a request got in its current page. */
function toRequestPosition({ start, end }: VerifiedPage, queue?: MessageQueue): RequestPosition {
  if (queue?.head === undefined) {
    return end
  }
  return queue.taken === undefined ? start : { ...start, after: queue.taken.messageHash }
}
