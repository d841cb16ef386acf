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
 * Loads a key pair from a file. If the file doesn't exist, it is created with a new key and is
 * readable only by its owner. Processes that start at the same time get the same key pair. The file
 * contains the private key, either as returned by `formatKey(privateKey)` or in hex. An existing
 * file is never modified.
 *
 * On Windows, the file inherits the permissions of its folder, and these are not checked. If your
 * platform mounts secrets as world-readable files, read the file yourself and call
 * `toKeyPair(parseKey(text))`.
 *
 * @param file - a path or a `file:` URL. The folder must already exist, on a file system that
 * supports hard links.
 * @throws an {@link InvalidArgumentError} if `file` is not a valid path or file URL
 * @throws a {@link StorageError} if the file isn't UTF-8, doesn't contain a private key, is
 * accessible to other users, or cannot be read or written
 * @throws a {@link StorageFullError} if there is not enough disk space for the file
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
 * Saves an existing private key, for example from a backup or another device, to a file that
 * {@link loadKeyFile} can read. Does nothing if the file already contains this key.
 *
 * @throws an {@link InvalidArgumentError} if `privateKey` is not a valid private key
 * @throws a {@link StorageError} if the file contains a different key. The file is left unchanged.
 * @throws the same errors as {@link loadKeyFile}
 */
export async function saveKeyFile(file: string | URL, privateKey: Uint8Array): Promise<KeyPair> {
  const path = toPath(file)
  assertPrivateKey('privateKey', privateKey)
  const copy = new Uint8Array(privateKey)
  const saved = await readOrCreate(path, () => copy)
  if (!isSame(saved.privateKey, copy)) {
    throw new StorageError(
      'failed',
      `${path} already contains a different key; to replace it, move the file elsewhere first`
    )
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
    throw new StorageError('failed', `${path} is a symbolic link to a file that does not exist`)
  }
  const text = decodeText(content)
  if (text === undefined) {
    throw new StorageError(
      'failed',
      `${path} does not contain a valid private key, because it is not UTF-8 text; save it as UTF-8, or restore it from a backup`
    )
  }
  try {
    return toKeyPair(parseKeyText(text))
  } catch (cause) {
    throw new StorageError(
      'failed',
      `${path} does not contain a valid private key; restore it from a backup, or delete it to get a new identity`,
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
