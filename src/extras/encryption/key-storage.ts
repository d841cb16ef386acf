import { assertText } from '../../base/lib/checks.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { Database } from '../lib/database.ts'
import { change, resultOf } from '../lib/indexed-db.ts'
import { assertPrivateKey, createKeyPair, type KeyPair, toKeyPair } from './keys.ts'

type PrivateKey = KeyPair['privateKey']

/**
 * Loads the user's key pair from IndexedDB, creating it on the first visit. Any script on the
 * page's origin can read the key pair.
 *
 * Browsers may delete stored data, so let the user save the output of `formatKey(privateKey)` as a
 * backup, which you can restore with {@link restoreKeyPair}.
 *
 * @param name - the database name
 * @throws a {@link StorageError} or {@link StorageFullError} if the key cannot be read or stored
 */
export async function loadKeyPair(name: string): Promise<KeyPair> {
  return await updateKey(name, (stored) => stored ?? createKeyPair().privateKey)
}

/**
 * Restores a key pair from a backup, replacing the key pair that {@link loadKeyPair} returns. The
 * previous key pair is lost.
 *
 * @throws an {@link InvalidArgumentError} if `privateKey` is not a valid private key. The stored
 * key pair is left unchanged.
 * @throws a {@link StorageError} or {@link StorageFullError} if the key cannot be stored
 */
export async function restoreKeyPair(name: string, privateKey: Uint8Array): Promise<KeyPair> {
  assertPrivateKey('privateKey', privateKey)
  const copy = new Uint8Array(privateKey)
  return await updateKey(name, () => copy)
}

/** Reads and writes in one transaction, so that two tabs agree on the key. */
async function updateKey(
  name: string,
  choose: (stored: PrivateKey | undefined) => PrivateKey
): Promise<KeyPair> {
  assertText('name', name)
  const database = new Database(name, {
    version: 1,
    upgrade: ({ result }) => result.createObjectStore('keys')
  })
  try {
    return await database.use(async (opened) => {
      if (!opened.objectStoreNames.contains('keys')) {
        throw new InvalidArgumentError(
          'name',
          'is already used by another database; choose a different name'
        )
      }
      return await change(opened, ['keys'], async (keys) => {
        const stored = await resultOf<PrivateKey | undefined>(keys.get('private'))
        const key = choose(stored)
        // Writing the same key again would fail when the quota is full.
        if (key !== stored) {
          await resultOf(keys.put(key, 'private'))
        }
        return toKeyPair(key)
      })
    })
  } finally {
    await database.close()
  }
}
