import { expect } from 'chai'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { generateKey } from '../src/input/key-file.ts'
import { resolveOptions } from '../src/input/resolve-options.ts'
import { createRelayNode } from '../src/relay/relay-node.ts'
import { toFrame } from '../src/streams.ts'
import { CLUSTER, TOPIC } from './helpers/messages.ts'

/** Internals of gossipsub. */
interface Internals {
  decodeRpc(bytes: Uint8Array): { control: { iwant: { messageIDs: Uint8Array[] }[] } }
  handleReceivedRpc(from: unknown, rpc: unknown): Promise<void>
  readonly mcache: { msgs: Map<string, { message: { data: Uint8Array } }>; shift(): void }
  readonly seenCache: { readonly size: number }
  readonly score: { readonly deliveryRecords: { readonly records: Map<string, unknown> } }
}

/** A protobuf field with bytes. */
const field = (number: number, ...parts: Uint8Array[]): Buffer =>
  Buffer.concat([Buffer.of((number << 3) | 2), toFrame(Buffer.concat(parts))])

describe('gossipsub in the node', () => {
  /** The node does not start, so no heartbeat empties the caches. */
  async function create() {
    const node = await createRelayNode(resolveOptions({ clusterId: CLUSTER }), await generateKey())
    const gossipsub = node.services.pubsub as unknown as Internals
    const receive = (data: Uint8Array, padding = 0) => {
      const message = field(2, field(2, data), field(4, Buffer.from(TOPIC)))
      const rpc = Buffer.concat([message, field(15, Buffer.alloc(padding))])
      return gossipsub.handleReceivedRpc(node.peerId, gossipsub.decodeRpc(rpc))
    }
    const cachedBytes = () =>
      [...gossipsub.mcache.msgs.values()].reduce(
        (sum, { message }) => sum + message.data.buffer.byteLength,
        0
      )
    return { gossipsub, receive, cachedBytes }
  }

  it('caches at most 16 MiB of messages, and has that room again when they expire [slow]', async () => {
    const { gossipsub, receive, cachedBytes } = await create()
    for (const first of [0, 100]) {
      for (let mark = first; mark < first + 30; mark++) {
        await receive(Buffer.alloc(1_000_000, mark))
      }
      await waitFor('the messages', () => gossipsub.seenCache.size === (first === 0 ? 30 : 60))
      await new Promise(setImmediate)
      expect(cachedBytes()).to.be.within(14_000_000, 16 * 2 ** 20)
      for (let heartbeat = 0; heartbeat < 5; heartbeat++) {
        gossipsub.mcache.shift()
      }
    }
  })

  it('does not keep a large RPC for a small message', async () => {
    const { receive, cachedBytes } = await create()
    await receive(Buffer.alloc(10), 3_000_000)
    await waitFor('the message', () => cachedBytes() > 0)
    expect(cachedBytes()).to.equal(10)
  })

  it('remembers at most 50,000 ids [slow]', async () => {
    const { gossipsub, receive } = await create()
    for (let count = 0; count < 51_000; count++) {
      await receive(Buffer.from(String(count)))
    }
    await new Promise(setImmediate)
    expect(gossipsub.seenCache.size).to.be.within(45_000, 50_000)
    expect(gossipsub.score.deliveryRecords.records.size).to.equal(50_000)
  })

  it('drops oversized ids, and refuses hundreds of control messages', async () => {
    const { gossipsub } = await create()
    const iwant = field(2, field(1, Buffer.alloc(32)), field(1, Buffer.alloc(100_000)))
    const { control } = gossipsub.decodeRpc(field(3, iwant))
    expect(control.iwant[0]?.messageIDs.map(({ length }) => length)).to.deep.equal([32])
    expect(() => gossipsub.decodeRpc(field(3, ...Array(200).fill(field(2))))).to.throw('iwant')
  })
})
