import { execFile } from 'node:child_process'
import { cp, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build as esbuild } from 'esbuild'
import { build, createServer, preview } from 'vite'
import { findPort } from '../../../scripts/lib/ports.ts'
import { installDateEnv } from '../../helpers/install-date.ts'

const ROOT = join(import.meta.dirname, '../../..')
const POLICY =
  "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; connect-src 'self' http://127.0.0.1:* ws://127.0.0.1:*"

export interface App {
  readonly folder: string
  /** What the package's command wrote. */
  readonly files: string
  /** The address of the page: built by Vite, from its development server, or built by esbuild. */
  url(settings: object, mode?: 'build' | 'dev' | 'esbuild'): Promise<string>
  run(program: string, ...args: string[]): Promise<string>
  close(): Promise<void>
}

/** Sets up a Vite app as the guide says, from the packed package. Needs `npm run build`. */
export async function installApp(): Promise<App> {
  const folder = await mkdtemp(join(tmpdir(), 'rln-app-'))
  const env = { ...process.env, ...installDateEnv() }
  const run: App['run'] = async (program, ...args) =>
    (await promisify(execFile)(program, args, { cwd: folder, env })).stdout.trim()
  await cp(join(import.meta.dirname, 'app'), folder, { recursive: true })
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }')
  const tarball = await run('npm', 'pack', '--silent', '--ignore-scripts', join(ROOT, 'rln'))
  await run('npm', 'install', '--no-audit', '--ignore-scripts', `./${tarball}`)
  await symlink(ROOT, join(folder, 'node_modules/waku-light'))
  await run('node_modules/.bin/waku-light-rln', 'public/rln')

  const address = { host: '127.0.0.1', port: await findPort() }
  const config = { root: folder, logLevel: 'error', server: address, preview: address } as const
  const start = {
    build: () => build(config).then(() => preview(config)),
    dev: async () => (await createServer(config)).listen(),
    async esbuild() {
      const outDir = join(folder, 'node_modules/.esbuild')
      const entryPoints = {
        main: './main.js',
        'worker.browser': 'waku-light-rln/worker.browser.js'
      }
      await esbuild({
        absWorkingDir: folder,
        entryPoints,
        bundle: true,
        format: 'esm',
        outdir: outDir
      })
      await cp(join(folder, 'public'), outDir, { recursive: true })
      await cp(join(folder, 'index.html'), join(outDir, 'index.html'))
      const headers = { 'content-security-policy': POLICY }
      return preview({
        ...config,
        base: '/base/',
        build: { outDir },
        preview: { ...address, headers }
      })
    }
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
