import { once } from 'node:events'
import {
  type AddressInfo,
  createConnection,
  createServer,
  type Server,
  type Socket
} from 'node:net'
import type { Random } from '../fuzz/random.ts'

/** Counts the faults that a proxy has injected. */
export interface FaultCounts {
  connections: number
  refused: number
  cut: number
  corrupted: number
  stalled: number
  blackholed: number
}

/** Probability of each fault on one connection, 0 to 1. */
export interface FaultRates {
  readonly refuse: number
  readonly cut: number
  readonly corrupt: number
  readonly stall: number
  readonly blackhole: number
  /** Longest delay in each direction, in milliseconds. */
  readonly maxDelayMs: number
}

/** A fault happens within this many bytes of a connection, usually after the handshakes. */
const FAULT_BYTES = 12_000

/** Longest stall, in milliseconds. */
const MAX_STALL_MS = 400

type Direction = 'out' | 'in'

/**
 * The fault planned for one connection, and the number of bytes in one direction after which it
 * happens.
 */
interface FaultPlan {
  readonly direction: Direction
  readonly cutAt: number
  readonly corruptAt: number
  readonly stallAt: number
  readonly stallMs: number
  readonly blackholeAt: number
  readonly delayMs: Readonly<Record<Direction, number>>
}

/** A TCP proxy in front of one service node. Injects random faults until `stopFaults()` is called. */
export class ChaosProxy {
  readonly faultCounts: FaultCounts
  readonly #server: Server
  readonly #target: () => number | undefined
  readonly #random: Random
  readonly #faultRates: FaultRates
  readonly #links = new Set<Link>()
  #isFaultless = false
  #isDown = false

  private constructor(
    server: Server,
    target: () => number | undefined,
    random: Random,
    faultRates: FaultRates
  ) {
    this.#server = server
    this.#target = target
    this.#random = random
    this.#faultRates = faultRates
    this.faultCounts = {
      connections: 0,
      refused: 0,
      cut: 0,
      corrupted: 0,
      stalled: 0,
      blackholed: 0
    }
  }

