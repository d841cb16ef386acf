import { join } from 'node:path'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../../scripts/lib/postgres.ts'
import type { Resources } from './resources.ts'

export const newFile = (resources: Resources) => join(resources.directory(), 'messages.sqlite')

/** Defines tests once for each kind of database. `onlyPostgres` adds those that need the server. */
export function onBothDatabases(
  resources: Resources,
  define: (newDatabase: () => Promise<string>) => void,
  onlyPostgres?: (server: () => Postgres) => void
): void {
  describe('on SQLite', () => define(async () => newFile(resources)))

  describe('on PostgreSQL [slow]', () => {
    let postgres: Postgres
    before(async function () {
      postgres = await startPostgres(findPostgres() ?? this.skip())
    })
    after(() => postgres?.stop())

    define(() => createDatabase(postgres))
    onlyPostgres?.(() => postgres)
  })
}
