import { type } from 'arktype'
import { expect } from 'chai'
import * as v from 'valibot'
import { json, type StandardSchema } from 'waku-light/message'
import { z } from 'zod'
import { failureOf, messageAt } from '../../helpers/collect.ts'
import { warningsOf } from '../../helpers/warnings.ts'

const toNumber = async (text: string) => Number(text)

describe('json with a schema', () => {
  for (const [name, codec] of Object.entries({
    zod: json(z.object({ n: z.string().transform(Number) })),
    valibot: json(v.object({ n: v.pipe(v.string(), v.transform(Number)) })),
    arktype: json(type({ n: 'string.numeric.parse' })),
    'async zod': json(z.object({ n: z.string().transform(toNumber) })),
    'async valibot': json(v.objectAsync({ n: v.pipeAsync(v.string(), v.transformAsync(toNumber)) }))
  })) {
    it(`sends the input as it was at the call, reads the output, and names a wrong field: ${name}`, async () => {
      const data = { n: '1', unknown: true }
      const encoding = codec.encode(data)
      data.n = '2'
      expect(encoding instanceof Promise).to.equal(name.startsWith('async'))
      expect(new TextDecoder().decode((await encoding).payload)).to.equal(
        '{"n":"1","unknown":true}'
      )
      expect(await codec.decode(messageAt(1n, '{"n":"1"}'))).to.deep.equal({ data: { n: 1 } })
      for (const run of [
        () => codec.encode({ n: 1 as never }),
        () => codec.decode(messageAt(1n, '{"n":1}'))
      ]) {
        expect((await failureOf('ERR_INVALID_ARGUMENT', run)).message).to.contain(
          'not valid at "n": '
        )
      }
    })
  }

  it('refuses to send what no reader would accept', async () => {
    await failureOf('ERR_INVALID_ARGUMENT', () => json(z.date()).encode(new Date()))
    expect(await json(z.coerce.date()).encode(new Date())).to.have.property('payload')
  })
})

describe('json with a schema, for values that JSON changes', () => {
  const due = new Date(0)

  async function refusalOf(schema: StandardSchema, data: unknown): Promise<string> {
    let message = ''
    await warningsOf(async () => {
      const error = await failureOf('ERR_INVALID_ARGUMENT', () => json(schema).encode(data))
      expect(error).to.include({ name: 'InvalidArgumentError', parameter: 'data' })
      message = error.message
    })
    return message
  }

  for (const [name, schema] of Object.entries({
    zod: z.object({ list: z.array(z.object({ due: z.date() })) }),
    valibot: v.object({ list: v.array(v.object({ due: v.date() })) }),
    arktype: type({ list: type({ due: 'Date' }).array() }),
    'async zod': z.object({ list: z.array(z.object({ due: z.date().refine(async () => true) })) }),
    'async valibot': v.objectAsync({ list: v.array(v.object({ due: v.date() })) })
  })) {
    it(`says that JSON made a string of a Date, and what to use: ${name}`, async () => {
      expect(await refusalOf(schema, { other: new Set(), list: [{ due }] }))
        .to.match(
          /^data is not valid at "list.0.due": .+; JSON turns the Date at "list.0.due" into a string/
        )
        .and.contain('z.coerce.date()')
        .and.not.contain('Set')
    })
  }

  for (const [schema, data, words] of [
    [z.date(), due, 'the Date into a string'],
    [z.object({ a: z.date(), b: z.string() }), { a: due }, 'the Date at "a" into'],
    [z.union([z.object({ a: z.date() }), z.null()]), { a: due }, 'the Date at "a" into'],
    [z.object({ n: z.number() }), { n: NaN }, 'NaN at "n" into null'],
    [v.array(v.number()), [Infinity], 'Infinity at "0" into null'],
    [z.array(z.string().optional()), [undefined], 'undefined at "0" into null'],
    [z.map(z.string(), z.string()), new Map(), 'the Map into a plain object'],
    [z.instanceof(Uint8Array), Buffer.of(1), 'the Buffer with toJSON() into a plain object'],
    [z.object({ a: z.number() }), { a: 1, toJSON: () => ({}) }, 'the Object with toJSON() into'],
    [
      z.object({ a: z.any() }).refine(({ a }) => a instanceof Date, { path: ['b'] }),
      { a: due },
      'the Date at "a" into'
    ]
  ] as const) {
    it(`says that JSON turns ${words}`, async () => {
      expect(await refusalOf(schema, data)).to.contain(`; JSON turns ${words}`)
    })
  }

  it('does not blame JSON for another fault', async () => {
    const failsOnDates = z.any().refine((value: string) => value.startsWith('x'))
    for (const [schema, data] of [
      [z.object({ due: z.coerce.date(), dues: z.string() }), { due, dues: 1, n: NaN }],
      [z.object({ due: z.number() }), { due }],
      [z.object({ due: z.coerce.date().min(new Date(1)) }), { due }],
      [z.object({ due: z.string() }).refine(() => false), { due }],
      [z.object({ due: z.date() }), { due: due.toISOString() }],
      [failsOnDates, due]
    ] as const) {
      expect(await refusalOf(schema, data)).to.not.contain('JSON')
    }
  })

  it('does not blame JSON for what the caller changes while the schema runs', async () => {
    const data: { due: unknown } = { due: 1 }
    const encoding = json(v.objectAsync({ due: v.date() })).encode(data as never)
    data.due = due
    expect((await failureOf('ERR_INVALID_ARGUMENT', () => encoding)).message).to.not.contain('JSON')
  })

  it('runs the schema once for good data, and for bad data that JSON keeps', async () => {
    const seen: unknown[] = []
    const schema = z.unknown().refine((value) => seen.push(value) === 1)
    await json(schema).encode(due)
    await refusalOf(schema, { a: [1, null] })
    expect(seen).to.deep.equal([due.toISOString(), { a: [1, null] }])
  })
})
