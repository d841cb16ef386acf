import type { Archive } from '../archive/archive.ts'
import { createIndexedDbArchive } from '../archive/indexed-db-archive.ts'
import { createMemoryArchive } from '../archive/memory-archive.ts'
import { createRequestId } from '../lib/bytes.ts'
import { isBytes } from '../lib/checks.ts'
import { type Locks, requestLock } from '../lib/locks.ts'
import { indexedDbStorage } from '../outbox/indexed-db-storage.ts'
import { createOutbox, type Outbox } from '../outbox/outbox.ts'
import { memoryStorage, type OutboxStorage } from '../outbox/storage.ts'
import { type GroupInit, TabGroup } from './tab-group.ts'

const SECRET = 'waku-light/channel/secret'
const SECRET_BYTES = 32
/** How long a message waits for a connection. */
const MAX_WAITING_MS = 30 * 24 * 60 * 60 * 1_000
/** Store nodes drop messages whose timestamp is further off their own clock than this. */
const MAX_SKEW_MS = 20_000

/** The state shared by the channels of a tab that use the same `storage`. */
export interface Session {
  readonly archive: Archive
  readonly outbox: Outbox
  readonly tabs: TabGroup
  /** Marks the messages of this browser. */
  readonly secret: Uint8Array
  /** Leaves the session. The last channel closes it. */
  leave(): Promise<void>
}

export interface ChannelStorage {
  readonly archive: Archive
  readonly outbox: OutboxStorage
}

/** Settings of a session, taken from the channel that was opened first. */
export interface SessionInit extends GroupInit {
  readonly openStorage: typeof openStorage
}

interface OpenSession {
  readonly opening: Promise<Omit<Session, 'leave'>>
  channels: number
}

/** The open sessions of this tab, by the name of their storage. */
export type Sessions = Map<string, OpenSession>

/**
 * Joins the session of a storage, or opens one.
 *
 * @throws {@link StorageError}
 */
export async function joinSession(sessions: Sessions, init: SessionInit): Promise<Session> {
  const { storage = createRequestId() } = init
  const session = sessions.get(storage) ?? { opening: openSession(init), channels: 0 }
  session.channels++
  sessions.set(storage, session)
  try {
    const opened = await session.opening
    return {
      ...opened,
      async leave() {
        session.channels--
        if (session.channels === 0) {
          sessions.delete(storage)
          await opened.outbox.close() // Needs the connection, to finish its requests.
          await opened.tabs.close()
          await opened.archive.close()
        }
      }
    }
  } catch (error) {
    if (sessions.get(storage) === session) {
      sessions.delete(storage)
    }
    throw error
  }
}

/** Opens the named databases. Without a name, messages are kept in memory. */
export async function openStorage(name: string | undefined): Promise<ChannelStorage> {
  return name === undefined
    ? { archive: createMemoryArchive(), outbox: memoryStorage() }
    : { archive: await createIndexedDbArchive(name), outbox: indexedDbStorage(`${name}/outbox`) }
}

async function openSession(init: SessionInit): Promise<Omit<Session, 'leave'>> {
  const { archive, outbox: storage } = await init.openStorage(init.storage)
  const tabs = new TabGroup(init, archive)
  const { connection } = tabs
  try {
    const secret = await loadSecret(archive, init)
    const outbox = await createOutbox(
      {
        lightPush: { push: async (...args) => await connection.clients.lightPush.push(...args) },
        store: { has: async (...args) => await connection.clients.store.has(...args) },
        node: connection,
        archive,
        storage
      },
      {
        confirm: 'stored',
        restamp: true,
        maxAgeMs: MAX_WAITING_MS,
        clock: () => tabs.now(),
        platform: { locks: { request: tabs.whileLeading } }
      }
    )
    resendWhenClockChanges(tabs, outbox)
    return { archive, outbox, tabs, secret }
  } catch (error) {
    await tabs.close()
    await archive.close()
    throw error
  }
}

/** Resends pending messages when the clock is corrected, because store nodes will have dropped them for their timestamps. */
function resendWhenClockChanges(tabs: TabGroup, outbox: Outbox): void {
  let skewMs = 0
  tabs.onChange(() => {
    const { clockSkewMs = 0 } = tabs
    if (Math.abs(clockSkewMs - skewMs) > MAX_SKEW_MS) {
      skewMs = clockSkewMs
      for (const { id, state } of outbox.list()) {
        if (state === 'sending' || state === 'published') {
          outbox.retry(id).catch(() => {})
        }
      }
    }
  })
}

/** Loads the secret, or creates it on the first start. Creates it under a lock, because two tabs may start at the same time. */
async function loadSecret(archive: Archive, { storage, locks }: GroupInit): Promise<Uint8Array> {
  const load = async (): Promise<Uint8Array | undefined> => {
    const saved = await archive.getMark(SECRET)
    return isBytes(saved) ? saved : undefined
  }
  const shared = storage === undefined ? undefined : (locks as Locks | undefined)
  return (
    (await load()) ??
    (await requestLock(shared, `${SECRET}/${storage}`, {}, async () => {
      const secret = (await load()) ?? crypto.getRandomValues(new Uint8Array(SECRET_BYTES))
      await archive.setMark(SECRET, secret)
      return secret
    }))
  )
}
