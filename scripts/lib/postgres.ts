import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chownSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { findPort } from './ports.ts'

/** Debian keeps each version here, outside the PATH. */
const DEBIAN = '/usr/lib/postgresql'

const MISSING =
  'PostgreSQL is not installed. Run `apt-get install postgresql`, or put its `postgres` on the PATH'

const MAX_ATTEMPTS = 100

/** PostgreSQL refuses to run as root. This is the user `nobody`. */
const UNPRIVILEGED = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : {}

/** A PostgreSQL server with an empty database. */
export interface Postgres {
  readonly url: string
  /** Where its files are. Deleted at the end of this process. */
  readonly directory: string
  /** Kills the server without a warning, as a crash does. */
  kill(): Promise<void>
  /** Starts it again with the same data, and further settings such as `ssl=on`. */
  restart(settings?: readonly string[]): Promise<void>
  /** Stops it, and deletes its data. */
  stop(): Promise<void>
}

/** Returns the directory of an installed PostgreSQL, or undefined. With REQUIRE_POSTGRES, as in CI, it throws instead, so that no test is skipped. */
export function findPostgres(): string | undefined {
  const directories = (process.env.PATH ?? '')
    .split(delimiter)
    .map((directory) => join(directory, 'postgres'))
    .filter((file) => existsSync(file))
    .map((file) => dirname(dirname(realpathSync(file))))
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).map((name) => join(DEBIAN, name)) : []
  const found = [...versions.reverse(), ...directories].find((home) =>
    existsSync(join(home, 'bin/initdb'))
  )
  if (found === undefined && process.env.REQUIRE_POSTGRES !== undefined) {
    throw new Error(MISSING)
  }
  return found
}

/** Returns the directory of an installed PostgreSQL, or throws an error that says how to install it. */
export function installPostgres(): string {
  const found = findPostgres()
  if (found === undefined) {
    throw new Error(MISSING)
  }
  return found
}

/**
 * Starts a server in a temporary directory. It listens on a socket in it, so that it needs no port.
 *
 * @param home - see {@link findPostgres}
 */
