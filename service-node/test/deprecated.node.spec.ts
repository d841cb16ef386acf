import { serialize } from 'node:v8'
import { expect } from 'chai'
import { METADATA_PROTOCOL } from 'waku-light/wire'
import { DEFAULT_OPTIONS } from 'waku-light-service-node'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { SqliteArchive } from '../src/archive/sqlite-archive.ts'
import { CLUSTER, encodeMessage, makeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { startStorePeer } from './helpers/store-peer.ts'
import { NO_LIMITS } from './reference-node/limits.ts'
import { ReferenceNode } from './reference-node/reference-node.ts'

const MINUTE = 60_000_000_000n
const now = (): bigint => NOW

describe('programs and files of the first release', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('keeps messages in databaseFile, also next to the defaults', async () => {
    const databaseFile = `${resources.directory()}/a.db`
    const first = await resources.node({ databaseFile, standalone: true, now })
    await push(await resources.client(), first.multiaddrs[0], encodeMessage({ timestamp: NOW }))
    await first.close()
    expect(
      (await resources.node({ ...DEFAULT_OPTIONS, databaseFile, now })).messageCount()
    ).to.equal(1)
    expect(DEFAULT_OPTIONS.databaseFile).to.equal(':memory:')
    expect(DEFAULT_OPTIONS.rateLimits.store.perPeer.count).to.equal(2000)
  })

  it('disconnects a peer that stays silent for metadataTimeoutMs', async () => {
    const node = await resources.node({ metadataTimeoutMs: 200, handshakeTimeoutMs: 3_600_000 })
    const peer = await ReferenceNode.start({ clusterId: CLUSTER, shards: [0] })
    resources.add(() => peer.stop())
    peer.answer(METADATA_PROTOCOL, () => undefined)
    expect(await node.connect(peer.address).catch((error: Error) => error)).to.have.property(
      'code',
      'ERR_CONNECTION'
    )
  })

  it('asks its peer every resume.markIntervalMs', async () => {
    const peer = await startStorePeer(resources, () => ({}))
    await peer.dial(await resources.node({ resume: { markIntervalMs: 10 } }))
    await waitFor('many queries', () => peer.requests.length > 15)
  })

  for (const [awayMinutes, added, fromMinutes] of [
    [120n, 1, 121n],
    [600n, 2, 360n]
  ] as const) {
    it(`continues from a mark that is ${awayMinutes} minutes old, and reports it in the earlier fields`, async () => {
      const databaseFile = `${resources.directory()}/a.db`
      const archive = new SqliteArchive({ ...DEFAULT_OPTIONS, database: databaseFile, now })
      const coveredUntil = NOW - awayMinutes * MINUTE
      const key = JSON.stringify([`waku-light/resume/1/["${TOPIC}"]`, TOPIC])
      await archive.insertAll([], new Map([[key, serialize({ coveredUntil, gaps: [] })]]))
      archive.close()
      const peer = await ReferenceNode.start({ clusterId: CLUSTER, shards: [0], limits: NO_LIMITS })
      resources.add(() => peer.stop())
      for (const minutes of [30n, 200n]) {
        peer.archive.add(makeMessage({ timestamp: NOW - minutes * MINUTE }), TOPIC)
      }

      const node = await resources.node({ databaseFile, peers: [peer.address], now })
      const resumed = await node.resumed
      const resumedFrom = NOW - fromMinutes * MINUTE
      expect(resumed).to.deep.include({
        added,
        fetched: added,
        missing: 0,
        resumedFrom,
        resumedTo: NOW,
        completeness: 'complete',
        clockSetBack: false,
        gap: awayMinutes > 360n ? { from: coveredUntil - MINUTE, to: resumedFrom } : undefined
      })
      expect(resumed).to.have.property('bytes').above(100)
      await waitFor('the comparison of the older history', () => node.messageCount() === 2)
    })
  }
})
