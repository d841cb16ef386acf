import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { FakeClock } from '../../../test/helpers/fake-clock.ts'

const CHANNELS = ['net.client.socket', 'net.server.socket']
const STEP_MS = 1_000

/** Turns of the event loop without traffic, after which no node is about to answer. */
const QUIET_TURNS = 4

/**
 * A fake clock for nodes that talk over real sockets in this process. It moves only while no bytes are under way, so a busy machine
 * causes no timeouts. Create it before the nodes.
 */
export class SimulatedTime {
  readonly #clock = new FakeClock().install()
  /** With their ports, which a closed socket no longer tells. */
  readonly #sockets = new Map<Socket, { local?: number; remote?: number }>()

  readonly #onSocket = (event: unknown): void => {
    const { socket } = event as { socket: Socket }
    this.#sockets.set(socket, {})
    // The kernel would hold small writes back in real time.
    socket.setNoDelay(true)
    socket.setNoDelay = () => socket
  }

  constructor() {
    CHANNELS.forEach((name) => subscribe(name, this.#onSocket))
  }

  /** The bytes that have gone both ways on the connections to a port. */
  bytesAt(port: number): number {
    return [...this.#sockets]
      .filter(([, { remote }]) => remote === port)
      .reduce((sum, [{ bytesRead, bytesWritten }]) => sum + bytesRead + bytesWritten, 0)
  }

  async pass(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= STEP_MS) {
      await this.#settle()
      await this.#clock.pass(Math.min(leftMs, STEP_MS))
    }
    await this.#settle()
  }

  /** Waits in real time while the clock stands still. A node pauses in real time before it dials again. */
  async holdUntil(condition: () => boolean): Promise<void> {
    while (!condition()) {
      await sleep(10)
      await this.#clock.pass(0)
    }
  }

  close(): void {
    CHANNELS.forEach((name) => unsubscribe(name, this.#onSocket))
    this.#clock.uninstall()
  }

  async #settle(): Promise<void> {
    for (let turns = 0, last = -1; turns < QUIET_TURNS;) {
      await nextTurn()
      const { total, isUnderWay } = this.#count()
      turns = isUnderWay || total !== last ? 0 : turns + 1
      last = total
    }
  }

  #count(): { total: number; isUnderWay: boolean } {
    const open = new Map<string, Socket>()
    for (const [socket, ports] of this.#sockets) {
      ports.local ??= socket.localPort
      ports.remote ??= socket.remotePort
      if (!socket.destroyed && ports.remote !== undefined) {
        open.set(`${ports.local} ${ports.remote}`, socket)
      }
    }
    let [total, isUnderWay] = [0, false]
    for (const [key, { bytesWritten }] of open) {
      const other = open.get(key.split(' ').reverse().join(' '))
      total += bytesWritten
      isUnderWay ||= other !== undefined && other.bytesRead !== bytesWritten
    }
    return { total, isUnderWay }
  }
}
