import { parseKey } from '../encryption/keys.ts'

/** Returns undefined unless the bytes are UTF-8 text. A NUL is refused, because UTF-16 could otherwise pass for another text. */
export function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return bytes.includes(0) ? undefined : new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    return undefined
  }
}

/**
 * Parses the text of a key file. A key that was copied from a link also starts with `#`, so that counts as a comment only beside other lines.
 *
 * @throws an {@link InvalidArgumentError} as {@link parseKey}
 */
export function parseKeyText(text: string): Uint8Array<ArrayBuffer> {
  return parseKey(text.replace(/^[ \t]*#.*$/gm, '').trim() || text)
}
