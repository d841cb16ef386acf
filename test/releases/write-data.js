// Lets a release write the files in test/releases/COMMIT/data. Needs pg_dump. README.md says which of them to keep.
//
//   npx node test/releases/write-data.js COMMIT FOLDER     FOLDER is a built checkout of that commit
import { execFileSync } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { chromium } from 'playwright-core'
import { findPostgres, startPostgres } from '../../scripts/lib/postgres.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { serveTestPage } from '../helpers/test-page.ts'
import { toRoomOptions } from './room-options.ts'

const [release, checkout] = process.argv.slice(2)
/** It has no channels, encryption or PostgreSQL, and other names for some options. */
const isFirst = release === '9615d23'
/** It has consumers, unread counts, keys of messages, and channels in SQLite. */
const hasInbox = !isFirst && release !== 'e4b5b28'
/** It has waku-light-rln. */
const hasCounters = hasInbox && release !== '1ee0cee'
const data = `test/releases/${release}/data`
const inCheckout = (path) => pathToFileURL(resolve(checkout, path))
const inRln = (name) => inCheckout(`rln/dist/${name}.js`)
const { exports } = JSON.parse(readFileSync(inCheckout('package.json'), 'utf8'))
const importAll = async (...names) =>
  Object.assign(
    {},
    ...(await Promise.all(names.map((name) => import(inCheckout(exports[name].default)))))
  )
/** It has related messages, deletion, anchors, and the lifetime in the padding. */
const hasRooms = hasInbox && 'deleteForEveryone' in (await importAll('./channel'))
/** It has codecs for history, whose messages have anchors. */
const hasCodecs = hasRooms && 'text' in (await importAll('.'))
/** It holds back a message that is deleted before it is sent. */
const hasWithdrawals = hasCodecs && release !== '1f4034c'
/** It has posters, merges the history of two nodes, and fetches all the history of its peers. */
const hasPosts = './post' in exports
rmSync(data, { recursive: true, force: true })
mkdirSync(data, { recursive: true })

const { createServiceNode } = await import(inCheckout('./service-node/dist/index.js'))
const options = {
  clusterId: 66,
  shardCount: 8,
  standalone: true,
  maxMessageBytes: 1_000,
  listen: ['/ip4/127.0.0.1/tcp/0/ws']
}
const stopped = await createServiceNode(options)
const nowhere = [...stopped.multiaddrs]
await stopped.close()
const postgres = isFirst ? undefined : await startPostgres(findPostgres())
const peer = await createServiceNode({ ...options, database: postgres?.url })
const node = await createServiceNode({
  ...options,
  [isFirst ? 'databaseFile' : 'database']: `${data}/sqlite.db`,
  keyFile: `${data}/node.key`,
  peers: peer.multiaddrs
})
await node.resumed
await new Promise((done) => setTimeout(done, 3_000)) // for the relay mesh

