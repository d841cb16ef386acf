import { createReadStream } from 'node:fs'
import { hasErrorCode } from '../errors.ts'
import type { Codec } from '../extras/channel/index.ts'
import {
  decrypt,
  deriveKey,
  encrypt,
  encrypted,
  parseKey,
  toKeyPair
} from '../extras/encryption/index.ts'
import { decodeText, parseKeyText } from '../extras/key-file/key-text.ts'
import type { Context } from './context.ts'
import { UsageError } from './failures.ts'
import { readStream } from './read-stream.ts'

/** Returns the codec that encrypts and decrypts on a content topic. */
export type Cipher = (contentTopic: string) => Codec<Uint8Array>

type SecretName = 'key' | 'passphrase' | 'private-key' | 'public-key' | 'peer-key'

interface Secret {
  /** The flag or variable, for errors. They never show the text, nor a path, which may be a key by mistake. */
  readonly source: string
  readonly text: string
  /** The text as earlier releases read it, with its spaces. */
  readonly untrimmed: string
}

const MAX_FILE_BYTES = 4_096

const BYTES: Codec<Uint8Array> = {
  encode: (payload) => ({ payload }),
  decode: ({ payload }) => ({ data: payload })
}

/**
 * Reads the keys from files or the environment. Returns undefined if there are none.
 *
 * @throws a {@link UsageError} for a key that cannot be read, or keys that do not fit the command
 * or each other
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
      'pass only one of --key-file, --passphrase-file and --public-key-file (or their environment variables)'
    )
  }
  const openRoom = (roomKey: Uint8Array): Codec<Uint8Array> =>
    encrypted(BYTES, { key: roomKey, ...(privateKey && { signingKey: privateKey }) })
  if (passphrase !== undefined) {
    if (contentTopics.length === 0) {
      throw new UsageError(
        `${passphrase.source} requires a topic, because the key is derived from the passphrase and the topic`
      )
    }
    // Decoding has replaced the bytes, so this passphrase would give the key of another room.
    if (passphrase.text.includes('\ufffd')) {
      throw new UsageError(`${passphrase.source} is not valid UTF-8; save the passphrase as UTF-8`)
    }
    const rooms = new Map<string, Codec<Uint8Array>>()
    for (const topic of contentTopics) {
      const open = async (text: string): Promise<Codec<Uint8Array>> =>
        openRoom(await deriveKey(text, topic))
      const { text, untrimmed } = passphrase
      const room = await open(text)
      rooms.set(topic, text === untrimmed ? room : alsoReading(room, () => open(untrimmed)))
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

/** Adds a second codec for reading. It is opened only when the first one fails, because deriving a key is slow. */
function alsoReading(
  first: Codec<Uint8Array>,
  openSecond: () => Promise<Codec<Uint8Array>>
): Codec<Uint8Array> {
  let second: Promise<Codec<Uint8Array>> | undefined
  return {
    encode: (payload, context) => first.encode(payload, context),
    async decode(message) {
      try {
        return await first.decode(message)
      } catch (error) {
        second ??= openSecond()
        return await Promise.resolve((await second).decode(message)).catch(() => {
          throw error
        })
      }
    }
  }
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
        ? 'a private key alone cannot encrypt messages; add --key-file or --public-key-file'
        : 'a public key cannot decrypt messages; add --private-key-file'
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

/** @throws a {@link UsageError} unless the file or variable has a key of this kind */
export async function readKey(
  context: Context,
  name: Exclude<SecretName, 'passphrase'>
): Promise<Uint8Array | undefined> {
  const secret = await readSecret(context, name)
  if (secret === undefined) {
    return undefined
  }
  const read = async (parse: typeof parseKey): Promise<Uint8Array> => {
    const key = parse(secret.text)
    if (name === 'private-key' || name === 'peer-key') {
      toKeyPair(key)
    } else {
      await encrypt(new Uint8Array(), name === 'key' ? { key } : { publicKey: key }) // checks its kind
    }
    return key
  }
  try {
    return await read(parseKeyText)
  } catch (error) {
    // What looks like a comment may be the first line of a key that was copied from a link, and wrapped.
    return await read(parseKey).catch(() => {
      throw hasErrorCode(error, 'ERR_INVALID_ARGUMENT')
        ? new UsageError(
            `the key in ${secret.source}${error.message.slice(error.parameter.length)}`
          )
        : error
    })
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
  if (saved === undefined) {
    return undefined
  }
  const text = saved.trim()
  // An empty variable is mostly a failed look-up in a script, which must not publish in the clear.
  if (text === '') {
    throw new UsageError(`${source} is empty`)
  }
  return { source, text, untrimmed: saved.replace(/[\r\n]+$/, '') }
}

/** Unlike `loadKeyFile`, this also reads a pipe, and a secret that is mounted for all users. */
async function readText(source: string, path: string, signal: AbortSignal): Promise<string> {
  const bytes = await readStream(createReadStream(path), MAX_FILE_BYTES, signal).catch(
    ({ code }: NodeJS.ErrnoException) => {
      signal.throwIfAborted()
      throw new UsageError(`cannot read the file passed to ${source} (${code})`)
    }
  )
  if (bytes === undefined) {
    throw new UsageError(`${source} is too large (the limit is ${MAX_FILE_BYTES} bytes)`)
  }
  const text = decodeText(bytes)
  if (text === undefined) {
    throw new UsageError(`${source} is not valid UTF-8; save the file as UTF-8`)
  }
  return text
}
