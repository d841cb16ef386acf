import { expect } from 'chai'
import { encodeText } from '../../src/lib/bytes.ts'
import { json, text } from '../../src/message/codec.ts'
import { failureOf } from '../helpers/collect.ts'
import { warningsOf } from '../helpers/warnings.ts'

describe('json', () => {
  const decode = (encoded: string) =>
    json().decode({ payload: encodeText(encoded), contentTopic: 'a' })
  const nest = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth)

  it('reads and writes 1,000 levels, and no more', async () => {
    const { data } = await decode(nest(1_000))
    expect((await json().encode(data)).payload).to.have.length(2_000)
    expect(() => json().encode({ data })).to.throw('nested')
    for (const encoded of [nest(1_001), nest(70_000), `["]]\\\\",${nest(1_000)}]`]) {
      expect(() => decode(encoded)).to.throw('nested')
    }
  })

  it('warns about a function whose result lets all junk through, and stays synchronous', async () => {
    const read = (isValid: (value: unknown) => unknown, encoded = '1') =>
      warningsOf(() => {
        const content = json(isValid as () => boolean).decode({
          payload: encodeText(encoded),
          contentTopic: 'a'
        })
        expect(content).to.deep.equal({ data: JSON.parse(encoded) })
      })
    for (const isValid of [
      () => ({ success: false }),
      () => ({ issues: [] }),
      async () => false,
      () => Promise.reject(new Error('no'))
    ]) {
      expect(await read(isValid)).to.match(/all junk passes/)
    }
    expect(await read(() => true)).to.deep.equal([])
    expect(await read((value) => value, '{"success":false}')).to.deep.equal([])
    await failureOf('ERR_INVALID_ARGUMENT', () => json({ type: 'object' } as never))
  })

  it('does not count brackets in text, or side by side', () => {
    const data = [`"${nest(2_000)}`, ...Array.from({ length: 2_000 }, () => ({}))]
    expect(decode(JSON.stringify(data))).to.deep.equal({ data })
  })

  it('names data that JSON cannot hold', async () => {
    expect(() => json().encode({ time: 1n })).to.throw('cannot be written as JSON')
    const warnings = await warningsOf(() => json().encode([new Map(), new Date(), null]))
    expect(warnings).to.have.length(1)
    expect(warnings[0]).to.contain('Map')
  })
})

describe('text', () => {
  it('refuses objects without a text form', () => {
    for (const data of [{ text: 'hi' }, Object.create(null), [{}], Promise.resolve('hi')]) {
      expect(() => text().encode(data as string)).to.throw('json()')
    }
  })

  it('sends a number as text, with a warning', async () => {
    const send = () =>
      expect(text().encode(42 as never)).to.deep.equal({ payload: encodeText('42') })
    expect(await warningsOf(send)).to.have.length(1)
  })
})
