import { copyFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { toHex } from 'waku-light/message'
import type { ServiceNode, ServiceNodeOptions } from 'waku-light-service-node'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { readBatches } from '../src/archive/removal-log.ts'
import { runCopy } from '../src/cli/copy.ts'
import { systemClock } from '../src/clock.ts'
import { SILENT_LOGGER } from '../src/logger.ts'
import { ServiceHost } from '../src/protocols/service-host.ts'
import { StorePeers } from '../src/resume/store-peers.ts'
import { runCli } from './helpers/cli.ts'
import { newFile, onBothDatabases } from './helpers/databases.ts'
import { failureOf } from './helpers/failure.ts'
import { fillHistory, KEEP_ALL } from './helpers/history.ts'
import { recordLog } from './helpers/log.ts'
import { CONTENT_TOPIC, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { Resources } from './helpers/resources.ts'

const PROTOCOL = '/waku-light/store-removed/1'
const DAY_MS = 86_400_000

const resources = new Resources()
const start = (database: string, options: ServiceNodeOptions = {}) =>
  resources.node({ database, standalone: true, resume: false, admin: { port: 0 }, ...options })
const naming = (...nodes: ServiceNode[]) => ({ peers: nodes.map((one) => one.multiaddrs[0]!) })
const reach = (count: number, ...nodes: ServiceNode[]) =>
  waitFor(`${count} messages`, () => nodes.every((node) => node.messageCount() === count))
const requestsTo = async (node: ServiceNode) =>
  (await metric(node, `waku_requests_total\\{protocol="${PROTOCOL}",status="200"\\}`)) || 0
const copy = (from: string, to: string) => runCopy(['--database', from, '--to', to], () => {})

/** Gives all databases the same messages, and returns their hashes. */
async function fill(count: number, first: string, ...others: string[]) {
  const hashes = await fillHistory(first, count)
  for (const other of others) {
    await copy(first, other)
  }
  return hashes
}

async function open(database: string, retention = KEEP_ALL, now = systemClock) {
  const archive = await openArchive({ database, retention, now })
  resources.add(() => archive.close())
  return archive
}

describe('the removals of peers', () => {
  afterEach(() => resources.release())

  onBothDatabases(resources, (newDatabase) => {
    it('spread along a chain, from the method and the command, and are logged with their peer', async () => {
      const databases = [await newDatabase(), await newDatabase(), newFile(resources)] as const
      const hashes = await fill(4, ...databases)
      const logged: object[] = []
      const logger = { ...SILENT_LOGGER, info: (data: object) => void logged.push(data) }
      const first = await start(databases[0])
      const second = await start(databases[1], { ...naming(first), logger })
      const third = await start(databases[2], naming(second))
      await waitFor('the first requests', async () => (await requestsTo(second)) > 0)
      const startedAtMs = performance.now()
      await first.remove(hashes[0]!)
      await reach(3, second, third)
      await runCli(['remove', '--database', databases[0], toHex(hashes[1]!), toHex(hashes[2]!)])
      await reach(1, second, third)
      expect(performance.now() - startedAtMs).to.be.below(75_000)
      expect(logged.filter((data) => 'listed' in data)).to.deep.equal([
        { peerId: first.peerId, listed: 1, count: 1 },
        { peerId: first.peerId, listed: 2, count: 2 }
      ])
    })

    it('arrive after an outage, and are fetched only once [slow]', async () => {
      const [source, database] = [await newDatabase(), await newDatabase()]
      await fill(2_300, source, database)
      const peer = await start(source)
      await peer.remove({ contentTopic: CONTENT_TOPIC })
      const node = await start(database, naming(peer))
      await reach(0, node)
      // Three fetches and an announcement. The peer's own announcement can cause one more fetch.
      await waitFor('the last request', async () => (await requestsTo(peer)) >= 4)
      await node.close()
      const sizes: number[] = []
      const { request } = StorePeers.prototype
      StorePeers.prototype.request = async function (this: StorePeers, ...args) {
        const response = await request.apply(this, args)
        sizes.push(response.bytes.length)
        return response
      }
      resources.add(() => Object.assign(StorePeers.prototype, { request }))
      await start(database, naming(peer))
      await waitFor('both announcements and a request', () => sizes.length >= 3)
      expect(new Set(sizes)).to.deep.equal(new Set(['[]'.length]))
    })

    it('do not spread if they are from before the upgrade, until they are repeated', async () => {
      const [old, copied, database] = [newFile(resources), await newDatabase(), newFile(resources)]
      const [earlier, moved] = (await fill(3, old, database)) as [Uint8Array, Uint8Array]
      const archive = await open(old)
      const key = (await archive.pages.findHash(earlier))!
      await archive.remove([{ hash: earlier, timestamp: BigInt(key.time) }])
      await archive.close()
      await runCli(['remove', '--database', old, toHex(moved)])
      await copy(old, copied)
      const peer = await start(copied)
      const node = await start(database, naming(peer))
      await reach(2, node)
      expect((await node.remove(earlier, { dryRun: true })).count).to.equal(1)
      await peer.remove(earlier)
      await reach(1, node)
    })

    it('stay in the log for a week after retention has deleted their tombstones', async () => {
      const database = await newDatabase()
      const [hash] = await fill(1, database)
      const node = await start(database)
      await node.remove(hash!)
      await node.close()
      const keptAfter = async (days: number) => {
        const now = () => systemClock() + BigInt(days * DAY_MS) * 1_000_000n
        const archive = await open(database, { ...KEEP_ALL, maxAgeMs: 1_000 }, now)
        await archive.prune()
        const kept = [
          (await archive.findRemoved([hash!]))[0],
          (await readBatches(archive, 0, 9))[0]
        ]
        await archive.close()
        return kept.map((one) => one !== undefined)
      }
      expect(await keptAfter(6)).to.deep.equal([false, true])
      expect(await keptAfter(8)).to.deep.equal([false, false])
    })
  })

  it('pass through each node of a ring once, and then cause no requests [slow]', async () => {
    const databases = [newFile(resources), newFile(resources), newFile(resources)] as const
    const hashes = await fill(3, ...databases)
    const { logger, lines } = recordLog()
    const nodes = await Promise.all(databases.map((database) => start(database, { logger })))
    for (const [index, node] of nodes.entries()) {
      await node.connect(nodes[(index + 1) % 3]!.multiaddrs[0]!)
    }
    await nodes[0]!.remove(hashes[0]!)
    await reach(2, ...nodes)
    await waitFor('three quiet seconds', async () => {
      const before = (await Promise.all(nodes.map(requestsTo))).join()
      await delay(3_000)
      return before === (await Promise.all(nodes.map(requestsTo))).join()
    })
    expect(lines.filter((line) => line.includes("repeated a peer's"))).to.have.length(2)
  })

  it('are not taken from a stranger, or with ignorePeerRemovals [slow]', async () => {
    const databases = Array.from({ length: 4 }, () => newFile(resources)) as [string, ...string[]]
    const hashes = await fill(3, ...databases)
    const unasked = await start(databases[1]!)
    const stranger = await start(databases[0], naming(unasked))
    const ignoring = await start(databases[2]!, { ...naming(stranger), ignorePeerRemovals: true })
    const control = await start(databases[3]!, naming(stranger))
    await waitFor('the relay', () => stranger.relayPeerCount(TOPIC) === 3)
    for (const [index, hash] of hashes.entries()) {
      await stranger.remove(hash)
      await reach(2 - index, control)
      await waitFor('the news', async () =>
        (await Promise.all([unasked, ignoring].map(requestsTo))).every((count) => count > index)
      )
    }
    expect([unasked.messageCount(), ignoring.messageCount()]).to.deep.equal([3, 3])
  })

  it('are told to no stranger by a restricted node', async () => {
    const node = await start(':memory:', { applications: ['a'] })
    const client = await resources.client()
    await failureOf(client.request(node.multiaddrs[0], PROTOCOL, Uint8Array.of(48)))
    const refused = `waku_requests_total\\{protocol="${PROTOCOL}",status="403"\\}`
    await waitFor('the refusal', async () => (await metric(node, refused)) === 1)
  })

  it('are not missed after a peer has lost a log that was dated ahead', async () => {
    const [source, backup, database] = [newFile(resources), newFile(resources), newFile(resources)]
    const hashes = await fill(2, source, database)
    copyFileSync(source, backup)
    const archive = await open(source)
    const ahead = Buffer.from(String(Date.now() + 365 * DAY_MS))
    await archive.insertAll([], new Map([['removal-log 1', ahead]]))
    await archive.close()
    const [node, privateKey] = [await start(database), await generateKeyPair('Ed25519')]
    for (const [index, file] of [source, backup].entries()) {
      const peer = await start(file, { privateKey })
      await peer.remove(hashes[index]!)
      await node.connect(peer.multiaddrs[0]!)
      await reach(1 - index, node)
      await peer.close()
      await waitFor('the disconnection', () => node.relayPeerCount(TOPIC) === 0)
    }
  })

  it('are asked for again after a failure [slow]', async () => {
    const [source, database] = [newFile(resources), newFile(resources)]
    const [hash] = await fill(1, source, database)
    const peer = await start(source)
    await peer.remove(hash!)
    const { logger, lines } = recordLog()
    const { request } = StorePeers.prototype
    const restore = () => Object.assign(StorePeers.prototype, { request })
    resources.add(restore)
    StorePeers.prototype.request = function (this: StorePeers, to, sent, signal) {
      const fails = to.peerId === peer.peerId
      return fails ? Promise.reject(new Error('reset')) : request.call(this, to, sent, signal)
    }
    const node = await start(database, { ...naming(peer), logger })
    await waitFor('the warning', () => lines.some((line) => line.endsWith('try again: reset')))
    restore()
    await reach(0, node)
  })

  it('leave a peer of 0.9.0 working, and say that it needs its own', async () => {
    const { add } = ServiceHost.prototype
    const restore = () => Object.assign(ServiceHost.prototype, { add })
    resources.add(restore)
    ServiceHost.prototype.add = async function (this: ServiceHost, service) {
      return service.protocol === PROTOCOL ? undefined : await add.call(this, service)
    }
    const database = newFile(resources)
    await fill(2, database)
    const old = await start(database)
    restore()
    const { logger, lines } = recordLog()
    const node = await start(newFile(resources), { ...naming(old), resume: undefined, logger })
    await reach(2, node)
    await waitFor('the note', () => lines.some((line) => line.includes('before 0.10.0')))
    expect(lines.filter((line) => /^(warn|error)/.test(line))).to.deep.equal([])
  })

  it('can be undone as the guide says [slow]', async () => {
    const [first, second, backup] = [newFile(resources), newFile(resources), newFile(resources)]
    const hashes = await fill(2, first, second)
    copyFileSync(first, backup)
    const other = await start(second)
    await other.remove(hashes)
    await other.import([{ contentTopic: CONTENT_TOPIC, time: '2025-03-01', text: 'newer' }])
    const restored = await start(backup, {
      ...naming(other),
      resume: true,
      ignorePeerRemovals: true
    })
    await reach(3, restored)
    await other.close()
    const emptied = await start(newFile(resources), { ...naming(restored), resume: true })
    await reach(3, emptied)
    await restored.close()
    const node = await start(backup, naming(emptied))
    await emptied.remove(hashes[0]!)
    await reach(2, node)
  })
})
