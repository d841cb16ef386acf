// The errors in this file never quote the value, because it may contain a password or a key.
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, dirname } from 'node:path'
import { InvalidArgumentError } from 'waku-light/errors'
import { unwrap } from 'waku-light/internal'
import { IS_EMPTY, warnOnce } from './text.ts'

const URL_FORM = 'postgres://user:…@host:5432/name'

/** The settings of psql or .NET, a URL of another kind, or one that has lost its start. */
const CONNECTION_STRING =
  /(^|[\s;?&])(host|hostaddr|server|dbname|database|user|password|service)\s*=|\w\w:\/\/|^[^/\\]{2,}:.*@|^postgres(ql)?\/\//i

/** systemd and Docker leave a comment in the value of an environment file. */
const COMMENT = /\s(#|\/\/|;)|#\s|\.\w+\W?#/

/**
 * Returns a clean PostgreSQL URL, or the path of an SQLite file.
 *
 * @throws an {@link InvalidArgumentError} if it is neither
 */
export function toDatabase(given: string, parameter = 'database'): string {
  const text = unwrap(String(given))
  if (/^postgres(ql)?:/i.test(text)) {
    if (/^[^/]*\/\/[^/?#]*:[^/?#]*([/#][^?]*|\?[^=]*)@/.test(text)) {
      throw new InvalidArgumentError(
        parameter,
        'appears to contain /, ? or # in its password. Encode these characters as %2F, %3F and %23'
      )
    }
    return text.replace(/\s+#.*/s, '').replace(/^\w+/, (scheme) => scheme.toLowerCase())
  }
  if (text.startsWith('sqlite://')) {
    return toPath(parameter, text.slice('sqlite://'.length)) // as logos-delivery writes it
  }
  if (CONNECTION_STRING.test(text) && !/^(\.?\/|file:)/.test(text)) {
    throw new InvalidArgumentError(
      parameter,
      `must be a URL such as ${URL_FORM}, or the path to an SQLite file. If you meant a file, prefix the path with ./`
    )
  }
  return toPath(parameter, given)
}

/** Whether a result of {@link toDatabase} is one of SQLite's names for a database in memory. */
export function isInMemory(database: string): boolean {
  return /^:memory:$|^file:(:memory:|.*[?&]mode=memory)/.test(database)
}

/** Whether a result of {@link toDatabase} names a PostgreSQL database. */
export function isPostgresUrl(database: string): boolean {
  return /^postgres(ql)?:/.test(database)
}

/**
 * Returns a path without quotes or a line end, and with the home directory for `~`. If a file has the odd name, it stays in use.
 *
 * @throws an {@link InvalidArgumentError} if it is empty, a variable's name or the content of a file, or is new and has a comment or an
 * invisible character
 */
export function toPath(parameter: string, given: string): string {
  if (typeof given !== 'string') {
    return given // Node.js also takes a URL
  }
  const path = unwrap(given).replace(/^~(?=[/\\])/, homedir)
  if (path === '') {
    throw new InvalidArgumentError(parameter, IS_EMPTY)
  }
  if (path.includes('-----BEGIN')) {
    throw new InvalidArgumentError(parameter, 'must be the path to a file, not its contents')
  }
  // A file that an earlier release has created under such a name must still open.
  if (
    /^(\$\{?\w+\}?|%\w+%|undefined|null|(0x)?[0-9a-f]{64})$/i.test(path) &&
    !existsSync(path) &&
    !existsSync(given)
  ) {
    throw new InvalidArgumentError(
      parameter,
      'looks like an unexpanded environment variable or a private key. If you meant a file, prefix the path with ./'
    )
  }
  // A new file under such a name would give the node another key, or an empty database.
  if (/\p{Cf}/u.test(path) && !existsSync(given)) {
    throw new InvalidArgumentError(parameter, 'contains an invisible character. Retype the path')
  }
  const hasComment = COMMENT.test(existsSync(dirname(path)) ? basename(path) : path)
  if (hasComment && !existsSync(path) && !existsSync(given)) {
    throw new InvalidArgumentError(parameter, 'ends in a comment. Put comments on a separate line')
  }
  if ((path !== given || hasComment) && existsSync(given)) {
    warnOnce(
      `${parameter} refers to a file with a comment, quotes, spaces or invisible characters in its name. Consider renaming it`
    )
    return given
  }
  return path
}
