import { expect } from 'chai'
import protobufjs from 'protobufjs'
import protobufjs7 from 'protobufjs7'
import { type Codec, protobuf } from 'waku-light'
import { readRecipe, run } from '../../samples/recipes.ts'

const SCHEMA = `syntax = "proto3";
  package google.protobuf;
  enum Colour { NONE = 0; RED = 1; }
  message Any { string type_url = 1; bytes value = 2; }
  message Timestamp { int64 seconds = 1; }
  message All {
    uint64 big = 1; sint64 signed = 2; int32 small = 3; double real = 4; bool flag = 5;
    string text = 6; bytes raw = 7; Colour colour = 8; All child = 9; Timestamp at = 10;
    repeated fixed64 bigs = 11; repeated Colour colours = 12; repeated float reals = 13;
    map<string, All> named = 14; optional int64 maybe = 15; Any any = 16;
    map<string, Colour> tints = 17; map<int64, string> numbered = 18; map<string, int32> counts = 19; map<int32, bool> flags = 22;
    oneof choice { string first = 20; string second = 21; bytes third = 23; int32 fourth = 24; All fifth = 25; }
  }`
const LIBRARIES = { 7: protobufjs7 as unknown as typeof protobufjs, 8: protobufjs }
const TYPES = Object.entries(LIBRARIES).flatMap(([version, { parse, util }]) => {
  const All = parse(SCHEMA, { keepCase: true }).root.lookupType('All')
  // Like the class that pbjs generates, the constructor of a type does not list its fields.
  const types = { 'built at run time': All, generated: All.ctor as unknown as protobufjs.Type }
  return Object.entries(types).map(([name, type]) => ({ version, name, type, All, util }))
})
const BIG = 2n ** 63n + 1n
const date = new Date(1_700_000_000_000)

class Own {
  constructor(fields: object) {
    Object.assign(this, fields)
  }
}

const encode = async (codec: Codec<unknown, object>, data: object) => [
  ...(await codec.encode(data)).payload
]

