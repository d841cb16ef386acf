import { assertKnownKeys } from '../../base/lib/checks.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { findMisbuiltStorage } from '../lib/storage-names.ts'

/** Whose posts a queue has, and where it saves them. */
export interface Owner {
  readonly storage: string | false
  readonly account: string | null
}

const ACCOUNT = "must be the user's id, or null in an app without logins"
/** "null" counts only by itself, since it is also a surname. */
const MISBUILT_ACCOUNT = /^(null|NaN|)$|\b(undefined|object Object)\b/

/**
 * Checks the options of a poster.
 *
 * @returns an error if the user isn't known, as while a profile is loading
 * @throws an {@link InvalidArgumentError} for any other mistake
 */
export function toOwner(options: { storage: unknown; account?: unknown }): Owner | Error {
  const { storage } = options ?? {}
  if (storage !== false && (typeof storage !== 'string' || storage === '')) {
    throw new InvalidArgumentError('storage', 'must be a name, or false to save nothing')
  }
  assertKnownKeys(options, ['storage', 'account'])
  if (storage !== false && !('account' in options)) {
    throw new InvalidArgumentError('account', `is missing; it ${ACCOUNT}`)
  }
  const account = 'account' in options ? toAccount(options.account) : null
  return account instanceof Error ? account : (findMisbuiltStorage(storage) ?? { storage, account })
}

/** Returns the same text for the same owner, or for the same reason to have none. */
export function toKey(owner: Owner | Error): string {
  return owner instanceof Error ? owner.message : JSON.stringify(owner)
}

/** Returns the text of a user's id, or an error if it was built from a missing value. */
export function toAccount(account: unknown): Owner['account'] | Error {
  if (account === null) {
    return account
  }
  const id = typeof account === 'number' ? String(account) : account
  if (typeof id !== 'string' && id !== undefined) {
    throw new InvalidArgumentError('account', ACCOUNT)
  }
  return id === undefined || MISBUILT_ACCOUNT.test(id)
    ? new InvalidArgumentError('account', `is ${JSON.stringify(id)}, but ${ACCOUNT}`)
    : id
}
