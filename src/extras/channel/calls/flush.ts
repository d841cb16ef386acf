import { monotonicNow } from '../../../base/lib/async/clock.ts'
import { until, withDeadline } from '../../../base/lib/async/deadline.ts'
import { mentionOffline } from '../../../base/lib/offline.ts'
import { isFinished, type OutboxEntry } from '../../outbox/entry.ts'
import type { ChannelContext } from '../context.ts'
import { areStored, clearForgotten, readForgotten, toNotStoredError } from '../session/forgotten.ts'
import type { View } from '../view/view.ts'
import { FULL_OUTBOX_MS, listEntries, type Sender } from './sender.ts'

interface FlushInit {
  readonly signal: AbortSignal
  readonly timeoutMs: number
  /** How long to wait for the next message. */
  readonly patienceMs: number
}

/** See {@link Channel.flush}. */
export async function flush<T>(
  context: ChannelContext<T>,
  view: View<T>,
  sender: Sender<T>,
  { signal, timeoutMs, patienceMs }: FlushInit
): Promise<void> {
  const { outbox, stores, tabs, topic, key } = context
  const endMs = monotonicNow() + timeoutMs
  // A message may wait for room in the outbox for any length of time.
  const fixed = timeoutMs < Infinity ? Math.max(timeoutMs, FULL_OUTBOX_MS) : undefined
  const isQueued = await withDeadline(
    'flush',
    { signal, timeoutMs: fixed },
    Math.max(patienceMs, FULL_OUTBOX_MS),
    (ended) => sender.queued(ended.follow(sender)).then(() => true)
  ).catch(() => signal.throwIfAborted())
  await outbox.refresh()
  // The outbox forgets finished entries.
  const entries = new Map(listEntries(context).map((entry) => [entry.id, entry]))
  const remove = outbox.onChange(
    ({ entry }) => entries.has(entry.id) && entries.set(entry.id, entry)
  )
  const findMissing = (): OutboxEntry[] =>
    [...entries.values()].filter(
      ({ id, state, isCancelled }) =>
        !isCancelled && state !== 'stored' && view.list.get(id)?.status !== 'stored'
    )
  const limit = {
    signal,
    timeoutMs: timeoutMs < Infinity ? Math.max(1, endMs - monotonicNow()) : undefined
  }
  let fewest = Infinity
  await withDeadline('flush', limit, patienceMs, (deadline) => {
    const isDone = (): boolean => {
      const pending = findMissing().filter((entry) => !isFinished(entry))
      const steps = pending.length + pending.filter(({ state }) => state !== 'published').length
      if (steps < fewest) {
        fewest = steps
        deadline.renew()
      }
      return !isQueued || steps === 0
    }
    return until(outbox, isDone, deadline.follow(outbox.workOn([...entries.keys()])))
  })
    .then(() => outbox.dropWithdrawn()) // A failed message is not missing if its deletion has left.
    .catch(() => signal.throwIfAborted())
    .finally(remove)
  await sender.shown()
  const forgotten = await readForgotten(stores.archive, key)
  const missing = findMissing()
  const [first] = missing
  if (first !== undefined || !isQueued) {
    const error =
      first && isFinished(first) ? undefined : (tabs.state.error ?? tabs.state.topics[key]?.error)
    const reason = error?.message ?? first?.detail ?? first?.reason ?? 'timed out'
    throw toNotStoredError(
      missing.map(({ id }) => id),
      first && isFinished(first) ? reason : mentionOffline(reason),
      forgotten
    )
  }
  if (forgotten !== undefined) {
    const isSettled = await areStored(stores, topic, forgotten)
    signal.throwIfAborted() // A call that is cut short has not told the app.
    await clearForgotten(stores.archive, key, forgotten).catch(() => {}) // The next call reports it again.
    tabs.emit({ type: 'marked', contentTopic: topic.contentTopic })
    if (!isSettled) {
      throw toNotStoredError([], undefined, forgotten)
    }
  }
}
