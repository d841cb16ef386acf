import {
  chmodSync,
  closeSync,
  copyFileSync,
  existsSync,
  fsyncSync,
  lstatSync,
  mkdtempSync,
  openSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { InvalidArgumentError } from 'waku-light/errors'
import { errorMessage, ServiceNodeError } from '../errors.ts'
import { readHeader } from './sqlite-file.ts'
import { SIDE_FILES } from './sqlite-lock.ts'

const MAX_ATTEMPTS = 3
const BUSY_TIMEOUT_MS = 10_000
/** A draft that has not changed for this long is what a killed backup has left. */
const ABANDONED_MS = 3_600_000

/**
 * Copies the database of a node into one file, which appears whole or not at all. It blocks, and drops the locks of this process on
 * the database, so it is for a process of its own.
 *
 * @returns the number of messages in the copy
 * @throws an {@link InvalidArgumentError} if the target is a file that must not be replaced
 * @throws a {@link ServiceNodeError} `ERR_DATABASE` for other errors
 */
export function backUp(source: string, target: string): number {
  let drafts: string | undefined
  try {
    const from = findSource(source)
    const to = findTarget(target, from)
    const prefix = `.${basename(to)}.draft-`
    removeAbandoned(dirname(to), prefix)
    drafts = mkdtempSync(join(dirname(to), prefix))
    const draft = join(drafts, 'draft')
    copy(from, draft)
    const count = finish(draft)
    findTarget(target, from) // A node may have started on it meanwhile.
    renameSync(draft, to)
    try {
      sync(dirname(to), 'r')
    } catch {
      // Windows and some file systems cannot sync a directory.
    }
    return count
  } catch (cause) {
    const text = `cannot back up ${source}: ${errorMessage(cause)}`
    throw cause instanceof InvalidArgumentError
      ? cause
      : new ServiceNodeError('ERR_DATABASE', text, { cause })
  } finally {
    if (drafts !== undefined) {
      rmSync(drafts, { recursive: true, force: true })
    }
  }
}

export function findSource(source: string): string {
  const stats = statSync(source, { throwIfNoEntry: false })
  if (stats === undefined) {
    throw new Error('no such file')
  }
  if (!stats.isFile() || readHeader(source) === undefined) {
    throw new Error('not an SQLite database')
  }
  return realpathSync.native(source)
}

/** Returns the path without links. Only a missing file, an empty one or an earlier backup may be replaced. */
function findTarget(target: string, source: string): string {
  const refuse = (problem: string): never => {
    throw new InvalidArgumentError('--to', problem)
  }
  const stats = statSync(target, { throwIfNoEntry: false })
  if (stats?.isFile() === false || /[/\\]$/.test(target)) {
    refuse('must be a file, not a directory or a device')
  }
  if (stats === undefined && !existsSync(dirname(target))) {
    refuse('is in a directory that does not exist')
  }
  if (stats === undefined && lstatSync(target, { throwIfNoEntry: false }) !== undefined) {
    refuse('is a symbolic link to a file that does not exist')
  }
  const path = stats
    ? realpathSync.native(target)
    : join(realpathSync.native(dirname(target)), basename(target))
  const own = ['', ...SIDE_FILES].map((ending) => identify(source + ending))
  if (stats !== undefined && own.includes(identify(path))) {
    refuse('is the source database or one of its auxiliary files. Choose another name')
  }
  if (SIDE_FILES.some((ending) => path.toLowerCase().endsWith(ending))) {
    refuse(`must not end in any of these reserved suffixes: ${SIDE_FILES.join(', ')}`)
  }
  const side = SIDE_FILES.find((ending) => existsSync(path + ending))
  if (side !== undefined) {
    refuse(`looks like a node's database (${path}${side} exists). Choose another name`)
  }
  if (stats !== undefined && stats.size > 0 && !isBackup(path)) {
    refuse('already exists and is not a backup. Choose another name')
  }
  return path
}

/** The database of a node uses a log, also when the node has stopped. */
function isBackup(path: string): boolean {
  if (readHeader(path)?.usesLog !== false) {
    return false
  }
  const database = new DatabaseSync(path, { readOnly: true })
  try {
    return isOfNode(database)
  } catch {
    return false // It is damaged, or another program has locked it.
  } finally {
    database.close()
  }
}

export function isOfNode(database: DatabaseSync): boolean {
  const sql = "SELECT 1 FROM sqlite_schema WHERE name = 'by_received_digest'"
  return database.prepare(sql).get() !== undefined
}

export function identify(path: string): string | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false })
  return stats && `${stats.dev}-${stats.ino}`
}

