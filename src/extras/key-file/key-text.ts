import { parseKey } from '../encryption/keys.ts'

/** Reads UTF-8, or UTF-16 as Windows PowerShell writes it. */
export function decodeText(bytes: Uint8Array): string {
  const [first, second] = bytes
  if ((first === 0xff && second === 0xfe) || second === 0) {
    return new TextDecoder('utf-16le').decode(bytes)
  }
  const isBigEndian = (first === 0xfe && second === 0xff) || first === 0
  return new TextDecoder(isBigEndian ? 'utf-16be' : 'utf-8').decode(bytes)
}

/**
 * Parses the text of a key file. A key that was copied from a link also starts with `#`, so that counts as a comment only beside other lines.
 *
 * @throws an {@link InvalidArgumentError} as {@link parseKey}
 */
export function parseKeyText(text: string): Uint8Array<ArrayBuffer> {
  return parseKey(text.replace(/^[ \t]*#.*$/gm, '').trim() || text)
}
