import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { pathToFileURL } from 'node:url'
import type { ArchivedMessage } from './archived-message.ts'
import { COLUMNS, KEYS_SQL, type Key, type MessageSource, NOT_OF_A_NODE } from './message-source.ts'
import { backUp, findSource, isOfNode } from './sqlite-backup.ts'
import { readHeader } from './sqlite-file.ts'
import { SCHEMA_VERSION } from './sqlite-schema.ts'

const BUSY_TIMEOUT_MS = 10_000

/** Some versions of Node.js read a text only up to its first NUL. */
const MESSAGE_SQL = `SELECT ${COLUMNS}, CAST(content_topic AS BLOB) AS topic FROM messages WHERE hash = ?`

/** The files of the first release may lack this table. */
const FIND_MARKS = "SELECT 1 FROM sqlite_schema WHERE name = 'marks'"

/** Reads the SQLite file of a node, and neither changes it nor creates a file beside it. Each read is a short transaction of its own. */
export class SqliteSource implements MessageSource {
  readonly #path: string
  readonly #database: DatabaseSync
  /** The state of the files, if they are read without locks. */
  readonly #unchanged: string | undefined
  /** A temporary directory with a backup, if the files cannot be read in place. */
  readonly #drafts: string | undefined

  /** @throws if the file is not the database of a node */
  constructor(path: string) {
    this.#path = findSource(path)
    const state = this.#describe()
    const { database, isLocked } = openInPlace(this.#path) ?? {}
    this.#unchanged = isLocked === false ? state : undefined
    this.#drafts = database ? undefined : mkdtempSync(join(tmpdir(), 'waku-light-copy-'))
    try {
      this.#database = database ?? openBackup(this.#path, join(this.#drafts ?? '', 'backup'))
      if (process.platform !== 'win32') {
        this.#removeDrafts() // The open file stays readable, and an interruption leaves nothing behind.
      }
      assertReadable(this.#database)
    } catch (error) {
      this.close()
      throw error
    }
  }

  count(): number {
    return this.#read('SELECT count(*) AS n FROM messages', (count) => Number(count.get()?.n))
  }

  readKeys({ timestamp, hash }: Key, limit: number): Key[] {
    return this.#read(KEYS_SQL, (keys) => keys.all(timestamp, hash, limit) as unknown as Key[])
  }

  take(keys: Key[], maxBytes: number): ArchivedMessage[] {
    return this.#read(MESSAGE_SQL, (statement) => {
      const messages: ArchivedMessage[] = []
      let [taken, bytes] = [0, 0]
      for (const { hash } of keys) {
        const row = statement.get(hash) as unknown as
          | (ArchivedMessage & { topic: Uint8Array })
          | undefined
        taken++
        if (row !== undefined) {
          messages.push({ ...row, contentTopic: Buffer.from(row.topic).toString() })
          bytes += row.encoded.length
        }
        if (bytes >= maxBytes) {
          break
        }
      }
      keys.splice(0, taken)
      return messages
    })
  }

  /** Returns no rows if the file has no table for marks. */
  select<Row>(sql: string, values: readonly (string | number)[]): Row[] {
    const hasMarks = this.#read(FIND_MARKS, (table) => table.get() !== undefined)
    return hasMarks ? this.#read(sql, (statement) => statement.all(...values) as Row[]) : []
  }

  close(): void {
    ;(this.#database as DatabaseSync | undefined)?.close()
    this.#removeDrafts()
  }

  #removeDrafts(): void {
    if (this.#drafts !== undefined) {
      rmSync(this.#drafts, { recursive: true, force: true })
    }
  }

  #read<T>(sql: string, run: (statement: StatementSync) => T): T {
    this.#assertUnchanged()
    const statement = this.#database.prepare(sql)
    statement.setReadBigInts(true)
    const result = run(statement)
    this.#assertUnchanged()
    return result
  }

  #assertUnchanged(): void {
    if (this.#unchanged !== undefined && this.#describe() !== this.#unchanged) {
      throw new Error('a node opened the database while it was being read. Run the command again')
    }
  }

  #describe(): string {
    const { ino, size, mtimeNs } = statSync(this.#path, { bigint: true })
    return `${ino} ${size} ${mtimeNs} ${existsSync(`${this.#path}-wal`)}`
  }
}

/**
 * Opens a database for reading. SQLite would create a missing `-wal` or `-shm` file, which the node might not be able to open. So a
 * database without a log is read without locks.
 *
 * @returns undefined if there is a log without its index, as an earlier release leaves it, or if the file cannot be opened
 */
export function openInPlace(
  path: string
): { database: DatabaseSync; isLocked: boolean } | undefined {
  if (!existsSync(`${path}-wal`) || readHeader(path)?.usesLog !== true) {
    try {
      const uri = `${pathToFileURL(path).href}?immutable=1`
      return { database: new DatabaseSync(uri, { readOnly: true }), isLocked: false }
    } catch {
      return undefined
    }
  }
  if (!existsSync(`${path}-shm`)) {
    return undefined
  }
  const database = new DatabaseSync(path, { readOnly: true })
  database.exec(`PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}`)
  return { database, isLocked: true }
}

/** @throws if it is not the database of a node, or has another version */
export function assertReadable(database: DatabaseSync): void {
  if (!isOfNode(database)) {
    throw new Error(NOT_OF_A_NODE)
  }
  const version = Number(database.prepare('PRAGMA user_version').get()?.user_version)
  if (version !== SCHEMA_VERSION) {
    throw new Error(`unsupported schema version ${version}. Install a newer release`)
  }
}

function openBackup(path: string, backup: string): DatabaseSync {
  backUp(path, backup)
  return new DatabaseSync(backup, { readOnly: true })
}
