import { readFile, writeFile } from 'node:fs/promises'
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { errorMessage, ServiceNodeError } from '../errors.ts'

/** Generates a secp256k1 key, the type that Waku's node records (ENR) need. */
export function generateKey(): Promise<PrivateKey> {
  return generateKeyPair('secp256k1')
}

/**
 * Reads a private key from a file that contains libp2p's protobuf encoding in base64. If there is no file, generates a key and writes it to
 * a file that only its owner can read.
 *
 * @throws {@link ServiceNodeError} `ERR_KEY_FILE` if the file cannot be read or written
 */
export async function loadKey(file: string): Promise<PrivateKey> {
  try {
    return privateKeyFromProtobuf(Buffer.from(await readFile(file, 'utf8'), 'base64'))
  } catch (cause) {
    if ((cause as { code?: string }).code !== 'ENOENT') {
      throw new ServiceNodeError(
        'ERR_KEY_FILE',
        `cannot read a key from ${file}: ${errorMessage(cause)}`,
        {
          cause
        }
      )
    }
  }
  const key = await generateKey()
  const text = `${Buffer.from(privateKeyToProtobuf(key)).toString('base64')}\n`
  try {
    await writeFile(file, text, { mode: 0o600, flag: 'wx' })
  } catch (cause) {
    throw new ServiceNodeError(
      'ERR_KEY_FILE',
      `cannot write the key to ${file}: ${errorMessage(cause)}`,
      { cause }
    )
  }
  return key
}
