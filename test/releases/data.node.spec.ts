// Opens what each release has stored. write-data.js says what that is.

import { chmodSync, cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { build } from 'esbuild'
import { Client } from 'pg'
import { type Browser, chromium, type Page } from 'playwright-core'
import { deleteForEveryone, json, text } from 'waku-light/channel'
import { encrypted, formatKey } from 'waku-light/encryption'
import { describeFile, downloadFile } from 'waku-light/files'
import { loadKeyFile } from 'waku-light/key-file'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode, type LightNode } from 'waku-light/node'
import { sqliteStorage } from 'waku-light/sqlite'
import { StoreClient } from 'waku-light/store'
import {
  createServiceNode,
  type ServiceNode,
  type ServiceNodeOptions
} from 'waku-light-service-node'
import { findPostgres, startPostgres } from '../../scripts/lib/postgres.ts'
import { recordLog } from '../../service-node/test/helpers/log.ts'
import { metric } from '../../service-node/test/helpers/metric.ts'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { prune as pruneArchive } from '../extras/archive/prune.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { CHROMIUM, skipWithout } from '../helpers/needs.ts'
import { serveTestPage, type TestPage } from '../helpers/test-page.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { readQuotas } from './counters.ts'
import type * as dataPage from './data-page.ts'
import { finishInbox } from './inbox.ts'
import { continueRoom, flushRoom, type SavedRoom } from './room.ts'
import { toBytes, toRoomOptions } from './room-options.ts'

declare const page: typeof dataPage

/** One release for each variant of a format. 182939a added fields to the records of 3108709, without a new version. */
const RELEASES = [
  '9615d23',
  'e4b5b28',
  '3108709',
  '182939a',
  'abe9f3f',
  '7602a70',
  '1f4034c',
  '65bfeb9'
]
const HISTORY = '/release/1/history/plain'
const DAY_MS = 24 * 3_600_000
const THREE_DAYS_MS = 3 * DAY_MS
const NODE_OPTIONS = {
  clusterId: 66,
  shardCount: 8,
  standalone: true,
  listen: ['/ip4/127.0.0.1/tcp/0/ws']
}
/** More than a page. */
const MISSED = 120
const countTo = (length: number) => Array.from({ length }, (_, index) => String(index))

/** The prover needs a module, which the script of the page is not. */
async function readQuotasInPage(tab: Page, times: object): Promise<unknown> {
  const entryPoints = ['test/releases/counters.ts']
  const { outputFiles } = await build({ entryPoints, bundle: true, format: 'esm', write: false })
  await tab.route('**/counters.js', (route) =>
    route.fulfill({ contentType: 'text/javascript', body: outputFiles[0]?.text })
  )
  return await tab.evaluate(
    `import('/counters.js').then(({ readQuotas }) => readQuotas(${JSON.stringify(times)}))`
  )
}

async function restore(url: string, dump: string): Promise<void> {
  const client = new Client(url)
  await client.connect()
  await client.query(readFileSync(dump, 'utf8'))
  await client.end()
}

