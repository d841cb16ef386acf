import { readFile, writeFile } from 'node:fs/promises'
import {
  generateKeyPair,
  privateKeyFromProtobuf,
  privateKeyFromRaw,
  privateKeyToProtobuf
} from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { unwrap } from 'waku-light/internal'
import { errorMessage, ServiceNodeError } from '../errors.ts'
import { decodeText } from './text.ts'

/** Generates a secp256k1 key, the type that Waku's node records (ENR) need. */
export function generateKey(): Promise<PrivateKey> {
  return generateKeyPair('secp256k1')
}

/**
 * Reads a private key from a file. If there is no file, generates a key and writes it to
 * a file that only its owner can read.
 *
 * @throws a {@link ServiceNodeError} `ERR_KEY_FILE` if the file cannot be read or written
 */
export async function loadKey(file: string): Promise<PrivateKey> {
  try {
    return parseKey(decodeText(await readFile(file)))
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

/** Accepts hex or base64 of libp2p's protobuf encoding, or of the 32 bytes that logos-delivery takes as its `--nodekey`. */
function parseKey(content: string): PrivateKey {
  const text = unwrap(content.replace(/^[ \t]*#.*$/gm, '').replace(/[\s\p{Cf}]/gu, ''))
  const hex = /^(?:0x)?([0-9a-f]+)$/i.exec(text)?.[1]
  const bytes = hex === undefined ? Buffer.from(text, 'base64') : Buffer.from(hex, 'hex')
  // A protobuf that was cut off after 32 bytes would give the node another identity.
  const isRaw = bytes.length === 32 && !/^080[12]12[24]0/.test(bytes.toString('hex'))
  try {
    return isRaw ? privateKeyFromRaw(bytes) : privateKeyFromProtobuf(bytes)
  } catch {
    throw new Error(
      text.includes('-----BEGIN')
        ? 'this is a PEM file. If it is a TLS private key, pass it with --tls-key instead'
        : `the file ${text === '' ? 'is empty' : 'does not contain a complete base64 or hex key'}. Restore it, or delete it to generate a new key, which changes the node's address`
    )
  }
}
