import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import { findPort } from '../../scripts/lib/fleet.ts'
import { sideBySide } from '../../test/helpers/side-by-side.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { recordLog } from './helpers/log.ts'
import { encodeMessage, TOPIC } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import type { Resources } from './helpers/resources.ts'

/** Longer than identify and gossipsub wait for an answer. */
const FAULT_MS = 7000

/** The handshake takes about eight chunks, and relay is set up after about eighteen. */
const CHUNKS = [9, 11, 12, 14, 16, Infinity]

/** `stalls` holds all bytes back. `is cut` ends the dialer's side at once, and the other side later. */
type Fault = 'stalls' | 'is cut'

/** Forwards to a port. The fault starts with the given chunk of the first connection, or else with `over()`. */
async function startLink(resources: Resources, port: number, fault?: Fault, chunk = Infinity) {
  let connections = 0
  let start = async () => {}
  const server = createServer({ noDelay: true }, (dialer) => {
    const listener = connect({ port, host: '127.0.0.1', noDelay: true })
    let held: Promise<void> | undefined
    let chunks = 0
    const isFirst = ++connections === 1
    if (isFirst) {
      start = () => {
        if (fault === 'is cut') dialer.destroy()
        return (held ??= sleep(FAULT_MS))
      }
    }
    for (const [from, to] of [
      [dialer, listener],
      [listener, dialer]
    ] as const) {
      resources.add(() => from.destroy())
      from.on('error', () => {})
      from.on('data', async (bytes) => {
        await (isFirst && ++chunks === chunk ? start() : held)
        if (!dialer.destroyed) to.write(bytes)
      })
      from.on('close', async () => {
        await held
        to.destroy()
      })
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  resources.add(() => server.close())
  return {
    url: `ws://127.0.0.1:${(server.address() as AddressInfo).port}`,
    connections: () => connections,
    async over() {
      await waitFor('the dial', () => connections > 0)
      await sleep(3000)
      await start()
      await sleep(500)
    }
  }
}

describe('relay between two nodes [slow]', () => {
  const it = sideBySide(200_000)

  for (const fault of ['stalls', 'is cut'] as const) {
    for (const chunk of CHUNKS) {
      it(`works both ways again if their link ${fault} at chunk ${chunk}`, async (resources) => {
        const port = await findPort()
        const listener = await resources.node({ listen: [`/ip4/127.0.0.1/tcp/${port}/ws`] })
        const link = await startLink(resources, port, fault, chunk)
        const dialer = await resources.node({ peers: [`${link.url}/p2p/${listener.peerId}`] })
        await link.over()
        const client = await resources.client()
        let sent = 0
        for (const [from, to] of [
          [dialer, listener],
          [listener, dialer]
        ] as const) {
          const before = to.messageCount()
          await waitFor(`a message of the ${from === dialer ? 'dialer' : 'listener'}`, async () => {
            const payload = new TextEncoder().encode(String(sent++))
            await push(client, from.multiaddrs[0], encodeMessage({ payload }))
            await sleep(500)
            return to.messageCount() > before
          })
        }
      })
    }
  }

  it('is left alone while it works', async (resources) => {
    const listener = await resources.node()
    const dialer = await resources.node({ peers: [listener.multiaddrs[0]!] })
    const counts = () => [dialer, listener].map((node) => node.relayPeerCount(TOPIC))
    await waitFor('the relay', () => !counts().includes(0))
    for (const end = Date.now() + 16_000; Date.now() < end; await sleep(1)) {
      expect(counts()).to.deep.equal([1, 1])
    }
  })

  it('is asked for less and less often by a node that is refused, on one connection', async (resources) => {
    const port = await findPort()
    const { logger, lines } = recordLog()
    const listen = [`/ip4/127.0.0.1/tcp/${port}/ws`]
    await resources.node({ listen, logger, applications: ['toychat'] })
    const link = await startLink(resources, port)
    await resources.node({ peers: [link.url] })
    await sleep(32_000)
    expect(lines.filter((line) => line.includes('refused relay')).length).to.be.within(1, 3)
    expect(link.connections()).to.equal(1)
  })
})
