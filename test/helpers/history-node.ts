import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { createServiceNode, type ServiceNodeOptions } from 'waku-light-service-node'
import { findPort } from '../../scripts/lib/ports.ts'

export const TOPIC = '/team-chat/1/lobby/plain'

/** Returns the texts of the messages from number `from` up to, but without, `to`. */
export const texts = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, index) => `m${from + index}`)

/** Starts a service node with `count` messages, one a minute, the last about an hour ago. It keeps them and its address over a restart. */
export async function startHistoryNode(
  count: number,
  options: ServiceNodeOptions = {},
  write = (text: string) => text
) {
  const folder = await mkdtemp(join(tmpdir(), 'waku-light-history-'))
  const address = `/ip4/127.0.0.1/tcp/${await findPort()}/ws`
  const firstMinute = Math.floor(Date.now() / 60_000) - 60 - count
  const timeOf = (number: number) => (firstMinute + number) * 60_000
  let setBackToMs: number | undefined
  const create = () =>
    createServiceNode({
      clusterId: 66,
      shardCount: 8,
      standalone: true,
      listen: [address],
      database: join(folder, 'node.db'),
      keyFile: join(folder, 'node.key'),
      now: () => BigInt(setBackToMs ?? Date.now()) * 1_000_000n,
      ...options
    })
  let node = await create()

  /** Publishes the messages with these numbers, each at its time. */
  async function add(from: number, to: number) {
    const client = await createLightNode({ serviceNodes: [address] })
    const lightPush = new LightPushClient(client)
    for (const [index, text] of texts(from, to).entries()) {
      setBackToMs = timeOf(from + index)
      const { status } = await lightPush.push({
        contentTopic: TOPIC,
        payload: new TextEncoder().encode(write(text)),
        timestamp: new Date(setBackToMs)
      })
      expect(status).to.equal('published')
    }
    setBackToMs = undefined
    await client.close()
  }

  await add(0, count)
  return {
    address,
    timeOf,
    add,
    /** Removes the messages with these numbers, as an operator does. */
    async remove(...numbers: number[]) {
      for (const time of numbers.map(timeOf)) {
        const range = { contentTopic: TOPIC, since: new Date(time), until: new Date(time + 1) }
        expect(await node.remove(range)).to.include({ count: 1 })
      }
    },
    stop: () => node.close(),
    async start() {
      await node.close()
      node = await create()
    },
    async close() {
      await node.close()
      await rm(folder, { recursive: true })
    }
  }
}
