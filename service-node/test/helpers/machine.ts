// A server as the guides describe it: its folders, the unit, and as much of systemd as their commands use.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { findPort } from '../../../scripts/lib/ports.ts'
import { waitFor } from '../../../test/helpers/wait-for.ts'
import { startNginx } from './deployment.ts'
import { fixturePath } from './fixtures.ts'
import type { Resources } from './resources.ts'

const ROOT = new URL('../../../', import.meta.url)
const FOLDERS = ['/opt/waku', '/var/lib/waku', '/var/backups']
/** Passes its arguments to the test, and waits for it. */
const SYSTEMCTL = 'systemctl() { echo "$@" >&3; read -r; }'

/** Returns the code blocks in one language from a section of a guide. */
export function blocksOf(guide: string, heading: string, language: string): string[] {
  const text = readFileSync(new URL(`service-node/docs/${guide}.md`, ROOT), 'utf8')
  const section = text.split(/^## /m).find((one) => one.startsWith(`${heading}\n`)) ?? ''
  const blocks = [...section.matchAll(/^```(\w+)\n(.*?)^```/gms)]
    .filter(([, name]) => name === language)
    .map(([, , code]) => code!)
  expect(blocks, `${language} under "${heading}"`).to.not.deep.equal([])
  return blocks
}

/** Replaces the one line that a guide's diff removes with the lines that it adds. */
export function applyDiff(text: string, diff: string): string {
  const [, from = '', to = ''] = /^- (.+)\n((?:\+ .*\n)+)$/.exec(diff) ?? expect.fail(diff)
  expect(text).to.include(from)
  return text.replace(from, to.replace(/^\+ /gm, '').trimEnd())
}

export class Machine {
  /** The text of the unit file. */
  unit: string
  /** Everything that the service has logged. */
  log = ''
  readonly root: string
  readonly #resources: Resources
  readonly #names: Map<string, string>
  readonly #ports = { node: 0, admin: 0 }
  #loadedUnit = ''
  #service: ChildProcess | undefined

  /** @param names - what stands in for the hosts of the guides. All machines share it */
  constructor(resources: Resources, unit: string, names: Map<string, string>) {
    this.unit = unit
    this.root = resources.directory()
    this.#resources = resources
    this.#names = names
    FOLDERS.forEach((folder) => mkdirSync(this.root + folder, { recursive: true }))
    symlinkSync(fileURLToPath(new URL('node_modules', ROOT)), `${this.root}/opt/waku/node_modules`)
    resources.add(() => this.#stop('SIGKILL'))
  }

  /** Finds free ports for the node. */
  async choosePorts(): Promise<void> {
    Object.assign(this.#ports, { node: await findPort(), admin: await findPort() })
  }

  /** Starts the guide's nginx under a host name. */
  async serve(host: string): Promise<void> {
    await this.choosePorts()
    this.#names.set(host, `127.0.0.1:${await startNginx(this.#resources, this.#ports.node)}`)
  }

  /** Replaces the hosts, ports and paths of the guides. */
  localize(text: string): string {
    const places = [
      ...this.#names,
      ...FOLDERS.map((folder) => [folder, this.root + folder] as const),
      ['/usr/bin/node', process.execPath],
      ['npx --no -- waku-light ', `${process.execPath} ${fileURLToPath(new URL('cli.js', ROOT))} `],
      ['/tcp/8001/', `/tcp/${this.#ports.node}/`],
      ['--admin-port 9464', `--admin-port ${this.#ports.admin}`]
    ] as const
    const local = places.reduce((result, [from, to]) => result.replaceAll(from, to), text)
    expect(local, 'a host that would be looked up').to.not.match(/(?<!app)\.example/)
    return local
  }

  /** Applies a guide's diff to the unit. */
  change(diff: string): void {
    this.unit = applyDiff(this.unit, diff)
  }

  /** Runs commands in a shell, and returns what they print. */
  async run(commands: string): Promise<string> {
    const shell = spawn('bash', ['-ec', `${SYSTEMCTL}\n${this.localize(commands)}`], {
      cwd: this.root,
      env: { ...process.env, NODE_EXTRA_CA_CERTS: fixturePath('cert.pem') },
      stdio: ['pipe', 'pipe', 'pipe', 'pipe']
    })
    const closed = once(shell, 'close')
    this.#resources.add(() => shell.kill('SIGKILL') && closed)
    let output = ''
    shell.stdout.on('data', (data) => (output += data))
    shell.stderr.on('data', (data) => (output += data))
    for await (const line of createInterface(shell.stdio[3] as Readable)) {
      await this.#systemctl(line.split(' ')[0]!)
      shell.stdin.write('\n')
    }
    expect(await closed, output).to.deep.equal([0, null])
    return output
  }

  /** Waits until `/health` answers 200, and returns the answer. */
  async health(): Promise<{ messages: number; warning?: string }> {
    const response = await waitFor('a healthy node', async () => {
      expect(this.#service?.exitCode, this.log).to.equal(null)
      const answer = await fetch(`http://127.0.0.1:${this.#ports.admin}/health`).catch(() => {})
      return answer?.ok === true && answer
    })
    return (await response.json()) as { messages: number }
  }

  async #systemctl(verb: string): Promise<void> {
    expect(verb).to.be.oneOf(['enable', 'daemon-reload', 'start', 'stop', 'restart'])
    if (verb === 'enable' || verb === 'daemon-reload') {
      this.#loadedUnit = this.localize(this.unit).replaceAll('\\\n', '')
    }
    if (verb === 'stop' || verb === 'restart') {
      expect(await this.#stop('SIGTERM'), this.log).to.deep.equal([0, null])
    }
    if (verb === 'enable' || verb.endsWith('start')) {
      this.#start()
    }
  }

  #start(): void {
    const setting = (name: string): string[] =>
      new RegExp(`^${name}=(.*)`, 'm').exec(this.#loadedUnit)![1]!.split(/ +/)
    const [program, ...args] = setting('ExecStart')
    this.#service = spawn(program!, args, {
      cwd: setting('WorkingDirectory')[0],
      env: {
        ...process.env,
        ...Object.fromEntries(setting('Environment').map((each) => each.split(/=(.*)/, 2))),
        NODE_EXTRA_CA_CERTS: fixturePath('cert.pem')
      },
      stdio: ['ignore', 'ignore', 'pipe']
    })
    this.#service.stderr!.on('data', (data) => (this.log += data))
  }

  async #stop(signal: NodeJS.Signals): Promise<unknown> {
    const service = this.#service
    return service?.kill(signal) && (await once(service, 'close'))
  }
}
