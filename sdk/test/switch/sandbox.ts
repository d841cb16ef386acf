// A folder in which `npm run switch` and real package managers are quick: its clone of waku-light and its registry have only tiny packages.
import { execFileSync, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Manifest } from '../../switch/json-file.ts'

/** The text of each file, or its JSON. */
export type Files = Record<string, string | object>

export interface Outcome {
  readonly code: number | null
  readonly output: string
}

export interface Sandbox {
  readonly root: string
  /** Runs a command line in a folder of the sandbox, and throws if it fails. */
  exec(folder: string, line: string): Promise<void>
  /** Runs the command on a folder. Interrupts it once its output matches `interruptAt`. */
  runSwitch(folder: string, interruptAt?: RegExp): Promise<Outcome>
  close(): void
}

const CLONE: Files = {
  'package.json': { name: 'waku-light', version: '1.0.0', type: 'module', files: ['dist'] },
  'sdk/package.json': { name: 'waku-light-sdk', version: '1.0.0' },
  'sdk/dist/index.js': '',
  'dist/waku-light.min.js': ''
}

/**
 * @param published - the packages of the registry, oldest version first
 * @param path - where to look for the package managers
 */
export async function createSandbox(
  published: readonly (Manifest & { os?: string[] })[],
  path: string | undefined = process.env.PATH
): Promise<Sandbox> {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'switch-')))
  writeFiles(join(root, 'clone'), CLONE)
  const scripts = join(root, 'clone/sdk/switch')
  cpSync(join(import.meta.dirname, '../../switch'), scripts, { recursive: true })

  const answers = new Map<string, string | Buffer>()
  const registry = createServer((request, response) => {
    const answer = answers.get(decodeURIComponent(String(request.url)))
    response.writeHead(answer === undefined ? 404 : 200).end(answer ?? '{}')
  })
  await once(registry.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(registry.address() as AddressInfo).port}`
  for (const [name, manifests] of Map.groupBy(published, ({ name }) => String(name))) {
    const versions = manifests.map((manifest) => {
      writeFiles(root, { 'package/package.json': manifest })
      const tarball = execFileSync('tar', ['-czf', '-', 'package'], { cwd: root })
      const path = `/${name}/-/${name.split('/').at(-1)}-${manifest.version}.tgz`
      const integrity = `sha512-${createHash('sha512').update(tarball).digest('base64')}`
      answers.set(path, tarball)
      return [manifest.version, { ...manifest, dist: { tarball: url + path, integrity } }]
    })
    const tags = { latest: manifests.at(-1)?.version }
    const document = { name, 'dist-tags': tags, versions: Object.fromEntries(versions) }
    answers.set(`/${name}`, JSON.stringify(document))
  }

  const env = {
    ...process.env,
    PATH: path,
    npm_config_local_prefix: undefined,
    // This registry has no dates of publication.
    npm_config_before: undefined,
    pnpm_config_minimum_release_age: undefined,
    npm_config_registry: url,
    npm_config_cache: join(root, 'cache'),
    pnpm_config_registry: url,
    pnpm_config_cache_dir: join(root, 'cache/pnpm'),
    pnpm_config_store_dir: join(root, 'cache/store'),
    pnpm_config_update_notifier: 'false',
    npm_config_audit: 'false',
    npm_config_update_notifier: 'false'
  }
  const run = async (folder: string, words: string[], interruptAt?: RegExp): Promise<Outcome> => {
    const cwd = join(root, folder)
    const child = spawn(String(words[0]), words.slice(1), { cwd, env: { ...env, INIT_CWD: cwd } })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text
        if (!child.killed && interruptAt?.test(output)) {
          child.kill('SIGINT')
        }
      })
    }
    await once(child, 'close')
    return { code: child.exitCode, output }
  }
  return {
    root,
    async exec(folder, line) {
      const { code, output } = await run(folder, line.split(' '))
      if (code !== 0) {
        throw new Error(`\`${line}\` failed in ${folder}: ${output}`)
      }
    },
    runSwitch: (folder, interruptAt) =>
      run(folder, [process.execPath, join(scripts, 'main.ts'), '.'], interruptAt),
    close() {
      registry.close()
      rmSync(root, { recursive: true })
    }
  }
}

/** Gives each test of a suite an empty folder. */
export function useFolder(): () => string {
  let folder: string
  beforeEach(() => {
    folder = realpathSync(mkdtempSync(join(tmpdir(), 'switch-')))
  })
  afterEach(() => rmSync(folder, { recursive: true }))
  return () => folder
}

export function writeFiles(folder: string, files: Files): void {
  for (const [file, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    const text = typeof content === 'string' ? content : JSON.stringify(content)
    writeFileSync(join(folder, file), text)
  }
}

/** Describes every file and link, those of node_modules too. */
export function snapshot(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name)
    if (entry.isDirectory()) {
      return [path, ...snapshot(path)]
    }
    const content = entry.isSymbolicLink() ? readlinkSync(path) : readFileSync(path)
    return `${path} ${createHash('sha1').update(content).digest('hex')}`
  })
}

/** Like `describe`, but skips the tests on Windows, where the command refuses to run. */
export function describeOnPosix(title: string, define: () => void): void {
  const suite = process.platform === 'win32' ? describe.skip : describe
  suite(title, define)
}