for (const { version, name, type, All, util } of TYPES) {
  const PLACES: readonly ((fields: object) => object)[] = [
    (fields) => fields,
    (fields) => ({ child: { named: { key: Object.freeze(fields) } } }),
    (fields) => All.create({ child: All.create(fields) }),
    (fields) => new Own({ child: new Own(fields) })
  ]
  const bytesOf = (data: object) => [...All.encode(data).finish()]

  describe(`protobuf with a type of protobufjs ${version} that is ${name}`, () => {
    const codec = protobuf<unknown, object>(type)

    it('sends what `fromObject` can convert, at any depth', async () => {
      for (const [given, meant] of [
        [{ big: BIG }, { big: String(BIG) }],
        [
          { signed: -5n, maybe: 7n, real: 3n, flag: 0n },
          { signed: -5, maybe: 7, real: 3, flag: 0 }
        ],
        [
          { bigs: [1n, 2, '3'], reals: Float32Array.of(1.5) },
          { bigs: [1, 2, 3], reals: [1.5] }
        ],
        [{ bigs: BigUint64Array.of(BIG) }, { bigs: [String(BIG)] }],
        [
          { colour: 'RED', colours: ['RED', 9, '8'] },
          { colour: 1, colours: [1, 9, 8] }
        ],
        [{ text: 5 }, { text: '5' }],
        [{ text: 'cut \ud83d' }, { text: 'cut \ufffd' }],
        [
          { any: { '@type': 'a/google.protobuf.All', big: 1n, raw: Uint8Array.of(1) } },
          { any: { type_url: 'a/google.protobuf.All', value: [8, 1, 0x3a, 1, 1] } }
        ]
      ] as const) {
        for (const place of PLACES) {
          expect(await encode(codec, place(given)), Object.keys(given)[0]).to.deep.equal(
            bytesOf(place(meant))
          )
        }
      }
    })

    it('sends the getters of a class', async () => {
      class Post {
        readonly #text = 'a'
        get text() {
          return this.#text
        }
      }
      expect(await encode(codec, new Post())).to.deep.equal(bytesOf({ text: 'a' }))
      expect(await encode(codec, { tints: new Post() })).to.deep.equal([])
    })

    it('sends a bigint in a bundle without the package long', async () => {
      const expected = bytesOf({ big: String(BIG), bigs: [String(BIG)], maybe: -1 })
      const { Long } = util
      Object.assign(util, { Long: undefined })
      try {
        expect(await encode(codec, { big: BIG, bigs: [BIG], maybe: -1n })).to.deep.equal(expected)
      } finally {
        Object.assign(util, { Long })
      }
    })

    it('keeps the bytes of all that `encode` gets right', async () => {
      for (const given of [
        { big: '18', small: '-3', real: '1.5', colour: '1', colours: [7], raw: 'AQI=' },
        { big: new util.Long(9, 1, true), signed: { low: 1, high: 1 }, colour: 9 },
        { real: date, flag: 1, text: '', small: 0, child: null, raw: Uint8Array.of(1, 2) },
        { reals: Float32Array.of(1, 2), bigs: Uint8Array.of(3), raw: [1, 2] },
        { unknown: undefined, reals: [0.1], real: NaN, big: 1e18, text: '😀', raw: '' },
        { numbered: { 5: 'a', '-1': 'b' }, counts: { low: 1, high: 2 }, first: 'a' },
        All.decode(All.encode({ big: 1, child: { text: 'a' } }).finish()),
        { raw: '-_--AQID', child: { raw: 'AQID\n', child: { raw: 'ab_c' } }, bigs: false }
      ]) {
        for (const place of PLACES) {
          expect(await encode(codec, place(given))).to.deep.equal(bytesOf(place(given)))
        }
      }
    })

    it('reads each value only a few times, however long its list or map is', async () => {
      let reads = 0
      const count = <T extends object>(values: T) =>
        new Proxy(values, { get: (target, key) => (reads++, Reflect.get(target, key)) })
      const bigs = Array.from({ length: 500 }, (_, index) => BigInt(index))
      const named = Object.fromEntries(bigs.map((big) => [big, { big }]))
      await encode(codec, { bigs: count(bigs), named: count(named) })
      expect(reads).to.be.below(10 * 1_000)
    })

    it('refuses two members of a oneof, unless the one that readers lose is empty', async () => {
      const members = Object.entries({ first: 'a', third: Uint8Array.of(1), fourth: 5 })
      for (const place of PLACES) {
        for (const [key, value] of members) {
          expect(() => codec.encode(place({ [key]: value, fifth: {} }))).to.throw(
            `${key} and fifth are in the same oneof`
          )
        }
        const data = place({ first: '', third: new Uint8Array(), fourth: 5 })
        expect(await encode(codec, data)).to.deep.equal(bytesOf(data))
      }
    })

    it('refuses what would be lost or garbled', () => {
      for (const given of [
        ...['big', 'small', 'colour', 'at', 'maybe', 'raw', 'text'].map((key) => ({ [key]: date })),
        ...[{ bigs: [date] }, { text: {} }, { text: ['a'] }, { small: 1n }, { colour: 1n }],
        ...[{ any: { '@type': 'google.protobuf.All', big: date } }, { tints: { a: date } }],
        ...[{ named: new Map([['a', {}]]) }, { raw: new ArrayBuffer(1) }, { bigs: new Set([1]) }],
        ...[{ small: 2 ** 31 }, { big: -1 }, { big: 2n ** 64n }, { small: 1.5 }, { signed: 0.5 }],
        ...[{ txet: 'a' }, { small: 'abc' }, { real: 'abc' }, { colour: 'PINK' }, { child: 'a' }],
        ...[
          { colours: ['PINK'] },
          { flag: 'false' },
          { reals: [1e40] },
          { raw: [256] },
          { raw: 'hello' },
          { flag: date },
          { small: '' },
          { flags: { 4294967297: true } },
          // Version 8 takes eight characters for the hash that `decode` makes of a key.
          { numbered: { [version === '7' ? 'abcdefgh' : 'abc']: 'a' } },
          { bigs: '12' }
        ]
      ]) {
        for (const place of PLACES) {
          expect(() => codec.encode(place(given)), Object.keys(given)[0])
            .to.throw()
            .with.property('code', 'ERR_INVALID_ARGUMENT')
        }
      }
      expect(() => codec.encode({ child: { bigs: [date] } })).to.throw('Date in data.child.bigs[0]')
    })
  })
}

describe("the guide's recipe for plain JSON", () => {
  it('sends a bigint, and reads it as a string', async () => {
    const recipe = readRecipe('docs/protobuf.md', 'asJson').replace('string text', 'uint64 text')
    const codec = await run(`${recipe}; return codec`, { protobuf, protobufjs })
    const { data } = await codec.decode(await codec.encode({ text: BIG }))
    expect(data).to.deep.equal({ text: String(BIG) })
  })
})