describe('data that was stored', () => {
  let site: TestPage
  let browser: Browser | undefined

  before(async () => {
    site = await serveTestPage(new URL('data-page.ts', import.meta.url))
  })

  after(async () => {
    await browser?.close()
    site?.close()
  })

  for (const release of RELEASES) {
    describe(`by ${release}${release === RELEASES.at(-1) ? '' : ' [slow]'}`, () => {
      const data = `test/releases/${release}/data`
      const facts = JSON.parse(readFileSync(`${data}/facts.json`, 'utf8'))
      let nowMs: number
      let folder: string
      let serviceNode: ServiceNode
      let node: LightNode
      let tab: Page | undefined
      let test: Mocha.Test

      async function start(database: string): Promise<void> {
        serviceNode = await createServiceNode({
          ...NODE_OPTIONS,
          database,
          keyFile: join(folder, 'node.key'),
          now: () => BigInt(nowMs) * 1_000_000n
        })
        node = await createLightNode({ serviceNodes: serviceNode.multiaddrs })
      }

      async function stop(): Promise<void> {
        await node.close()
        await serviceNode.close()
      }

      /** Opens a page with the databases of the release, at the time of the node's clock. */
      async function visit(): Promise<Page> {
        skipWithout(CHROMIUM, test)
        browser ??= await chromium.launch(chromiumOptions())
        tab = await browser.newPage()
        await tab.goto(site.url, { timeout: 0 })
        const dump = readFileSync(`${data}/indexed-db.json`, 'utf8')
        await tab.evaluate((args) => page.setUp(...args), [
          dump,
          serviceNode.multiaddrs,
          nowMs
        ] as const)
        return tab
      }

      /** Returns the options of a channel in the SQLite file of the release. Its clock is as slow as that of the page. */
      function inFile() {
        const startMs = Date.now()
        const clock = () => nowMs + Math.floor((Date.now() - startMs) / 4)
        return { storage: sqliteStorage(join(folder, 'channel.db')), clock }
      }

      async function read(contentTopic: string, position?: string): Promise<string[]> {
        const texts = []
        const store = new StoreClient(node)
        for await (const { payload } of store.query(
          { contentTopics: [contentTopic] },
          { position }
        )) {
          texts.push(new TextDecoder().decode(payload))
        }
        return texts
      }

      beforeEach(async function () {
        test = this.currentTest!
        nowMs = facts.writtenAtMs
        folder = mkdtempSync(join(tmpdir(), 'waku-light-release-'))
        cpSync(data, folder, { recursive: true })
        await start(join(folder, 'sqlite.db'))
      })

      afterEach(async () => {
        await tab?.close()
        await stop()
        rmSync(folder, { recursive: true })
      })

      it('gives the service node its peer id and its messages, and continues at a position', async () => {
        expect(serviceNode.peerId).to.equal(facts.peerId)
        expect(serviceNode.messageCount()).to.equal(facts.messageCount)
        expect(await read(HISTORY)).to.deep.equal(countTo(12))
        expect(await read(HISTORY, facts.position)).to.deep.equal(countTo(12).slice(5))
      })

      it('has the archive, and fetches everything that was missed in three days', async () => {
        const lightPush = new LightPushClient(node)
        for (const text of countTo(12 + MISSED).slice(12)) {
          nowMs += THREE_DAYS_MS / MISSED
          const payload = new TextEncoder().encode(text)
          await lightPush.push({ contentTopic: HISTORY, payload, timestamp: new Date(nowMs) })
        }
        const tab = await visit()
        const readArchive = () => tab.evaluate((topic) => page.readArchive(topic), HISTORY)
        expect(await readArchive()).to.deep.equal({ texts: countTo(12), mark: 7 })
        await tab.evaluate((topic) => page.follow(topic), HISTORY)
        await waitFor('all messages', async () => (await readArchive()).texts.length >= 12 + MISSED)
        expect((await readArchive()).texts).to.deep.equal(countTo(12 + MISSED))
      })

      it("has the outbox in today's states, and sends what was unfinished", async () => {
        const tab = await visit()
        expect(await tab.evaluate(() => page.finishOutbox())).to.deep.equal({
          delivered: 'stored',
          refused: 'failed',
          'too-old': 'failed',
          unanswered: 'stored',
          waiting: 'stored'
        })
        expect(await read('/release/1/outbox/plain')).to.deep.equal([
          'delivered',
          'unanswered',
          'waiting'
        ])
      })

      if (release === '9615d23') return // It had no channels and no PostgreSQL.

      it('has the keys and the channel with its ids, and sends what was written offline', async () => {
        const tab = await visit()
        const messages = ['theirs', 'mine', 'offline'].map((data, index) => ({
          id: facts.ids[index],
          data,
          isOwn: index > 0,
          signer: facts.publicKey
        }))
        expect(await tab.evaluate(() => page.finishChat())).to.deep.equal({
          key: facts.key,
          publicKey: facts.publicKey,
          offline: messages,
          online: messages
        })
        expect(await read('/release/1/chat/rfc26')).to.have.length(3)
      })

      if (facts.file !== undefined) {
        it("has the file of a reference, and a bot's key", async () => {
          expect(describeFile(facts.file)).to.include({ name: 'letter.txt', type: 'text/plain' })
          const blob = await downloadFile({ store: new StoreClient(node) }, facts.file)
          expect(await blob.text()).to.equal('Dear Grace')
          chmodSync(join(folder, 'bot.key'), 0o600) // as it was written; git does not keep that
          const { publicKey } = await loadKeyFile(join(folder, 'bot.key'))
          expect(formatKey(publicKey)).to.equal(facts.botKey)
        })
      }

      if (existsSync(`${data}/postgres.sql`)) {
        it('has the messages in PostgreSQL', async function () {
          const postgres = await startPostgres(findPostgres() ?? this.skip())
          try {
            await restore(postgres.url, `${data}/postgres.sql`)
            await stop()
            await start(postgres.url)
            expect(await read(HISTORY)).to.deep.equal(countTo(12))
          } finally {
            await stop()
            await postgres.stop()
          }
        })
      }

      for (const [kind, ids] of Object.entries<string[]>(facts.inboxIds ?? {})) {
        it(`has a channel in ${kind} with its consumer, unread count, keys and unsent message`, async () => {
          const topic = `/release/1/${kind}/text`
          const { multiaddrs } = serviceNode
          const inPage = async () => {
            const tab = await visit()
            const args = [topic, multiaddrs, { storage: 'inbox' }] as const
            return await tab.evaluate((args) => page.finishInbox(...args), args)
          }
          const inNode = () => finishInbox(topic, multiaddrs, inFile())
          expect(await (kind === 'SQLite' ? inNode() : inPage())).to.deep.equal({
            messages: [
              [ids[0], 'read', undefined],
              [ids[1], 'unread', undefined],
              [ids[2], 'mine', 'stored'],
              [ids[3], 'offline', 'sending']
            ],
            missing: undefined,
            unread: 1,
            idOfKey: ids[2],
            consumed: ['unread', 'mine', 'offline']
          })
          expect(await read(topic)).to.deep.equal(['read', 'unread', 'mine', 'offline'])
        })
      }

      if (facts.anchors !== undefined) {
        it('has the places of anchors', async () => {
          const { start, end } = facts.anchors
          const pages = [{ before: start }, { after: start }, { before: end }, { after: end }].map(
            async (options) => {
              const { messages } = await new StoreClient(node).page(
                { contentTopics: [HISTORY] },
                options
              )
              return messages.map(({ payload }) => new TextDecoder().decode(payload))
            }
          )
          expect(await Promise.all(pages)).to.deep.equal([
            countTo(7),
            countTo(12).slice(7),
            countTo(12),
            []
          ])
        })
      }

      if (facts.messageAnchor !== undefined) {
        it('has the message of an anchor, which both sides leave out', async () => {
          const pages = [{ before: facts.messageAnchor }, { after: facts.messageAnchor }].map(
            async (options) => {
              const { messages } = await new StoreClient(node).page(
                { contentTopics: [HISTORY] },
                { ...options, codec: text() }
              )
              return messages.map(({ data }) => data)
            }
          )
          expect(await Promise.all(pages)).to.deep.equal([countTo(7), countTo(12).slice(8)])
        })
      }

      for (const room of (facts.withdrawals ?? []) as Omit<SavedRoom, 'messages'>[]) {
        const tag = room.storage === 'SQLite' ? '' : ' [slow]'
        it(`has unsent posts in ${room.storage}, and holds back the deleted one${tag}`, async () => {
          const args = [room, serviceNode.multiaddrs] as const
          const inPage = async () =>
            await (await visit()).evaluate((args) => page.flushRoom(...args), [
              ...args,
              { storage: 'inbox' }
            ] as const)
          await (room.storage === 'SQLite' ? flushRoom(...args, inFile()) : inPage())
          const { codec } = toRoomOptions({ json, encrypted, deleteForEveryone }, room)
          const { messages } = await new StoreClient(node).page(
            { contentTopics: [room.topic] },
            { codec }
          )
          expect(messages.map(({ data }) => data.text)).to.have.members([
            'kept',
            'edits kept',
            'likes kept',
            'deletes withdrawn'
          ])
          expect(await read(room.topic)).to.have.length(4)
        })
      }

      for (const [data, payload] of Object.entries<string>(facts.lifetimes ?? {})) {
        it(`has the lifetime ${data} in an encrypted message`, async () => {
          const codec = encrypted(text(), { key: new Uint8Array(32).fill(9) })
          const message = {
            contentTopic: '/release/1/lifetime/text',
            payload: toBytes(payload),
            version: 1
          }
          expect(await codec.decode(message)).to.include({ data, ephemeral: data === 'wlbrief1' })
        })
      }

      for (const room of (facts.rooms ?? []) as SavedRoom[]) {
        const tag = room.storage === 'SQLite' ? '' : ' [slow]'
        describe(`a room in ${room.storage} with ${room.rsaKeys ? 'RSA' : 'secp256k1'} keys${tag}`, () => {
          async function show(publish: string[], get: string[], pageSize = 50): Promise<string[]> {
            const args = [room, { publish, get }, serviceNode.multiaddrs] as const
            return room.storage === 'SQLite'
              ? await continueRoom(...args, { ...inFile(), pageSize })
              : await (await visit()).evaluate((args) => page.continueRoom(...args), [
                  ...args,
                  { storage: 'inbox', pageSize }
                ] as const)
          }

          it('has its reactions and edits, and its deletions hold for replays and late targets', async () => {
            const deleted = ['erased', 'edits erased', 'disliked', 'late']
            const [kept, ...others] = await show(deleted, ['kept', ...deleted])
            expect(kept).to.equal('kept, edited, liked')
            expect(others).to.deep.equal(deleted.map(() => '(deleted)'))
          })

          it('obeys no deletion of a stranger, whether it is saved or new', async () => {
            expect(await show(['attacked', 'attacks kept'], ['attacked', 'kept'])).to.deep.equal([
              'attacked',
              'kept, edited, liked'
            ])
          })

          it('has the edit of a post from outside the list', async () => {
            const [kept] = await show([], ['kept'], 1)
            expect(kept).to.match(/^kept, edited(, liked)?$/)
          })

          if (room.storage === 'SQLite') {
            /** Removes all messages, as retention does. At last, it also forgets their receipts. */
            async function prune(forgets = false): Promise<void> {
              const { archive, outbox } = await inFile().storage.open({})
              await pruneArchive(archive, { maxCount: 0 })
              await archive.updateReceipts(forgets ? await archive.receipts() : [], () => undefined)
              await Promise.all([archive.close(), outbox.close?.()])
            }

            it('obeys a deletion of which only the receipt is left', async () => {
              await prune()
              expect(await show(['late'], ['late'])).to.deep.equal(['(deleted)'])
            })

            it('refuses a replay of which only the mark is left', async () => {
              await prune(true)
              expect(await show(['erased'], ['erased'])).to.deep.equal(['(deleted)'])
            })

            it('knows the signers of deletions that are pruned after the first visit', async () => {
              await show([], ['late'], 1)
              nowMs += 60_000 // The clock of the next visit must not go back.
              await prune()
              const texts = ['late', 'attacked']
              expect(await show(texts, texts)).to.deep.equal(['(deleted)', 'attacked'])
            })
          }

          it('lets the author delete a post from outside the list, with its edit', async () => {
            expect(await show(['deletes kept'], ['kept', 'edited'], 1)).to.deep.equal([
              '(deleted)',
              '(deleted)'
            ])
          })
        })
      }

      for (const kind of existsSync(`${data}/counters.db`) ? ['IndexedDB', 'SQLite'] : []) {
        it(`has the used message ids of a prover in ${kind}`, async () => {
          const quotas =
            kind === 'SQLite'
              ? await readQuotas(facts.counters, join(folder, 'counters.db'))
              : await readQuotasInPage(await visit(), facts.counters)
          const forgotten = { remaining: 0, waitUntilMs: facts.counters.firstEpochMs + 600_000 }
          expect(quotas).to.deep.equal([
            { first: forgotten, last: { remaining: 16 } },
            { first: forgotten, last: { remaining: 4 } }
          ])
        })
      }
    })
  }

  describe('by a poster of 4b95265', () => {
    const data = 'test/releases/4b95265/data'
    const { contentTopic, keys, writtenAtMs } = JSON.parse(
      readFileSync(`${data}/posts.json`, 'utf8')
    )
    const resources = new Resources()

    afterEach(() => resources.release())

    it('has the refused post with its reason, and sends the others under their keys', async function () {
      skipWithout(CHROMIUM, this)
      const nowMs = writtenAtMs + 3_600_000
      const now = () => BigInt(nowMs) * 1_000_000n
      const serviceNode = await resources.node({ ...NODE_OPTIONS, now })
      browser ??= await chromium.launch(chromiumOptions())
      const tab = await browser.newPage()
      resources.add(() => tab.close())
      await tab.goto(site.url, { timeout: 0 })
      const dump = readFileSync(`${data}/posts-indexed-db.json`, 'utf8')
      const args = [dump, serviceNode.multiaddrs, nowMs] as const
      await tab.evaluate((args) => page.setUp(...args), args)
      expect(await tab.evaluate((topic) => page.finishPosts(topic), contentTopic)).to.deep.equal({
        pending: [[keys[0], 'refused', 'No ads']],
        listed: [
          [keys[1], 'unanswered'],
          [keys[2], 'offline']
        ]
      })
      expect(serviceNode.messageCount()).to.equal(2)
    })
  })
})

