import { ARCHIVE_FAILURES } from '../client-texts.ts'
import { errorMessage, ServiceNodeError } from '../errors.ts'
import { isOnFullDisk } from './sqlite-disk.ts'

const SQLITE_READONLY = 8
const SQLITE_IOERR = 10
const SQLITE_FULL = 13
const SQLITE_CANTOPEN = 14
const POSTGRES_DISK_FULL = '53100'

/** By SQLite's result code, or PostgreSQL's SQLSTATE. */
const ADVICE: Readonly<Record<number | string, string>> = {
  [SQLITE_READONLY]:
    'Give the node write access to the file and its directory, then restart the node',
  [SQLITE_IOERR]: 'The disk may be full, over quota, read-only or faulty',
  [SQLITE_CANTOPEN]: 'Specify a file in an existing directory that the node can write to',
  25006: 'Connect to the primary server and turn off default_transaction_read_only',
  42501:
    'The role needs SELECT, INSERT, UPDATE and DELETE on the `messages` and `marks` tables. If they do not exist yet, make the role the owner of the database'
}

/** PgBouncer has one code for all its errors. These do not pass by waiting. */
const POOLER_REFUSALS: readonly (readonly [RegExp, string])[] = [
  [
    /statement pooling/,
    'The node needs transactions: set pool_mode = transaction in PgBouncer, or connect to PostgreSQL directly'
  ],
  [
    /unsupported startup parameter/,
    'PgBouncer does not support this parameter. Remove it from the URL and PGOPTIONS and use ALTER ROLE … SET instead, or connect to PostgreSQL directly'
  ],
  [
    /no such database|bouncer config error/,
    "Add the database to the [databases] section of PgBouncer's configuration"
  ],
  [/no such user/, "Add the user to PgBouncer's auth_file"],
  [/SSL required/, 'Add sslmode=require to the URL']
]

interface DatabaseError {
  /** PostgreSQL's SQLSTATE, or a code of Node.js. */
  readonly code?: string
  /** SQLite's result code. */
  readonly errcode?: number
  readonly syscall?: string
}

/** Whether an error of SQLite or PostgreSQL says that the disk is full. */
export function isDiskFull(error: unknown): boolean {
  const { code, errcode = 0 } = (error ?? {}) as DatabaseError
  return code === POSTGRES_DISK_FULL || (errcode & 0xff) === SQLITE_FULL
}

/** Returns the code of an error of SQLite, PostgreSQL or the system, or '' if it has none. */
export function toCode(error: unknown): string {
  const { code, errcode } = (error ?? {}) as DatabaseError
  return String(errcode ?? code ?? '')
}

/** Whether waiting helps: PostgreSQL cannot be reached, or is starting, stopping, locked or overloaded. */
export function isDown(error: unknown): boolean {
  const { code, syscall } = error as DatabaseError
  const text = errorMessage(error)
  if (code === undefined) {
    return /Connection terminated|connection error|timeout/.test(text) // pg's own errors have no code
  }
  if (findPoolerAdvice(text) !== undefined) {
    return false
  }
  if (code === 'ENOENT') {
    return syscall === 'connect' // otherwise, the file of a certificate is missing
  }
  const isNetwork = /^E(CONN|NET|HOST|AI_|ADDR|NOTFOUND|TIMEDOUT|PIPE|AGAIN)/.test(code)
  return isNetwork || (/^(08|40|53|55P03|57)/.test(code) && !/authentication/.test(text))
}

/** Whether PostgreSQL cannot represent a value of a statement. The database itself works. */
export function isBadValue(error: unknown): boolean {
  return /^22/.test((error as DatabaseError).code ?? '')
}

/** Describes a failure of the archive without the database's own words, which can name its address, path or user. */
export function describeForClient(error: unknown): string {
  return isDiskFull(error) || isDiskFull((error as Error | undefined)?.cause)
    ? ARCHIVE_FAILURES.full
    : ARCHIVE_FAILURES.other
}

/**
 * Creates the error of an archive. It names the cure if there is a usual one.
 *
 * @param file - the path of an SQLite database
 */
export function toDatabaseError(problem: string, cause: unknown, file?: string): ServiceNodeError {
  const text = `${problem}: ${errorMessage(cause)}`
  const advice = findAdvice(cause, file)
  return new ServiceNodeError('ERR_DATABASE', advice ? `${text}. ${advice}` : text, { cause })
}

function findAdvice(error: unknown, file: string | undefined): string | undefined {
  const text = errorMessage(error)
  const { errcode = 0, code = '' } = error as DatabaseError
  const isFileError = [SQLITE_IOERR, SQLITE_CANTOPEN].includes(errcode & 0xff)
  if (isDiskFull(error) || (isFileError && file !== undefined && isOnFullDisk(file))) {
    return 'The disk is full. Free up space, and set or lower --retention-bytes'
  }
  if (/CERT|UNABLE_TO_VERIFY/.test(code)) {
    return (
      "Unlike psql, the node verifies the database's certificate even with sslmode=require. " +
      'Add sslrootcert=/path/to/ca.pem to the URL, or use sslmode=no-verify to encrypt without verifying'
    )
  }
  if (/does not support SSL/.test(text)) {
    return 'Turn on SSL in PostgreSQL, or remove sslmode from the URL'
  }
  return /password (must|authentication)|SASL authentication/.test(text)
    ? 'Set the correct password in the URL (postgres://user:…@host/name) or in PGPASSWORD'
    : (ADVICE[errcode & 0xff || code] ?? findPoolerAdvice(text))
}

function findPoolerAdvice(text: string): string | undefined {
  return POOLER_REFUSALS.find(([pattern]) => pattern.test(text))?.[1]
}
