import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { text, toPubsubTopic, toShard } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import type { ImportProgress, ServiceNode, ServiceNodeOptions } from 'waku-light-service-node'
import { collect } from '../../test/helpers/collect.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { runImport } from '../src/cli/import.ts'
import { CLI, ROOT, runCli } from './helpers/cli.ts'
import { newFile, onBothDatabases } from './helpers/databases.ts'
import { failureOf } from './helpers/failure.ts'
import { recordLog } from './helpers/log.ts'
import { blocksOf } from './helpers/machine.ts'
import { CLUSTER } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'

const DAY_MS = 86_400_000
const contentTopic = '/my-app/1/lobby/plain'
const GOOD = { contentTopic, time: '2025-03-01T10:00Z', text: 'héllo' }

const resources = new Resources()
const start = (database: string, options: ServiceNodeOptions = {}) =>
  resources.node({ database, shardCount: 8, standalone: true, resume: false, ...options })

/** Makes posts that are an hour apart, newest first. */
const posts = (count: number, nowMs = Date.now()) =>
  Array.from({ length: count }, (_, nth) => ({
    contentTopic,
    time: nowMs - (nth + 1) * 3_600_000,
    text: `post ${nth}`
  }))

function toFile(lines: readonly (object | string)[] | Buffer): string {
  const file = join(resources.directory(), 'posts.jsonl')
  const toLine = (line: object | string) => (typeof line === 'string' ? line : JSON.stringify(line))
  writeFileSync(file, Buffer.isBuffer(lines) ? lines : lines.map(toLine).join('\n'))
  return file
}

/** Runs the command in this process, which would drop the locks of a running node on SQLite. */
const importFile = (database: string, file: string) =>
  runImport(['--database', database, file], () => {})

async function prepare(database: string, options?: ServiceNodeOptions): Promise<string> {
  await (await start(database, options)).close()
  return database
}

async function storeOf(node: ServiceNode) {
  const light = await createLightNode({ serviceNodes: [node.multiaddrs[0]!] })
  resources.add(() => light.close())
  return new StoreClient(light)
}

const read = async (node: ServiceNode) =>
  collect((await storeOf(node)).query({ contentTopics: [contentTopic] }, { codec: text() }))

