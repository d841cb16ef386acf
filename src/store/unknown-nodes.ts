import { hasErrorCode } from '../errors.ts'
import { monotonicNow } from '../lib/clock.ts'
import { withDeadline } from '../lib/deadline.ts'
import type { Pace } from '../peers/pace.ts'
import type { ServicePeer } from '../peers/service-peers.ts'
import { STORE_DEFAULTS } from './defaults.ts'
import type { FailuresInit } from './failover.ts'
import { StoreSession, withCandidates } from './session.ts'
import { hasAnyMessage } from './shards.ts'

/** How long a query waits for a node that may have nothing to add, and how much later one asks it again. In milliseconds. */
const WAIT_MS = 2_000
const RETRY_MS = 60_000

/** The wait takes at most this share of the app's time limit. */
const WAIT_SHARE = 1 / 3

/** A network may list hundreds of nodes. */
const MAX_NODES = 8

const ASKED = /* @__PURE__ */ new WeakMap<
  Pace,
  { readonly atMs: number; readonly done: Promise<unknown> }
>()

/**
 * Sends a short request to the nodes whose shards are unknown, since a node states them when it is connected. The request goes on after
 * the wait, or a node behind a slow link would never become known.
 *
 * @throws {@link ClosedError}
 */
export async function learnShards(
  context: FailuresInit,
  peers: readonly ServicePeer[]
): Promise<void> {
  const waitMs = Math.min(WAIT_MS, (context.timeoutMs ?? Infinity) * WAIT_SHARE)
  // A success would put the node first, and later calls would leave the one that they have used so far.
  const servicePeers = { ...withCandidates(context.servicePeers, (all) => all), reportResult() {} }
  const ask = async (peer: ServicePeer): Promise<void> => {
    const pace = context.paceOf(peer)
    let asked = ASKED.get(pace)
    if (asked === undefined || monotonicNow() - asked.atMs > RETRY_MS) {
      const session = new StoreSession({ ...context, servicePeers, onProgress: undefined }, peer)
      const done = withDeadline('query', {}, STORE_DEFAULTS.timeoutMs, ({ signal }) => {
        session.signal = signal
        return hasAnyMessage(session, [{ contentTopics: [] }])
      }).catch((error: unknown) => error)
      asked = { atMs: monotonicNow(), done }
      ASKED.set(pace, asked)
    }
    const { atMs, done } = asked
    const leftMs = Math.ceil(atMs + waitMs - monotonicNow())
    if (leftMs > 0) {
      const outcome = await withDeadline('query', {}, leftMs, () => done).catch(() => {})
      if (hasErrorCode(outcome, 'ERR_CLOSED')) {
        throw outcome
      }
    }
  }
  await Promise.all(
    peers
      .filter(({ shards }) => shards === undefined)
      .slice(0, MAX_NODES)
      .map(ask)
  )
}
