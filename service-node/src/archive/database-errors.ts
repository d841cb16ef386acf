import { errorMessage, ServiceNodeError } from '../errors.ts'

const SQLITE_FULL = 13
const POSTGRES_DISK_FULL = '53100'

/** PgBouncer has one code for all its errors. These do not pass by waiting. */
const POOLER_REFUSALS: readonly (readonly [RegExp, string])[] = [
  [
    /statement pooling/,
    'The node needs transactions: set pool_mode = transaction in PgBouncer, or connect to PostgreSQL directly'
  ],
  [
    /unsupported startup parameter/,
    'This setting needs a direct connection to PostgreSQL. Behind PgBouncer, remove it from the URL and from PGOPTIONS, and use ALTER ROLE … SET'
  ],
  [
    /no such database|bouncer config error/,
    'Add the database to [databases] in the settings of PgBouncer'
  ],
  [/no such user/, 'Add the user to the auth_file of PgBouncer'],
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

/** Creates the error of an archive. It names the cure if there is a usual one. */
export function toDatabaseError(problem: string, cause: unknown): ServiceNodeError {
  const text = `${problem}: ${errorMessage(cause)}`
  const advice = findAdvice(cause)
  return new ServiceNodeError('ERR_DATABASE', advice ? `${text}. ${advice}` : text, { cause })
}

function findAdvice(error: unknown): string | undefined {
  const text = errorMessage(error)
  if (isDiskFull(error)) {
    return 'The disk is full: make space, or lower the retention'
  }
  if (/CERT|UNABLE_TO_VERIFY/.test((error as DatabaseError).code ?? '')) {
    return (
      "Unlike psql, the node verifies the database's certificate with sslmode=require too. " +
      'Add sslrootcert=/path/to/ca.pem to the URL, or use sslmode=no-verify to encrypt without verifying'
    )
  }
  if (/does not support SSL/.test(text)) {
    return 'Turn on SSL in PostgreSQL, or remove sslmode from the URL'
  }
  return /password (must|authentication)|SASL authentication/.test(text)
    ? 'Put the right password into the URL (postgres://user:…@host/name) or into PGPASSWORD'
    : findPoolerAdvice(text)
}

function findPoolerAdvice(text: string): string | undefined {
  return POOLER_REFUSALS.find(([pattern]) => pattern.test(text))?.[1]
}
