import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { CLI, ROOT } from './helpers/cli.ts'
import { Resources } from './helpers/resources.ts'

describe('waku-light-service-node with a certificate', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('reloads the certificate when its files have changed [slow]', async () => {
    const directory = resources.directory()
    const [cert, key] = [join(directory, 'cert.pem'), join(directory, 'key.pem')]
    const install = (prefix: string): void => {
      for (const [name, file] of Object.entries({ cert, key })) {
        copyFileSync(
          fileURLToPath(new URL(`./fixtures/${prefix}${name}.pem`, import.meta.url)),
          file
        )
      }
    }
    install('')
    const options = ['--listen', '/ip4/127.0.0.1/tcp/0/tls/ws', '--log-level', 'silent']
    const child = spawn(process.execPath, [CLI, ...options, '--tls-cert', cert, '--tls-key', key], {
      cwd: ROOT,
      stdio: ['ignore', 'pipe', 'inherit']
    })
    resources.add(() => child.kill('SIGKILL'))
    const [address] = (await once(createInterface(child.stdout), 'line')) as [string]
    const port = Number(/\/tcp\/(\d+)\//.exec(address)?.[1])
    const readName = async (): Promise<unknown> => {
      const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false })
      await once(socket, 'secureConnect')
      const { subject } = socket.getPeerCertificate()
      socket.destroy()
      return subject.CN
    }
    expect(await readName()).to.equal('localhost')
    install('renewed-')
    while ((await readName()) !== 'renewed') {
      await sleep(100)
    }
  })
})
