// Runs the proxies of docs/more/hiding.md on loopback, and records what passes through them.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { expect } from 'chai'
import * as ws from 'ws'
import { findPort } from '../../scripts/lib/ports.ts'
import type { Resources } from '../../service-node/test/helpers/resources.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { selfSignedCertificate } from '../node/helpers/certificate.ts'
import { startProxy } from '../node/helpers/raw-server.ts'

export const GUIDE = 'docs/more/hiding.md'

/** The proxies connect from this address, and the clients from 127.0.0.1. */
export const PROXY_ADDRESS = '127.0.0.2'

/** Runs the guide's command in front of a TCP port. */
export async function startBridge(resources: Resources, nodePort: number) {
  // websockify cannot choose its own address, so the recorder behind it does.
  const recorder = await startRecorder(nodePort, PROXY_ADDRESS)
  const [port, folder] = [await findPort(), resources.directory()]
  const { cert, key } = selfSignedCertificate()
  writeFileSync(`${folder}/fullchain.pem`, cert)
  writeFileSync(`${folder}/privkey.pem`, key)
  const [, command] = /^(websockify .*) 8443 node.example:60000$/m.exec(
    readFileSync(GUIDE, 'utf8')
  )!
  const local = `${command} 127.0.0.1:${port} 127.0.0.1:${recorder.port}`
  const stop = await startServer(resources, local, port, folder)
  return { url: `wss://127.0.0.1:${port}`, read: recorder.read, stop }
}

/** Runs a SOCKS5 server. */
export async function startSocks(resources: Resources, flags = `-b ${PROXY_ADDRESS}`) {
  const port = await findPort()
  await startServer(resources, `microsocks -i 127.0.0.1 -p ${port} ${flags}`, port)
  const recorder = await startRecorder(port)
  return {
    ...recorder,
    read() {
      const { sent, received } = recorder.read()
      return { sent: sent.map((bytes) => Buffer.concat([bytes, unmask(bytes)])), received }
    }
  }
}

/** Forwards to a port, and keeps what the client of each connection has sent and received. */
async function startRecorder(port: number, localAddress?: string) {
  const [sent, received]: [Buffer[][], Buffer[][]] = [[], []]
  const proxy = await startProxy(port, {
    localAddress,
    onConnection(client, server) {
      const [up, down]: [Buffer[], Buffer[]] = [[], []]
      sent.push(up)
      received.push(down)
      client.on('data', (data: Buffer) => up.push(data))
      server.on('data', (data: Buffer) => down.push(data))
    }
  })
  const join = (connections: Buffer[][]) => connections.map((parts) => Buffer.concat(parts))
  return { ...proxy, read: () => ({ sent: join(sent), received: join(received) }) }
}

/** Returns the content of a client's websocket frames. Their mask would hide plain text from a search, but not from a proxy. */
function unmask(bytes: Buffer): Buffer {
  const messages: Buffer[] = []
  if (/upgrade: websocket/i.test(bytes.toString('latin1'))) {
    const { Receiver } = ws as unknown as { Receiver: new (init: object) => NodeJS.WritableStream }
    const receiver = new Receiver({ isServer: true })
    receiver.on('message', (message) => messages.push(message))
    receiver.write(Buffer.from(bytes.subarray(bytes.indexOf('\r\n\r\n') + 4)))
  }
  return Buffer.concat(messages)
}

/** Starts a program, and waits until it listens. Returns a function that stops it. */
async function startServer(resources: Resources, command: string, port: number, cwd?: string) {
  const [program, ...args] = command.split(' ')
  // It gets a process group, because websockify starts a process for each connection.
  const child = spawn(program!, args, { cwd, detached: true, stdio: 'ignore' })
  await once(child, 'spawn')
  const ended = once(child, 'exit')
  const stop = async () => {
    if ((child.exitCode ?? child.signalCode) === null) process.kill(-child.pid!, 'SIGKILL')
    await ended
  }
  resources.add(stop)
  await waitFor(`${program} listens`, async () => {
    expect(child.exitCode, command).to.equal(null)
    const socket = createConnection(port, '127.0.0.1')
    const isOpen = await once(socket, 'connect').catch(() => false)
    socket.destroy()
    return isOpen
  })
  return stop
}
