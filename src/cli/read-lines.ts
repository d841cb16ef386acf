import { UsageError } from './failures.ts'

/** A line of the input. */
export interface Line {
  /** The first line has the number 1. Empty lines count. */
  readonly number: number
  /** Without the line end. Undefined if the line is too long. */
  readonly bytes: Buffer | undefined
}

const LF = 0x0a
const CR = 0x0d
const BOM = 'efbbbf'
const UTF16_BOMS = ['fffe', 'feff']

/**
 * Yields each line that is not empty, as soon as it has ended. Removes byte order marks, also where `tail -F` starts another file.
 * A line with more than `maxBytes` is yielded at once without its bytes, and its rest is not kept. A line need not be text.
 *
 * @throws a {@link UsageError} if the input is marked as UTF-16, whose characters would be cut in half
 */
export async function* readLines(
  input: AsyncIterable<Buffer>,
  maxBytes: number
): AsyncGenerator<Line> {
  const kept = Buffer.alloc(maxBytes)
  let length = 0
  let number = 1
  for await (const chunk of withLastEnd(input)) {
    for (let start = 0; start < chunk.length;) {
      const found = chunk.indexOf(LF, start)
      const end = found === -1 ? chunk.length : found
      if (length <= maxBytes) {
        chunk.copy(kept, length, start, end)
        length += end - start
        if (number === 1 && UTF16_BOMS.includes(kept.toString('hex', 0, 2))) {
          throw new UsageError('the input is UTF-16; convert it to UTF-8')
        }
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
  const start = line.toString('hex', 0, 3) === BOM ? 3 : 0
  return line.subarray(start, line.findLastIndex((byte) => byte !== CR) + 1)
}

async function* withLastEnd(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  yield* input
  yield Buffer.of(LF)
}
