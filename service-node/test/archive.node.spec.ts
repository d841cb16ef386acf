import { join } from 'node:path'
import { expect } from 'chai'
import { toHex } from 'waku-light/message'
import { decodeWakuMessage } from 'waku-light/wire'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import type { Archive } from '../src/archive/archive.ts'
import { isArchivable, toArchivedMessage } from '../src/archive/archived-message.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { type KeyQuery, keyStatement } from '../src/archive/page-query.ts'
import type { PageQuery } from '../src/archive/page-reader.ts'
import { SqliteArchive } from '../src/archive/sqlite-archive.ts'
import { openDatabase } from '../src/archive/sqlite-schema.ts'
import { CONTENT_TOPIC, encodeMessage, makeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'

const OTHER_TOPIC = '/waku/2/rs/42/1'
const OTHER_CONTENT_TOPIC = '/toychat/2/other/proto'
const FOREVER = { maxAgeMs: 1e12, maxCount: 1e9 }

const QUERY: PageQuery = {
  order: 'timestamp-hash',
  contentTopics: [],
  forward: true,
  limit: 100,
  includeData: true,
  maxBytes: 1e9
}

function row(
  fields: { timestamp?: bigint; payload?: Uint8Array<ArrayBuffer>; contentTopic?: string } = {},
  pubsubTopic = TOPIC,
  now = NOW
) {
  const encoded = encodeMessage({ timestamp: NOW, ...fields })
  return toArchivedMessage(pubsubTopic, decodeWakuMessage(encoded), encoded, now)
}

/** Tests that every archive must pass. */
function describeArchive(createDatabase: (resources: Resources) => Promise<string>): void {
  const resources = new Resources()
  afterEach(() => resources.release())

  async function open(retention = FOREVER, database?: string): Promise<Archive> {
    const archive = await openArchive({
      database: database ?? (await createDatabase(resources)),
      retention,
      now: () => NOW
    })
    resources.add(() => archive.close())
    return archive
  }

  /** Reads every page and returns the hashes, oldest first. Fails if a page before the last is empty. */
  async function walk(archive: Archive, query: Partial<PageQuery>): Promise<string[]> {
    const pages: string[][] = []
    let after: PageQuery['after']
    for (;;) {
      const page = await archive.pages.readPage({ ...QUERY, ...query, after })
      const hashes = page.rows.map(({ hash = new Uint8Array() }) => toHex(hash))
      pages.push(hashes)
      if (page.next === undefined) {
        return (query.forward === false ? pages.reverse() : pages).flat()
      }
      expect(hashes).to.not.be.empty
      after = page.last
    }
  }

  async function fill(archive: Archive) {
    // Five messages per timestamp, two content topics and two pubsub topics, unsorted.
    const rows = Array.from({ length: 60 }, (_, index) =>
      row(
        {
          timestamp: NOW + BigInt((index * 7) % 12),
          contentTopic: index % 3 === 0 ? OTHER_CONTENT_TOPIC : CONTENT_TOPIC
        },
        index % 4 === 0 ? OTHER_TOPIC : TOPIC,
        NOW + BigInt(index) * 40_000_000_000n
      )
    )
    await Promise.all(rows.map((each) => archive.insert(each)))
    return rows
  }

  type Row = ReturnType<typeof row>

  function sorted(rows: Row[], digestOrder = false): string[] {
    return [...rows]
      .sort((a, b) =>
        a.timestamp !== b.timestamp
          ? Number(a.timestamp - b.timestamp)
          : Buffer.compare(digestOrder ? a.digest : a.hash, digestOrder ? b.digest : b.hash)
      )
      .map(({ hash }) => toHex(hash))
  }

  it('returns small and large messages in one page', async () => {
    const archive = await open()
    const rows = [10, 5_000, 20, 6_000].map((bytes, index) =>
      row({ timestamp: NOW + BigInt(index), payload: new Uint8Array(bytes) })
    )
    await archive.insertAll(rows)
    const page = await archive.pages.readPage(QUERY)
    expect(page.rows.map(({ message = new Uint8Array() }) => toHex(message))).to.deep.equal(
      rows.map(({ encoded }) => toHex(encoded))
    )
  })

  for (const forward of [true, false]) {
    const direction = forward ? 'forward' : 'backward'

    it(`pages by (timestamp, hash), ${direction}, through equal timestamps`, async () => {
      const archive = await open()
      const rows = await fill(archive)
      for (const limit of [1, 3, 5, 59, 60]) {
        expect(await walk(archive, { forward, limit }), `limit ${limit}`).to.deep.equal(
          sorted(rows)
        )
      }
    })

    it(`pages by (stored time, digest), ${direction}`, async () => {
      const archive = await open()
      const rows = await fill(archive)
      const order = 'timestamp-digest'
      expect(await walk(archive, { order, forward, limit: 7 })).to.deep.equal(sorted(rows, true))
    })

    it(`pages by (received time as a float, digest), ${direction}`, async () => {
      const archive = await open()
      const rows = await fill(archive)
      const expected = [...rows]
        .sort((a, b) => a.receivedTime - b.receivedTime || Buffer.compare(a.digest, b.digest))
        .map(({ hash }) => toHex(hash))
      expect(new Set(rows.map(({ receivedTime }) => receivedTime)).size).to.be.within(10, 30)
      expect(await walk(archive, { order: 'received-digest', forward, limit: 7 })).to.deep.equal(
        expected
      )
    })

    it(`finds the few messages that have both a busy content topic and a busy shard, ${direction}`, async () => {
      const archive = await open()
      // The gaps between them grow. Each other message has only one of the two topics.
      const rows = Array.from({ length: 200 }, (_, index) => {
        const hasBoth = Number.isInteger(Math.sqrt(index))
        const contentTopic = hasBoth || index % 2 === 0 ? CONTENT_TOPIC : OTHER_CONTENT_TOPIC
        const pubsubTopic = hasBoth || index % 2 === 1 ? TOPIC : OTHER_TOPIC
        return row({ timestamp: NOW + BigInt(index >> 2), contentTopic }, pubsubTopic)
      })
      await archive.insertAll(rows)
      const expected = rows.filter((_, index) => Number.isInteger(Math.sqrt(index)))
      const topics = { pubsubTopic: TOPIC, contentTopics: [CONTENT_TOPIC] }
      for (const order of ['timestamp-hash', 'timestamp-digest'] as const) {
        for (const limit of [1, 4]) {
          expect(await walk(archive, { ...topics, order, forward, limit })).to.deep.equal(
            sorted(expected, order === 'timestamp-digest')
          )
        }
      }
    })

    it(`filters by topics and time, ${direction}, in pages of any size`, async () => {
      const archive = await open()
      const rows = await fill(archive)
      const matches = (filter: (each: Row) => boolean) => sorted(rows.filter(filter))
      for (const limit of [2, 100]) {
        expect(await walk(archive, { forward, limit, pubsubTopic: TOPIC })).to.deep.equal(
          matches(({ pubsubTopic }) => pubsubTopic === TOPIC)
        )
        expect(
          await walk(archive, { forward, limit, contentTopics: [OTHER_CONTENT_TOPIC] })
        ).to.deep.equal(matches(({ contentTopic }) => contentTopic === OTHER_CONTENT_TOPIC))
        const contentTopics = [OTHER_CONTENT_TOPIC, CONTENT_TOPIC, OTHER_CONTENT_TOPIC]
        const range = { timeFrom: NOW + 3n, timeTo: NOW + 6n }
        const both = await walk(archive, {
          forward,
          limit,
          pubsubTopic: TOPIC,
          contentTopics,
          ...range
        })
        expect(both).to.have.length.greaterThan(5)
        expect(both).to.deep.equal(
          matches(
            ({ pubsubTopic, timestamp }) =>
              pubsubTopic === TOPIC && timestamp >= NOW + 3n && timestamp <= NOW + 6n
          )
        )
      }
    })
  }

  it('calls the other listeners and reports the messages as stored if a listener throws', async () => {
    const archive = await open()
    const counts: number[] = []
    archive.subscribe(() => {
      throw new Error('a faulty listener')
    })
    archive.subscribe((added) => counts.push(added.length))
    expect(await archive.insert(row())).to.equal(true)
    expect(counts).to.deep.equal([1])
    expect(archive.lastError).to.equal(undefined)
  })

  it('accepts a cursor outside the time range', async () => {
    const archive = await open()
    const rows = await fill(archive)
    const range = { timeFrom: NOW + 3n, timeTo: NOW + 6n }
    const inRange = sorted(
      rows.filter(({ timestamp }) => timestamp >= NOW + 3n && timestamp <= NOW + 6n)
    )
    const read = async (time: bigint, forward: boolean): Promise<number> => {
      const after = { time, hash: new Uint8Array(32) }
      return (await archive.pages.readPage({ ...QUERY, ...range, forward, after })).rows.length
    }
    expect(await read(NOW, true)).to.equal(inRange.length)
    expect(await read(NOW + 9n, true)).to.equal(0)
    expect(await read(NOW, false)).to.equal(0)
    expect(await read(NOW + 9n, false)).to.equal(inRange.length)
  })

  it('looks up messages by hash, in order and in pages, without duplicates', async () => {
    const archive = await open()
    const rows = await fill(archive)
    const asked = [...rows.slice(10, 25), ...rows.slice(20, 30)].reverse().map(({ hash }) => hash)
    const hashes = [new Uint8Array(32), ...asked]
    for (const forward of [true, false]) {
      expect(await walk(archive, { hashes, forward, limit: 6 })).to.deep.equal(
        sorted(rows.slice(10, 30))
      )
    }
  })

  it('returns the exact bytes of a message and its pubsub topic', async () => {
    const archive = await open()
    const encoded = Uint8Array.from([
      ...encodeMessage({ version: 2, meta: Uint8Array.of(1, 2), timestamp: NOW }),
      0xf0,
      0x07,
      0x01
    ])
    await archive.insert(toArchivedMessage(OTHER_TOPIC, decodeWakuMessage(encoded), encoded, NOW))
    const [found] = (await archive.pages.readPage(QUERY)).rows
    expect(toHex(found?.message ?? new Uint8Array())).to.equal(toHex(encoded))
    expect(found?.pubsubTopic).to.equal(OTHER_TOPIC)
  })

  it('limits a page in bytes, but returns at least one message', async () => {
    const archive = await open()
    const payload = (byte: number) => new Uint8Array(1000).fill(byte)
    for (const byte of [1, 2, 3]) {
      await archive.insert(row({ payload: payload(byte), timestamp: NOW + BigInt(byte) }))
    }
    const page = await archive.pages.readPage({ ...QUERY, maxBytes: 2500 })
    expect(page.rows).to.have.lengthOf(2)
    expect(page.next?.time).to.equal(NOW + 3n)
    expect((await archive.pages.readPage({ ...QUERY, maxBytes: 10 })).rows).to.have.lengthOf(1)
  })

  it('stores a duplicate message only once', async () => {
    const archive = await open()
    const each = row()
    await Promise.all([archive.insert(each), archive.insert(each)])
    await archive.insert(each)
    expect(archive.count).to.equal(1)
    expect((await archive.pages.readPage(QUERY)).rows).to.have.lengthOf(1)
  })

  it('deletes the oldest messages above maxCount', async () => {
    const archive = await open({ ...FOREVER, maxCount: 2 })
    for (const offset of [5n, 1n, 3n]) {
      await archive.insert(row({ timestamp: NOW + offset }))
    }
    await archive.prune()
    expect(archive.count).to.equal(2)
    expect((await archive.pages.readPage(QUERY)).rows.map(({ time }) => time)).to.deep.equal([
      NOW + 3n,
      NOW + 5n
    ])
  })

  it('deletes messages older than maxAgeMs', async () => {
    const archive = await open({ ...FOREVER, maxAgeMs: 1 })
    await archive.insert(row({ timestamp: NOW - 1_000_001n }))
    await archive.insert(row({ timestamp: NOW - 999_999n }))
    await archive.prune()
    expect(archive.count).to.equal(1)
    expect((await archive.pages.readPage(QUERY)).rows[0]?.time).to.equal(NOW - 999_999n)
  })

  it('keeps its messages when it is closed and reopened', async () => {
    const database = await createDatabase(resources)
    const first = await open(FOREVER, database)
    const rows = await fill(first)
    await first.close()
    const second = await open(FOREVER, database)
    expect(second.count).to.equal(60)
    expect(await walk(second, { limit: 7 })).to.deep.equal(sorted(rows))
  })

  it('commits pending inserts on close', async () => {
    const database = await createDatabase(resources)
    const first = await open(FOREVER, database)
    const inserted = first.insert(row())
    await Promise.all([inserted, first.close()])
    expect((await open(FOREVER, database)).count).to.equal(1)
  })
}

describe('SqliteArchive', () => {
  describeArchive(async (resources) => join(resources.directory(), 'archive.db'))

  const resources = new Resources()
  afterEach(() => resources.release())

  function open(database = ':memory:'): SqliteArchive {
    const archive = new SqliteArchive({ database, retention: FOREVER, now: () => NOW })
    resources.add(() => archive.close())
    return archive
  }

  it('refuses a file that another archive has open', () => {
    const file = join(resources.directory(), 'archive.db')
    const first = open(file)
    expect(() => open(file))
      .to.throw('in use by another')
      .with.property('code', 'ERR_DATABASE_IN_USE')
    first.close()
    expect(open(file).count).to.equal(0)
  })

  it('refuses a file that it cannot open', () => {
    const file = join(resources.directory(), 'missing', 'archive.db')
    expect(() => open(file))
      .to.throw()
      .with.property('code', 'ERR_DATABASE')
  })

  it('rolls back when the disk is full, and accepts messages again once there is room', async () => {
    const archive = open()
    await archive.insert(row())
    archive.limitPages(40)
    const big = Array.from({ length: 5 }, (_, byte) =>
      row({ payload: new Uint8Array(100_000).fill(byte) })
    )
    const results = await Promise.allSettled(big.map((each) => archive.insert(each)))
    expect(results.map(({ status }) => status)).to.deep.equal(Array(5).fill('rejected'))
    expect(archive.lastError?.message).to.match(/full/)
    expect(archive.count).to.equal(1)
    expect(archive.pages.readPage(QUERY).rows).to.have.lengthOf(1)
    archive.limitPages(1_000_000)
    await archive.insert(row())
    expect(archive.count).to.equal(2)
    expect(archive.lastError).to.equal(undefined)
  })

  it('stores marks in the same transaction as the messages', async () => {
    const file = join(resources.directory(), 'archive.db')
    const first = open(file)
    const value = Uint8Array.of(1, 2)
    const both = [row(), row()]
    expect(
      await first.insertAll([both[0]!, both[0]!, both[1]!], new Map([['a', value]]))
    ).to.deep.equal([true, false, true])
    first.limitPages(40)
    const big = row({ payload: new Uint8Array(200_000) })
    const failed = await first.insertAll([big], new Map([['a', undefined]])).catch((e: Error) => e)
    expect(failed).to.have.property('code', 'ERR_DATABASE')
    first.close()
    const second = open(file)
    expect([second.count, second.getMark('a')]).to.deep.equal([2, value])
    const add = (mark: Uint8Array | undefined) => Uint8Array.of(...(mark ?? []), 3)
    await Promise.all([1, 2].map(() => second.insertAll([], new Map([['a', add]]))))
    expect(second.getMark('a')).to.deep.equal(Uint8Array.of(1, 2, 3, 3))
    await second.insertAll([], new Map([['a', undefined]]))
    expect(second.getMark('a')).to.equal(undefined)
  })

  it('opens a database from a release without marks', async () => {
    const file = join(resources.directory(), 'archive.db')
    const database = openDatabase(file)
    database.exec('DROP TABLE marks')
    database.close()
    const archive = open(file)
    await archive.insertAll([], new Map([['a', Uint8Array.of(1)]]))
    expect(archive.getMark('a')).to.deep.equal(Uint8Array.of(1))
  })
})

describe('PostgresArchive [slow]', function () {
  const installation = findPostgres()
  let postgres: Postgres

  before(async function () {
    if (installation === undefined) {
      this.skip()
    }
    postgres = await startPostgres(installation)
  })
  after(() => postgres?.stop())

  describeArchive(async () => await createDatabase(postgres))
})

describe('keyStatement', () => {
  it('uses an index and never sorts', () => {
    const database = openDatabase(':memory:')
    const plan = (query: Partial<KeyQuery>): string => {
      const { sql, values } = keyStatement({
        order: 'timestamp-hash',
        forward: true,
        limit: 9,
        ...query
      })
      const steps = database.prepare(`EXPLAIN QUERY PLAN ${sql}`).all(...values)
      return steps.map(({ detail }) => detail).join('; ')
    }
    const hash = new Uint8Array(32)
    const after = { time: NOW, hash }
    const range = { timeFrom: NOW - 9n, timeTo: NOW + 9n }
    expect(plan({})).to.equal('SCAN messages USING COVERING INDEX by_timestamp_hash')
    expect(plan({ after, ...range })).to.equal(
      'SEARCH messages USING COVERING INDEX by_timestamp_hash ((timestamp,hash)>(?,?) AND timestamp<?)'
    )
    expect(plan({ pubsubTopic: TOPIC, forward: false, after, ...range })).to.match(
      /by_pubsub_topic \(pubsub_topic=\? AND timestamp>\? AND \(timestamp,hash\)<\(\?,\?\)\)$/
    )
    expect(plan({ pubsubTopic: TOPIC, contentTopic: CONTENT_TOPIC, after })).to.match(
      /INDEX by_content_topic \(content_topic=\? AND \(timestamp,hash\)>\(\?,\?\)\)$/
    )
    const digest = hash
    expect(plan({ order: 'timestamp-digest', after: { time: NOW, digest, hash } })).to.match(
      /by_timestamp_digest \(\(timestamp,digest,hash\)>\(\?,\?,\?\)\)$/
    )
    const received = { time: 1, digest }
    expect(
      plan({ order: 'received-digest', contentTopic: CONTENT_TOPIC, after: received })
    ).to.match(
      /by_content_topic_received \(content_topic=\? AND \(received_time,digest\)>\(\?,\?\)\)$/
    )
    database.close()
  })
})

describe('isArchivable', () => {
  it('rejects messages that are ephemeral, have no timestamp, or are more than 20 s off [ST-11]', () => {
    const second = 1_000_000_000n
    expect(isArchivable(makeMessage({ timestamp: NOW }), NOW)).to.equal(true)
    expect(isArchivable(makeMessage({ timestamp: NOW - 20n * second }), NOW)).to.equal(true)
    expect(isArchivable(makeMessage({ timestamp: NOW + 20n * second }), NOW)).to.equal(true)
    expect(isArchivable(makeMessage({ timestamp: NOW - 20n * second - 1n }), NOW)).to.equal(false)
    expect(isArchivable(makeMessage({ timestamp: NOW + 20n * second + 1n }), NOW)).to.equal(false)
    expect(isArchivable(makeMessage({ timestamp: undefined }), NOW)).to.equal(false)
    expect(isArchivable(makeMessage({ timestamp: 0n }), 0n)).to.equal(false)
    expect(isArchivable(makeMessage({ timestamp: NOW, ephemeral: true }), NOW)).to.equal(false)
  })
})