for (const kind of ['SQLite', 'PostgreSQL [slow]']) {
  describe(`messages that a7bfd68 removed from ${kind}`, () => {
    const data = 'test/releases/a7bfd68/data'
    const { contentTopic, firstMs } = JSON.parse(readFileSync(`${data}/removals.json`, 'utf8'))
    const KEPT = ['0', '2', '5', '6']
    const resources = new Resources()
    let database: string

    async function start(options: ServiceNodeOptions) {
      const serviceNode = await resources.node({
        ...NODE_OPTIONS,
        resume: false,
        retention: { maxAgeMs: 60_000 }, // A tombstone whose time is misread may expire.
        now: () => BigInt(firstMs + 10_000) * 1_000_000n,
        ...options
      })
      const node = await createLightNode({ serviceNodes: serviceNode.multiaddrs })
      resources.add(() => node.close())
      const codec = text()
      return {
        serviceNode,
        /** Pushes the message with this number, exactly as write-data.js did. */
        push: (index: number) =>
          new LightPushClient(node).push(
            {
              contentTopic,
              data: String(index),
              timestamp: new Date(firstMs + index * 1_000),
              meta: new Uint8Array()
            },
            { codec }
          ),
        async read() {
          const criteria = { contentTopics: [contentTopic] }
          return (await new StoreClient(node).last(criteria, 100, { codec })).map(
            ({ data }) => data
          )
        }
      }
    }

    beforeEach(async function () {
      if (kind === 'SQLite') {
        database = join(resources.directory(), 'removals.db')
        cpSync(`${data}/removals.db`, database)
      } else {
        const postgres = await startPostgres(findPostgres() ?? this.skip())
        resources.add(() => postgres.stop())
        database = postgres.url
        await restore(database, `${data}/removals.sql`)
      }
    })

    afterEach(() => resources.release())

    it('are absent, and refused when they are pushed again', async () => {
      const { push, read } = await start({ database })
      expect(await read()).to.deep.equal(KEPT)
      for (const index of [1, 3, 4]) {
        const { status, attempts } = await push(index)
        expect([status, attempts[0]?.statusCode], `message ${index}`).to.deep.equal(['failed', 400])
      }
      expect(await push(7)).to.include({ status: 'published' })
      expect(await read()).to.deep.equal([...KEPT, '7'])
    })

    it('stay absent after a sync with a node that has them', async () => {
      const peer = await start({ sync: { jitterMs: 0 } })
      for (let index = 0; index <= 7; index++) await peer.push(index)
      expect(await peer.read()).to.deep.equal(countTo(8))
      const { serviceNode, read } = await start({
        database,
        peers: peer.serviceNode.multiaddrs,
        sync: { intervalMs: 20, jitterMs: 0 },
        admin: { port: 0 }
      })
      const inSync = 'waku_sync_sessions_total\\{role="initiator",outcome="in-sync"\\}'
      await waitFor('a quiet session', async () => (await metric(serviceNode, inSync)) > 0)
      expect(await read()).to.deep.equal([...KEPT, '7'])
    })
  })
}

