import { StoreClient } from 'waku-light/store'
import type { Random } from '../fuzz/random.ts'
import { formatError, type Outcome } from './call-monitor.ts'
import { type ChaosClient, makeMessage, recordMessage, type World } from './clients.ts'

/** A generous timeout for calls without faults, in milliseconds. */
const TIMEOUT_MS = 30_000

/** After the faults: expects a push to succeed and a read of the history to complete. */
export async function checkRecovery(
  world: World,
  client: ChaosClient,
  random: Random
): Promise<void> {
  const { results, monitor } = world
  const name = `${client.name} after the faults`
  const message = {
    ...makeMessage(random, name),
    timestamp: BigInt(Date.now()) * 1_000_000n
  }
  const hash = recordMessage(results, name, message)
  const pushed = await monitor.waitForCall(
    name,
    TIMEOUT_MS,
    client.lightPush.push(message, { timeoutMs: TIMEOUT_MS, maxAttempts: 100 })
  )
  const result = pushed.is === 'value' ? pushed.value : undefined
  if (result?.status !== 'published') {
    monitor.addViolation(
      `${name}: a push is ${result?.status}: ${formatErrors(pushed, result?.attempts)}`
    )
  } else {
    results.pushes.push({ name, hash, status: 'published', relayPeerCount: result.relayPeerCount })
  }
  const store = new StoreClient(client.node, { requestTimeoutMs: TIMEOUT_MS })
  const walked = await monitor.waitForCall(
    name,
    TIMEOUT_MS,
    store.last({}, 50, { timeoutMs: TIMEOUT_MS })
  )
  if (walked.is !== 'value') {
    monitor.addViolation(`${name}: a walk does not end: ${formatErrors(walked)}`)
  }
}

function formatErrors(
  outcome: Outcome<unknown>,
  attempts: readonly { error?: unknown }[] = []
): string {
  const own = outcome.is === 'error' ? [outcome.error] : []
  return [...own, ...attempts.map(({ error }) => error)].map(formatError).join('; ')
}
