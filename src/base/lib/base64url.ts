/** Encodes bytes as base64url, without padding. */
export function toBase64(bytes: Uint8Array): string {
  const binary = bytes.reduce((text, byte) => text + String.fromCharCode(byte), '')
  return btoa(binary).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

/** @throws if the text is neither base64url nor base64 */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  const binary = atob(text.replaceAll('-', '+').replaceAll('_', '/'))
  return Uint8Array.from(binary, (character) => character.charCodeAt(0))
}