describe('two service nodes of 4b95265, of which the second lacks a late message', () => {
  const data = 'test/releases/4b95265/data'
  const { contentTopic, firstMs, position } = JSON.parse(
    readFileSync(`${data}/two-nodes.json`, 'utf8')
  )
  const resources = new Resources()
  let folder: string
  let nowMs: number
  let first: ServiceNode

  function start(name: string, options?: ServiceNodeOptions): Promise<ServiceNode> {
    return resources.node({
      ...NODE_OPTIONS,
      maxMessageBytes: 1_000, // With another limit, a node compares everything again.
      database: join(folder, `${name}.db`),
      now: () => BigInt(nowMs) * 1_000_000n,
      ...options
    })
  }

  async function connect(serviceNodes: readonly string[]): Promise<LightNode> {
    const node = await createLightNode({ serviceNodes })
    resources.add(() => node.close())
    return node
  }

  async function read(serviceNodes: readonly string[], position?: string): Promise<string[]> {
    const store = new StoreClient(await connect(serviceNodes))
    const pages = store.queryPages({ contentTopics: [contentTopic] }, { codec: text(), position })
    const texts = []
    for await (const { messages } of pages) texts.push(...messages.map(({ data }) => data))
    return texts
  }

  beforeEach(async () => {
    folder = resources.directory()
    cpSync(data, folder, { recursive: true })
    nowMs = firstMs + 7 * DAY_MS
    first = await start('first', { keyFile: join(folder, 'first.key') })
  })

  afterEach(() => resources.release())

  it('give a position what it has missed while the first was down', async () => {
    const { multiaddrs } = await start('second')
    const texts = await read([...first.multiaddrs, ...multiaddrs], position)
    expect(texts).to.deep.equal(['2', '3', '3.5', '4'])
  })

  it('give a position nothing twice while the first is still down', async () => {
    const serviceNodes = [...first.multiaddrs, ...(await start('second')).multiaddrs]
    await first.close()
    expect(await read(serviceNodes, position)).to.deep.equal([])
  })

  it('compare their history again only from that message on', async () => {
    // This one arrives on time, so only a node that has lost its progress finds it.
    nowMs = firstMs + 1.5 * DAY_MS
    const message = { contentTopic, data: '1.5', timestamp: new Date(nowMs) }
    await new LightPushClient(await connect(first.multiaddrs)).push(message, { codec: text() })
    expect(first.messageCount()).to.equal(7)
    nowMs = firstMs + 7 * DAY_MS
    const { logger, lines } = recordLog()
    const second = await start('second', { peers: first.multiaddrs, logger })
    await waitFor('the end', () => lines.some((line) => line.includes('finished fetching older')))
    expect(await read(second.multiaddrs)).to.deep.equal(['0', '1', '2', '3', '3.5', '4'])
  })
})
