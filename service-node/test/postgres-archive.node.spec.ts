import { expect } from 'chai'
import { decodeWakuMessage } from 'waku-light/wire'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import type { Health } from '../src/admin/admin-server.ts'
import type { Archive } from '../src/archive/archive.ts'
import { type ArchivedMessage, toArchivedMessage } from '../src/archive/archived-message.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'

function row(number: number): ArchivedMessage {
  const payload = new TextEncoder().encode(`${number}`)
  const encoded = encodeMessage({ timestamp: NOW + BigInt(number), payload })
  return toArchivedMessage(TOPIC, decodeWakuMessage(encoded), encoded, NOW)
}

describe('PostgresArchive, shared by several nodes [slow]', () => {
  const resources = new Resources()
  const installation = findPostgres()
  let postgres: Postgres
  let database: string

  before(async function () {
    if (installation === undefined) {
      this.skip()
    }
    postgres = await startPostgres(installation)
  })
  after(() => postgres?.stop())
  beforeEach(async () => {
    database = await createDatabase(postgres)
  })
  afterEach(() => resources.release())

  async function open(): Promise<Archive> {
    const retention = { maxAgeMs: 1e12, maxCount: 1e9 }
    const archive = await openArchive({ database, retention, now: () => NOW })
    resources.add(() => archive.close())
    return archive
  }

  it('stores each message once, whichever nodes receive it', async () => {
    const archives = await Promise.all([open(), open(), open()])
    const rows = Array.from({ length: 300 }, (_, number) => row(number))
    const areNew = await Promise.all(
      archives.flatMap((archive, nth) =>
        (nth === 1 ? rows.toReversed() : rows).map((each) => archive.insert(each))
      )
    )
    expect(areNew.filter(Boolean)).to.have.length(300)
    for (const archive of archives) {
      await archive.prune()
      expect(archive.count).to.equal(300)
    }
  })

  it('changes marks in the transaction of the messages, one node after the other', async () => {
    const archives = await Promise.all([open(), open()])
    const add = (mark: Uint8Array | undefined) => Uint8Array.of(...(mark ?? []), 3)
    await Promise.all(
      [0, 1, 2, 3].map((number) =>
        archives[number % 2]!.insertAll([row(number)], new Map([['a', add]]))
      )
    )
    expect(await archives[0].getMark('a')).to.deep.equal(Uint8Array.of(3, 3, 3, 3))
    await archives[1].insertAll([], new Map([['a', undefined]]))
    expect(await archives[0].getMark('a')).to.equal(undefined)
  })

  it('refuses messages while the database is down, keeps what it has acknowledged, and recovers', async () => {
    const archive = await open()
    await archive.insert(row(1))
    await postgres.kill()
    const error = await archive.insert(row(2)).catch((reason: unknown) => reason)
    expect(error).to.have.property('code', 'ERR_DATABASE')
    expect(archive.lastError).to.have.property('code', 'ERR_DATABASE')
    await postgres.restart()
    expect(await archive.insert(row(2))).to.equal(true)
    expect(archive.lastError).to.equal(undefined)
    expect(await archive.insert(row(1))).to.equal(false)
  })

  it('rejects with ERR_DATABASE if the database refuses it', async () => {
    database = database.replace('postgres@', 'nobody:secret@')
    const error = await open().catch((reason: Error) => reason)
    expect(error).to.have.property('code', 'ERR_DATABASE')
    expect((error as Error).message).to.not.contain('secret')
  })

  it('lets a node start while the database is down, and makes it ready afterwards', async () => {
    await postgres.kill()
    const node = await resources.node({
      database,
      standalone: true,
      sync: true,
      admin: { port: 0 }
    })
    const client = await resources.client()
    const health = async () => {
      const response = await fetch(`${node.adminUrl}/health`)
      return { code: response.status, ...((await response.json()) as Health) }
    }
    expect(await health()).to.include({ code: 503, status: 'not-ready' })
    expect((await health()).reason).to.match(/^the archive is unavailable: /)
    const encoded = encodeMessage()
    expect(await push(client, node.multiaddrs[0], encoded)).to.have.property('statusCode', 500)
    expect(await query(client, node.multiaddrs[0])).to.have.property('statusCode', 500)
    await postgres.restart()
    await waitFor('the node to be ready', async () => (await health()).code === 200)
    expect(await push(client, node.multiaddrs[0], encoded)).to.have.property('statusCode', 200)
    expect((await query(client, node.multiaddrs[0])).hashes).to.have.length(1)
  })
})
