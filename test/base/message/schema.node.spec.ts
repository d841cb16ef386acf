import { type } from 'arktype'
import { expect } from 'chai'
import * as v from 'valibot'
import { json, type StandardSchema } from 'waku-light/message'
import { z } from 'zod'
import { failureOf, messageAt } from '../../helpers/collect.ts'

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
      const data = { n: '1' }
      const encoding = codec.encode(data)
      data.n = '2'
      expect(encoding instanceof Promise).to.equal(name.startsWith('async'))
      expect(new TextDecoder().decode((await encoding).payload)).to.equal('{"n":"1"}')
      expect(await codec.decode(messageAt(1n, '{"n":"1"}'))).to.deep.equal({ data: { n: 1 } })
      for (const [code, run] of [
        ['ERR_INVALID_ARGUMENT', () => codec.encode({ n: 1 as never })],
        ['ERR_INVALID_MESSAGE', () => codec.decode(messageAt(1n, '{"n":1}'))]
      ] as const) {
        expect((await failureOf(code, run)).message).to.contain('not valid at "n": ')
      }
    })
  }

  it('gives a form all the issues', async () => {
    for (const schema of [
      z.object({ nick: z.string(), age: z.number() }),
      v.object({ nick: v.string(), age: v.number() }),
      type({ nick: 'string', age: 'number' })
    ]) {
      const send = () => json(schema as StandardSchema).encode({ nick: 1, age: NaN })
      const { issues = [] } = await failureOf('ERR_INVALID_ARGUMENT', send)
      const keys = issues.map(({ path }) => Object(path?.[0]).key ?? path?.[0])
      expect(keys).to.have.members(['nick', 'age'])
    }
  })

  it('refuses to send what no reader would accept', async () => {
    await failureOf('ERR_INVALID_ARGUMENT', () => json(z.date()).encode(new Date()))
    expect(await json(z.coerce.date()).encode(new Date())).to.have.property('payload')
  })
})

