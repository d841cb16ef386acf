/** Returns files that are not UTF-8: UTF-16 in both byte orders, with and without a mark, and Latin-1 with an accent in a comment. */
export function encodeWrongly(text: string): Buffer[] {
  const wide = [text, `\ufeff${text}`].map((content) => Buffer.from(content, 'utf16le'))
  const swapped = wide.map((bytes) => Buffer.from(bytes).swap16())
  return [...wide, ...swapped, Buffer.from(`# Schlüssel\n${text}`, 'latin1')]
}
