import { existsSync, realpathSync, statSync } from 'node:fs'
import { InvalidArgumentError } from 'waku-light/errors'
import { systemClock } from '../clock.ts'
import { errorMessage, ServiceNodeError } from '../errors.ts'
import { isPostgresUrl } from '../input/locations.ts'
import { SILENT_LOGGER } from '../logger.ts'
import type { Archive, Marks, Tables } from './archive.ts'
import { isDiskFull, toDatabaseError } from './database-errors.ts'
import { findMissing } from './find-stored.ts'
import type { Key, MessageSource } from './message-source.ts'
import { checkNetwork } from './network.ts'
import { openArchive } from './open-archive.ts'
import { PostgresSource } from './postgres-source.ts'
import { readBatches, toSeenKey } from './removal-log.ts'
import { NETWORK_KEY, type Network, readSetting } from './settings.ts'
import { identify, isOfNode } from './sqlite-backup.ts'
import { readHeader } from './sqlite-file.ts'
import { SIDE_FILES } from './sqlite-lock.ts'
import { openInPlace, SqliteSource } from './sqlite-source.ts'
import { readTombstones } from './tombstones.ts'

/** How far a copy has got, in messages. */
export interface CopyProgress {
  /** What the source had at the start. Undefined if counting took too long. */
  readonly total: number | undefined
  /** The messages of the source that are in the target now, or were removed from it. */
  readonly done: number
  /** Those of them that the target lacked. */
  readonly added: number
  /** Those of them that were removed from the target, and so are not copied. */
  readonly removed: number
  /** The messages that were deleted from the target because they had been removed from the source. */
  readonly deleted: number
}

/** A transaction has at most this many messages, and about this many bytes. That bounds the memory. */
const BATCH_KEYS = 2_000
const BATCH_BYTES = 4 * 1024 * 1024

const BEFORE_ALL: Key = { timestamp: -(2n ** 63n), hash: new Uint8Array() }
const IS_SAME = 'is the same database as --database'

/**
 * Repeats the removals of one database in another, and adds its messages, oldest first. It keeps no position, but asks the target what it lacks: so a second
 * run skips what the first has copied, and still finds a message that has arrived late.
 *
 * Drops the locks of this process on SQLite files, so it is for a process of its own.
 *
 * @throws an {@link InvalidArgumentError} if the target must not be written to
 * @throws a {@link ServiceNodeError} if a database fails or the target is in use. What has been
 * copied stays
 */
export async function copyMessages(
  from: string,
  to: string,
  onProgress: (progress: CopyProgress) => void
): Promise<CopyProgress> {
  if (!isPostgresUrl(to)) {
    await writing(() => checkTargetFile(to, from))
  }
  const source = await reading(() =>
    isPostgresUrl(from) ? new PostgresSource(from) : new SqliteSource(from)
  )
  let target: Archive | undefined
  try {
    if (source instanceof PostgresSource) {
      await reading(() => source.check())
      await checkTargetUrl(to, source)
    }
    target = await writing(() => openTarget(to))
    return await copy(source, target, onProgress)
  } finally {
    await source.close()
    await writing(() => target?.close())
  }
}

async function copy(
  source: MessageSource,
  target: Archive,
  onProgress: (progress: CopyProgress) => void
): Promise<CopyProgress> {
  const total = await reading(() => source.count())
  await copyNetwork(source, target)
  const deleted = await copyRemovals(source, target)
  const progress = { total, done: 0, added: 0, removed: 0, deleted }
  onProgress({ ...progress })
  for (let after: Key | undefined = BEFORE_ALL; after !== undefined;) {
    const start: Key = after
    const keys = await reading(() => source.readKeys(start, BATCH_KEYS))
    const { missing, removedCount } = await writing(() => findMissing(target, keys))
    progress.removed += removedCount
    progress.done += keys.length - missing.length
    do {
      const messages =
        missing.length > 0 ? await reading(() => source.take(missing, BATCH_BYTES)) : []
      const areNew = messages.length > 0 ? await writing(() => target.insertAll(messages)) : []
      progress.done += messages.length
      progress.added += areNew.filter(Boolean).length
      onProgress({ ...progress })
    } while (missing.length > 0)
    after = keys[BATCH_KEYS - 1]
  }
  return progress
}

/** Judges one database as if the node of the other were started on it. */
async function copyNetwork(source: MessageSource, target: Archive): Promise<void> {
  const check = (tables: Tables, network: Network): Promise<Marks> =>
    checkNetwork(tables, { network, changeNetwork: false, logger: SILENT_LOGGER }).catch(
      (error) => {
        const problem =
          'is of another network than the source, so clients would not find the copies. Use the import command instead'
        throw error instanceof InvalidArgumentError
          ? new InvalidArgumentError('--to', problem)
          : error
      }
    )
  const network = await reading(() => readSetting<Network>(source, NETWORK_KEY))
  await writing(async () => {
    const own = await readSetting<Network>(target, NETWORK_KEY)
    if (network !== undefined) {
      await target.insertAll([], await check(target, network))
    } else if (own !== undefined) {
      await check(source, own)
    }
  })
}

