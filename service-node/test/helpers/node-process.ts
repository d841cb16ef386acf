import { exec, fork, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { ROOT } from './cli.ts'
import { CLUSTER } from './messages.ts'
import type { Resources } from './resources.ts'

/** `model` is our model of logos-delivery. */
export type NodeKind = 'this version' | '0.3.0' | 'model'

const COMMIT = '7602a70'

/** False in a copy without the git history, which holds 0.3.0. */
export const hasOldRelease = () =>
  spawnSync('git', ['cat-file', '-e', COMMIT], { cwd: ROOT }).status === 0

let installing: Promise<string> | undefined

/** Installs 0.3.0 with the dependencies that it had, and returns its folder. */
async function installOldRelease(): Promise<string> {
  const folder = join(ROOT, '.cache', `release-${COMMIT}`)
  const mark = join(folder, 'installed')
  if (!existsSync(mark)) {
    mkdirSync(folder, { recursive: true })
    const unpack = `git -C ../.. archive ${COMMIT} | tar -x`
    const install = 'npm ci --prefix . --omit=dev --ignore-scripts --prefer-offline --no-audit'
    await promisify(exec)(`${unpack} && ${install}`, { cwd: folder })
    writeFileSync(mark, '')
  }
  return folder
}

/** Starts a node in a process of its own, which a test can stall. */
export async function startNodeProcess(
  resources: Resources,
  kind: NodeKind,
  given: ServiceNodeOptions = {}
) {
  if (kind === '0.3.0') {
    installing ??= installOldRelease()
  }
  const root = kind === '0.3.0' ? await installing! : ROOT
  const options = { clusterId: CLUSTER, listen: ['/ip4/127.0.0.1/tcp/0/ws'], ...given }
  const child = fork(
    new URL('node-process-main.ts', import.meta.url),
    [kind, JSON.stringify(options)],
    {
      execArgv: [
        '--no-warnings',
        `--import=${pathToFileURL(join(root, 'scripts/use-sources.js')).href}`
      ]
    }
  )
  resources.add(() => child.kill('SIGKILL'))
  const exited = once(child, 'exit')
  const [address] = await Promise.race([once(child, 'message'), exited])
  if (typeof address !== 'string') {
    throw new Error(`the node (${kind}) has ended with ${address}`)
  }
  return { address, child, exited }
}
