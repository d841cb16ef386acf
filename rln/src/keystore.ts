// Reads the keystore of logos-delivery, whose credentials are encrypted like Ethereum's key files.
import { scryptAsync } from '@noble/hashes/scrypt.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { isRlnError, RlnError } from './errors.ts'
import { fromLittleEndian, ORDER } from './field.ts'

export interface Credential {
  readonly secret: bigint
  readonly chainId: bigint
  readonly address: string
  readonly treeIndex: number
}

interface Encrypted {
  readonly cipher: string
  readonly cipherparams: { readonly iv: string }
  readonly ciphertext: string
  readonly kdf: string
  readonly kdfparams: { salt: string; prf: string; c: number; n: number; r: number; p: number }
  readonly mac: string
}

interface Decrypted {
  readonly membershipContract: { readonly chainId: string; readonly address: string }
  readonly treeIndex: number
  readonly identityCredential: { readonly idSecretHash: number[] }
}

/** Ten times the rounds that a node writes. A derivation cannot be interrupted. */
const MAX_WORK = 10_000_000

export async function openKeystore(
  keystore: string | object,
  password: string,
  treeIndex?: number
): Promise<Credential> {
  const opened = await decryptAll(keystore, password).catch((error: unknown) => {
    // No cause: the errors of a parser quote their input.
    throw isRlnError(error)
      ? error
      : new RlnError(
          'ERR_RLN_KEYSTORE',
          'the keystore is invalid or corrupt; pass the unmodified contents of the JSON file that logos-delivery wrote'
        )
  })
  if (opened.length === 0) {
    throw new RlnError('ERR_RLN_PASSWORD', 'the keystore password is incorrect')
  }
  const [credential, another] = opened.filter(
    (found) => treeIndex === undefined || found.treeIndex === treeIndex
  )
  if (credential === undefined || another !== undefined) {
    const indexes = opened.map((found) => found.treeIndex).join(', ')
    throw new RlnError(
      'ERR_RLN_KEYSTORE',
      `treeIndex must select exactly one of the keystore's memberships (available: ${indexes})`
    )
  }
  return credential
}

/** Returns the keystore as text, which the caller cannot change. */
async function toContent(keystore: string | object): Promise<string> {
  if (
    !(keystore instanceof Blob || keystore instanceof ArrayBuffer || ArrayBuffer.isView(keystore))
  ) {
    return typeof keystore === 'string' ? keystore : JSON.stringify(keystore)
  }
  const bytes = new Uint8Array(await new Blob([keystore as BlobPart]).arrayBuffer())
  const text = decodeText(bytes)
  if (text === undefined) {
    throw new RlnError('ERR_RLN_KEYSTORE', 'the keystore is not UTF-8 text; save the file as UTF-8')
  }
  return text
}

/** Returns undefined unless the bytes are UTF-8 text. UTF-16 without a byte order mark differs only by its NULs. */
function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return bytes.includes(0) ? undefined : new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    return undefined
  }
}

async function decryptAll(keystore: string | object, password: string): Promise<Credential[]> {
  const content = await toContent(keystore)
  const { credentials } = JSON.parse(content.trim()) as {
    credentials: Record<string, { crypto: Encrypted }>
  }
  const entries = Object.values(credentials)
  if (entries.length === 0) {
    throw new RlnError('ERR_RLN_KEYSTORE', 'the keystore contains no memberships')
  }
  const opened: Credential[] = []
  for (const { crypto: encrypted } of entries) {
    if (encrypted.mac.length !== 64 || !encrypted.ciphertext || !encrypted.kdfparams.salt) {
      throw new RlnError(
        'ERR_RLN_KEYSTORE',
        'the keystore is corrupt: a required field is missing or invalid'
      )
    }
    // A password from a file ends with a line break, and accents have two encodings.
    for (const spelling of new Set([password, password.trim(), password.trim().normalize()])) {
      const key = await deriveKey(encrypted, spelling)
      const mac = keccak_256(concatBytes(key.subarray(16), hexToBytes(encrypted.ciphertext)))
      if (bytesToHex(mac) === encrypted.mac.toLowerCase()) {
        opened.push(await decrypt(encrypted, key))
        break
      }
    }
  }
  return opened
}

async function deriveKey(
  { cipher, kdf, kdfparams }: Encrypted,
  password: string
): Promise<Uint8Array> {
  const { prf, c, n, r, p } = kdfparams
  const salt = hexToBytes(kdfparams.salt)
  if (
    cipher !== 'aes-128-ctr' ||
    !(kdf === 'scrypt' || (kdf === 'pbkdf2' && prf === 'hmac-sha256'))
  ) {
    throw new RlnError(
      'ERR_RLN_KEYSTORE',
      'the keystore must use AES-128-CTR, with scrypt or PBKDF2-HMAC-SHA256'
    )
  }
  if ((kdf === 'scrypt' ? n * r * p : c) > MAX_WORK) {
    throw new RlnError(
      'ERR_RLN_KEYSTORE',
      `the keystore needs too many key derivation rounds (the limit is ${MAX_WORK})`
    )
  }
  if (kdf === 'scrypt') {
    return scryptAsync(password, salt, { N: n, r, p, dkLen: 32 })
  }
  const key = await crypto.subtle.importKey('raw', utf8ToBytes(password), 'PBKDF2', false, [
    'deriveBits'
  ])
  return new Uint8Array(
    await crypto.subtle.deriveBits(
      { name: 'PBKDF2', hash: 'SHA-256', salt, iterations: c },
      key,
      256
    )
  )
}

async function decrypt(
  { cipherparams, ciphertext }: Encrypted,
  derived: Uint8Array
): Promise<Credential> {
  const key = await crypto.subtle.importKey('raw', derived.slice(0, 16), 'AES-CTR', false, [
    'decrypt'
  ])
  const plain = await crypto.subtle.decrypt(
    { name: 'AES-CTR', counter: hexToBytes(cipherparams.iv), length: 128 },
    key,
    hexToBytes(ciphertext)
  )
  const { membershipContract, treeIndex, identityCredential } = JSON.parse(
    new TextDecoder().decode(plain)
  ) as Decrypted
  const { chainId, address } = membershipContract
  const secret = fromLittleEndian(Uint8Array.from(identityCredential.idSecretHash))
  if (secret === 0n || secret >= ORDER || !/^0x[\da-f]{40}$/i.test(address)) {
    throw new RlnError(
      'ERR_RLN_KEYSTORE',
      'the keystore contains an invalid secret or contract address'
    )
  }
  return { secret, chainId: BigInt(chainId), address, treeIndex }
}
