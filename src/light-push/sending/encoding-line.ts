import { monotonicNow } from '../../base/lib/async/clock.ts'
import { Semaphore } from '../../base/lib/async/concurrency.ts'
import { Deadline } from '../../base/lib/async/deadline.ts'
import { isPromise } from '../../base/lib/async/when-ready.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { hasErrorCode } from '../../errors.ts'
import type { PushOptions, PushSettings } from '../options.ts'
import type { PushResult } from '../result.ts'
import type { Draft } from './encoded-message.ts'

interface WaitingPush {
  readonly contentTopic: string
  readonly draft: Draft | Promise<Draft>
  readonly options: PushOptions
  readonly start: (draft: Draft, options: PushOptions) => Promise<PushResult>
}

/**
 * Starts a push once it is encoded and the earlier ones of its topic have started. The wait counts towards its time limit.
 *
 * @throws what the codec or the push throws, {@link ClosedError}, or the signal's own reason
 */
export async function startInOrder(
  { closing }: ServicePeers,
  settings: PushSettings,
  { contentTopic, draft, options, start }: WaitingPush
): Promise<PushResult> {
  const lines = settings.queue.encodingLines
  if (!isPromise(draft) && !lines.has(contentTopic)) {
    return await start(draft, options)
  }
  Promise.resolve(draft).catch(() => {}) // It is awaited in its turn.
  const { signal, timeoutMs = settings.given.timeoutMs } = options
  const deadline = Deadline.start('push', { signal, timeoutMs }, settings.timeoutMs, closing)
  const line = lines.get(contentTopic) ?? new Semaphore(1, Infinity)
  lines.set(contentTopic, line)
  let pushing: Promise<PushResult>
  try {
    await line.enter(deadline)
    const message = await deadline.race(async () => await draft)
    const leftMs = timeoutMs && Math.max(1, Math.round(deadline.dueAtMs - monotonicNow()))
    pushing = start(message, { ...options, timeoutMs: leftMs })
    line.renew()
  } catch (error) {
    if (!deadline.aborted || signal?.aborted || !hasErrorCode(error, 'ERR_TIMEOUT')) {
      throw error
    }
    return { status: 'failed', attempts: [], error }
  } finally {
    line.leave(deadline)
    deadline.close()
    if (!line.isFull && lines.get(contentTopic) === line) {
      lines.delete(contentTopic)
    }
  }
  return await pushing
}
