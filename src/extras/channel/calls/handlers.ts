import type { Sessions } from '../session/session.ts'

/** For each tab, the sends that have begun while each running handler of a consumer ran. */
const running = /* @__PURE__ */ new WeakMap<Sessions, Set<Promise<unknown>[]>>()

/**
 * Runs the handler of a consumer, and waits until its sends are in the outbox, even if it does not.
 *
 * @param closing - of the consumer's channel. If that has cut a send short, the message does not count as handled
 */
export async function runHandler(
  tab: Sessions,
  closing: AbortSignal,
  handler: () => unknown
): Promise<void> {
  const handlers = running.get(tab) ?? new Set()
  const sends: Promise<unknown>[] = []
  running.set(tab, handlers.add(sends))
  try {
    await handler()
  } finally {
    handlers.delete(sends)
  }
  if ((await Promise.allSettled(sends)).some(({ status }) => status === 'rejected')) {
    closing.throwIfAborted()
  }
}

/** Starts a send on any channel. It is told whether a consumer would be slowed down if it waits for room in the outbox. */
export function runSend<T>(tab: Sessions, send: (isInHandler: boolean) => Promise<T>): Promise<T> {
  const handlers = [...(running.get(tab) ?? [])]
  const sending = send(handlers.length > 0)
  for (const sends of handlers) {
    sends.push(sending)
  }
  return sending
}
