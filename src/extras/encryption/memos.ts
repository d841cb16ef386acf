// Saves the results of a message's curve arithmetic. docs/more/security.md describes the construction, which is part of the format.
import { concatBytes } from '@noble/hashes/utils.js'
import { copyBytes, encodeText, isSame, randomBytes } from '../../base/lib/bytes.ts'
import type { MemoSlot } from '../../base/message/memo.ts'
import { NONCE_BYTES, type SharedSecret, TAG_BYTES } from './ciphers.ts'
import { PUBLIC_KEY_BYTES } from './keys.ts'

const INFO = 'waku-light memo 1'
const SECRET_BYTES = 32
const X_BYTES = 32

/** What takes curve arithmetic to find out. */
export interface Findings {
  readonly signer?: Uint8Array<ArrayBuffer> | undefined
  /** Only for a message to a public key. */
  readonly shared?: SharedSecret | undefined
}

/** The memo of one message. */
export interface Memo {
  /** Returns undefined unless the saved memo was made for this payload, with these keys. */
  recall(payload: Uint8Array<ArrayBuffer>): Promise<Findings | undefined>
  keep(payload: Uint8Array<ArrayBuffer>, findings: Findings): Promise<void>
}

/** Seals and opens the memos of one codec. */
export class Memos {
  readonly #readingKey: Uint8Array
  /** The x of the other person's public key. */
  readonly #recipient: Uint8Array | undefined
  readonly #ownKey: Uint8Array | undefined
  #key: Promise<CryptoKey> | undefined

  /** @param authors - in a conversation, the uncompressed public keys of the user and of the other person */
  constructor(readingKey: Uint8Array, authors: readonly Uint8Array[] = []) {
    const [ownKey, publicKey] = authors
    this.#ownKey = ownKey
    this.#readingKey = readingKey
    this.#recipient = publicKey?.subarray(1, 1 + X_BYTES)
  }

  of(slot: MemoSlot): Memo {
    return {
      recall: async (payload) =>
        slot.saved && (await this.#open(slot.saved, payload).catch(() => undefined)),
      keep: async (payload, findings) => {
        if (findings.signer || findings.shared) {
          slot.fresh = await this.#seal(findings, payload)
        } else if (slot.saved === undefined) {
          // Otherwise the disk would show which messages of a room are signed.
          slot.fresh = randomBytes(NONCE_BYTES + PUBLIC_KEY_BYTES + TAG_BYTES)
        }
      }
    }
  }

  /** The plain text has the signer. For a public key, the secret and the recipient of an own message follow. Zeros stand for none. */
  async #seal(
    { signer = new Uint8Array(PUBLIC_KEY_BYTES), shared }: Findings,
    additionalData: Uint8Array<ArrayBuffer>
  ): Promise<Uint8Array> {
    const recipient = (shared?.isOwn && this.#recipient) || new Uint8Array(X_BYTES)
    const plain = shared ? concatBytes(signer, shared.secret, recipient) : signer
    const iv = randomBytes(NONCE_BYTES)
    const algorithm = { name: 'AES-GCM', iv, additionalData }
    const sealed = await crypto.subtle.encrypt(algorithm, await this.#getKey(), plain)
    return concatBytes(iv, new Uint8Array(sealed))
  }

  async #open(
    memo: Uint8Array,
    additionalData: Uint8Array<ArrayBuffer>
  ): Promise<Findings | undefined> {
    const algorithm = { name: 'AES-GCM', iv: memo.slice(0, NONCE_BYTES), additionalData }
    const plain = new Uint8Array(
      await crypto.subtle.decrypt(algorithm, await this.#getKey(), memo.slice(NONCE_BYTES))
    )
    const secret = plain.subarray(PUBLIC_KEY_BYTES, PUBLIC_KEY_BYTES + SECRET_BYTES)
    const recipient = plain.subarray(PUBLIC_KEY_BYTES + SECRET_BYTES)
    const isOwn = recipient.some(Boolean)
    const signer = plain.slice(0, PUBLIC_KEY_BYTES)
    // A user's inbox and conversations share the key. What she has written to one person, or to herself, must not appear with others.
    if ((isOwn || isSame(signer, this.#ownKey)) && !isSame(recipient, this.#recipient)) {
      return undefined
    }
    return {
      signer: signer.some(Boolean) ? signer : undefined,
      shared: secret.length > 0 ? { secret, isOwn } : undefined
    }
  }

  #getKey(): Promise<CryptoKey> {
    this.#key ??= deriveMemoKey(this.#readingKey)
    return this.#key
  }
}

async function deriveMemoKey(readingKey: Uint8Array): Promise<CryptoKey> {
  return await crypto.subtle.deriveKey(
    { name: 'HKDF', hash: 'SHA-256', salt: new Uint8Array(), info: encodeText(INFO) },
    await crypto.subtle.importKey('raw', copyBytes(readingKey), 'HKDF', false, ['deriveKey']),
    { name: 'AES-GCM', length: 256 },
    false,
    ['encrypt', 'decrypt']
  )
}