/** Returns how many messages it has deleted from the target. */
async function copyRemovals(source: MessageSource, target: Archive): Promise<number> {
  let deleted = 0
  // The peers of the target may not have fetched the source's log yet.
  let [batch] = await reading(() => readBatches(source, 0, 1))
  while (batch !== undefined) {
    const { position, id, keys } = batch
    const isKnown = (await writing(() => target.getMark(toSeenKey(id)))) !== undefined
    deleted += isKnown ? 0 : await writing(() => target.remove(keys, id))
    ;[batch] = await reading(() => readBatches(source, position, 1))
  }
  let keys = await reading(() => readTombstones(source, undefined, BATCH_KEYS))
  while (keys.length > 0) {
    const { removedCount } = await writing(() => findMissing(target, keys))
    deleted += removedCount === keys.length ? 0 : await writing(() => target.remove(keys))
    keys = await reading(() => readTombstones(source, keys.at(-1), BATCH_KEYS))
  }
  if (deleted > 0) {
    await writing(() => target.finishRemoval())
  }
  return deleted
}

/** Opens the target as a node does, but deletes nothing, and does not wait for a database that is down. */
async function openTarget(database: string): Promise<Archive> {
  const retention = { maxAgeMs: Infinity, maxCount: Infinity }
  const archive = await openArchive({ database, retention, now: systemClock })
  const { lastError } = archive
  if (lastError !== undefined) {
    await archive.close()
    throw lastError
  }
  return archive
}

/** Opening the target writes to it, so this comes first. */
async function checkTargetUrl(to: string, source: PostgresSource): Promise<void> {
  if (isPostgresUrl(to)) {
    const identity = await reading(() => source.identify())
    const target = new PostgresSource(to)
    if ((await writing(() => target.identify().finally(() => target.close()))) === identity) {
      throw new InvalidArgumentError('--to', IS_SAME)
    }
  }
}

function checkTargetFile(to: string, from: string): void {
  const refuse = (problem: string): never => {
    throw new InvalidArgumentError('--to', problem)
  }
  const stats = statSync(to, { throwIfNoEntry: false })
  if (stats !== undefined && !isPostgresUrl(from) && identify(to) === identify(from)) {
    refuse(IS_SAME)
  }
  if (stats?.isFile() === false || /^(-$|:memory:$|file:)|[/\\]$/.test(to)) {
    refuse('must be a file path or a PostgreSQL URL')
  }
  const path = existsSync(to) ? realpathSync.native(to) : to
  if (SIDE_FILES.some((ending) => path.toLowerCase().endsWith(ending))) {
    refuse(`must not end in any of these reserved suffixes: ${SIDE_FILES.join(', ')}`)
  }
  if (
    stats !== undefined &&
    stats.size > 0 &&
    (readHeader(path) === undefined || isForeign(path))
  ) {
    refuse('already exists and is not a service node database. Choose another name')
  }
}

/** A copy that was interrupted at its start leaves a database without tables. */
function isForeign(path: string): boolean {
  const { database } = openInPlace(path) ?? {}
  try {
    return (
      database?.prepare('SELECT 1 FROM sqlite_schema').get() !== undefined && !isOfNode(database)
    )
  } finally {
    database?.close()
  }
}

// These two do not quote the URL, because it may have a password.

async function reading<T>(run: () => T | Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (error) {
    throw toDatabaseError('cannot read the source database', findCause(error))
  }
}

async function writing<T>(run: () => T | Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (error) {
    const cause = findCause(error)
    if (error instanceof InvalidArgumentError) {
      throw error
    }
    if (error instanceof ServiceNodeError && error.code === 'ERR_DATABASE_IN_USE') {
      throw new ServiceNodeError(
        error.code,
        `${error.message} or copy command. Stop that process first`,
        { cause }
      )
    }
    if (isDiskFull(cause)) {
      const text = `the target's disk is full (${errorMessage(cause)}). Free up space and run the command again to copy the rest`
      throw new ServiceNodeError('ERR_DATABASE', text, { cause })
    }
    // The archive's own error names the SQLite file, and may know more about it.
    throw error instanceof ServiceNodeError && 'errcode' in Object(cause)
      ? error
      : toDatabaseError('cannot write to the target', cause)
  }
}

function findCause(error: unknown): unknown {
  return error instanceof ServiceNodeError ? (error.cause ?? error) : error
}
