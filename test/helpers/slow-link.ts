import { once } from 'node:events'
import {
  type AddressInfo,
  createConnection,
  createServer,
  type Server,
  type Socket
} from 'node:net'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'

/** The payload of a TCP segment on Ethernet. */
const SEGMENT_BYTES = 1_460

const LOOPBACK_ADDRESS = /^\/ip4\/(127(?:\.\d+){3})\/tcp\/(\d+)(.*)$/

export interface SlowLinkOptions {
  /** The bandwidth of each direction. */
  readonly kbitPerSecond: number
  /** @default 0 */
  readonly roundTripMs?: number | undefined
  /** Holds back a new connection for one round trip, as TCP's handshake does. @default false */
  readonly hasHandshake?: boolean | undefined
}

/**
 * A TCP relay on loopback that limits the bandwidth of each direction and adds a delay. All its connections share the bandwidth.
 *
 * It buffers whatever a sender writes, so a sender cannot see how far its bytes have come. It loses nothing, and does not charge for
 * TCP's headers or slow start.
 */
export class SlowLink {
  readonly #up: Direction
  readonly #down: Direction
  readonly #servers: Server[] = []
  readonly #sockets = new Set<Socket>()
  readonly #connections = new Set<{ client: Socket; node: Socket; flows: readonly Flow[] }>()
  /** The nodes' halves of the connections that were abandoned. */
  readonly #abandoned: Socket[] = []
  readonly #accepted = new Map<string, number>()
  readonly #handshakeMs: number
  #kbitPerSecond = 0

  constructor({ kbitPerSecond, roundTripMs = 0, hasHandshake = false }: SlowLinkOptions) {
    this.#handshakeMs = hasHandshake ? roundTripMs : 0
    this.#up = new Direction(roundTripMs / 2)
    this.#down = new Direction(roundTripMs / 2)
    this.kbitPerSecond = kbitPerSecond
  }

  /** Can be changed at any time. At 0 nothing passes, not even the end of a connection. */
  get kbitPerSecond(): number {
    return this.#kbitPerSecond
  }

  set kbitPerSecond(value: number) {
    if (!(value >= 0)) {
      throw new RangeError(`kbitPerSecond must be 0 or more, not ${value}`)
    }
    this.#kbitPerSecond = value
    this.#up.setRate(value / 8)
    this.#down.setRate(value / 8)
  }

  /** The bytes delivered so far: `up` to the nodes, `down` to the clients. */
  get bytes(): { up: number; down: number } {
    return { up: this.#up.deliveredBytes, down: this.#down.deliveredBytes }
  }

  /** Returns how many connections have been opened to an address that {@link relay} returned. */
  countConnections(relayed: string): number {
    return this.#accepted.get(relayed) ?? 0
  }

  /** Takes the multiaddr of a node on loopback, and returns the one that reaches it over this link. */
  async relay(multiaddr: string): Promise<string> {
    const [, host, port, rest] = LOOPBACK_ADDRESS.exec(multiaddr) ?? []
    if (host === undefined) {
      throw new Error(`expected an address that starts with /ip4/127.x.x.x/tcp/, not ${multiaddr}`)
    }
    const options = { allowHalfOpen: true, noDelay: true }
    const server = createServer(options)
    this.#servers.push(server)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const relayed = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}${rest}`
    server.on('connection', (client) => {
      this.#accepted.set(relayed, this.countConnections(relayed) + 1)
      this.#afterHandshake(client, () =>
        this.#join(client, createConnection({ ...options, host, port: Number(port) }))
      )
    })
    return relayed
  }

  /** Lets nothing more pass. Resolves when the receivers in this process have read what was still on its way. */
  async die(): Promise<void> {
    this.kbitPerSecond = 0
    while (this.#up.isDelivering || this.#down.isDelivering) {
      await sleep(10)
    }
    // After a stall, timers run before sockets are read. The second turn is certain to come after a look at the sockets.
    await nextTurn()
    await nextTurn()
  }

  /**
   * Abandons the open connections, as when a device changes its network. The nodes learn nothing, and keep their halves. New connections
   * work.
   *
   * @param client - what the clients' sockets see: nothing, a reset, or an orderly end
   */
  switchNetwork(client: 'silence' | 'reset' | 'end' = 'silence'): void {
    for (const { client: socket, node, flows } of this.#connections) {
      this.#abandoned.push(node)
      for (const flow of flows) {
        flow.abandon()
      }
      if (client === 'reset') {
        socket.resetAndDestroy()
      } else if (client === 'end') {
        socket.end()
      }
    }
    this.#connections.clear()
  }

  /** Lets the nodes notice the switches at last. */
  endAbandoned(): void {
    for (const socket of this.#abandoned.splice(0)) {
      socket.destroy()
    }
  }

