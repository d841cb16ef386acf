/**
 * `waku-light/encryption`: encrypt and sign payloads (26/WAKU2-PAYLOAD, version 1).
 *
 * @module encryption
 */
export { type ConversationKeys, encrypted, type InboxKeys, type RoomKeys } from './codec.ts'
export {
  type DecryptOptions,
  decrypt,
  type EncryptedPayload,
  type EncryptOptions,
  encrypt
} from './encryption.ts'
export type { Decrypted } from './envelope.ts'
export { loadKeyPair, restoreKeyPair } from './key-storage.ts'
export {
  createKey,
  createKeyPair,
  deriveKey,
  formatKey,
  type KeyPair,
  parseKey,
  toKeyPair
} from './keys.ts'
