import { fromString } from 'uint8arrays/from-string'
import { toString as toText } from 'uint8arrays/to-string'

/** Encodes bytes without padding. Copies them first, because `toText` rejects arrays from another realm, such as encoded text in jsdom. */
export function toBase64(bytes: Uint8Array): string {
  return toText(new Uint8Array(bytes), 'base64url')
}

/** @throws if the text is not base64url */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  return new Uint8Array(fromString(text, 'base64url'))
}
