import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import { LightPushClient, type PushStatus } from 'waku-light/light-push'
import { toHex } from 'waku-light/message'
import { createLightNode, type LightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { type FleetNode, startFleet } from '../../scripts/lib/fleet.ts'
import {
  findPostgres,
  installPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { isLong } from '../../test/helpers/property.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'

const CONTENT_TOPIC = '/fleet/1/lobby/proto'
/** `TEST_LONG=1 KILLS=100` takes six minutes. */
const NODE_KILLS = Number(process.env.KILLS ?? (isLong ? 6 : 1))
const CLIENTS = Math.max(5, NODE_KILLS / 2)
/** Time between two pushes of a client. */
const PAUSE_MS = 250
/** Nodes relay messages that are more than 20 s old, but do not archive them. */
const PUSH_TIMEOUT_MS = 15_000

describe('a fleet of service nodes on one PostgreSQL', () => {
  let postgres: Postgres
  let fleet: FleetNode[] = []
  const clients: LightNode[] = []
  const results: Record<PushStatus, string[]> = { published: [], unknown: [], failed: [] }

  before(async function () {
    const installation = isLong ? installPostgres() : findPostgres()
    if (installation === undefined) {
      this.skip()
    }
    postgres = await startPostgres(installation)
    fleet = await startFleet(isLong ? 3 : 2, postgres)
  })
  after(async () => {
    await Promise.all(clients.map((client) => client.close()))
    await Promise.all(fleet.map((node) => node.kill()))
    await postgres?.stop()
  })

  /** @param number - clients use the first node that works, so each number gets another order */
  async function connect(number = 0): Promise<LightNode> {
    const addresses = fleet.map(({ address }) => address)
    const first = number % fleet.length
    const serviceNodes = [...addresses.slice(first), ...addresses.slice(0, first)]
    const client = await createLightNode({
      serviceNodes,
      sameHistory: true,
      allowPrivateAddresses: true
    })
    clients.push(client)
    return client
  }

  function report(event: string): void {
    if (NODE_KILLS > 5) {
      const seconds = Math.round(performance.now() / 1_000)
      const counts = Object.entries(results).map(([status, { length }]) => `${length} ${status}`)
      console.log(`      ${seconds} s: ${event}; ${counts.join(', ')}`)
    }
  }

  async function waitForPushes(): Promise<void> {
    const count = results.published.length + CLIENTS
    await waitFor('more messages are published', () => results.published.length >= count)
  }

  /** Kills nodes, at most two at a time, and the database, and starts them again. In between, clients can push. */
  async function killAll(): Promise<void> {
    const nodes = [...fleet]
    let kills = 0
    const restart = async (victim: FleetNode | Postgres): Promise<void> => {
      await victim.kill()
      await victim.restart()
    }
    const killOn = async (): Promise<void> => {
      while (kills < NODE_KILLS) {
        const number = ++kills
        const node = nodes.shift() as FleetNode
        await Promise.all([restart(node), ...(number % 5 === 1 ? [restart(postgres)] : [])])
        nodes.push(node)
        await waitForPushes()
        if (number % 10 === 0) {
          report(`${number} nodes killed`)
        }
      }
    }
    await waitForPushes()
    await Promise.all([killOn(), killOn()])
  }

  it('has every published message exactly once, although nodes and the database are killed [slow]', async () => {
    const ended = new AbortController()
    const pushOn = async (number: number): Promise<void> => {
      const lightPush = new LightPushClient(await connect(number))
      const push = async (): Promise<void> => {
        const payload = crypto.getRandomValues(new Uint8Array(100))
        const { status, messageHash } = await lightPush.push(
          {
            contentTopic: CONTENT_TOPIC,
            payload
          },
          { timeoutMs: PUSH_TIMEOUT_MS }
        )
        results[status].push(toHex(messageHash ?? payload))
      }
      const pushes: Promise<void>[] = []
      while (!ended.signal.aborted) {
        pushes.push(push())
        await sleep(PAUSE_MS)
      }
      await Promise.all(pushes)
    }
    const pushing = Array.from({ length: CLIENTS }, (_, number) => pushOn(number))
    await killAll()
    ended.abort()
    await Promise.all(pushing)

    const stored: string[] = []
    const store = new StoreClient(await connect())
    for await (const { messageHash } of store.query(
      { contentTopics: [CONTENT_TOPIC] },
      { pageLimit: 100 }
    )) {
      stored.push(toHex(messageHash))
    }
    const { published } = results
    report(`${stored.length} messages stored`)
    expect(published).to.not.be.empty
    expect(new Set(stored).size, 'duplicates').to.equal(stored.length)
    const has = new Set(stored)
    expect(published.filter((hash) => !has.has(hash))).to.deep.equal([])
  })
})
