import { backoffMs } from '../../base/lib/async/backoff.ts'
import { Deadline, delay } from '../../base/lib/async/deadline.ts'
import { isUnsupported } from '../../base/lib/verdict.ts'
import { compareAnchors } from '../../base/message/anchor.ts'
import { onConnect } from '../../base/peers/on-connect.ts'
import { createOutageError } from '../../base/peers/outage.ts'
import { WORKING_NODES } from '../../base/peers/read-policy.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import { isFinal } from '../follow/follow.ts'
import type { Entry } from '../follow/ledger.ts'
import { nameMissing, type WithMissing } from '../model/page.ts'
import type { DecodedPage } from '../paging/decoded-page.ts'
import type { ClientReader } from '../store-client.ts'
import type { ListPage, PagePlace } from './feed-list.ts'
import type { FeedSettings } from './follow-list.ts'

export interface PageRequest<T> extends FeedSettings<T> {
  readonly store: ClientReader
  readonly place: PagePlace
  /** True if it waits for a node for as long as that may still answer. Otherwise it takes the first answer. */
  readonly isPatient: boolean
  readonly running: Deadline
  /** Called with each failure. */
  readonly onError: (error: Error) => void
}

/**
 * Reads one page, and retries as `follow` does.
 *
 * @throws the reason of `running`, and errors that a retry cannot fix
 */
export async function readPage<T>(request: PageRequest<T>): Promise<ListPage<T>> {
  const { store, place, running, onError } = request
  for (let failures = 0, { isPatient } = request; ;) {
    try {
      const page = await askPage({ ...request, isPatient })
      const { missing = [] } = page
      running.throwIfAborted()
      // If the history of the nodes that have answered starts after the place, the page would leave a hole.
      const needed = startsAfter(page, place.after ?? place.around) ? missing : []
      const first = needed.find(({ isFirst }) => isFirst)
      if (needed.length > 0 && !isPatient) {
        isPatient = true
      } else if (first) {
        throw createOutageError([{ peerId: first.peerId, error: first.error }])
      } else {
        return nameMissing(page)
      }
    } catch (error) {
      if (running.aborted || isFinal(error)) {
        throw error
      }
      onError(error as Error)
      await pause(store, failures++, running)
    }
  }
}

async function askPage<T>(request: PageRequest<T>): Promise<WithMissing<ListPage<T>>> {
  const { store, criteria, codec, pageSize: size, place, isPatient, strategy } = request
  const [dropped, entries]: [string[], Entry[]] = [[], []]
  const page = await store.page(criteria, {
    codec,
    size,
    ...place,
    signal: request.running.signal,
    strategy,
    onProgress({ type, detail }) {
      // `missing` names neither a node that forbids reading, nor a third one that `sources` reads.
      if (type === 'store:peer-failed' && !isUnsupported(detail.error)) {
        dropped.push(detail.peerId)
      }
    },
    timeoutMs: isPatient ? Infinity : undefined,
    policy: {
      ...(isPatient ? WORKING_NODES : { takesFirstAnswer: true }),
      onPassed: (message) => entries.push(message)
    }
  })
  const lacks = [...new Set([...(page.missing ?? []).map(({ peerId }) => peerId), ...dropped])]
  return { ...page, place, entries, lacks }
}

/** True if the nodes that have sent a page have nothing as old as this anchor. */
export function startsAfter({ older, messages }: DecodedPage, anchor: string | undefined): boolean {
  const [first] = messages
  return anchor !== undefined && !older && (!first || compareAnchors(first.anchor, anchor) > 0)
}

/** Waits before another attempt, but only until a further node is connected. */
async function pause(store: ClientReader, failures: number, running: Deadline): Promise<void> {
  const { intervalMs: minBackoffMs, maxBackoffMs } = STORE_DEFAULTS
  const peers = store.servicePeers
  const waiting = new Deadline([running, peers.closing])
  const stopWatching = onConnect(peers, () => waiting.abort())
  await delay(backoffMs({ minBackoffMs, maxBackoffMs }, failures), waiting).catch(() => {})
  stopWatching()
  waiting.close()
}
