import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isSame } from '../../base/lib/bytes.ts'
import { unwrap } from '../../base/lib/input.ts'
import { InvalidArgumentError, StorageError } from '../../errors.ts'
import {
  assertPrivateKey,
  createKeyPair,
  formatKey,
  type KeyPair,
  toKeyPair
} from '../encryption/keys.ts'
import { decodeText, parseKeyText } from './key-text.ts'
import { createPrivateFile, readPrivateFile } from './private-file.ts'

/**
 * Loads a key pair from a file, and creates the file on first use, readable only by its owner. Processes that start together get the
 * same key pair. The file holds `formatKey(privateKey)`, or the key in hex.
 *
 * On Windows, the file has the permissions of its folder, which are not checked. If your platform mounts a secret that all users can
 * read, read the text yourself and call `toKeyPair(parseKey(text))`.
 *
 * @param file - a path or a `file:` URL; its folder must exist, on a file system with hard links
 * @throws an {@link InvalidArgumentError} if that is not the name of a file
 * @throws a {@link StorageError} if the file holds no private key, if other users have access to
 * it, or if it cannot be read or written. An existing file is never changed
 * @throws a {@link StorageFullError} if there is no room for the file
 *
 * @example
 * ```ts
 * const { privateKey, publicKey } = await loadKeyFile('bot.key')
 * ```
 */
export async function loadKeyFile(file: string | URL): Promise<KeyPair> {
  return await readOrCreate(toPath(file), () => createKeyPair().privateKey)
}

/**
 * Creates a file for {@link loadKeyFile} with a key that you have already, from a backup or another device. Does nothing if the file has
 * this key.
 *
 * @throws an {@link InvalidArgumentError} if it is not a private key
 * @throws a {@link StorageError} if the file has another key, which stays; otherwise as
 * {@link loadKeyFile}
 */
export async function saveKeyFile(file: string | URL, privateKey: Uint8Array): Promise<KeyPair> {
  const path = toPath(file)
  assertPrivateKey('privateKey', privateKey)
  const copy = new Uint8Array(privateKey)
  const saved = await readOrCreate(path, () => copy)
  if (!isSame(saved.privateKey, copy)) {
    throw new StorageError('failed', `${path} has another key; move it away to replace that key`)
  }
  return saved
}

async function readOrCreate(path: string, createKey: () => Uint8Array): Promise<KeyPair> {
  let content = await readPrivateFile(path)
  if (content === undefined) {
    await createPrivateFile(path, `${formatKey(createKey())}\n`)
    content = await readPrivateFile(path) // Another process may have been first.
  }
  if (content === undefined) {
    throw new StorageError('failed', `${path} is a link to a file that does not exist`)
  }
  try {
    return toKeyPair(parseKeyText(decodeText(content)))
  } catch (cause) {
    throw new StorageError(
      'failed',
      `${path} holds no private key; restore it from a backup, or delete it to get a new identity`,
      { cause }
    )
  }
}

function toPath(file: string | URL): string {
  const text = typeof file === 'string' ? unwrap(file) : (file?.href ?? '')
  if (text.startsWith('file:///')) {
    try {
      return fileURLToPath(text)
    } catch {
      throw new InvalidArgumentError('file', 'is not a valid file URL; use a plain path')
    }
  }
  if (text === '' || /^([a-z]{2,}:|~[/\\])/i.test(text)) {
    throw new InvalidArgumentError(
      'file',
      "must be a plain path, such as 'data/bot.key', without a scheme or ~"
    )
  }
  return resolve(text)
}
