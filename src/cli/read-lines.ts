/** A line of the input. */
export interface Line {
  /** The first line has the number 1. Empty lines count. */
  readonly number: number
  /** Without the line end. Undefined if the line is too long. */
  readonly bytes: Buffer | undefined
}

const LF = 0x0a
const CR = 0x0d
const BOM = /* @__PURE__ */ Buffer.from('\ufeff')

/**
 * Yields each line that is not empty, as soon as it has ended. Removes byte order marks, also where `tail -F` starts another file.
 * A line with more than `maxBytes` is yielded at once without its bytes, and its rest is not kept.
 */
export async function* readLines(
  input: AsyncIterable<Buffer>,
  maxBytes: number
): AsyncGenerator<Line> {
  const kept = Buffer.alloc(maxBytes)
  let length = 0
  let number = 1
  for await (const chunk of withLastEnd(toUtf8(input))) {
    for (let start = 0; start < chunk.length; ) {
      const found = chunk.indexOf(LF, start)
      const end = found === -1 ? chunk.length : found
      if (length <= maxBytes) {
        chunk.copy(kept, length, start, end)
        length += end - start
        if (length > maxBytes) {
          yield { number, bytes: undefined }
        }
      }
      if (found !== -1) {
        const bytes = strip(kept.subarray(0, length > maxBytes ? 0 : length))
        if (bytes.length > 0) {
          yield { number, bytes: Buffer.from(bytes) }
        }
        length = 0
        number++
      }
      start = end + 1
    }
  }
}

function strip(line: Buffer): Buffer {
  const start = BOM.equals(line.subarray(0, BOM.length)) ? BOM.length : 0
  return line.subarray(start, line.findLastIndex((byte) => byte !== CR) + 1)
}

async function* withLastEnd(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  yield* input
  yield Buffer.of(LF)
}

/** Converts UTF-16, as PowerShell writes it, if the input starts with its byte order mark. All other bytes stay as they are. */
async function* toUtf8(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let head: Buffer | undefined = Buffer.alloc(0)
  let decoder: TextDecoder | undefined
  for await (let chunk of input) {
    if (head !== undefined) {
      head = Buffer.concat([head, chunk])
      if (head.length < 2) {
        continue
      }
      const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[head.toString('hex', 0, 2)]
      decoder = encoding === undefined ? undefined : new TextDecoder(encoding)
      chunk = head
      head = undefined
    }
    yield decoder ? Buffer.from(decoder.decode(chunk, { stream: true })) : chunk
  }
  yield head ?? Buffer.from(decoder?.decode() ?? '')
}
