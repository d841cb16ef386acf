import { execFile } from 'node:child_process'
import { cp, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build, createServer, preview } from 'vite'

const ROOT = join(import.meta.dirname, '../../..')

export interface App {
  readonly folder: string
  /** What the package's command wrote. */
  readonly files: string
  /** The address of the page: built, or from Vite's development server. */
  url(settings: object, mode?: 'build' | 'dev'): Promise<string>
  run(program: string, ...args: string[]): Promise<string>
  close(): Promise<void>
}

/** Sets up a Vite app as the guide says, from the packed package. Needs `npm run build`. */
export async function installApp(): Promise<App> {
  const folder = await mkdtemp(join(tmpdir(), 'rln-app-'))
  const run: App['run'] = async (program, ...args) =>
    (await promisify(execFile)(program, args, { cwd: folder })).stdout.trim()
  await cp(join(import.meta.dirname, 'app'), folder, { recursive: true })
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }')
  const tarball = await run('npm', 'pack', '--silent', '--ignore-scripts', join(ROOT, 'rln'))
  await run('npm', 'install', '--prefer-offline', '--no-audit', '--ignore-scripts', `./${tarball}`)
  await symlink(ROOT, join(folder, 'node_modules/waku-light'))
  await run('node_modules/.bin/waku-light-rln', 'public/rln')

  const address = { host: '127.0.0.1', port: 0 }
  const config = { root: folder, logLevel: 'error', server: address, preview: address } as const
  const start = {
    build: () => build(config).then(() => preview(config)),
    dev: async () => (await createServer(config)).listen()
  }
  const servers = new Map<string, Awaited<ReturnType<(typeof start)['build' | 'dev']>>>()
  return {
    folder,
    files: join(folder, 'public/rln'),
    run,
    async url(settings, mode = 'build') {
      const server = servers.get(mode) ?? (await start[mode]())
      servers.set(mode, server)
      return `${server.resolvedUrls!.local[0]!}#${encodeURIComponent(JSON.stringify(settings))}`
    },
    async close() {
      await Promise.all([...servers.values()].map((server) => server.close()))
      await rm(folder, { recursive: true, maxRetries: 5 })
    }
  }
}