  /** Cuts all connections and stops listening. */
  async close(): Promise<void> {
    this.#up.stop()
    this.#down.stop()
    for (const socket of this.#sockets) {
      socket.destroy()
    }
    await Promise.all(this.#servers.splice(0).map((server) => once(server.close(), 'close')))
  }

  /** The client's first bytes wait in its socket, because nothing reads them yet. */
  #afterHandshake(client: Socket, join: () => void): void {
    if (this.#handshakeMs === 0) {
      join()
      return
    }
    const timer = setTimeout(join, this.#handshakeMs)
    this.#sockets.add(client)
    client.on('error', () => undefined)
    client.on('close', () => {
      clearTimeout(timer)
      this.#sockets.delete(client)
    })
  }

  #join(client: Socket, node: Socket): void {
    const up = new Flow(node)
    const down = new Flow(client)
    const connection = { client, node, flows: [up, down] }
    this.#connections.add(connection)
    node.on('close', () => client.destroyed && this.#connections.delete(connection))
    for (const [from, direction, flow] of [
      [client, this.#up, up],
      [node, this.#down, down]
    ] as const) {
      this.#sockets.add(from)
      from.on('close', () => this.#sockets.delete(from))
      from.on('data', (data: Buffer) => direction.send(flow, data))
      from.on('end', () => direction.send(flow, 'end'))
      // A reset, or a write to a peer that has gone.
      from.on('error', () => {
        up.discard()
        down.discard()
        direction.send(flow, 'cut')
      })
    }
  }
}

/** Bytes, the orderly end of a connection, or its abrupt end. */
type Segment = Buffer | 'end' | 'cut'

/** One direction of one connection. */
class Flow {
  readonly #to: Socket
  #waiting: Segment[] = []
  #isAbandoned = false

  constructor(to: Socket) {
    this.#to = to
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  add(data: Segment): void {
    if (!this.#to.destroyed && !this.#isAbandoned) {
      this.#waiting.push(data)
    }
  }

  discard(): void {
    this.#waiting = []
  }

  /** Loses all that is on its way, and all that follows. */
  abandon(): void {
    this.#isAbandoned = true
    this.discard()
  }

  /** Removes the next segment. Joins small writes and splits large ones, as TCP does. */
  take(): Segment | undefined {
    const parts: Buffer[] = []
    for (let room = SEGMENT_BYTES; room > 0;) {
      const [next] = this.#waiting
      if (next === undefined || typeof next === 'string') {
        break
      }
      parts.push(next.subarray(0, room))
      if (next.length > room) {
        this.#waiting[0] = next.subarray(room)
      } else {
        this.#waiting.shift()
      }
      room -= next.length
    }
    return parts.length > 0 ? Buffer.concat(parts) : this.#waiting.shift()
  }

  /** Hands a segment to the receiver, and returns the number of bytes delivered. */
  deliver(segment: Segment): number {
    if (this.#isAbandoned) {
      return 0
    }
    if (segment === 'cut') {
      this.#to.destroy()
    } else if (segment === 'end') {
      this.#to.end()
    } else if (this.#to.writable) {
      this.#to.write(segment)
      return segment.length
    }
    return 0
  }
}

/**
 * One direction of the link. Flows take turns to send a segment. Times are computed from the rate, not from the moments at which timers
 * fire, so a late timer costs no bandwidth.
 */
class Direction {
  deliveredBytes = 0
  readonly #delayMs: number
  /** The flows with waiting segments, in the order of their turns. */
  readonly #turns = new Set<Flow>()
  readonly #inFlight: { flow: Flow; segment: Segment; dueMs: number }[] = []
  #sending: { flow: Flow; segment: Segment; leftBytes: number } | undefined
  #bytesPerMs = 0
  /** The time up to which sending has been computed. */
  #clockMs = 0
  #timer: ReturnType<typeof setTimeout> | undefined
  #isStopped = false

  constructor(delayMs: number) {
    this.#delayMs = delayMs
  }

  get isDelivering(): boolean {
    return !this.#isStopped && this.#inFlight.length > 0
  }

  setRate(bytesPerMs: number): void {
    this.#advance()
    this.#bytesPerMs = bytesPerMs
    this.#run()
  }

  send(flow: Flow, data: Segment): void {
    this.#advance()
    flow.add(data)
    this.#turns.add(flow)
    this.#run()
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  /** Delivers what is due, and sets the timer for the next event. */
  #run(): void {
    clearTimeout(this.#timer)
    if (this.#isStopped) {
      return
    }
    this.#advance()
    while (this.#inFlight[0] !== undefined && this.#inFlight[0].dueMs <= this.#clockMs) {
      const { flow, segment } = this.#inFlight[0]
      this.#inFlight.shift()
      this.deliveredBytes += flow.deliver(segment)
    }
    const nextMs = this.#inFlight[0]?.dueMs ?? this.#sentAtMs() + this.#delayMs
    if (nextMs < Infinity) {
      this.#timer = setTimeout(() => this.#run(), nextMs - this.#clockMs)
    }
  }

  /** Sends as much as the rate has allowed since the last call. */
  #advance(): void {
    const nowMs = performance.now()
    for (this.#startNext(); this.#sending !== undefined; this.#startNext()) {
      const sentAtMs = this.#sentAtMs()
      if (sentAtMs > nowMs) {
        this.#sending.leftBytes -= Math.max(0, nowMs - this.#clockMs) * this.#bytesPerMs
        break
      }
      this.#inFlight.push({ ...this.#sending, dueMs: sentAtMs + this.#delayMs })
      this.#sending = undefined
      this.#clockMs = sentAtMs
    }
    this.#clockMs = nowMs
  }

  #startNext(): void {
    for (const flow of this.#turns) {
      if (this.#sending !== undefined) {
        return
      }
      const segment = flow.take()
      this.#turns.delete(flow)
      if (!flow.isEmpty) {
        this.#turns.add(flow)
      }
      if (segment !== undefined) {
        const leftBytes = typeof segment === 'string' ? 0 : segment.length
        this.#sending = { flow, segment, leftBytes }
      }
    }
  }

  /** When the current segment will have been sent at the present rate. */
  #sentAtMs(): number {
    return this.#sending === undefined || this.#bytesPerMs === 0
      ? Infinity
      : this.#clockMs + this.#sending.leftBytes / this.#bytesPerMs
  }
}
