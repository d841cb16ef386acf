import { expect } from 'chai'
import { encodeText } from '../../../src/base/lib/bytes.ts'
import { type EncodedContent, json, text } from '../../../src/base/message/codec.ts'
import { failureOf } from '../../helpers/collect.ts'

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

  it('waits for an asynchronous function, and refuses one that returns a report', async () => {
    const read = async (isValid: (value: unknown) => unknown, encoded = '1') =>
      await json(isValid as () => boolean).decode({
        payload: encodeText(encoded),
        contentTopic: 'a'
      })
    const send = async (isValid: () => unknown) => await json(isValid as () => boolean).encode(1)
    for (const report of [
      { success: true },
      { issues: [] },
      { valid: false },
      { error: new Error() }
    ]) {
      for (const call of [send, read]) {
        for (const isValid of [() => report, async () => report]) {
          const error = await failureOf('ERR_INVALID_ARGUMENT', () => call(isValid))
          expect(error.message).to.contain('pass the schema itself')
        }
      }
    }
    await failureOf('ERR_INVALID_MESSAGE', () => read(async () => false))
    await failureOf('ERR_INVALID_ARGUMENT', () => send(async () => false))
    expect(await read(async () => true)).to.deep.equal({ data: 1 })
    expect(await send(async () => true)).to.deep.equal({ payload: encodeText('1') })
    expect(await read((value) => value, '{"success":0}')).to.deep.equal({ data: { success: 0 } })
    await failureOf('ERR_INVALID_ARGUMENT', () => json({ type: 'object' } as never))
  })

  it('blames the message for what it cannot read', async () => {
    for (const payload of [encodeText(nest(1_001)), Uint8Array.of(0xff), encodeText('1')]) {
      const message = { payload, contentTopic: 'a' }
      await failureOf('ERR_INVALID_MESSAGE', () => json(() => false).decode(message))
    }
  })

  it('does not count brackets in text, or side by side', () => {
    const data = [`"${nest(2_000)}`, ...Array.from({ length: 2_000 }, () => ({}))]
    expect(decode(JSON.stringify(data))).to.deep.equal({ data })
  })

  it('refuses data that JSON cannot hold, and names its place', () => {
    expect(() => json().encode({ time: 1n })).to.throw('cannot be serialised as JSON')
    const objects = [new Map(), new Set(), new Blob([]), new Error(), /a/, new Uint8Array()]
    for (const lost of [...objects, Promise.resolve(), new Date(NaN), NaN, Infinity]) {
      for (const codec of [json(), json(() => true)]) {
        for (const b of [[lost], { toJSON: () => [lost] }]) {
          expect(() => codec.encode({ a: [new Date(), null], b }), lost.constructor.name)
            .to.throw('at "b.0" into')
            .that.includes({ code: 'ERR_INVALID_ARGUMENT' })
        }
      }
    }
  })
})

