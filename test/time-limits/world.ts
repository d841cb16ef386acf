import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { createLightNode, type LightNode, type LightNodeOptions } from 'waku-light/node'
import { createLightNode as createMiniNode } from 'waku-light/node/mini'
import { FakeClock } from '../helpers/fake-clock.ts'
import { replaceGlobals } from './globals.ts'
import { Link } from './link.ts'
import { NETWORK, Network, type NetworkInit } from './network.ts'
import type { Random } from './random.ts'
import { type Incident, toSeconds } from './records.ts'
import type { Fault, Scenario } from './scenario.ts'

const START_MS = Date.UTC(2026, 0, 15, 12)

const privateKey = await generateKeyPairFromSeed('Ed25519', new Uint8Array(32).fill(9))

export type WorldInit = Omit<Scenario, 'actions' | 'faults'> & NetworkInit

/** A device, its link and the nodes, in fake time. Replaces globals until {@link World.restore}. */
export class World {
  readonly clock = new FakeClock({ startMs: START_MS })
  readonly link: Link
  readonly network: Network
  readonly incidents: Incident[] = []
  readonly steps: number[] = []
  readonly #init: WorldInit
  readonly #restoreGlobals: () => void
  /** How far the device's wall clock is ahead of the true time. */
  #errorMs = 0

  constructor(init: WorldInit, random: Random) {
    this.#init = init
    this.network = new Network(() => this.clock.nowMs - this.#errorMs - (init.skewMs ?? 0), init)
    this.link = new Link({ ...init, accept: this.network.accept })
    this.#restoreGlobals = replaceGlobals(random, this.link.WebSocket)
    this.clock.install()
  }

  restore(): void {
    this.clock.uninstall()
    this.#restoreGlobals()
  }

  async createNode(options: Partial<LightNodeOptions> = {}): Promise<LightNode> {
    const { host, nodeCount, keepsDeadConnections } = this.#init
    const serviceNodes = this.network.addresses.slice(0, nodeCount)
    const create = host === 'mini' ? createMiniNode : createLightNode
    const key = keepsDeadConnections ? {} : { privateKey }
    return await this.waitFor(create({ serviceNodes, network: NETWORK, ...key, ...options }), 1_000)
  }

  /** Lets time pass until a condition holds, but for no longer than `maxMs`. */
  async passUntil(isDone: () => boolean, maxMs: number, stepMs = 1_000): Promise<void> {
    await this.clock.pass(0)
    for (let ms = 0; ms < maxMs && !isDone(); ms += stepMs) {
      await this.clock.pass(stepMs)
    }
  }

  /** Lets time pass until a promise settles. Throws if that takes longer than `maxMs`. */
  async waitFor<T>(promise: Promise<T>, maxMs: number): Promise<T> {
    let isSettled = false
    const settle = (): boolean => (isSettled = true)
    promise.then(settle, settle)
    await this.passUntil(() => isSettled, maxMs, maxMs / 100)
    if (!isSettled) {
      throw new Error(`a promise did not settle in ${toSeconds(maxMs)}`)
    }
    return await promise
  }

  apply(fault: Fault): void {
    const atMs = performance.now()
    const note = (text: string, forMs?: number): unknown =>
      this.incidents.push({
        kind: fault.kind,
        text,
        atMs,
        untilMs: forMs === undefined ? forMs : atMs + forMs
      })
    switch (fault.kind) {
      case 'death':
        note(
          `links to nodes ${fault.nodes.join()} die for ${toSeconds(fault.outageMs)}`,
          fault.outageMs
        )
        for (const node of fault.nodes) {
          this.link.kill(node, fault.outageMs)
        }
        break
      case 'speed':
        note(`the link changes to ${fault.kbit} kbit/s`)
        this.link.kbit = fault.kbit
        break
      case 'refusal': {
        const { nodes, service, by, perTenSeconds, forMs } = fault
        const reason = by === 'count' ? `above ${perTenSeconds} in 10 s` : by
        note(`nodes ${nodes.join()} refuse ${service} (${reason}) for ${toSeconds(forMs)}`, forMs)
        const untilMs = atMs + forMs
        this.network.restrictions.push(
          ...nodes.map((node) => ({ node, service, by, perTenSeconds, untilMs }))
        )
        break
      }
      case 'sleep':
        note(`the device sleeps for ${toSeconds(fault.forMs)}`, 0)
        this.clock.nowMs += fault.forMs
        for (let node = 0; node < this.#init.nodeCount; node++) {
          this.link.kill(node, 0)
        }
        break
      case 'step':
        if (fault.errorMs !== this.#errorMs) {
          note(`the wall clock is set, and is off by ${toSeconds(fault.errorMs)}`)
          this.steps.push(atMs)
          this.clock.nowMs += fault.errorMs - this.#errorMs
          this.#errorMs = fault.errorMs
        }
    }
  }
}
