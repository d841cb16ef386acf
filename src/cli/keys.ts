import { createReadStream } from 'node:fs'
import type { Codec } from '../channel/index.ts'
import { decrypt, deriveKey, encrypt, encrypted, parseKey, toKeyPair } from '../encryption/index.ts'
import { hasErrorCode } from '../errors.ts'
import type { Context } from './context.ts'
import { UsageError } from './failures.ts'
import { readStream } from './read-stream.ts'

/** Returns the codec that encrypts and decrypts on a content topic. */
export type Cipher = (contentTopic: string) => Codec<Uint8Array>

type SecretName = 'key' | 'passphrase' | 'private-key' | 'public-key'

interface Secret {
  /** The flag or variable, for errors. They never show the text, nor a path, which may be a key by mistake. */
  readonly source: string
  readonly text: string
}

const MAX_FILE_BYTES = 4_096

const BYTES: Codec<Uint8Array> = {
  encode: (payload) => ({ payload }),
  decode: ({ payload }) => ({ data: payload })
}

/**
 * Reads the keys from files or the environment. Returns undefined if there are none.
 *
 * @throws {@link UsageError} for a key that cannot be read, or keys that do not fit the command or each other
 */
export async function readCipher(
  context: Context,
  contentTopics: readonly string[]
): Promise<Cipher | undefined> {
  const key = await readKey(context, 'key')
  const privateKey = await readKey(context, 'private-key')
  const publicKey = await readKey(context, 'public-key')
  const passphrase = await readSecret(context, 'passphrase')
  if ([key, passphrase, publicKey].filter(Boolean).length > 1) {
    throw new UsageError(
      'give only one of --key-file, --passphrase-file and --public-key-file, or of their variables'
    )
  }
  const openRoom = (roomKey: Uint8Array): Codec<Uint8Array> =>
    encrypted(BYTES, { key: roomKey, ...(privateKey && { signingKey: privateKey }) })
  if (passphrase !== undefined) {
    if (contentTopics.length === 0) {
      throw new UsageError(`${passphrase.source} needs a topic, because the key depends on it`)
    }
    const rooms = new Map<string, Codec<Uint8Array>>()
    for (const topic of contentTopics) {
      rooms.set(topic, openRoom(await deriveKey(passphrase.text, topic)))
    }
    return (topic) => rooms.get(topic) as Codec<Uint8Array> // the clients deliver no other topics
  }
  const codec = key
    ? openRoom(key)
    : privateKey && publicKey
      ? encrypted(BYTES, { privateKey, publicKey })
      : openMailbox(context.line.command === 'pub', privateKey, publicKey)
  return codec && (() => codec)
}

/** With one half of a key pair, anybody can write to its owner, and the owner can read. */
function openMailbox(
  isWriting: boolean,
  privateKey: Uint8Array | undefined,
  publicKey: Uint8Array | undefined
): Codec<Uint8Array> | undefined {
  if (privateKey === undefined && publicKey === undefined) {
    return undefined
  }
  if (isWriting ? publicKey === undefined : privateKey === undefined) {
    throw new UsageError(
      isWriting
        ? 'a private key only signs; add --key-file or --public-key-file to encrypt'
        : 'a public key cannot decrypt; add --private-key-file'
    )
  }
  return {
    encode: (payload) => encrypt(payload, { publicKey }),
    async decode(message) {
      const { payload, signer } = await decrypt(message, { privateKey })
      return { data: payload, signer }
    }
  }
}

async function readKey(
  context: Context,
  name: Exclude<SecretName, 'passphrase'>
): Promise<Uint8Array | undefined> {
  const secret = await readSecret(context, name)
  if (secret === undefined) {
    return undefined
  }
  try {
    const key = parseKey(secret.text)
    if (name === 'private-key') {
      toKeyPair(key)
    } else {
      await encrypt(new Uint8Array(), name === 'key' ? { key } : { publicKey: key }) // checks its kind
    }
    return key
  } catch (error) {
    throw hasErrorCode(error, 'ERR_INVALID_ARGUMENT')
      ? new UsageError(`the key in ${secret.source}${error.message.slice(error.parameter.length)}`)
      : error
  }
}

async function readSecret(
  { line, environment, signal }: Context,
  name: SecretName
): Promise<Secret | undefined> {
  const path = line.flags[`${name}-file`]
  const variable = `WAKU_LIGHT_${name.toUpperCase().replace('-', '_')}`
  const source = path === undefined ? variable : `--${name}-file`
  const saved =
    path === undefined ? environment.env[variable] : await readText(source, path, signal)
  const text = saved?.replace(/[\r\n]+$/, '')
  // An empty variable is mostly a failed look-up in a script, which must not publish in the clear.
  if (text?.trim() === '') {
    throw new UsageError(`${source} is empty`)
  }
  // Decoding has replaced the bytes, so this passphrase would give the key of another room.
  if (text?.includes('\ufffd')) {
    throw new UsageError(`${source} is not UTF-8; save it in that encoding`)
  }
  return text === undefined ? undefined : { source, text }
}

/** Reads UTF-8, or UTF-16 as PowerShell writes it. */
async function readText(source: string, path: string, signal: AbortSignal): Promise<string> {
  const bytes = await readStream(createReadStream(path), MAX_FILE_BYTES, signal).catch(
    ({ code }: NodeJS.ErrnoException) => {
      signal.throwIfAborted()
      throw new UsageError(`${source} must name a file that can be read (${code})`)
    }
  )
  if (bytes === undefined) {
    throw new UsageError(`${source} is too large: it has more than ${MAX_FILE_BYTES} bytes`)
  }
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[bytes.toString('hex', 0, 2)]
  return new TextDecoder(encoding).decode(bytes)
}
