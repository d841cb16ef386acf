import { expect } from 'chai'
import { toPubsubTopic } from 'waku-light/message'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { createDatabase } from '../../scripts/lib/postgres.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { runCopy } from '../src/cli/copy.ts'
import { runCli } from './helpers/cli.ts'
import { newFile, onBothDatabases } from './helpers/databases.ts'
import { failureOf } from './helpers/failure.ts'
import { fillHistory } from './helpers/history.ts'
import { recordLog } from './helpers/log.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'

const EIGHT = { clusterId: 66, shardCount: 8 }
const SIXTEEN = { clusterId: 66, shardCount: 16 }
const RIGHT_FLAGS = '--cluster-id 66 --shard-count 8'

const pubsubTopicOf = (contentTopic: string, { clusterId, shardCount } = EIGHT) =>
  toPubsubTopic(contentTopic, { clusterId, shards: [...Array(shardCount).keys()] })
const TOPICS = Array.from({ length: 20 }, (_, nth) => `/app${nth}/1/lobby/plain`)
const [STAYS, MOVES] = [true, false].map(
  (stays) =>
    TOPICS.find(
      (one) =>
        !pubsubTopicOf(one).endsWith('/0') &&
        (pubsubTopicOf(one) === pubsubTopicOf(one, SIXTEEN)) === stays
    )!
) as [string, string]

const SHARD = Number(pubsubTopicOf(STAYS).at(-1))

const resources = new Resources()

/** Adds messages as a release that records no network. */
const addOld = (
  database: string,
  contentTopic: string,
  pubsubTopic = pubsubTopicOf(contentTopic)
) => fillHistory(database, 2, { contentTopic, pubsubTopic })

/** Starts and stops a node. Returns its error or its warnings, or 'starts'. */
async function outcome(database: string, options: ServiceNodeOptions): Promise<string> {
  const { logger, lines } = recordLog()
  try {
    await (await resources.node({ database, logger, resume: false, ...options })).close()
    return lines.filter((line) => line.startsWith('warn')).join() || 'starts'
  } catch (error) {
    expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'database' })
    return (error as Error).message
  }
}

async function create(database: string, options: ServiceNodeOptions = EIGHT): Promise<string> {
  const node = await resources.node({ database, ...options })
  await node.import([{ contentTopic: STAYS, time: '2025-03-01', text: 'hello' }])
  await node.close()
  return database
}

