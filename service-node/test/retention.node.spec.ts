import { join } from 'node:path'
import { expect } from 'chai'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { resolveOptions } from '../src/input/resolve-options.ts'
import { fillHistory } from './helpers/history.ts'
import { recordLog } from './helpers/log.ts'
import { encodeMessage } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

const DAY_MS = 86_400_000
const resources = new Resources()

function keepsIn(newDatabase: () => string | Promise<string>): void {
  const LIMITS = {
    'no limit': {},
    '--retention-hours': { maxAgeMs: 30 * DAY_MS },
    '--retention-count': { maxCount: 50 },
    '--retention-bytes': { maxBytes: 1_000_000 }
  }
  for (const [flag, retention] of Object.entries(LIMITS)) {
    it(`deletes only what it is asked to, and says so once: ${flag}`, async () => {
      const database = await newDatabase()
      await fillHistory(database, 100, { payloadBytes: 20_000 })
      const { logger, lines } = recordLog()
      const node = await resources.node({ database, retention, logger, standalone: true })
      const client = await resources.client()
      for (let count = 0; count < 3; count++) {
        await push(
          client,
          node.multiaddrs[0],
          encodeMessage({ payload: new Uint8Array(50_000).fill(count) })
        )
      }
      const isLimited = flag !== 'no limit'
      await waitFor('the count', () =>
        isLimited ? node.messageCount() < 60 : node.messageCount() === 103
      )
      await node.close()
      const expected = isLimited
        ? [/^info .*within these retention limits/, new RegExp(`^warn started deleting.*${flag}`)]
        : [/^info .*keeps all messages/]
      const logged = lines.filter((line) => line.includes('retention'))
      expect(logged).to.have.length(expected.length)
      logged.forEach((line, index) => expect(line).to.match(expected[index]!))
    })
  }
}

describe('the retention of a node', () => {
  afterEach(() => resources.release())

  it('has default limits only in memory', () => {
    const retentionOf = (database?: string) => resolveOptions({ database }).retention
    for (const database of [undefined, ':memory:', ' :memory:\r', 'file:a?mode=memory']) {
      expect(retentionOf(database)).to.deep.equal({ maxAgeMs: 30 * DAY_MS, maxCount: 1_000_000 })
    }
    for (const database of ['memory', 'postgres://db.example/waku']) {
      expect(retentionOf(database)).to.deep.equal({ maxAgeMs: Infinity, maxCount: Infinity })
    }
  })

  describe('on SQLite', () => keepsIn(() => join(resources.directory(), 'messages.sqlite')))

  describe('on PostgreSQL [slow]', () => {
    let postgres: Postgres
    before(async function () {
      postgres = await startPostgres(findPostgres() ?? this.skip())
    })
    after(() => postgres?.stop())

    keepsIn(() => createDatabase(postgres))
  })
})
