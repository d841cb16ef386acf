import { Readable } from 'node:stream'
import { expect } from 'chai'
import { UsageError } from '../../src/cli/failures.ts'
import { readLines } from '../../src/cli/read-lines.ts'

/** Expects the same lines however the input is cut into chunks. */
async function expectLines(input: Buffer, expected: string[]): Promise<void> {
  for (const size of [1, 2, 3, 5, 1_000]) {
    const chunks = Array.from({ length: Math.ceil(input.length / size) }, (_, index) =>
      input.subarray(index * size, (index + 1) * size)
    )
    const lines: string[] = []
    for await (const { number, bytes } of readLines(Readable.from(chunks), 12)) {
      lines.push(`${number} ${bytes?.toString('hex') ?? 'too long'}`)
    }
    expect(lines, `in chunks of ${size}`).to.deep.equal(expected)
  }
}

const hex = (text: string): string => Buffer.from(text).toString('hex')

describe('the lines of standard input', () => {
  it('are the same with any line end, and with a byte order mark', async () => {
    const expected = [`1 ${hex('é 🌅')}`, `3 ${hex(' ')}`, `4 ${hex('\u010a\ra')}`]
    for (const end of ['\n', '\r\n', '\r\r\n']) {
      for (const last of ['', end, end + end]) {
        const text = ['é 🌅', '', ' ', '\u010a\ra'].join(end) + last
        for (const input of [text, `\ufeff${text}`]) {
          await expectLines(Buffer.from(input), expected)
        }
      }
    }
  })

  it('keep bytes that are not UTF-8, and lose the mark of a second file', async () => {
    await expectLines(Buffer.from('ff00e90aefbbbf610aefbbbf0d0a', 'hex'), ['1 ff00e9', '2 61'])
    await expectLines(Buffer.from('a'), ['1 61'])
    await expectLines(Buffer.alloc(0), [])
  })

  it('are refused if they start with the mark of UTF-16, even if the first one is too long', async () => {
    for (const text of ['a\nb', `${'a'.repeat(20)}\nb`]) {
      const wide = Buffer.from(`\ufeff${text}`, 'utf16le')
      for (const input of [wide, Buffer.from(wide).swap16()]) {
        const bytes = Readable.from([...input].map((byte) => Buffer.of(byte)))
        const error: unknown = await readLines(bytes, 12)
          .next()
          .catch((thrown: unknown) => thrown)
        expect(error).to.be.instanceOf(UsageError)
        expect(String(error)).to.include('convert it to UTF-8')
      }
    }
    await expectLines(Buffer.from('0afffe0afeff', 'hex'), ['2 fffe', '3 feff'])
  })

  it('go on after one that is too long', async () => {
    const [full, over] = ['a'.repeat(12), 'b'.repeat(13)]
    await expectLines(Buffer.from(`${full}\n${over}\nc\n${over.repeat(9)}`), [
      `1 ${hex(full)}`,
      '2 too long',
      '3 63',
      '4 too long'
    ])
  })
})