const folders = [
  'node',
  'light-push',
  'store',
  'archive',
  'resume',
  'outbox',
  ...(isFirst ? [] : ['channel', 'encryption']),
  ...(hasPosts ? ['post'] : [])
]
const site = await serveTestPage(
  new URL('indexed-db-dump.ts', import.meta.url),
  new URL('room-options.ts', import.meta.url),
  ...folders.map((folder) => inCheckout(exports[`./${folder}`][isFirst ? 'import' : 'default'])),
  ...(hasCounters ? ['counter', 'platform.browser'].map(inRln) : [])
)
const browser = await chromium.launch(chromiumOptions())
const tab = await browser.newPage()
await tab.goto(site.url)
globalThis.page = hasInbox && (await importAll('./node', './channel', './sqlite'))
const rooms = hasRooms ? await writeRooms() : undefined // First, because they would send the unsent messages of the inboxes.
const inboxIds = hasInbox ? await writeInboxes() : undefined
const facts = {
  peerId: node.peerId,
  inboxIds,
  rooms,
  withdrawals: hasWithdrawals ? await writeWithdrawals() : undefined,
  lifetimes: hasRooms ? await writeLifetimes() : undefined,
  counters: hasCounters ? await writeCounters() : undefined,
  ...('./files' in exports && (await writeFiles())),
  ...(await tab.evaluate(writeArchive, node.multiaddrs)),
  messageAnchor: hasCodecs ? await tab.evaluate(readAnchor, node.multiaddrs) : undefined,
  ...(!isFirst && (await tab.evaluate(writeChannel, node.multiaddrs))),
  ...(await tab.evaluate(writeOutbox, [node.multiaddrs, nowhere, isFirst])),
  messageCount: node.messageCount(),
  writtenAtMs: Date.now()
}
writeFileSync(`${data}/indexed-db.json`, `${await tab.evaluate('page.dumpDatabases()')}\n`)
writeFileSync(`${data}/facts.json`, `${JSON.stringify(facts, null, 2)}\n`)
if (hasPosts) await writePosts()
await browser.close()
site.close()
await node.close()
await peer.close()
rmSync(`${data}/sqlite.db-lock`, { force: true })
if (postgres !== undefined) await dumpAndStop(postgres, 'postgres.sql')
if ('remove' in node) await writeRemovals()
if (hasPosts) await writeTwoNodes()

async function dumpAndStop(postgres, file) {
  const dump = execFileSync('pg_dump', ['--inserts', '--no-owner', postgres.url], {
    encoding: 'utf8'
  })
  writeFileSync(`${data}/${file}`, dump.replace(/^(--.*|\\.*)?\n/gm, ''))
  await postgres.stop()
}

/** Stores "0" to "6" in both kinds of database, a second apart. Removes "1" by its hash, and "3" and "4" by topic and time. */
async function writeRemovals() {
  const { LightPushClient, createLightNode, text } = await importAll('.', './node')
  const postgres = await startPostgres(findPostgres())
  const contentTopic = '/release/1/removals/plain'
  const firstMs = Date.now() - 7_000
  const timeOf = (index) => new Date(firstMs + index * 1_000)
  const now = () => BigInt(firstMs + 7_000) * 1_000_000n
  for (const database of [`${data}/removals.db`, postgres.url]) {
    const node = await createServiceNode({ ...options, database, now })
    const light = await createLightNode({ serviceNodes: node.multiaddrs })
    const lightPush = new LightPushClient(light)
    const hashes = []
    for (let index = 0; index < 7; index++) {
      const message = { contentTopic, data: String(index), timestamp: timeOf(index) }
      hashes.push((await lightPush.push(message, { codec: text() })).messageHash)
    }
    await node.remove([hashes[1]])
    await node.remove({ contentTopic, since: timeOf(3), until: timeOf(5) })
    await light.close()
    await node.close()
  }
  rmSync(`${data}/removals.db-lock`, { force: true })
  await dumpAndStop(postgres, 'removals.sql')
  writeFileSync(`${data}/removals.json`, `${JSON.stringify({ contentTopic, firstMs }, null, 2)}\n`)
}

/**
 * Leaves two nodes that have fetched "0" to "4", which are days old. The second has them from the first, which then got "3.5" too.
 * Keeps the position of a read that lost the first node after "1", and went on to the end.
 */
