import { until, withDeadline } from '../../base/lib/async/deadline.ts'
import { untilOverdue } from '../../base/peers/patience.ts'
import { FILTER_DEFAULTS } from './options.ts'
import type { Subscription } from './subscription.ts'

/**
 * Waits while nodes take a subscription over or renew it, and tells whether a node has confirmed each topic. Its `state` cannot tell,
 * because that still names a node whose connection has just ended. This is no method, so that only bundles that call it contain it.
 *
 * @param countConnected - the number of connected nodes. Once that many have confirmed, others are not waited for
 */
export async function confirm(
  { nodes, topics, redundancy }: Subscription,
  countConnected: () => number | undefined
): Promise<boolean> {
  const keys = [...topics.keys()]
  // An app that dials another node may know that the old ones are gone, before their connections show it.
  const dialedAtMs = Math.max(...nodes.all.map(({ connectedAtMs }) => connectedAtMs))
  nodes.all.forEach((node) => node.confirmSince(dialedAtMs))
  const isDone = (key: string): boolean =>
    nodes.countConfirmed(key) >= Math.min(redundancy, countConnected() || 1) ||
    !nodes.all.some((node) => node.isPending(key))
  const isConfirmed = (): boolean => keys.every((key) => nodes.countConfirmed(key) > 0)
  const ended = new AbortController()
  const { signal } = ended
  const untilOthersAreOverdue = async (): Promise<void> => {
    await until(nodes, isConfirmed, signal)
    const pending = nodes.all.filter((node) => keys.some((key) => node.isPending(key)))
    const options = { mayGiveUp: isConfirmed, signal }
    await Promise.all(pending.map(({ peer }) => untilOverdue(nodes, { ...options, peer })))
  }
  await withDeadline('subscribe', {}, FILTER_DEFAULTS.timeoutMs, () =>
    Promise.race([until(nodes, () => keys.every(isDone), signal), untilOthersAreOverdue()])
  ).catch(() => undefined)
  ended.abort()
  return isConfirmed()
}