export async function startPostgres(home: string): Promise<Postgres> {
  const directory = mkdtempSync(join(tmpdir(), 'waku-light-postgres-'))
  const data = join(directory, 'data')
  if (UNPRIVILEGED.uid !== undefined) {
    chownSync(directory, UNPRIVILEGED.uid, UNPRIVILEGED.gid)
  }
  const options = { ...UNPRIVILEGED, cwd: directory, env: { LC_ALL: 'C' } }
  const initArguments = ['-D', data, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-sync']
  execFileSync(join(home, 'bin/initdb'), initArguments, { ...options, stdio: 'ignore' })

  const run = async (others: readonly string[] = []): Promise<ChildProcess> => {
    // Without fsync, data survives a crash of the server, but not of the machine.
    const settings = [
      'listen_addresses=',
      `unix_socket_directories=${directory}`,
      'fsync=off',
      ...others
    ]
    for (let attempts = 0; attempts < MAX_ATTEMPTS; attempts++) {
      const server = spawn(
        join(home, 'bin/postgres'),
        ['-D', data, ...settings.flatMap((setting) => ['-c', setting])],
        {
          ...options,
          stdio: ['ignore', 'ignore', 'pipe']
        }
      )
      const lines = createInterface(server.stderr)
      const isReady = new Promise<boolean>((resolve) => {
        lines.on('line', (line) => line.includes('ready to accept connections') && resolve(true))
        server.on('exit', () => resolve(false))
      })
      if (await isReady) {
        return server
      }
      await sleep(100) // Processes of a killed server may still be ending.
    }
    throw new Error(`${home}/bin/postgres does not start`)
  }
  let server = await run()
  const end = async (signal: NodeJS.Signals): Promise<void> => {
    if (server.exitCode === null && server.signalCode === null) {
      const ended = once(server, 'exit')
      server.kill(signal)
      await ended
    }
  }
  const abandon = (): void => {
    server.kill('SIGQUIT')
    rmSync(directory, { recursive: true, force: true })
  }
  process.on('exit', abandon)
  return {
    directory,
    url: `postgres://postgres@localhost/postgres?host=${encodeURIComponent(directory)}`,
    async kill() {
      const children = childrenOf(server.pid)
      await end('SIGKILL')
      for (const pid of children) {
        try {
          process.kill(pid, 'SIGKILL')
        } catch {
          // It has noticed the end of the server.
        }
      }
    },
    async restart(settings) {
      server = await run(settings)
    },
    async stop() {
      process.off('exit', abandon)
      await end('SIGINT')
      rmSync(directory, { recursive: true, force: true })
    }
  }
}

/** Returns the path of an installed PgBouncer, or undefined. With REQUIRE_POSTGRES, it throws instead. */
export function findPgBouncer(): string | undefined {
  const found = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin']
    .map((directory) => join(directory, 'pgbouncer'))
    .find((file) => existsSync(file))
  if (found === undefined && process.env.REQUIRE_POSTGRES !== undefined) {
    throw new Error('PgBouncer is not installed. Run `apt-get install pgbouncer`')
  }
  return found
}

/**
 * Starts PgBouncer on loopback, in front of one database.
 *
 * @param program - see {@link findPgBouncer}
 * @param database - from {@link createDatabase}
 * @param settings - lines of its configuration, such as `pool_mode = transaction`
 */
export async function startPgBouncer(
  program: string,
  database: string,
  settings: readonly string[]
): Promise<{ readonly url: string; stop(): Promise<void> }> {
  const { pathname, searchParams } = new URL(database)
  const directory = searchParams.get('host') ?? ''
  const users = join(directory, 'pgbouncer-users.txt')
  writeFileSync(users, '"postgres" ""\n', { mode: 0o644 })
  for (let attempts = 0; attempts < MAX_ATTEMPTS / 10; attempts++) {
    const port = await findPort()
    const file = join(directory, `pgbouncer-${port}.ini`)
    const lines = [
      '[databases]',
      `waku = host=${directory} dbname=${pathname.slice(1)}`,
      '[pgbouncer]',
      'listen_addr = 127.0.0.1',
      `listen_port = ${port}`,
      'unix_socket_dir =',
      'auth_type = trust',
      `auth_file = ${users}`,
      ...settings
    ]
    writeFileSync(file, `${lines.join('\n')}\n`, { mode: 0o644 })
    const pooler = spawn(program, [file], { ...UNPRIVILEGED, stdio: ['ignore', 'ignore', 'pipe'] })
    const abandon = (): void => void pooler.kill('SIGKILL')
    process.on('exit', abandon)
    const ended = once(pooler, 'exit').then(() => void process.off('exit', abandon))
    const isReady = new Promise<boolean>((resolve) => {
      createInterface(pooler.stderr).on('line', (line) => /process up/.test(line) && resolve(true))
    })
    if (await Promise.race([isReady, ended])) {
      return {
        url: `postgres://postgres@127.0.0.1:${port}/waku`,
        async stop() {
          abandon()
          await ended
        }
      }
    }
  }
  throw new Error(`${program} does not start`)
}

/** The processes of the server that answer queries go on for a moment without it. Linux only. */
function childrenOf(pid: number | undefined): number[] {
  try {
    const list = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
    return list.split(' ').filter(Boolean).map(Number)
  } catch {
    return []
  }
}

/** Creates another empty database, and returns its URL. */
export async function createDatabase({ url }: Postgres, settings = ''): Promise<string> {
  const { Pool } = await import('pg')
  const pool = new Pool({ connectionString: url })
  pool.on('error', () => {}) // The server may stop before the connection is closed.
  const name = `db_${crypto.randomUUID().replaceAll('-', '')}`
  await pool.query(`CREATE DATABASE ${name} ${settings}`)
  await pool.end()
  return url.replace('/postgres?', `/${name}?`)
}