describe('json with a function', () => {
  type Fields = Record<string, unknown>
  const due = new Date(0)
  class Point {
    x = 1
  }

  /** Returns the text of the payload. The codec has to stay synchronous. */
  function send(data: unknown, isValid: (value: Fields) => unknown): string {
    const content = json(isValid as () => boolean).encode(data)
    return new TextDecoder().decode((content as EncodedContent).payload)
  }

  async function refusalOf(data: unknown, isValid: (value: Fields) => unknown): Promise<string> {
    const error = await failureOf('ERR_INVALID_ARGUMENT', () => send(data, isValid))
    expect(error).to.include({ name: 'InvalidArgumentError', parameter: 'data' })
    return error.message
  }

  it('sends what readers accept, and calls the function with what they will see, and with the data only for toJSON', () => {
    for (const data of [{ due }, { a: undefined }, new Point(), { toJSON: () => [1] }]) {
      const seen: unknown[] = []
      const encoded = send(data, (value) => seen.push(value))
      expect(encoded).to.equal(JSON.stringify(data))
      const first = 'due' in data || 'toJSON' in data ? [data] : []
      expect(seen).to.deep.equal([...first, JSON.parse(encoded)])
    }
    expect(send({ due }, (value) => typeof value['due'] === 'string')).to.contain('1970')
  })

  it('does not send a field that the function removes, as those of Ajv can', () => {
    expect(send({ a: 1, secret: 2 }, (value) => delete value['secret'])).to.equal('{"a":1}')
  })

  it('lets the function remove a field that JSON cannot write', () => {
    expect(send({ a: 1, row: 2n }, (value) => delete value['row'])).to.equal('{"a":1}')
    expect(() => send({ row: 2n }, () => true)).to.throw('cannot be serialised as JSON')
  })

  it('lets the function convert a value that JSON would lose', () => {
    const toList = (value: Record<string, unknown>) =>
      Array.isArray((value['ids'] = Array.from(value['ids'] as number[])))
    expect(send({ ids: new Set([1, 2]) }, toList)).to.equal('{"ids":[1,2]}')
  })

  it('lets the function convert a Date, even if it accepts the string too', () => {
    const toNumber = (value: Fields) => {
      if (value['due'] instanceof Date) value['due'] = value['due'].getTime()
      return true
    }
    expect(send({ due }, toNumber)).to.equal('{"due":0}')
    let calls = 0
    expect(send({ due }, () => calls++ > 0)).to.contain('1970')
  })

  it('keeps all digits of a raw number', function () {
    const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown }
    if (!rawJSON) this.skip()
    expect(send([rawJSON('12345678901234567891')], () => true)).to.equal('[12345678901234567891]')
  })

  for (const [value, words] of [
    [due, 'the Date at "a.0" into a string, so send a number or make the schema accept a string'],
    [new Date(NaN), 'the Date at "a.0" into null'],
    [NaN, 'NaN at "a.0" into null, so send a finite number'],
    [-Infinity, '-Infinity at "a.0" into null'],
    [undefined, 'undefined at "a.0" into null'],
    [() => {}, 'function at "a.0" into null'],
    [new Map([[1, 2]]), 'the Map at "a.0" into a plain object, so send an array or a string'],
    [new Set([1]), 'the Set at "a.0" into a plain object'],
    [Uint8Array.of(1), 'the Uint8Array at "a.0" into a plain object'],
    [new Point(), 'the Point at "a.0" into a plain object'],
    [{ toJSON: () => 1 }, 'the Object with toJSON() at "a.0" into a number']
  ] as const) {
    it(`refuses what only the sender would accept: JSON turns ${words}`, async () => {
      const message = await refusalOf({ a: [value] }, ({ a }) =>
        Object.is((a as unknown[])[0], value)
      )
      expect(message).to.contain(`data is not valid; JSON turns ${words}`)
    })
  }

  it('names a field that JSON leaves out, and each kind of change once', async () => {
    const message = await refusalOf({ a: [due, due], b: undefined }, (value) => 'b' in value)
    expect(message.match(/JSON turns.*?,/g)).to.deep.equal([
      'JSON turns the Date at "a.0" into a string,',
      'JSON turns undefined at "b" into a missing field,'
    ])
  })

  it('names JSON if the function throws only because of it', async () => {
    expect(await refusalOf({ due }, (value) => (value['due'] as Date).getTime() === 0)).to.contain(
      'JSON turns the Date at "due"'
    )
  })

  it('does not blame JSON for data that was wrong before', async () => {
    expect(await refusalOf({ due, n: NaN }, ({ text }) => text)).to.equal('data is not valid')
    const own = new RangeError('no text')
    const refuse = () => {
      throw own
    }
    expect(() => send({ due }, refuse)).to.throw(own)
  })
})

describe('text', () => {
  it('refuses anything but a string', () => {
    for (const data of [{ text: 'hi' }, Object.create(null), ['a'], 42, null, undefined]) {
      expect(() => text().encode(data as string)).to.throw('json()')
    }
  })
})