describe('the network of a database', () => {
  afterEach(() => resources.release())

  onBothDatabases(
    resources,
    (newDatabase) => {
      it('refuses another cluster or shard count, and deletes nothing', async () => {
        const database = await create(await newDatabase())
        const others = [
          { clusterId: 66 },
          SIXTEEN,
          { ...EIGHT, clusterId: 0 },
          { clusterId: 66, shards: [0] },
          { clusterId: 66, shards: [SHARD, 8] }
        ]
        for (const options of others) {
          const retention = { maxAgeMs: 1 }
          expect(await outcome(database, { ...options, retention })).to.include(`${RIGHT_FLAGS} (`)
        }
        for (const options of [
          { ...EIGHT, shards: [0] },
          { clusterId: 66, shards: [SHARD] },
          EIGHT
        ]) {
          expect(await outcome(database, options)).to.equal('starts')
        }
        expect((await resources.node({ database, ...EIGHT })).messageCount()).to.equal(1)
      })

      it('changes on purpose, or while the database is empty', async () => {
        const database = await newDatabase()
        expect(await outcome(database, { clusterId: 0 })).to.equal('starts')
        await create(database)
        const changed = await outcome(database, { ...SIXTEEN, changeNetwork: true })
        expect(changed).to.include('Remove --change-network')
        expect(await outcome(database, SIXTEEN)).to.equal('starts')
        expect(await outcome(database, EIGHT)).to.include('--shard-count 16')
      })

      it('is judged by the messages if it is not recorded', async () => {
        const database = await newDatabase()
        await addOld(database, STAYS)
        await addOld(database, MOVES)
        const others = [
          { clusterId: 66 },
          { clusterId: 66, shards: [0] },
          { ...EIGHT, clusterId: 0 }
        ]
        for (const options of [SIXTEEN, ...others]) {
          expect(await outcome(database, options)).to.include(`may be ${RIGHT_FLAGS}`)
        }
        expect(await outcome(database, { clusterId: 66, shards: [SHARD] })).to.equal('starts')
        expect(await outcome(database, EIGHT)).to.equal('starts')
        expect(await outcome(database, SIXTEEN)).to.include(`with ${RIGHT_FLAGS}`)
      })

      it('is also judged by an app that has only posted long ago', async () => {
        const database = await newDatabase()
        const contentTopic = Array.from({ length: 200 }, (_, nth) => `/other${nth}/1/a/b`).find(
          (one) => pubsubTopicOf(one, SIXTEEN).endsWith(`/${SHARD + 8}`)
        )!
        const pubsubTopic = pubsubTopicOf(STAYS)
        await fillHistory(database, 600, { contentTopic: STAYS, pubsubTopic })
        await fillHistory(database, 1, { contentTopic, pubsubTopic, ageMs: 200 * 86_400_000 })
        expect(await outcome(database, SIXTEEN)).to.include(RIGHT_FLAGS)
      })

      it('does not lock out the right flags after a start with others that the messages fit', async () => {
        const database = await newDatabase()
        await addOld(database, STAYS)
        expect(await outcome(database, SIXTEEN)).to.equal('starts')
        expect(await outcome(database, EIGHT)).to.equal('starts')
      })

      it('is any of several that the messages have, with a warning', async () => {
        const database = await newDatabase()
        await addOld(database, MOVES)
        await addOld(database, MOVES, pubsubTopicOf(MOVES, SIXTEEN))
        await addOld(database, MOVES, '/waku/2/rs/0/0')
        for (const options of [EIGHT, SIXTEEN, { clusterId: 0 }, EIGHT]) {
          expect(await outcome(database, options)).to.match(/^warn .*several networks/)
        }
        expect(await outcome(database, { ...EIGHT, clusterId: 7 })).to.include('another network')
      })

      it('goes into a copy', async () => {
        const [source, database] = [await create(newFile(resources)), await newDatabase()]
        await runCopy(['--database', source, '--to', database], () => {})
        expect(await outcome(database, SIXTEEN)).to.include(RIGHT_FLAGS)
        const other = await create(newFile(resources), SIXTEEN)
        const old = newFile(resources)
        await addOld(old, STAYS, '/waku/2/rs/7/0')
        for (const [from, to] of [
          [other, database],
          [old, database],
          [database, old]
        ] as const) {
          const error = await failureOf(runCopy(['--database', from, '--to', to], () => {}))
          expect(error.message).to.include('--to is of another network')
        }
      })
    },
    (server) => {
      it('keeps a node that started during an outage from serving an empty history', async () => {
        const database = await create(await createDatabase(server()))
        await server().kill()
        const node = await resources.node({ database, clusterId: 42, admin: { port: 0 } })
        await server().restart()
        const health = async () => await (await fetch(`${node.adminUrl}/health`)).text()
        await waitFor('the reason', async () => (await health()).includes(RIGHT_FLAGS))
        const { statusCode } = await query(await resources.client(), node.multiaddrs[0])
        expect(statusCode).to.equal(500)
      })
    }
  )

  it('lets an app that chooses its shards keep its flags', async () => {
    const [counted, listed] = [newFile(resources), newFile(resources)]
    await addOld(counted, 'a topic without a shard', '/waku/2/rs/66/5')
    expect(await outcome(counted, { clusterId: 66 })).to.include(RIGHT_FLAGS)
    expect(await outcome(counted, EIGHT)).to.equal('starts')
    await addOld(listed, STAYS, '/waku/2/rs/66/1')
    await addOld(listed, STAYS, '/waku/2/rs/66/2')
    expect(await outcome(listed, { clusterId: 66, shards: [1, 2] })).to.equal('starts')
  })

  it('is not a list of shards with which clients would look elsewhere', async () => {
    const [old, recorded] = [newFile(resources), await create(newFile(resources))]
    await addOld(old, STAYS, '/waku/2/rs/66/0')
    expect(await outcome(old, { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] })).to.include(
      'another network'
    )
    const moves = (count: number) =>
      !pubsubTopicOf(STAYS, { clusterId: 66, shardCount: count }).endsWith(`/${SHARD}`)
    const count = [7, 6, 5, 4, 3].find((one) => one > SHARD && moves(one))!
    expect(await outcome(recorded, { clusterId: 66, shards: [...Array(count).keys()] })).to.include(
      RIGHT_FLAGS
    )
  })

  it('takes a count in place of a list, if clients still find all messages', async () => {
    const database = await create(newFile(resources), { clusterId: 66, shards: [SHARD] })
    expect(await outcome(database, { ...EIGHT, shards: [SHARD] })).to.equal('starts')
  })

  it('is the list of shards if there is no count', async () => {
    const database = await create(newFile(resources), { clusterId: 66, shards: [SHARD + 1] })
    for (const options of [{ shards: [0] }, { shards: [0, SHARD + 1] }, { shardCount: 16 }, {}]) {
      const text = await outcome(database, { clusterId: 66, ...options })
      expect(text).to.include(`with --cluster-id 66 --shard ${SHARD + 1} (`)
    }
  })

  it('is named by the command [slow]', async () => {
    const { code, stderr } = await runCli(['--database', await create(newFile(resources))])
    expect([code, stderr.includes(RIGHT_FLAGS)]).to.deep.equal([2, true])
  })
})
