import { mock } from 'node:test'
import { expect } from 'chai'
import { messageHash, toHex, type WakuMessage } from 'waku-light/message'
import { encodeWakuMessage } from 'waku-light/wire'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { createDatabase, findPostgres, startPostgres } from '../../scripts/lib/postgres.ts'
import { Refusal } from '../src/access/refusal.ts'
import { VisiblePages } from '../src/access/visible-pages.ts'
import type { Pages } from '../src/archive/archive.ts'
import { toArchivedMessage } from '../src/archive/archived-message.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { resolveOptions } from '../src/input/resolve-options.ts'
import type { Client } from './helpers/client.ts'
import { STORES, type StorePage } from './helpers/every-protocol.ts'
import { makeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'

const [MINE, SECRET, OTHER] = ['/my-app/1/a/json', '/my-app/1/secret/json', '/other/1/a/json']
const hashOf = (message: WakuMessage) => messageHash(TOPIC, message)

/** The run of other messages is long enough for a long search. They are minutes apart, so all protocols have the same order. */
const TOPICS = [
  OTHER,
  SECRET,
  MINE,
  MINE,
  MINE,
  ...Array<string>(1500).fill(OTHER),
  MINE,
  SECRET,
  MINE,
  OTHER
]
const MESSAGES = TOPICS.map((contentTopic, index) =>
  makeMessage({ contentTopic, timestamp: NOW - BigInt(2000 - index) * 300_000_000_000n })
)
const VISIBLE = MESSAGES.filter(({ contentTopic }) => contentTopic === MINE)

for (const kind of ['SQLite', 'PostgreSQL']) {
  describe(`the store of a restricted node: ${kind}${kind === 'SQLite' ? '' : ' [slow]'}`, () => {
    const resources = new Resources()
    const base = { now: () => NOW, resume: false }
    let database: string
    let client: Client
    let address: string | undefined
    /** Cursors that an open node gave out, at a message that is hidden now. */
    const oldCursors = new Map<string, StorePage['cursor']>()

    before(async function () {
      database = `${resources.directory()}/a.db`
      if (kind === 'PostgreSQL') {
        const postgres = await startPostgres(findPostgres() ?? this.skip())
        resources.add(() => postgres.stop())
        database = await createDatabase(postgres)
      }
      const archive = await openArchive(resolveOptions({ ...base, database }))
      await archive.insertAll(
        MESSAGES.map((one) => toArchivedMessage(TOPIC, one, encodeWakuMessage(one), one.timestamp!))
      )
      await archive.close()
      client = await resources.client()
      await restart({})
      for (const [name, read] of Object.entries(STORES)) {
        oldCursors.set(name, (await read(client, address)).cursor)
      }
    })
    after(() => resources.release())

    let close = async (): Promise<void> => {}
    async function restart(options: ServiceNodeOptions): Promise<void> {
      await close()
      const node = await resources.node({ ...base, database, ...options })
      close = () => node.close()
      address = node.multiaddrs[0]
      expect(node.messageCount()).to.equal(MESSAGES.length)
    }
    const RESTRICTED: ServiceNodeOptions = {
      applications: ['my-app'],
      authorize: async ({ contentTopic }) => contentTopic !== SECRET
    }

    for (const [name, read] of Object.entries(STORES)) {
      const forbidden = name === 'beta2' ? 'reset' : 403

      it(`${name} pages through what the client may read, in both directions`, async () => {
        await restart(RESTRICTED)
        for (const contentTopics of [[], [MINE]]) {
          for (const forward of [true, false]) {
            const pages: WakuMessage[][] = []
            let cursor: StorePage['cursor']
            do {
              const page = await read(client, address, { contentTopics, cursor, forward })
              expect(page.error).to.equal(undefined)
              pages.push(page.messages)
              cursor = page.cursor
            } while (cursor !== undefined)
            expect((forward ? pages : pages.reverse()).flat()).to.deep.equal(VISIBLE)
          }
        }
      })

      it(`${name} refuses other topics, cursors in them, and queries without topics`, async () => {
        await restart({ ...RESTRICTED, requireContentTopics: true })
        for (const contentTopics of [[], [''], [OTHER], [SECRET], [MINE, OTHER], [MINE, SECRET]]) {
          expect(await read(client, address, { contentTopics })).to.deep.include({
            error: forbidden,
            messages: []
          })
        }
        const cursor = oldCursors.get(name)
        const { error } = await read(client, address, { contentTopics: [MINE], cursor })
        expect(error).to.equal({ v3: 300, beta4: 1, beta2: 'reset' }[name])
      })
    }

    it('finds by hash only what the client may read, with or without data', async () => {
      await restart({ ...RESTRICTED, requireContentTopics: true })
      const messageHashes = MESSAGES.slice(0, 6).map(hashOf)
      for (const includeData of [true, false]) {
        const page = await query(client, address, {
          messageHashes,
          includeData,
          paginationLimit: 3n
        })
        expect(page.hashes).to.deep.equal(VISIBLE.slice(0, 3).map(hashOf).map(toHex))
        expect(page.paginationCursor).to.equal(undefined)
        expect(page.messages.every(({ length }) => length > 40)).to.equal(includeData)
      }
    })

    it('refuses a look-up that finds only what authorize denies, instead of calling it absent', async () => {
      await restart(RESTRICTED)
      const lookUp = (index: number) =>
        query(client, address, { messageHashes: [hashOf(MESSAGES[index]!)] })
      expect(await lookUp(TOPICS.indexOf(SECRET))).to.deep.include({ statusCode: 403, hashes: [] })
      expect(await lookUp(TOPICS.indexOf(OTHER))).to.deep.include({ statusCode: 200, hashes: [] })
    })

    it('keeps to the size of a page', async () => {
      await restart({ ...RESTRICTED, maxPageBytes: 1 })
      const page = await query(client, address)
      expect(page.hashes).to.have.length(1)
      expect(page.paginationCursor).to.deep.equal(hashOf(VISIBLE[0]!))
    })

    it('does not call a message absent when authorize has failed', async () => {
      await restart({ authorize: () => Promise.reject(new Error('down')) })
      const page = await query(client, address, { messageHashes: VISIBLE.map(hashOf) })
      expect(page).to.deep.include({ statusCode: 503, hashes: [] })
    })
  })
}

describe('a search through endless messages of others', () => {
  afterEach(() => mock.restoreAll())

  it('is refused after ten seconds, and at once if four others are running', async () => {
    let nowMs = 0
    mock.method(performance, 'now', () => nowMs)
    const row = { time: NOW, message: encodeWakuMessage(makeMessage()) }
    const endless = { readPage: () => ({ rows: [row], last: row, next: row }) } as unknown as Pages
    const searches = { running: 0, isClosed: false }
    const search = async () =>
      await new VisiblePages(endless, {
        admitted: [],
        searches,
        serves: () => false,
        findDenied: async () => [],
        refuse: (reason) => new Refusal(reason)
      })
        .readPage({
          order: 'timestamp-hash',
          contentTopics: [],
          forward: true,
          limit: 1,
          includeData: true,
          maxBytes: 1
        })
        .catch(({ reason }: Refusal) => reason)
    const results = Array.from({ length: 5 }, search)
    expect(await results.pop()).to.equal('busy')
    nowMs = 10_001
    expect(await Promise.all(results)).to.deep.equal(Array(4).fill('long-search'))
    expect(searches.running).to.equal(0)
  })
})
