/** The end of a name that tells its format, such as `.pdf` or `.tar.gz`. It has at most 155 bytes. */
const EXTENSION = /(\.[a-zA-Z\d]{1,12}){0,2}\.[^.\s/\\]{1,32}$/u

/** Shortens a file name to a number of UTF-8 bytes. Cuts before the extension, and not inside an emoji or an accented letter. */
export function shortenName(name: string, maxBytes: number): string {
  const encoder = new TextEncoder()
  const [extension = ''] = EXTENSION.exec(name) ?? []
  const stem = name.slice(0, name.length - extension.length)
  const room = new Uint8Array(maxBytes - encoder.encode(extension).length)
  const { read } = encoder.encodeInto(stem, room)
  // Firefox has the segmenter only since version 125.
  const start = Intl.Segmenter && new Intl.Segmenter().segment(stem).containing(read)?.index
  return stem.slice(0, start || read) + extension
}

/** Makes a stranger's name safe to show and to save: it is no path, no hidden file, and does not disguise its extension. */
export function cleanName(name: string): string {
  const named = name.search(EXTENSION) === 0 ? `_${name}` : name
  return named.replace(/^\.|[/\\\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, '_')
}
