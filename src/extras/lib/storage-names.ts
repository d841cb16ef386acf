import { InvalidArgumentError } from '../../errors.ts'

/** Returns an error if a name was built from a missing value or an object, because users would then share the storage. */
export function findMisbuiltStorage(storage: unknown): Error | undefined {
  const word =
    typeof storage === 'string' && /\b(undefined|null|object Object)\b/.exec(storage)?.[0]
  return word
    ? new InvalidArgumentError('storage', `contains "${word}"; check the values used to build it`)
    : undefined
}

/**
 * Names the databases of a storage's pending posts: one without logins, and one for all accounts. A database for each account would show
 * who has posted. A suffix could be the name of an app's other storage.
 */
export function toPostsDatabases(storage: string): [withoutAccount: string, ofAccounts: string] {
  return [`waku-light/posts/${storage}`, `waku-light/account-posts/${storage}`]
}