describe('importing messages', () => {
  afterEach(() => resources.release())

  onBothDatabases(resources, (newDatabase) => {
    it('adds posts at their times beside a node, and its peer fetches them [slow]', async () => {
      const database = await newDatabase()
      const node = await start(database)
      const peers = node.multiaddrs.slice(0, 1)
      const peer = await start(newFile(resources), { peers, resume: { intervalMs: 100 } })
      await peer.resumed
      const given = posts(1_200)
      const args = ['import', '--database', database, toFile(given)]
      expect(await runCli(args)).to.include({
        code: 0,
        stdout: 'imported 1200 messages; the database already had 0\n'
      })
      const messages = await read(node)
      expect(messages.map(({ time, data }) => [time, data])).to.deep.equal(
        given.toReversed().map((post) => [post.time, post.text])
      )
      await waitFor('the peer', () => peer.messageCount() === 1_200)
      await node.remove(messages[0]!.anchor)
      expect((await runCli(args)).stdout).to.equal(
        'imported 0 messages; the database already had 1199; skipped 1 that had been removed\n'
      )
    })

    it('takes what a client has read, and reports its progress', async () => {
      const [source, node] = [await start(newFile(resources)), await start(await newDatabase())]
      const given = [...posts(600), { ...GOOD, meta: Uint8Array.of(1), version: 0 }]
      expect(await source.import([...given, given[0]!])).to.deep.equal({
        added: 601,
        known: 1,
        removed: 0
      })
      const progress: ImportProgress[] = []
      const messages = (await storeOf(source)).query({ contentTopics: [contentTopic] })
      await node.import(messages, { onProgress: (one) => progress.push(one) })
      expect(await read(node)).to.deep.equal(await read(source))
      expect([progress[0]?.done, progress.at(-1)]).to.deep.equal([0, { checked: 601, done: 601 }])
    })

    it('loses no message to the limit on bytes, however much it has accepted [slow]', async () => {
      for (const size of [20, 1_000, 2_100, 4_100, 50_000]) {
        const { logger, lines } = recordLog()
        const node = await start(await newDatabase(), {
          retention: { maxBytes: 2_000_000 },
          logger
        })
        let [count, nowMs] = [0, Date.now()]
        for (let step = 440; step >= 1;) {
          const given = posts(step, --nowMs).map((post) => ({ ...post, text: 'x'.repeat(size) }))
          const { added = 0 } = await node.import(given).catch(() => ({ added: 0 }))
          count += added
          step = added === 0 ? Math.floor(step / 2) : step
        }
        expect([size, count * (size + 1_000) > 800_000]).to.deep.equal([size, true])
        expect([size, node.messageCount()]).to.deep.equal([size, count])
        expect(lines.filter((line) => line.includes('started deleting'))).to.deep.equal([])
      }
    })

    it("imports nothing that the node's retention would delete, or that would push out other messages", async () => {
      const limits = [
        [{ maxAgeMs: 30 * DAY_MS + 1_800_000 }, /^line 721 .*--retention-hours/],
        [{ maxCount: 100 }, /^line 101 .*--retention-count/],
        [{ maxBytes: 1_000_000 }, /^line \d+ .*--retention-bytes/]
      ] as const
      for (const [retention, error] of limits) {
        const database = await prepare(await newDatabase(), { retention })
        const given = posts(2_000)
        const fitting = toFile(given.slice(0, 100))
        expect(await importFile(database, fitting)).to.include('imported 100 ')
        expect((await failureOf(importFile(database, toFile(given)))).message).to.match(error)
        expect(await importFile(database, fitting)).to.include('imported 0 ')
        expect((await start(database, { retention })).messageCount()).to.equal(100)
      }
    })
  })

  it('keeps the limits of a node that has run, if a later start fails', async () => {
    const database = await prepare(newFile(resources), { retention: { maxAgeMs: DAY_MS } })
    const listen = [(await start(':memory:')).multiaddrs[0]!.replace(/\/p2p.*/, '')]
    await failureOf(start(database, { listen }))
    const { message } = await failureOf(importFile(database, toFile([GOOD])))
    expect(message).to.include('--retention-hours')
  })

  it('keeps the messages that `waku-light history --json` has decrypted encrypted [slow]', async () => {
    const [source, database] = [await start(newFile(resources)), newFile(resources)]
    const node = await start(database, { clusterId: 7, shardCount: 3 })
    const key = toFile(['1'.repeat(64)])
    const run = async (...args: string[]) =>
      (await promisify(execFile)(process.execPath, [join(ROOT, 'cli.js'), ...args])).stdout
    const at = ({ multiaddrs }: ServiceNode) => ['--key-file', key, '--node', multiaddrs[0]!]
    await run('pub', contentTopic, 'a secret', ...at(source))
    const exported = await run('history', contentTopic, '--json', ...at(source))
    const pending = promisify(execFile)(process.execPath, [
      CLI,
      'import',
      '--database',
      database,
      '-'
    ])
    pending.child.stdin?.end(exported)
    await pending
    const [before, after] = [
      exported,
      await run('history', contentTopic, '--json', ...at(node))
    ].map((line) => JSON.parse(line))
    expect(before).to.include({ text: 'a secret', version: 1 })
    const pubsubTopic = toPubsubTopic(contentTopic, { clusterId: 7, shards: [0, 1, 2] })
    expect(after).to.deep.equal({ ...before, pubsubTopic, hash: after.hash })
  })

  it('reads a line in the ways that people write it, and as in the guide', async () => {
    const database = await prepare(newFile(resources))
    const [line = ''] = blocksOf('database', 'Import old posts', 'json')
    const seconds = Date.parse('2025-03-01T10:00Z') / 1000
    const times = [
      seconds + 0.0001,
      seconds * 1000,
      `${seconds}000000000`,
      '2025-03-01 11:00:00+01'
    ]
    const variants = [
      ...times.map((time) => ({ topic: contentTopic, time, text: 'First!', id: 1, payload: null })),
      { contentTopic, timestamp: times[2], time: '2020-01-01', payload: btoa('First!'), text: 'x' }
    ]
    const lines = [`\ufeff${line.trim()}`, ' ', ...variants.map((one) => JSON.stringify(one))]
    expect(await importFile(database, toFile(lines.map((one) => `${one}\r`)))).to.equal(
      'imported 1 message; the database already had 5'
    )
  })

  it('names a bad line and its cause, and imports nothing', async () => {
    const database = await prepare(newFile(resources), { applications: ['my-app'] })
    const bad: [object | string, string][] = [
      ['[', 'not JSON'],
      ['[]', 'expected an object'],
      [{ ...GOOD, time: undefined }, 'time must be'],
      [{ ...GOOD, time: '03/01/2025' }, 'time must be'],
      [{ ...GOOD, time: 1.7e18 }, 'time must be'],
      [{ ...GOOD, time: '2h' }, 'time must be'],
      [{ ...GOOD, time: '1999-01-01' }, 'before 2001'],
      [{ ...GOOD, payload: '' }, 'would replace the text'],
      [{ ...GOOD, time: Date.now() + DAY_MS }, 'in the future'],
      [{ ...GOOD, contentTopic: 'lobby' }, 'contentTopic must'],
      [{ ...GOOD, contentTopic: '/other/1/a/b' }, '--application'],
      [{ ...GOOD, text: { a: 1 } }, 'Stringify'],
      [{ ...GOOD, text: '\ud800' }, 'valid Unicode'],
      [{ ...GOOD, text: 'x'.repeat(160_000) }, '153600'],
      [{ ...GOOD, text: 'x'.repeat(2_000_000) }, 'too long'],
      [{ ...GOOD, payload: 'not base64!' }, 'must be base64'],
      [{ ...GOOD, meta: btoa('x'.repeat(65)) }, 'at most 64'],
      [{ ...GOOD, version: 1 }, 'must not be published'],
      [{ ...GOOD, decrypted: btoa('x') }, 'must not be published'],
      [{ ...GOOD, ephemeral: true }, 'not stored']
    ]
    for (const [line, cause] of bad) {
      const { message } = await failureOf(importFile(database, toFile([GOOD, '', line])))
      expect(message).to.include('line 3 is invalid').and.include(cause)
    }
    const encoded = { latin1: 'line 1 is invalid', utf16le: 'UTF-16' } as const
    for (const [encoding, cause] of Object.entries(encoded)) {
      const content = (encoding === 'latin1' ? '' : '\ufeff') + JSON.stringify(GOOD)
      const file = toFile(Buffer.from(content, encoding as BufferEncoding))
      expect((await failureOf(importFile(database, file))).message).to.include(cause)
    }
    const node = await start(database)
    const error = await failureOf(
      node.import([...posts(600), { ...GOOD, time: new Date(Number.NaN) }])
    )
    expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'message 601' })
    expect((await failureOf(node.import(GOOD as never))).message).to.include('must be an array')
    expect(node.messageCount()).to.equal(0)
  })

  it('takes the shard from the line only without a shard count, and refuses one that is not served', async () => {
    const part = await start(newFile(resources), {
      shards: [(toShard(contentTopic, [...Array(8).keys()]) + 1) % 8]
    })
    expect((await failureOf(part.import([GOOD]))).message).to.include('does not serve')
    const listed = await start(newFile(resources), { shardCount: undefined, shards: [4, 5] })
    const chosen = [4, 5].map((shard) => ({
      ...GOOD,
      pubsubTopic: `/waku/2/rs/${CLUSTER}/${shard}`
    }))
    const foreign = { ...GOOD, pubsubTopic: '/waku/2/rs/1/0' }
    expect((await failureOf(listed.import([foreign]))).message).to.include('pubsubTopic must be')
    expect(await listed.import(chosen)).to.include({ added: 2 })
    const criteria = { pubsubTopic: `/waku/2/rs/${CLUSTER}/5` }
    expect(await (await storeOf(listed)).last(criteria, 9)).to.have.length(1)
    const { message } = await failureOf(importFile(newFile(resources), toFile([GOOD])))
    expect(message).to.include('Start this version of the node on it once')
  })

  it('stops between two batches when the node closes, and adds the rest later', async () => {
    const [database, given] = [newFile(resources), posts(1_200)]
    const node = await start(database)
    const onProgress = ({ done }: ImportProgress) => (done > 0 ? void node.close() : undefined)
    expect(await failureOf(node.import(given, { onProgress }))).to.include({ code: 'ERR_CLOSED' })
    await node.close()
    expect(await (await start(database)).import(given)).to.include({ added: 700, known: 500 })
  })
})
