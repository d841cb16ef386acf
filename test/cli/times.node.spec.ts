import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { parseCommandLine } from '../../src/cli/flags.ts'
import { parseTime } from '../../src/cli/times.ts'

const NOW_MS = Date.UTC(2026, 4, 1, 12)
const SECOND = 1_000_000_000n

const read = (text: string): bigint => parseTime('--since', text, NOW_MS)
const toNs = (iso: string): bigint => BigInt(Date.parse(iso)) * 1_000_000n

describe('the times of the command', () => {
  const zoneBefore = process.env.TZ

  beforeEach(() => {
    process.env.TZ = 'Europe/Berlin'
  })

  afterEach(() => {
    if (zoneBefore === undefined) delete process.env.TZ
    else process.env.TZ = zoneBefore
  })

  /** Each time in UTC, and ways to write it on a computer in Berlin. */
  const SPELLINGS = {
    '2026-04-30T22:00Z': [
      '2026-05-01',
      '2026-5-1',
      '2026/5/1',
      '2026/05/01',
      '20260501',
      '2026-05-01 12:00 AM',
      '2026-04-30T24:00'
    ],
    '2026-05-01T00:00Z': ['2026-05-01Z', '2026-05-01 UTC', '2026-05-01 +00:00'],
    '2026-05-01T07:05Z': ['2026-5-1 9:05', '2026-05-01 9:05am'],
    '2026-05-01T10:00Z': ['2026-05-01 12:00 pm'],
    '2026-05-01T12:00Z': [
      '2026-05-01 14:00',
      '2026-05-01 2:00 pm',
      '2026/05/01 14:00:00', // nginx, Go
      '2026-05-01 14:00:00 CEST', // PostgreSQL
      '2026-05-01 14:00:00 +0200', // git
      '2026-05-01T07:00:00-05:00', // date -Iseconds
      '2026-05-01t12:00z',
      '2026-05-01 12:00 UTC',
      '2026-05-01 12:00 gmt',
      '2026-05-01_14-00-00'
    ],
    '2026-05-01T12:00:00.123Z': [
      '2026-05-01 14:00:00,123', // Python
      '[2026-05-01 14:00:00,123]',
      '2026-05-01T12:00:00.123000000Z'
    ],
    // Clocks show 02:30 twice in this night.
    '2026-10-25T00:30Z': ['2026-10-25 02:30', '2026-10-25 02:30 CEST'],
    '2026-10-25T01:30Z': ['2026-10-25 02:30 CET']
  }

  for (const [iso, texts] of Object.entries(SPELLINGS)) {
    it(`reads ${texts.length} spellings of ${iso}`, () => {
      for (const text of texts) expect(read(text), text).to.equal(toNs(iso))
    })
  }

  it('reads durations, Unix time and nanoseconds', () => {
    const now = toNs('2026-05-01T12:00Z')
    const times = {
      now,
      '2h': now - 7_200n * SECOND,
      '1h30m': now - 5_400n * SECOND,
      '1.5s': now - 1_500_000_000n,
      '9999w': 0n,
      '2026-05-01 14:00:00+02': now,
      '2026-05-01T12:00:00.5Z': now + 500_000_000n,
      '2026-05-01T17:30:00.000000001+0530': now + 1n,
      '0050-05-01': 0n,
      [NOW_MS / 1_000]: now,
      [NOW_MS]: now,
      [String(now + 1n)]: now + 1n
    }
    for (const [text, time] of Object.entries(times)) expect(read(text), text).to.equal(time)
  })

  it('reads the examples of the guide', () => {
    const [table] = /^\| you can write[^]*?\n\n/m.exec(
      readFileSync('docs/more/command.md', 'utf8')
    )!
    const cells = table.match(/[^|]+(?=\|$)/gm)!.join('')
    const examples = [...cells.matchAll(/`(.+?)`/g)].map(([, text]) => text!)
    expect(examples).to.have.length.above(10)
    for (const text of examples) {
      expect(Number(read(text) / SECOND), text).to.be.closeTo(NOW_MS / 1_000, 7 * 86_400)
    }
  })

  it('ignores what files and copying put around a time', () => {
    const around = [' # ', '#\r', '#\r\n', '\ufeff#', '\u200e#', '"#"', "'#'", '“#”', '`#`']
    for (const text of [...Object.values(SPELLINGS).flat(), '2h', 'now']) {
      for (const pattern of around) {
        const passed = pattern.replace('#', text)
        expect(read(passed), JSON.stringify(passed)).to.equal(read(text))
      }
    }
  })

  it('reads any time in any zone', async () => {
    const spelling = fc.record({
      seconds: fc.integer({ min: 86_400, max: 4_000_000_000 }),
      quarters: fc.integer({ min: -48, max: 56 }),
      inDate: fc.constantFrom('-', '/', ''),
      between: fc.constantFrom('T', ' '),
      beforeZone: fc.constantFrom('', ' '),
      inZone: fc.constantFrom(':', '')
    })
    await fc.assert(
      fc.property(spelling, ({ seconds, quarters, between, beforeZone, ...separators }) => {
        const iso = new Date((seconds + quarters * 900) * 1_000).toISOString()
        const offset = new Date(Math.abs(quarters) * 900_000).toISOString().slice(11, 16)
        const date = iso.slice(0, 10).replaceAll('-', separators.inDate)
        const time = iso.slice(11, 19)
        const zone = `${quarters < 0 ? '-' : '+'}${offset.replace(':', separators.inZone)}`
        expect(read(date + between + time + beforeZone + zone)).to.equal(BigInt(seconds) * SECOND)
      })
    )
  })

  const REFUSED = {
    'must be a duration such as': [
      ...[
        '',
        '2',
        '2 hours',
        '2M',
        'h',
        'yesterday',
        '2026',
        '2026-05',
        '2026-05-01 14:00 and more'
      ],
      ...['05/01/2026', '01.05.2026', '26-05-01', '01052026', '20122026', '2026-05/01'],
      ...[
        '2026-13-01',
        '2026-05-32',
        '2026-02-30',
        '20260230',
        '2026/2/30 12:00',
        '2026-Foo-01',
        '2026-05-011',
        '17776368000'
      ],
      ...['2026-05-01T25:00', '2026-05-01 24:01', '2026-05-01 12:60', '2026-05-01 12:00:61'],
      ...['2026-05-01 13pm', '2026-05-01 12:00+25:00', '2026-05-01 12:00+02:60'],
      ...['2026-05-01 14:30 -5 min', '2026-05-01 -1 day', '2026-05-01 14:30 +2 hours'],
      ...['2026-05-01T12:00Z chat', '2026-05-01 12:00 +0200 lobby', '2026-05-01 9:00-17:00'],
      ...['2026-05-01_14-30-00-01', '20260501-143000-1234'],
      // Rotated logs end with a counter.
      ...['2026-05-01.1', '2026-05-01_1', '2026-05-01_14-30-00-1', '2026-05-01 14:30:00-123'],
      `1${','.repeat(100_000)}x`,
      // Each of these could be a time of day, or an offset from UTC.
      ...['2026-05-01-05:00', '2026-05-01+05:00', '2026-05-01T12-05', '2026-05-01T12:00 02:00'],
      // The guide does not show these. None may pass for the time that it starts with.
      ...['2026-05-01 14', '2026-05-01 2pm', '2026-05-01 14.30', '2026-05-01 2:30 p.m.'],
      ...['2026-05-01 14:00 UTC+2', '2026-05-01 14:00 +2', '2026-05-01 12:00 Asia/Tokyo'],
      ...['20260501T120000Z', '20260501140000', '20260501-1400', '2026-05-01 14:00:00:123'],
      ...['2026-May-01', '2026.05.01', '2026年5月1日', 'Fri 2026-05-01', '2026-05-01T11:59:60Z'],
      ...['-2h', '@1777636800', '1777636800.123', '1777636800 +0200']
    ],
    'use an offset': [
      '2026-05-01 12:00 CST',
      '2026-05-01 12:00 CET' // In May, Berlin has summer time.
    ]
  }

  for (const [advice, texts] of Object.entries(REFUSED)) {
    it(`refuses to guess, and says "${advice}"`, () => {
      for (const text of texts) expect(() => read(text), text).to.throw(advice)
    })
  }

  it('joins the words of a time that a shell has split', () => {
    for (const text of Object.values(SPELLINGS).flat()) {
      const [first, ...others] = text.split(/[ \t]+/)
      const lines = [
        ['history', '--since', first!, ...others, '/a/1/b/c', '-q'],
        [`--since=${first}`, ...others, 'history', '-q', '/a/1/b/c']
      ]
      for (const line of lines) {
        const { command, operands, flags } = parseCommandLine(line)
        expect([command, operands, flags.quiet], text).to.deep.equal(['history', ['/a/1/b/c'], ''])
        expect(read(flags.since!), text).to.equal(read(text))
      }
    }
  })

  it('joins nothing if a shard is given, since any word can then be a topic', () => {
    for (const time of [
      '2h',
      '1777636800',
      '2026-05-01',
      '2026-05-01T14:00',
      '2026-05-01T12:00Z'
    ]) {
      for (const topic of ['chat', 'NEWS', 'pm', 'utc', '5', '14:30', 'a/b', '']) {
        for (const shard of [['--shard', '0'], ['--pubsub-topic=/waku/2/rs/1/0']]) {
          const { operands, flags } = parseCommandLine([
            'history',
            '--since',
            time,
            topic,
            ...shard
          ])
          expect([flags.since, operands]).to.deep.equal([time, [topic]])
        }
      }
    }
  })

  it('does not swallow a mistyped or an empty topic', () => {
    for (const topic of ['app/1/lobby/json', '/lobby', '']) {
      const { operands } = parseCommandLine(['history', '--since', '2026-05-01', topic])
      expect(operands).to.deep.equal([topic])
    }
  })

  it('joins a zone that it does not know, so that the time is refused', () => {
    const { flags } = parseCommandLine(['history', '--since', '2026-05-01', '14:00', 'CST'])
    expect(flags.since).to.equal('2026-05-01 14:00 CST')
  })

  it('leaves a payload alone that looks like such a flag', () => {
    const words = ['--since', '2026-05-01', '12:00']
    expect(parseCommandLine(['pub', '--', ...words]).operands).to.deep.equal(words)
  })
})
