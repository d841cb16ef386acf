import type { Spread } from '../../../light-push/sending/spread.ts'
import { byTopic } from '../../archive/receipts.ts'
import type { DurableOutbox } from '../../outbox/durable-outbox.ts'
import { createSettings, type OutboxParts } from '../../outbox/options.ts'
import { openOutbox } from '../../outbox/outbox.ts'
import { isDeletion } from '../../outbox/withdrawals.ts'
import type { TabGroup } from '../tabs/tab-group.ts'
import type { Connection, ConnectionSettings } from './connection.ts'
import { noteForgotten } from './forgotten.ts'
import type { Stores } from './stores.ts'

/** How long a message waits for a connection. */
const MAX_WAITING_MS = 30 * 24 * 60 * 60 * 1_000

interface SendingComponents {
  readonly connection: Connection
  readonly stores: Stores
  readonly tabs: TabGroup
  readonly now: () => number
}

/** Creates the outbox of a session. It sends while this tab leads. */
export async function startSending(
  { connection, stores, tabs, now }: SendingComponents,
  init: ConnectionSettings
): Promise<DurableOutbox> {
  const { push } = connection
  // A refusal by a further node is no reason to log in again, so this goes straight to the node in use.
  const spread: Spread = (...args) => connection.clients.lightPush.spread(...args)
  const components: OutboxParts = {
    lightPush: { push, spread, isConnected: () => connection.isConnected },
    store: { has: connection.has },
    node: connection,
    archive: stores.archive,
    storage: stores.outbox
  }
  const settings = createSettings(
    {
      confirm: 'stored',
      restamp: true,
      maxAgeMs: MAX_WAITING_MS,
      maxEntries: init.limits.maxEntries,
      maxFinished: init.limits.maxFinished,
      maxMessageBytes: Infinity, // Channels check the limit of the network.
      clock: now,
      proof: init.proof
    },
    {
      locks: { request: tabs.whileLeading },
      async beforeForget(entries) {
        await noteForgotten(stores.archive, entries)
        for (const contentTopic of byTopic(entries).keys()) {
          tabs.emit({ type: 'marked', contentTopic })
        }
      },
      skewMs: () => (init.clock ? 0 : (tabs.state.clockSkewMs ?? 0))
    }
  )
  const outbox = await openOutbox(components, settings)
  keepOutboxCurrent(outbox, tabs, stores)
  scrubWithdrawn(outbox, stores)
  return outbox
}

/** Overwrites the texts that the outbox drops when their deletion has left. */
function scrubWithdrawn(outbox: DurableOutbox, { archive }: Stores): void {
  outbox.onChange(({ entry }) => {
    if (entry.isCancelled && outbox.list().some(isDeletion)) {
      archive.scrub?.().catch(() => {}) // Retention tries again.
    }
  })
}

/** Tells the outbox when the clock is corrected, when the storage works again, and when a tab may have crashed before it reported a change. */
function keepOutboxCurrent(outbox: DurableOutbox, tabs: TabGroup, stores: Stores): void {
  let { leader, state } = tabs
  tabs.onChange(() => {
    if (tabs.state.clockSkewMs !== state.clockSkewMs) {
      outbox.retryNow()
    }
    if (tabs.leader !== leader) {
      outbox.refresh().catch(stores.report)
    }
    leader = tabs.leader
    state = tabs.state
  })
  stores.changes.add(() => {
    if (stores.error === undefined) {
      outbox.refresh().then(() => outbox.retryNow(), stores.report)
    }
  })
}