async function writeTwoNodes() {
  const { LightPushClient, StoreClient, createLightNode, text } = await importAll('.', './node')
  const contentTopic = '/release/1/two-nodes/plain'
  const firstMs = Date.now() - 7 * 86_400_000
  const startSource = async (days) => {
    let nowMs = firstMs
    const node = await createServiceNode({ ...options, now: () => BigInt(nowMs) * 1_000_000n })
    const light = await createLightNode({ serviceNodes: node.multiaddrs })
    for (const day of days) {
      nowMs = firstMs + day * 86_400_000
      const message = { contentTopic, data: String(day), timestamp: new Date(nowMs) }
      await new LightPushClient(light).push(message, { codec: text() })
    }
    await light.close()
    return node
  }
  const startCopy = async (name, peer, others) => {
    const { promise, resolve } = Promise.withResolvers()
    const info = (_, message) => message === 'finished fetching older history' && resolve()
    const logger = { debug() {}, info, warn() {}, error: console.error }
    const database = `${data}/${name}.db`
    const peers = peer.multiaddrs
    const node = await createServiceNode({ ...options, database, peers, logger, ...others })
    await promise
    return node
  }
  const [source, late] = [await startSource([0, 1, 2, 3, 4]), await startSource([3.5])]
  const keyFile = `${data}/first.key`
  let first = await startCopy('first', source, { keyFile })
  await (await startCopy('second', first)).close()
  await first.close()
  first = await startCopy('first', late, { keyFile })
  const second = await createServiceNode({ ...options, database: `${data}/second.db` })
  const light = await createLightNode({ serviceNodes: [...first.multiaddrs, ...second.multiaddrs] })
  const read = (options) =>
    new StoreClient(light).queryPages({ contentTopics: [contentTopic] }, options)
  let { position } = (await read({ pageLimit: 2 }).next()).value
  await first.close()
  for await (const page of read({ position })) position = page.position
  for (const node of [light, second, source, late]) await node.close()
  for (const name of ['first', 'second']) rmSync(`${data}/${name}.db-lock`, { force: true })
  const facts = { contentTopic, firstMs, position }
  writeFileSync(`${data}/two-nodes.json`, `${JSON.stringify(facts, null, 2)}\n`)
}

/** Leaves a post that an operator has refused, one that got no answer, and one that was written offline. */
async function writePosts() {
  const node = await createServiceNode({ ...options, validate: () => ({ reason: 'No ads' }) })
  const tab = await browser.newPage()
  await tab.goto(site.url)
  const facts = await tab.evaluate(leavePosts, [node.multiaddrs, nowhere])
  writeFileSync(`${data}/posts-indexed-db.json`, `${await tab.evaluate('page.dumpDatabases()')}\n`)
  writeFileSync(`${data}/posts.json`, `${JSON.stringify(facts, null, 2)}\n`)
  await node.close()
}

async function leavePosts([online, nowhere]) {
  const contentTopic = '/release/1/posts/plain'
  const open = async (serviceNodes) => {
    const store = new page.StoreClient(await page.createLightNode({ serviceNodes }))
    const feed = page.createFeed(store, { contentTopics: [contentTopic] }, { codec: page.text() })
    return page.createPoster(feed, { storage: 'guestbook' })
  }
  const post = async (poster, text) => {
    await poster.post(text)
    await new Promise((done) => setTimeout(done, 2_000))
  }
  const poster = await open(online)
  await post(poster, 'refused')
  WebSocket.prototype.send = () => {}
  await post(poster, 'unanswered')
  await post(await open(nowhere), 'offline')
  const keys = poster.getState().pending.map(({ key }) => key)
  return { contentTopic, keys, writtenAtMs: Date.now() }
}

/** Publishes "0" to "11", fetches them with resume, and keeps the position after the first five, and the anchors around the last five. */
async function writeArchive(serviceNodes) {
  const node = await page.createLightNode({ serviceNodes })
  const store = new page.StoreClient(node)
  const contentTopics = ['/release/1/history/plain']
  for (let count = 0; count < 12; count++) {
    const payload = new TextEncoder().encode(count)
    await new page.LightPushClient(node).push({ contentTopic: contentTopics[0], payload })
    await new Promise((done) => setTimeout(done, 20))
  }
  const archive = await page.createIndexedDbArchive('history')
  await page.createResume({ archive, store, node }, { contentTopics, name: 'history' }).run()
  await archive.setMark('read-until', 7)
  const { value } = await store.queryPages({ contentTopics }, { pageLimit: 5 }).next()
  const last = await store.page?.({ contentTopics }, { size: 5 })
  await archive.close()
  await node.close()
  return { position: value.position, anchors: last && { start: last.start, end: last.end } }
}