describe('json with a schema that drops keys', () => {
  const token = 'secret'
  const user = z.object({ nick: z.string().optional() })
  const renamed = user.transform(({ nick }) => ({ name: nick ?? 'anonymous' }))
  const ada = { nick: 'Ada' }
  const spread = { ...ada, token }
  class Name {
    readonly #text: unknown
    constructor(text: unknown) {
      this.#text = text
    }
    get text() {
      return this.#text
    }
  }
  class Id {
    readonly #id: unknown
    constructor(id: unknown) {
      this.#id = id
    }
    toString() {
      return String(this.#id)
    }
  }

  /** Each schema, the data that is passed, and the data that has to be sent. */
  const SCHEMAS: Record<string, readonly [StandardSchema, unknown, unknown]> = {
    zod: [user, spread, ada],
    valibot: [v.object({ nick: v.string() }), spread, ada],
    arktype: [type({ nick: 'string', '+': 'delete' }), spread, ada],
    async: [user.refine(async () => true), spread, ada],
    'no keys at all': [z.object({}), spread, {}],
    'a lost value': [user, { ...ada, roles: new Set([token]) }, ada],
    'a key named __proto__': [user, { ...ada, ['__proto__']: token }, ada],
    'a renamed, optional key': [renamed, spread, ada],
    'a renamed parent': [
      z.object({ user }).transform((post) => ({ author: post.user })),
      { user: spread },
      { user: ada }
    ],
    'a renaming preprocess': [
      z.preprocess(
        (post: typeof ada) => ({ ...post, name: post.nick.trim() }),
        z.object({ name: z.string() })
      ),
      spread,
      ada
    ],
    'a renaming morph of arktype': [
      type({ nick: 'string', '+': 'delete' }).pipe(({ nick }) => ({ name: nick })),
      spread,
      ada
    ],
    'a union': [z.union([z.object({ token: z.number() }), user]), spread, ada],
    'a random default': [user.extend({ id: z.number().default(Math.random) }), spread, ada],
    'a union with a random default': [
      z.union([z.strictObject({}), user.extend({ id: z.number().default(Math.random) })]),
      spread,
      ada
    ],
    'a renamed key that equals its default': [
      user.transform(({ nick = 'Ada' }) => ({ name: nick })),
      spread,
      ada
    ],
    'a preprocess that gets many keys': [
      z.preprocess(
        (post: typeof ada) => ({ ...post, name: post.nick }),
        z.object({ name: z.string() })
      ),
      { ...Object.fromEntries(Array.from({ length: 200 }, (_, index) => [index, token])), ...ada },
      ada
    ],
    'a class that keeps the whole value': [
      z.custom((value) => Object(value).nick).transform((value) => new Name(value)),
      spread,
      spread
    ],
    'a union that makes a class': [
      z.union([z.strictObject({}), user.transform(({ nick }) => new Name(nick))]),
      spread,
      ada
    ],
    'a key that the output has too': [
      user.transform((post) => ({ ...post, token: 1 })),
      spread,
      ada
    ],
    'a private field': [user.transform(({ nick }) => new Name(nick)), spread, ada],
    'a method': [user.transform(({ nick }) => ({ greet: () => nick })), spread, ada],
    'a Map': [
      z.record(z.string(), user).transform((all) => new Map(Object.entries(all))),
      { a: spread },
      { a: ada }
    ],
    'a Date': [
      user.extend({ at: z.coerce.date() }),
      { at: new Date(0), token },
      { at: new Date(0) }
    ],
    'an id with a fallback': [
      z.object({
        id: z
          .string()
          .catch('')
          .transform((id) => new Id(id))
      }),
      { id: '7', token },
      { id: '7' }
    ],
    'a key that only one member of a union has': [
      z.array(
        z.union([
          z.object({
            id: z
              .string()
              .regex(/\d/)
              .transform((id) => `#${id}`)
          }),
          user
        ])
      ),
      [{ id: '5' }, { id: token }],
      [{ id: '5' }, {}]
    ],
    'a loose part of arktype': [
      type({ user: { nick: 'string' }, n: 'string.numeric.parse', '+': 'delete' }),
      { user: spread, n: '1', token },
      { user: spread, n: '1' }
    ],
    'loose zod': [z.looseObject({}), spread, spread],
    'loose arktype': [type({ nick: 'string' }), spread, spread],
    'a renamed value of any type': [
      z.object({ meta: z.any().refine(({ nick }) => nick) }).transform(({ meta }) => [meta]),
      { meta: spread },
      { meta: spread }
    ]
  }

  async function send(schema: StandardSchema, data: unknown): Promise<string> {
    return new TextDecoder().decode((await json(schema).encode(data)).payload)
  }

  for (const [name, [schema, data, sent]] of Object.entries(SCHEMAS)) {
    it(`sends only what readers need, at any depth: ${name}`, async () => {
      expect(await send(schema, data)).to.equal(JSON.stringify(sent))
      const each = { '~standard': { ...schema['~standard'], validate: validateEach(schema) } }
      expect(await send(each, [data, data])).to.equal(JSON.stringify([sent, sent]))
    })
  }

  function validateEach(schema: StandardSchema) {
    return async (list: unknown) => {
      const results = await Promise.all(
        (list as unknown[]).map(async (one) => await schema['~standard'].validate(one))
      )
      return (
        results.find(({ issues }) => issues) ?? { value: results.map((one) => Object(one).value) }
      )
    }
  }

  it("refuses a key that the schema reads, if its output doesn't show whether it is used", async () => {
    class Secretive {
      readonly #nick: unknown
      constructor(nick: unknown) {
        this.#nick = nick
      }
      greet() {
        return this.#nick
      }
    }
    const reading = z.union([z.strictObject({}), user])
    for (const schema of [
      reading.transform((post: Partial<typeof ada>) => ({ greet: () => post.nick })),
      reading.transform((post: Partial<typeof ada>) => new Secretive(post.nick)),
      reading.transform((post) => Object.assign(post, { self: post }))
    ]) {
      expect(await send(schema, ada)).to.equal(JSON.stringify(ada))
      const error = await failureOf('ERR_INVALID_ARGUMENT', () => send(schema, spread))
      expect(error.message).to.contain('"token"').and.not.contain(token)
    }
  })

  it('never drops a key that a class may keep in a private field', async () => {
    class Labelled extends Id {
      readonly label = 'id'
    }
    const wrap = (id: z.ZodType) => z.object({ id }).transform((post) => new Labelled(post.id))
    for (const id of [z.unknown().optional(), z.string().catch('')]) {
      expect(await send(wrap(id), { id: 'a', token })).to.equal('{"id":"a"}')
    }
    for (const id of [z.json(), z.unknown(), z.record(z.string(), z.unknown())]) {
      expect(await send(wrap(id), { id: ada, token })).to.equal(JSON.stringify({ id: ada }))
    }
    const named = wrap(user.extend({ note: z.string().catch('') }))
    const noted = { id: { ...ada, note: 'a' } }
    expect(await send(named, noted)).to.equal(JSON.stringify(noted))
    const loose = wrap(user.loose())
    const error = await failureOf('ERR_INVALID_ARGUMENT', () => send(loose, { id: spread }))
    expect(error.message).to.contain('"token"').and.contain('getter')
  })

  it('validates a long message in full only once if its keys are only renamed', async () => {
    const posts = Array.from({ length: 1_000 }, () => ({ ...ada, at: new Date(0) }))
    const post = user.extend({ at: z.coerce.date() }).transform(({ nick, at }) => [at, nick])
    for (const [schema, data] of [
      [z.array(post), posts],
      [z.record(z.string(), z.unknown()).transform(Object.entries), { ...posts }],
      [z.record(z.string(), z.unknown()).transform(Object.values), { ...posts.map(() => []) }]
    ] as const) {
      const sizes: number[] = []
      const measure = (value: object) => (sizes.push(Object.keys(value).length), value)
      expect(await send(z.preprocess(measure, schema), data)).to.equal(JSON.stringify(data))
      expect(sizes.filter((size) => size === 1_000)).to.have.length(1)
    }
  })

  it('finds a dropped key in a long list, even if the output has its value', async () => {
    const posts = Array.from({ length: 1_000 }, () => ada)
    const pinned = renamed.transform((post) => ({ ...post, isPinned: false }))
    for (const [schema, data] of [
      [z.array(pinned), posts.map(() => ({ ...ada, isAdmin: false }))],
      [z.array(renamed), posts.with(999, { ...ada, login: 'Ada' } as never)],
      [z.array(pinned), posts.with(999, { ...ada, isAdmin: false } as never)],
      [z.array(renamed), posts.with(999, { ...ada, [token]: {} } as never)],
      [z.array(pinned).min(1_000), posts.map(() => ({ ...ada, isAdmin: false }))]
    ] as const) {
      expect(await send(schema, data)).to.equal(JSON.stringify(posts))
    }
  })

  it('drops a key from every entry of a large dictionary, although the schema reads it', async () => {
    const entry = z.object({ nick: z.string().catch('') }).transform(({ nick }) => ({ name: nick }))
    const schema = z.record(z.string(), z.union([z.strictObject({}), entry]))
    const each = (value: object) => ({ ...Array.from({ length: 150 }, () => value) })
    expect(await send(schema, each(spread))).to.equal(JSON.stringify(each(ada)))
  })

  const fill = <T>(prefix: string, value: (index: number) => T): Record<string, T> =>
    Object.fromEntries(Array.from({ length: 150 }, (_, index) => [prefix + index, value(index)]))
  const upperKeys = (value: object) =>
    Object.fromEntries(Object.entries(value).map(([key, one]) => [key.toUpperCase(), one]))

  it('finds a dropped key among many renamed ones', async () => {
    const data = fill('a', (index) => `v${index}`)
    const fields = [z.string(), z.string().catch(''), z.string().toUpperCase().optional()]
    for (const shape of [
      ...fields.map((field) => fill('A', () => field)),
      { ...fill('A', (index) => fields[index % 3]), id: z.number().default(Math.random) }
    ]) {
      const schema = z.preprocess(upperKeys, z.object(shape))
      expect(await send(schema, { ...data, token })).to.equal(JSON.stringify(data))
      expect(await send(schema, { token, ...data })).to.equal(JSON.stringify(data))
    }
  })

  it('sends a large dictionary whose values are all transformed', async () => {
    const upper = z.string().toUpperCase()
    const orEmpty = (schema: z.ZodType) => z.union([z.strictObject({}), schema, z.null()])
    const words = fill('id', () => 'ada')
    for (const [schema, data] of [
      [z.record(z.string(), upper.catch('')), words],
      [orEmpty(z.record(z.string(), z.enum(['ada']).transform(Boolean))), words],
      [z.array(z.record(z.string(), upper)), Object.keys(words).map((id) => ({ [id]: 'ada' }))],
      [
        z.record(z.string(), orEmpty(z.object({ a: upper, b: upper }))),
        fill('id', () => ({ a: 'a', b: 'b' }))
      ]
    ] as const) {
      expect(await send(schema, data)).to.equal(JSON.stringify(data))
    }
  })

  it("throws if it can't tell which of many keys are dropped", async () => {
    const sum = z
      .record(z.string(), z.unknown())
      .transform(({ token: _, ...votes }) => Object.values(votes).join())
    const data = { ...fill('id', (index) => index), token }
    const error = await failureOf('ERR_INVALID_ARGUMENT', () => send(sum, data))
    expect(error.message).to.contain("a schema that doesn't transform it").and.not.contain(token)
  })

  it('runs the schema once if it only converts values', async () => {
    let runs = 0
    const post = z.object({ at: z.coerce.date(), ms: z.coerce.date(), n: z.coerce.number() })
    await send(
      post.refine(() => ++runs),
      { at: new Date(0), ms: 5, n: '5' }
    )
    expect(runs).to.equal(1)
  })

  it('stays synchronous, and runs the schema only a few times for a long list or a dictionary', () => {
    const many = Array.from({ length: 1_000 }, (_, index) => [`id${index}`, spread] as const)
    for (const [schema, data] of [
      [z.array(renamed), many.map(() => spread)],
      [z.record(z.string(), renamed).transform(Object.values), Object.fromEntries(many)],
      [
        z.record(z.string(), z.unknown()).transform(Object.entries),
        Object.fromEntries(many.map(([id]) => [id, 'Ada']))
      ]
    ] as const) {
      let runs = 0
      const counted = z.preprocess((value) => (runs++, value), schema)
      const { payload } = json(counted as StandardSchema).encode(data) as { payload: Uint8Array }
      expect(new TextDecoder().decode(payload).match(/Ada|secret/g)).to.deep.equal(
        many.map(() => 'Ada')
      )
      expect(runs).to.be.at.most(4)
    }
  })
})

describe('json with a schema, for values that JSON changes', () => {
  const due = new Date(0)

  async function refusalOf(schema: StandardSchema, data: unknown): Promise<string> {
    const error = await failureOf('ERR_INVALID_ARGUMENT', () => json(schema).encode(data))
    expect(error).to.include({ name: 'InvalidArgumentError', parameter: 'data' })
    return error.message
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
