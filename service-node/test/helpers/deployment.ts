// Runs the deployment of service-node/docs/deploying.md on loopback.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { expect } from 'chai'
import { findPort } from '../../../scripts/lib/ports.ts'
import { waitFor } from '../../../test/helpers/wait-for.ts'
import { CLI } from './cli.ts'
import { unpackDebianPackage } from './debian.ts'
import { readFixture } from './fixtures.ts'
import type { Resources } from './resources.ts'

/** Where Debian installs nginx. */
export const NGINX = '/usr/sbin/nginx'

/** The text of the guide. */
const GUIDE = readFileSync(new URL('../../docs/deploying.md', import.meta.url), 'utf8')

/** The arguments of the node in the guide's systemd unit. */
export const GUIDE_FLAGS = (/^ExecStart=\S+ \S+((?:.*\\\n)*.*)/m.exec(GUIDE)?.[1] ?? '')
  .split(/[\s\\]+/)
  .filter((word) => word !== '')

const GUIDE_ENVIRONMENT = Object.fromEntries(
  (/^Environment=(.*)/m.exec(GUIDE)?.[1]?.split(' ') ?? []).map((each) => each.split(/=(.*)/, 2))
)

/** Root runs the programs as `nobody`. */
const USER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined

/** Whether a user other than root can run the node. It cannot if the clone is in root's home. */
export function canRunUnprivileged(): boolean {
  return spawnSync(process.execPath, ['--check', CLI], { ...USER, cwd: '/' }).status === 0
}

function createDirectory(resources: Resources): string {
  const directory = resources.directory()
  if (USER !== undefined) {
    chownSync(directory, USER.uid, USER.gid)
  }
  return directory
}

function stopLater(resources: Resources, child: ChildProcess): void {
  const ended = once(child, 'exit')
  resources.add(() => child.kill('SIGKILL') && ended)
}

/** Runs the guide's nginx in front of a node, with the ports and the certificate of the test. Returns its port. */
export async function startNginx(resources: Resources, nodePort: number): Promise<number> {
  const directory = createDirectory(resources)
  const program = existsSync(NGINX) ? NGINX : directory + NGINX
  if (!existsSync(program)) {
    unpackDebianPackage('nginx', directory)
  }
  const port = await findPort()
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`
  )
  const config = (/```nginx\n(.*?)```/s.exec(GUIDE)?.[1] ?? '')
    .replace(':8001', `:${nodePort}`)
    .replace(/listen \S+/g, `listen 127.0.0.1:${port}`)
    .replace(/\S+fullchain.pem/, 'cert.pem')
    .replace(/\S+privkey.pem/, 'key.pem')
    .replace('http {', `http { access_log off; ${paths.join(' ')}`)
  const main = 'daemon off; master_process off; pid pid; error_log stderr crit;'
  writeFileSync(`${directory}/nginx.conf`, `${main}\n${config}`)
  for (const name of ['cert.pem', 'key.pem']) {
    writeFileSync(`${directory}/${name}`, readFixture(name))
  }
  const nginx = spawn(program, ['-p', directory, '-c', 'nginx.conf', '-e', 'stderr'], {
    ...USER,
    stdio: 'inherit'
  })
  stopLater(resources, nginx)
  await waitFor('nginx', () => nginx.exitCode !== null || existsSync(`${directory}/pid`))
  expect(nginx.exitCode).to.equal(null)
  return port
}

/** A node in a process of its own. */
export interface NodeProcess {
  readonly port: number
  readonly adminUrl: string
  /** Returns a number of Linux's `/proc/<pid>/status`, such as `Uid`, or `VmHWM` in KiB. */
  status(name: string): number
}

/** Runs the node with the guide's flags and environment, but on free ports. */
export async function startGuideNode(resources: Resources): Promise<NodeProcess> {
  const [port, adminPort] = [await findPort(), await findPort()]
  const flags = GUIDE_FLAGS.map((word, index) =>
    GUIDE_FLAGS[index - 1] === '--admin-port'
      ? String(adminPort)
      : word.replace('/8001/', `/${port}/`)
  )
  const child = spawn(process.execPath, [CLI, ...flags], {
    ...USER,
    cwd: createDirectory(resources),
    env: { ...process.env, ...GUIDE_ENVIRONMENT },
    stdio: ['ignore', 'pipe', 'pipe']
  })
  stopLater(resources, child)
  let log = ''
  child.stderr.on('data', (data) => (log += data))
  await Promise.race([once(child.stdout, 'data'), once(child, 'close')])
  expect(child.exitCode, log).to.equal(null)
  return {
    port,
    adminUrl: `http://127.0.0.1:${adminPort}`,
    status(name) {
      const text = readFileSync(`/proc/${child.pid}/status`, 'utf8')
      return Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)?.[1])
    }
  }
}