/**
 * SQLite would create a missing `-wal` or `-shm` file, as the user of this process, and the node might not be able to open it. But
 * if one is missing, no node of this release is running, and the files can be copied as they are.
 */
function copy(source: string, draft: string): void {
  for (let attempts = 0; attempts < MAX_ATTEMPTS; attempts++) {
    for (const ending of ['', '-wal']) {
      rmSync(draft + ending, { force: true })
    }
    if (existsSync(`${source}-wal`) && existsSync(`${source}-shm`)) {
      if (readHeader(source)?.usesLog) {
        copySnapshot(source, draft)
        return
      }
    }
    if (copyFiles(source, draft)) {
      return
    }
  }
  throw new Error(
    'a node running an older release is writing to the database. Stop or upgrade that node first'
  )
}

/** Reads in one transaction, which neither waits for writes nor holds them up. */
function copySnapshot(source: string, draft: string): void {
  writeFileSync(draft, '', { mode: 0o600 })
  const database = new DatabaseSync(source, { readOnly: true })
  try {
    database.exec(`PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}`)
    database.prepare('VACUUM INTO ?').run(draft)
  } finally {
    database.close()
  }
}

/** @returns false if the files have changed meanwhile */
function copyFiles(source: string, draft: string): boolean {
  const describe = (): string =>
    ['', '-wal', '-shm']
      .map((ending) => statSync(source + ending, { bigint: true, throwIfNoEntry: false }))
      .map((stats) => stats && `${stats.ino} ${stats.size} ${stats.mtimeNs}`)
      .join()
  const before = describe()
  // A log beside a restored backup is not its own.
  const hasLog = existsSync(`${source}-wal`) && readHeader(source)?.usesLog === true
  for (const ending of hasLog ? ['', '-wal'] : ['']) {
    copyFileSync(source + ending, draft + ending)
    chmodSync(draft + ending, 0o600)
  }
  return describe() === before
}

/** Makes the draft one file without a log, checks it, and returns the number of its messages. */
function finish(draft: string): number {
  const database = new DatabaseSync(draft)
  try {
    const read = (sql: string): unknown => Object.values(database.prepare(sql).get() ?? {})[0]
    database.exec('PRAGMA journal_mode = DELETE')
    if (!isOfNode(database)) {
      throw new Error('not a service node database')
    }
    const problem = String(read('PRAGMA quick_check(1)'))
    if (problem !== 'ok') {
      throw new Error(`the database is corrupt (${problem.replaceAll('\n', ' ')})`)
    }
    sync(draft, 'r+')
    return Number(read('SELECT count(*) FROM messages'))
  } finally {
    database.close()
  }
}

function removeAbandoned(directory: string, prefix: string): void {
  for (const name of readdirSync(directory).filter((each) => each.startsWith(prefix))) {
    try {
      const path = join(directory, name)
      const { mtimeMs } = statSync(existsSync(join(path, 'draft')) ? join(path, 'draft') : path)
      if (Date.now() - mtimeMs > ABANDONED_MS) {
        rmSync(path, { recursive: true })
      }
    } catch {
      // It belongs to another user, or its backup has just ended.
    }
  }
}

function sync(path: string, flags: string): void {
  const descriptor = openSync(path, flags)
  try {
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
