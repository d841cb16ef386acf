import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor } from '../../../test/helpers/wait-for.ts'

export interface Fault {
  /** `stalls` holds all bytes back. `is cut` ends the dialer's side at once, and the other side after `ms`. `dies` passes nothing ever again. */
  readonly kind: 'stalls' | 'is cut' | 'dies'
  readonly ms: number
  /** For this long, new connections are held back too. */
  readonly outageMs?: number
  /** The fault starts with this chunk, or else with `over()`. */
  readonly chunk?: number
}

/** Forwards to a port of a websocket node, with one fault in the first connection. */
export async function startFaultyLink(port: number, { kind, ms, outageMs, chunk }: Fault) {
  const sockets: Socket[] = []
  let start = async () => {}
  let outage: Promise<void> | undefined
  const server = createServer({ noDelay: true }, (dialer) => {
    const listener = connect({ port, host: '127.0.0.1', noDelay: true })
    const isFirst = sockets.push(dialer, listener) === 2
    let held = outage
    let chunks = 0
    if (isFirst) {
      start = () => {
        if (kind === 'is cut') dialer.destroy()
        outage ??= sleep(outageMs ?? 0)
        held ??= kind === 'dies' ? new Promise(() => {}) : sleep(ms)
        return kind === 'dies' ? Promise.resolve() : held
      }
    }
    for (const [from, to] of [
      [dialer, listener],
      [listener, dialer]
    ] as const) {
      from.on('error', () => {})
      const afterFault = (action: () => unknown) => Promise.resolve(held).then(action)
      from.on('data', (bytes) => {
        if (isFirst && ++chunks === chunk) start().catch(() => {})
        afterFault(() => dialer.destroyed || to.write(bytes)).catch(() => {})
      })
      from.on('close', () => {
        afterFault(() => to.destroyed || to.resetAndDestroy()).catch(() => {})
      })
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `ws://127.0.0.1:${(server.address() as AddressInfo).port}`,
    connections: () => sockets.length / 2,
    /** Starts the fault at once. */
    start: () => void start().catch(() => {}),
    /** Ends the first connection on both sides. */
    endFirst: () => sockets.slice(0, 2).forEach((socket) => socket.destroy()),
    async over() {
      await waitFor('the dial', () => sockets.length > 0)
      await sleep(2000)
      await start()
      await sleep(500)
    },
    async close() {
      sockets.forEach((socket) => socket.destroy())
      await once(server.close(), 'close')
    }
  }
}