  /** @param target - returns the node's current port, or undefined while it is stopped */
  static async start(
    target: () => number | undefined,
    random: Random,
    faultRates: FaultRates
  ): Promise<ChaosProxy> {
    const server = createServer((clientSocket) => proxy.#accept(clientSocket))
    const proxy = new ChaosProxy(server, target, random, faultRates)
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    return proxy
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  /** Number of client sockets that are open. */
  get openCount(): number {
    return [...this.#links].filter(({ isClientOpen }) => isClientOpen).length
  }

  /** Closes all connections. */
  cutAll(): void {
    for (const link of this.#links) {
      this.faultCounts.cut++
      link.destroy()
    }
  }

  /** Stops forwarding on the open connections without closing them. */
  freezeAll(): void {
    for (const link of this.#links) {
      this.faultCounts.blackholed++
      link.isDead = true
    }
  }

  /** Refuses new connections until it is called with false. */
  refuseAll(isDown: boolean): void {
    this.#isDown = isDown
  }

  /** Ends all faults. Closes frozen connections and keeps the others. */
  stopFaults(): void {
    this.#isFaultless = true
    this.#isDown = false
    for (const link of this.#links) {
      if (link.isDead) {
        link.destroy()
      } else {
        link.plan = NO_FAULTS
      }
    }
  }

  async close(): Promise<void> {
    for (const link of this.#links) {
      link.destroy()
    }
    this.#server.close()
    await once(this.#server, 'close')
  }

  #accept(clientSocket: Socket): void {
    clientSocket.on('error', () => undefined)
    this.faultCounts.connections++
    const plan = this.#isFaultless ? NO_FAULTS : this.#pickPlan()
    const port = this.#target()
    if (plan === undefined || this.#isDown || port === undefined) {
      this.faultCounts.refused++
      clientSocket.destroy()
      return
    }
    const link = new Link(
      clientSocket,
      createConnection({ port, host: '127.0.0.1' }),
      plan,
      this.faultCounts
    )
    this.#links.add(link)
    link.onEnd = () => this.#links.delete(link)
  }

  /** Picks the fault for a new connection; undefined refuses the connection. */
  #pickPlan(): FaultPlan | undefined {
    const random = this.#random
    const { refuse, cut, corrupt, stall, blackhole, maxDelayMs } = this.#faultRates
    const at = (probability: number): number => {
      const place = random.int(FAULT_BYTES)
      return random.chance(probability) ? place : Number.POSITIVE_INFINITY
    }
    const isRefused = random.chance(refuse)
    const direction = random.pick(['out', 'in'] as const)
    const plan: FaultPlan = {
      direction,
      cutAt: at(cut),
      corruptAt: at(corrupt),
      stallAt: at(stall),
      stallMs: random.int(MAX_STALL_MS),
      blackholeAt: at(blackhole),
      delayMs: { out: random.int(maxDelayMs + 1), in: random.int(maxDelayMs + 1) }
    }
    return isRefused ? undefined : plan
  }
}

const NEVER = Number.POSITIVE_INFINITY

const NO_FAULTS: FaultPlan = {
  direction: 'in',
  cutAt: NEVER,
  corruptAt: NEVER,
  stallAt: NEVER,
  stallMs: 0,
  blackholeAt: NEVER,
  delayMs: { out: 0, in: 0 }
}

/** One connection through a proxy. */
class Link {
  plan: FaultPlan
  /** Nothing is forwarded any more, and neither socket is closed. */
  isDead = false
  isClientOpen = true
  onEnd: () => void = () => undefined
  readonly #clientSocket: Socket
  readonly #nodeSocket: Socket
  readonly #faultCounts: FaultCounts
  readonly #timers = new Set<NodeJS.Timeout>()

  constructor(clientSocket: Socket, nodeSocket: Socket, plan: FaultPlan, faultCounts: FaultCounts) {
    this.#clientSocket = clientSocket
    this.#nodeSocket = nodeSocket
    this.plan = plan
    this.#faultCounts = faultCounts
    clientSocket.on('close', () => {
      this.isClientOpen = false
    })
    this.#forward(clientSocket, nodeSocket, 'out')
    this.#forward(nodeSocket, clientSocket, 'in')
  }

  destroy(): void {
    for (const timer of this.#timers) {
      clearTimeout(timer)
    }
    this.#clientSocket.destroy()
    this.#nodeSocket.destroy()
    this.onEnd()
  }

  #forward(from: Socket, to: Socket, direction: Direction): void {
    // Each timer releases the oldest waiting chunk, which keeps the order whatever the delays.
    const waiting: (() => void)[] = []
    let passed = 0
    let dueMs = 0
    const later = (delayMs: number, pass: () => void): void => {
      waiting.push(pass)
      dueMs = Math.max(dueMs, performance.now() + delayMs)
      const timer = setTimeout(
        () => {
          this.#timers.delete(timer)
          waiting.shift()?.()
        },
        Math.max(0, dueMs - performance.now())
      )
      this.#timers.add(timer)
    }
    from.setNoDelay(true)
    from.on('error', () => undefined)
    from.on('data', (data: Buffer) => {
      const before = passed
      passed += data.length
      const stallMs = this.#applyFault(direction, before, passed, data)
      if (stallMs !== undefined) {
        later(this.plan.delayMs[direction] + stallMs, () => this.isDead || to.write(data))
      }
    })
    from.on('close', () => {
      if (!this.isDead) {
        later(this.plan.delayMs[direction], () => this.isDead || this.destroy())
      }
    })
  }

  /**
   * Applies the planned fault to a chunk. Returns its delay in milliseconds, or undefined to drop
   * it.
   */
  #applyFault(direction: Direction, start: number, end: number, data: Buffer): number | undefined {
    const { plan } = this
    const isIn = (at: number): boolean => plan.direction === direction && at >= start && at < end
    if (isIn(plan.blackholeAt)) {
      this.#faultCounts.blackholed++
      this.isDead = true
    }
    if (this.isDead) {
      return undefined
    }
    if (isIn(plan.cutAt)) {
      this.#faultCounts.cut++
      this.destroy()
      return undefined
    }
    if (isIn(plan.corruptAt)) {
      this.#faultCounts.corrupted++
      data[plan.corruptAt - start] = (data[plan.corruptAt - start] ?? 0) ^ 0x55
    }
    if (isIn(plan.stallAt)) {
      this.#faultCounts.stalled++
      return plan.stallMs
    }
    return 0
  }
}