/** Returns the anchor of the message "7". */
async function readAnchor(serviceNodes) {
  const node = await page.createLightNode({ serviceNodes })
  const criteria = { contentTopics: ['/release/1/history/plain'] }
  const { messages } = await new page.StoreClient(node).page(criteria, { codec: page.text() })
  await node.close()
  return messages.find(({ data }) => data === '7').anchor
}

/** Leaves an encrypted channel with somebody else's message, an own one, and one that was written offline. */
async function writeChannel(serviceNodes) {
  const key = await page.deriveKey('correct horse', '/release/1/chat/rfc26')
  const user = await page.loadKeyPair('user')
  const codec = page.encrypted(page.text(), { key, signingKey: user.privateKey })
  const online = () => page.createLightNode({ serviceNodes })
  const ids = []
  for (const [text, storage, connect] of [
    ['theirs', undefined, online],
    ['mine', 'chat', online],
    ['offline', 'chat', () => new Promise(() => {})]
  ]) {
    const chat = await page.openChannel('/release/1/chat/rfc26', { codec, storage, connect })
    ids.push(await chat.send(text))
    while (
      connect === online &&
      (chat.messages.length < ids.length || chat.messages.at(-1).status !== 'stored')
    ) {
      await new Promise((done) => setTimeout(done, 100))
    }
    await chat.close()
  }
  return { ids, key: page.formatKey(key), publicKey: page.formatKey(user.publicKey) }
}

async function writeInboxes() {
  const file = page.sqliteStorage(`${data}/channel.db`)
  return {
    IndexedDB: await tab.evaluate(writeInbox, [
      '/release/1/IndexedDB/text',
      node.multiaddrs,
      'inbox'
    ]),
    SQLite: await writeInbox(['/release/1/SQLite/text', node.multiaddrs, file])
  }
}

/** Leaves a channel with a message that was read and consumed, one that was neither, an own one with a key, and an unsent one. */
async function writeInbox([topic, serviceNodes, storage]) {
  const open = (storage, connect = () => page.createLightNode({ serviceNodes })) =>
    page.openChannel(topic, { codec: page.text(), storage, connect })
  const inbox = await open(storage)
  const other = await open()
  const ids = []
  const send = async (channel, text, options) => {
    ids.push(await channel.send(text, options))
    await channel.flush()
    await inbox.synced()
  }
  await send(other, 'read')
  await inbox.markRead()
  const stop = new AbortController()
  await inbox.consume('bot', () => stop.abort(), { signal: stop.signal }).catch(() => {})
  await send(other, 'unread')
  await send(inbox, 'mine', { key: 'answer' })
  await other.close()
  await inbox.close()
  const offline = await open(storage, () => new Promise(() => {}))
  ids.push(await offline.send('offline'))
  await offline.close()
  return ids
}

/** Adds rooms to the storages of the inboxes. Their node is not saved, so tests cannot fetch what a storage has lost. */
async function writeRooms() {
  Object.assign(page, await importAll('./encryption', './light-push'), { toRoomOptions })
  const node = await createServiceNode(options)
  const rooms = []
  for (const rsaKeys of [undefined, [createRsaKey(), createRsaKey()]]) {
    for (const storage of ['IndexedDB', 'SQLite']) {
      const room = { topic: `/release/1/room-${rooms.length}/json`, storage, rsaKeys }
      const messages = await (storage === 'SQLite'
        ? writeRoom([room, node.multiaddrs, page.sqliteStorage(`${data}/channel.db`)])
        : tab.evaluate(writeRoom, [room, node.multiaddrs, 'inbox']))
      rooms.push({ ...room, messages })
    }
  }
  await node.close()
  return rooms
}

