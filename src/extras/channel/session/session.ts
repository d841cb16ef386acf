import { wallNow } from '../../../base/lib/async/clock.ts'
import type { Semaphore } from '../../../base/lib/async/concurrency.ts'
import type { Resolvers } from '../../../base/lib/async/resolvers.ts'
import { ClosedError, InvalidArgumentError, StorageError } from '../../../errors.ts'
import { watchDeletion } from '../../lib/deletion-notice.ts'
import type { DurableOutbox } from '../../outbox/durable-outbox.ts'
import { OpenTopics } from '../tabs/open-topics.ts'
import { TabGroup } from '../tabs/tab-group.ts'
import { toScope } from '../tabs/tab-messages.ts'
import { Connection, type ConnectionSettings } from './connection.ts'
import { startSending } from './sending.ts'
import { openStores, type Stores, type StoresInit } from './stores.ts'

/** The state shared by the channels of a tab that use the same `storage`. */
export interface Session {
  readonly stores: Stores
  readonly outbox: DurableOutbox
  readonly tabs: TabGroup
  readonly connection: Connection
  readonly topics: OpenTopics
  /** Lets the calls of a consumer take turns in this tab, by the name of its mark. */
  readonly consumers: Map<string, Semaphore>
  /** Aborted with a {@link StorageError} if the storage is deleted or upgraded. The channels then have to leave. */
  readonly ended: AbortSignal
  /** The current time in milliseconds, corrected for the estimated clock skew. */
  readonly now: () => number
  /** Leaves the session. The last channel closes it. */
  leave(): Promise<void>
}

/** The options that apply to all channels of a storage. */
const SHARED_OPTIONS = ['maxMessages', 'maxAgeMs', 'maxBytes', 'proof', 'clock'] as const

/** Settings of a session, taken from the channel that was opened first. */
export type SessionInit = ConnectionSettings &
  StoresInit & {
    readonly maxMessageBytes?: number | undefined
    /** The app's options, without defaults. */
    readonly given?: Partial<Record<(typeof SHARED_OPTIONS)[number], unknown>>
  }

type Parts = Omit<Session, 'leave'>

interface OpenSession {
  readonly init: SessionInit
  readonly opening: Promise<Parts>
  readonly ending: AbortController
  /** Resolved once the storage is closed, or could not be opened. */
  readonly closed: Resolvers<void>
  channels: number
  connection?: Connection
}

/** Sessions that are open or still closing, by the name of their storage. */
export type Sessions = Map<string, OpenSession>

/** The open sessions of this tab. */
export const tabSessions: Sessions = /* @__PURE__ */ new Map()

/**
 * Joins the session of a storage, or opens one.
 *
 * @throws a {@link StorageError}
 */
export async function joinSession(sessions: Sessions, init: SessionInit): Promise<Session> {
  const last = sessions.get(init.name)
  const session = last?.ending.signal.aborted === false ? last : startSession(sessions, init, last)
  assertSameOptions(session.init, init)
  session.channels++
  const onClosed = (): void => {
    session.closed.resolve()
    if (sessions.get(init.name) === session) {
      sessions.delete(init.name)
    }
  }
  const opened = await session.opening.catch((error: unknown) => {
    // This channel may create the storage that the first one has not found, unless a logout has ended both.
    const mayCreate = session.init.mustExist && !init.mustExist
    session.ending.abort(error)
    onClosed()
    if (!mayCreate || session.ending.signal.reason !== error) {
      throw error
    }
  })
  if (!opened) {
    return await joinSession(sessions, init)
  }
  opened.topics.allow(init.maxMessageBytes)
  return {
    ...opened,
    async leave() {
      if (--session.channels === 0) {
        session.ending.abort(new ClosedError('the channel'))
        try {
          await opened.outbox.close() // Needs the connection, to finish its requests.
          await opened.tabs.close()
          await opened.connection.connector.nodes.release()
          await opened.stores.archive.close()
        } finally {
          onClosed()
        }
      }
    }
  }
}

/** Returns the error with which `deleteStorage` ends a session. */
export function createDeletedError(): StorageError {
  return new StorageError('lost', 'the database was deleted')
}

/** @param last - the session of the same storage that is still closing */
function startSession(
  sessions: Sessions,
  init: SessionInit,
  last: OpenSession | undefined
): OpenSession {
  const ending = new AbortController()
  const closed = Promise.withResolvers<void>()
  const isNodeAwaited = (): boolean =>
    [...sessions.values()].some(
      (one) => one !== session && !one.ending.signal.aborted && !one.connection?.hasNode
    )
  const open = async (): OpenSession['opening'] => {
    // IndexedDB can be open twice, so a page does not wait for the last node to close.
    if (last !== undefined && typeof init.storage !== 'string') {
      await last.closed.promise
    }
    const start = (): Promise<Parts> => openSession(init, ending, isNodeAwaited)
    // The outbox opens after the archive, and would miss a logout in between.
    const opened = await (typeof init.storage === 'string'
      ? watchDeletion(init.storage, () => ending.abort(createDeletedError()), start)
      : start())
    session.connection = opened.connection
    return opened
  }
  const session: OpenSession = { init, ending, closed, opening: open(), channels: 0 }
  sessions.set(init.name, session)
  return session
}

/** A channel may leave out an option of the storage, but a value that it passes must not be ignored. */
function assertSameOptions(first: SessionInit, { given = {} }: SessionInit): void {
  for (const name of SHARED_OPTIONS) {
    if (
      given[name] !== undefined &&
      typeof first[name] !== 'function' &&
      first[name] !== given[name]
    ) {
      const problem = 'must be the same for all open channels with the same storage'
      throw new InvalidArgumentError(name, problem)
    }
  }
}

async function openSession(
  init: SessionInit,
  ending: AbortController,
  isNodeAwaited: () => boolean
): Promise<Parts> {
  const stores = await openStores(init, ending)
  try {
    await stores.check()
    ending.signal.throwIfAborted()
    stores.reserve.fill(ending.signal)
    return await connectParts(init, stores, ending, isNodeAwaited)
  } catch (error) {
    await stores.archive.close()
    throw error
  }
}

async function connectParts(
  init: SessionInit,
  stores: Stores,
  ending: AbortController,
  isNodeAwaited: () => boolean
): Promise<Parts> {
  const { locks } = init
  const scope = toScope(init.name)
  const now = (): number => init.clock?.() ?? wallNow() - (tabs.state.clockSkewMs ?? 0)
  const topics = new OpenTopics(scope, locks, () => tabs.emit({ type: 'needs' }))
  const components = {
    stores,
    topics,
    now,
    isNodeAwaited,
    ended: ending.signal,
    outbox: (): DurableOutbox => outbox
  }
  const tabs: TabGroup<Connection> = new TabGroup({
    scope,
    locks,
    isShared: typeof init.storage === 'string',
    stores,
    createWork: (group) => new Connection({ ...components, tabs: group }, init)
  })
  const connection = tabs.work
  tabs.messages.add(({ type }) => {
    if (type === 'delete') {
      ending.abort(createDeletedError())
    }
  })
  const outbox = await startSending({ connection, stores, tabs, now }, init).catch(
    async (error: unknown) => {
      await tabs.close()
      await connection.connector.nodes.release()
      throw error
    }
  )
  return {
    connection,
    stores,
    outbox,
    tabs,
    topics,
    consumers: new Map(),
    ended: ending.signal,
    now
  }
}
