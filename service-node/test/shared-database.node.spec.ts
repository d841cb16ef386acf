import { join } from 'node:path'
import { expect } from 'chai'
import { Client as Database } from 'pg'
import { LIGHT_PUSH_2, LIGHT_PUSH_3, LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import type { ServiceNode, ServiceNodeOptions } from 'waku-light-service-node'
import { findPort } from '../../scripts/lib/ports.ts'
import {
  createDatabase,
  findPgBouncer,
  findPostgres,
  type Postgres,
  startPgBouncer,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import type { Client } from './helpers/client.ts'
import { askFilter, takePushes } from './helpers/filter.ts'
import { recordLog } from './helpers/log.ts'
import { CLUSTER, CONTENT_TOPIC, encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

const HOUR = 3_600_000_000_000n

describe('a node without relay peers, on a database that other nodes share', () => {
  const resources = new Resources()
  let postgres: Postgres
  let database: string
  let directory: string
  let client: Client

  before(async function () {
    postgres = await startPostgres(findPostgres() ?? this.skip())
  })
  after(() => postgres?.stop())
  beforeEach(async () => {
    database = await createDatabase(postgres)
    directory = resources.directory()
    client = await resources.client()
  })
  afterEach(() => resources.release())

  const start = (options: ServiceNodeOptions = {}) =>
    resources.node({ database, now: () => NOW, ...options })
  const keyed = (name: string) => ({ keyFile: join(directory, name) })
  const naming = ({ multiaddrs }: ServiceNode) => ({ peers: multiaddrs.slice(0, 1) })
  const send = async (node: ServiceNode, message: Uint8Array<ArrayBuffer>) =>
    (await push(client, node.multiaddrs[0], message)).statusCode

  /** Returns the status codes of a message that is stored, and of an ephemeral one. */
  const answersOf = async (node: ServiceNode) => [
    await send(node, encodeMessage({ timestamp: NOW })),
    await send(node, encodeMessage({ timestamp: NOW, ephemeral: true }))
  ]

  /** Stops the only relay peer of a node. */
  async function stopPeer(node: ServiceNode, peer: ServiceNode): Promise<void> {
    await waitFor('the relay', () => node.relayPeerCount(TOPIC) === 1)
    await peer.close()
    await waitFor('the end of the relay', () => node.relayPeerCount(TOPIC) === 0)
  }

  async function run(sql: string): Promise<unknown[]> {
    const connection = new Database(database)
    await connection.connect()
    return (await connection.query(sql).finally(() => connection.end())).rows as unknown[]
  }

  /** Leaves the record of a node that has stopped as a crash would have left it some time ago. */
  const crashed = ({ peerId }: ServiceNode, secondsAgo: number) =>
    run(`UPDATE marks SET value = convert_to((convert_from(value, 'UTF8')::jsonb || jsonb_build_object('isRunning', true,
      'seenAtMs', (extract(epoch FROM now()) - ${secondsAgo}) * 1000))::text, 'UTF8') WHERE key = 'node/${peerId}'`)

  it('acknowledges stored and ephemeral messages when the other node has stopped, but none that was not stored', async () => {
    let now = NOW
    const other = await start()
    const node = await start({ ...naming(other), now: () => now })
    await stopPeer(node, other)
    expect(await answersOf(node)).to.deep.equal([200, 200])
    const stored = encodeMessage({ timestamp: NOW })
    await send(node, stored)
    now += HOUR
    expect(await send(node, stored)).to.equal(200)
    expect(await send(node, encodeMessage({ timestamp: NOW }))).to.equal(505)
    expect(await send(node, encodeMessage({ timestamp: undefined }))).to.equal(505)
  })

  it('refuses only ephemeral messages while a node that it cannot reach is running, whatever its clock says', async () => {
    const other = await start({ now: () => NOW - HOUR })
    const { logger, lines } = recordLog()
    const node = await start({ logger })
    expect(await answersOf(node)).to.deep.equal([200, 505])
    expect(lines.join()).to.include("that node's clients will receive it late")
    await other.close()
    expect(await answersOf(node)).to.deep.equal([200, 200])
  })

  it('takes a node for running until ten seconds after its crash', async () => {
    const other = await start()
    const node = await start(naming(other))
    await stopPeer(node, other)
    await crashed(other, 0)
    expect(await answersOf(node)).to.deep.equal([200, 505])
    await crashed(other, 10)
    expect(await answersOf(node)).to.deep.equal([200, 200])
  })

  it('refuses messages as before if its peer has a database of its own, despite the record of an earlier run', async () => {
    await (await start()).close()
    const other = await start({ database: undefined })
    const node = await start(naming(other))
    await stopPeer(node, other)
    expect(await answersOf(node)).to.deep.equal([505, 505])
  })

  describe('[slow]', () => {
    it('is a success for clients of both versions of light push', async () => {
      const other = await start({ now: undefined })
      const node = await start({ ...naming(other), now: undefined })
      await stopPeer(node, other)
      const light = await createLightNode({
        serviceNodes: node.multiaddrs.filter((address) => address.includes('/ws')),
        network: { clusterId: CLUSTER, shards: [0] }
      })
      resources.add(() => light.close())
      for (const protocol of [LIGHT_PUSH_3, LIGHT_PUSH_2]) {
        const message = {
          contentTopic: CONTENT_TOPIC,
          payload: crypto.getRandomValues(new Uint8Array(8))
        }
        const result = await new LightPushClient(light, { protocols: [protocol] }).push(message)
        expect(result).to.include({ status: 'published' })
      }
    })

    it('relays an acknowledged message to the subscribers of the other node once it can', async () => {
      const [node, other] = [await start(), await start()]
      const pushes = await takePushes(client)
      await askFilter(client, other.multiaddrs[0])
      expect(await send(node, encodeMessage({ timestamp: NOW }))).to.equal(200)
      await other.connect(node.multiaddrs[0]!)
      await waitFor('the message', () => pushes.messages.length === 1)
    })

    it('does not warn that it has nobody to resume from while a peer is connected', async () => {
      const { logger, lines } = recordLog()
      const port = await findPort()
      const node = await start({ logger, now: undefined, peers: [`ws://127.0.0.1:${port}`] })
      await send(node, encodeMessage())
      await start({ now: undefined, listen: [`/ip4/127.0.0.1/tcp/${port}/ws`] })
      await node.resumed
      expect(lines.join()).to.not.include('no service node is configured')
    })

    it('knows a named peer that has stopped before its first start', async () => {
      const other = await start()
      const named = naming(other)
      await other.close()
      expect(await answersOf(await start(named))).to.deep.equal([200, 200])
    })

    it('remembers a node that it does not name over a restart, until its peers are changed', async () => {
      const node = await start(keyed('key'))
      await stopPeer(node, await start(naming(node)))
      await node.close()
      const again = await start(keyed('key'))
      expect(await answersOf(again)).to.deep.equal([200, 200])
      await again.close()
      const changed = await start({ ...keyed('key'), peers: ['/ip4/127.0.0.1/tcp/0'] })
      expect(await answersOf(changed)).to.deep.equal([505, 505])
    })

    it('remembers it if peers are only added', async () => {
      const peers = ['/ip4/127.0.0.1/tcp/0']
      const node = await start({ ...keyed('key'), peers })
      await stopPeer(node, await start(naming(node)))
      await node.close()
      const more = await start({ ...keyed('key'), peers: [...peers, '/ip4/127.0.0.2/tcp/0'] })
      expect(await answersOf(more)).to.deep.equal([200, 200])
    })

    it('forgets a node that has moved to a database of its own', async () => {
      const node = await start()
      await stopPeer(node, await start({ ...keyed('key'), ...naming(node) }))
      await stopPeer(node, await start({ ...keyed('key'), ...naming(node), database: undefined }))
      expect(await answersOf(node)).to.deep.equal([505, 505])
    })

    it('counts only the nodes that serve the shard', async () => {
      const node = await start()
      await start({ shards: [1] })
      await start({ clusterId: CLUSTER + 1 })
      expect(await answersOf(node)).to.deep.equal([505, 505])
      await (await start({ shards: [0, 1], changeNetwork: true })).close()
      expect(await answersOf(node)).to.deep.equal([200, 200])
    })

    it('acknowledges nothing while the database is down', async () => {
      const other = await start()
      const node = await start(naming(other))
      await stopPeer(node, other)
      await postgres.kill()
      const answers = await answersOf(node).finally(() => postgres.restart())
      expect(answers).to.deep.equal([500, 505])
      expect(await answersOf(node)).to.deep.equal([200, 200])
    })

    it('renews its record, and deletes all but the hundred newest of other nodes', async () => {
      const node = await start()
      await run(`INSERT INTO marks SELECT 'node/' || n, convert_to('{"isRunning":true,"seenAtMs":' || n || '}', 'UTF8')
        FROM generate_series(1, 150) AS n`)
      await crashed(node, 60)
      const sql = "SELECT FROM marks WHERE key LIKE 'node/%'"
      await waitFor('the heartbeat', async () => (await run(sql)).length === 101)
      expect(await answersOf(await start())).to.deep.equal([200, 505])
    })

    it('needs only the rights that the guide lists, and works through PgBouncer', async function () {
      const program = findPgBouncer() ?? this.skip()
      const pooler = await startPgBouncer(program, database, ['pool_mode = transaction'])
      resources.add(pooler.stop)
      const pooled = await start({ database: pooler.url })
      await run(
        'CREATE ROLE writer LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON messages, marks TO writer'
      )
      const limited = await start({ database: database.replace('postgres@', 'writer@') })
      expect([await answersOf(pooled), await answersOf(limited)].flat()).to.deep.equal([
        200, 505, 200, 505
      ])
      await limited.close()
      expect(await answersOf(pooled)).to.deep.equal([200, 200])
    })
  })
})