/** Release 7602a70 takes all these keys for one signer. */
function createRsaKey() {
  const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const key = publicKey.export({ type: 'spki', format: 'der' })
  return key[64] % 2 === 0 ? key.toString('base64') : createRsaKey()
}

/** Leaves a channel with reactions, edits and deletions. Returns its messages, and some that have not arrived. */
async function writeRoom([room, serviceNodes, storage]) {
  const [ada, eve] = [0, 1].map((user) => page.toRoomOptions(page, room, user))
  const contentTopic = room.topic
  const node = await page.createLightNode({ serviceNodes })
  const chat = await page.openChannel(contentTopic, { ...ada, storage, connect: async () => node })
  const messages = {}
  const prepare = async ({ codec }, type, text, target) => {
    const encoded = await codec.encode({ type, text, target: messages[target]?.id })
    const hash = new Uint8Array(await crypto.subtle.digest('SHA-256', encoded.payload), 0, 16)
    const id = Array.from(hash, (byte) => byte.toString(16).padStart(2, '0')).join('')
    messages[text] = { id, payload: btoa(String.fromCharCode(...encoded.payload)) }
    return encoded
  }
  const send = async (...args) => {
    await new page.LightPushClient(node).push({ contentTopic, ...(await prepare(...args)) })
    await chat.synced()
  }
  await send(ada, 'post', 'kept')
  await send(ada, 'edit', 'edited', 'kept')
  await send(eve, 'edit', 'forged', 'kept')
  await send(eve, 'reaction', 'liked', 'kept')
  await send(eve, 'reaction', 'disliked', 'kept')
  await send(eve, 'delete', 'deletes disliked', 'disliked')
  await prepare(ada, 'delete', 'deletes kept', 'kept')
  await prepare(eve, 'delete', 'attacks kept', 'kept')
  await send(ada, 'post', 'erased')
  await send(ada, 'edit', 'edits erased', 'erased')
  await send(ada, 'delete', 'deletes erased', 'erased')
  await prepare(ada, 'post', 'late')
  await send(ada, 'delete', 'deletes late', 'late')
  await prepare(ada, 'post', 'attacked')
  await send(eve, 'edit', 'edits attacked', 'attacked') // Erasing this leaves a mark for its target.
  await send(eve, 'delete', 'deletes attacked', 'attacked')
  await send(ada, 'post', 'last')
  await new Promise((done) => setTimeout(done, 2_500)) // for the mark that says what has been obeyed
  await chat.close()
  return messages
}

/** Adds a room that has never been online to each storage of the inboxes. */
async function writeWithdrawals() {
  const [inPage, inFile] = ['IndexedDB', 'SQLite'].map((storage) => ({
    topic: `/release/1/withdrawn-${storage}/json`,
    storage
  }))
  await tab.evaluate(writeWithdrawal, [inPage, 'inbox'])
  await writeWithdrawal([inFile, page.sqliteStorage(`${data}/channel.db`)])
  return [inPage, inFile]
}

/** Leaves two unsent posts, each with an edit and a reaction, and the unsent deletion of the first. */
async function writeWithdrawal([room, storage]) {
  const connect = () => new Promise(() => {})
  const options = { ...page.toRoomOptions(page, room), storage, connect }
  const chat = await page.openChannel(room.topic, options)
  const ids = []
  for (const text of ['withdrawn', 'kept']) {
    const target = await chat.send({ type: 'post', text })
    await chat.send({ type: 'edit', text: `edits ${text}`, target })
    await chat.send({ type: 'reaction', text: `likes ${text}`, target })
    ids.push(target)
  }
  await chat.send({ type: 'delete', text: 'deletes withdrawn', target: ids[0] })
  await chat.close()
}

/** Encrypts a lasting and an ephemeral message, whose texts are the words in their padding. */
async function writeLifetimes() {
  const codec = page.encrypted(page.text(), { key: new Uint8Array(32).fill(9) })
  const context = {
    contentTopic: '/release/1/lifetime/text',
    writtenAt: 1_700_000_000_000_000_000n
  }
  const encode = async (text, ephemeral) =>
    Buffer.from((await codec.encode(text, { ...context, ephemeral })).payload).toString('base64')
  return { wlstays1: await encode('wlstays1', false), wlbrief1: await encode('wlbrief1', true) }
}

/** Uploads a file, and creates the key file of a bot. */
async function writeFiles() {
  const library = await importAll('.', './node', './files', './key-file', './encryption')
  const light = await library.createLightNode({ serviceNodes: node.multiaddrs })
  const clients = {
    lightPush: new library.LightPushClient(light),
    store: new library.StoreClient(light)
  }
  const letter = new File(['Dear Grace'], 'letter.txt', { type: 'text/plain' })
  const file = await library.uploadFile(clients, letter, { contentTopic: '/release/1/files/plain' })
  await light.close()
  const { publicKey } = await library.loadKeyFile(`${data}/bot.key`)
  return { file, botKey: library.formatKey(publicKey) }
}

async function writeCounters() {
  const { member } = JSON.parse(readFileSync('rln/test/vectors/rln-keystore.json', 'utf8'))
  Object.assign(page, await import(inRln('counter')), await import(inRln('platform')))
  await tab.evaluate(useMessageIds, [member.commitment])
  return await useMessageIds([member.commitment, `${data}/counters.db`])
}

/**
 * Uses one message id in each of 145 epochs, so that the first epoch is forgotten. In the last one, it uses the ids 0 to 2, and
 * id 10 of the range from 10 to 14. It calls the prover's counter, because a proof needs the crate.
 */
async function useMessageIds([commitment, file]) {
  const epochMs = 600_000
  const firstEpochMs = 1_700_000_400_000
  const lastEpochMs = firstEpochMs + 144 * epochMs
  let nowMs = firstEpochMs - epochMs
  const [all, range] = [undefined, { first: 10, last: 14 }].map((messageIds) => {
    const settings = { commitment: BigInt(commitment), epochSeconds: 600, messageIds }
    return new page.Counter(page.createCounterStore(file), settings, () => nowMs)
  })
  const take = (counter) => counter.take(BigInt(nowMs) * 1_000_000n, 20)
  await all.start()
  await range.start()
  while (nowMs < lastEpochMs) {
    nowMs += epochMs
    await take(all)
  }
  for (const counter of [all, all, range]) await take(counter)
  return { firstEpochMs, lastEpochMs }
}

/** Leaves an entry for each thing that can happen to a message. Its id and its payload say which. */
async function writeOutbox([serviceNodes, nowhere, isFirst]) {
  const node = await page.createLightNode({ serviceNodes })
  const unreachable = await page.createLightNode({ serviceNodes: nowhere })
  const states = {}
  const send = async (id, node, isDone, options) => {
    const storage = page.indexedDbStorage('outbox')
    const lightPush = new page.LightPushClient(node)
    const store = new page.StoreClient(node)
    const outbox = await page.createOutbox(
      { lightPush, store, ...(!isFirst && { storage }) },
      { confirm: 'stored', ...options, ...(isFirst && { storage }) }
    )
    const payload = new TextEncoder().encode(id.padEnd(id === 'refused' ? 1_001 : 0))
    await outbox.enqueue({ contentTopic: '/release/1/outbox/plain', payload }, { id })
    do await new Promise((done) => setTimeout(done, 300))
    while (!isDone(outbox.get(id)))
    for (const entry of outbox.list()) states[entry.id] = entry.state
    await outbox.close()
  }
  await send('delivered', node, page.isFinished)
  await send('refused', node, page.isFinished)
  await send('too-old', unreachable, page.isFinished, { maxAgeMs: 100 })
  WebSocket.prototype.send = () => {}
  await send('unanswered', node, ({ state }) => state === 'sending')
  await send('waiting', unreachable, () => true)
  return { states }
}
