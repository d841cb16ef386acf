import { expect } from 'chai'
import { LIGHT_PUSH_2, LightPushClient, type PushResult } from 'waku-light/light-push'
import { fromHex, toHex } from 'waku-light/message'
import { createLightNode, type LightNode } from 'waku-light/node'
import { encodeWakuMessage, LIGHT_PUSH_2_PROTOCOL, METADATA_PROTOCOL } from 'waku-light/wire'
import { waitFor } from '../helpers/wait-for.ts'
import { type GoEntry, GoWaku } from './lib/go-waku.ts'
import { CLUSTER_ID, freshTopic, NETWORK, now, OTHER_CLUSTER_ID, SHARDS } from './lib/network.ts'
import { publishAll } from './lib/publish.ts'
import { RawClient } from './lib/raw-client.ts'
import { recordedExchanges } from './lib/recorded.ts'
import { Resources } from './lib/resources.ts'

const MAX_BYTES = 153_600

describe('go-waku: service node', () => {
  let go: GoWaku
  let partner: GoWaku
  let lone: GoWaku
  let node: LightNode
  let lightPush: LightPushClient
  let raw: RawClient
  let loneRaw: RawClient

  const resources = new Resources()

  before(async () => {
    const network = { clusterId: CLUSTER_ID, shards: SHARDS, pushRate: 0 }
    go = resources.add(await GoWaku.start('serve', network))
    const peers = [go.tcpAddress]
    partner = resources.add(await GoWaku.start('serve', { ...network, peers }))
    lone = resources.add(await GoWaku.start('serve', { clusterId: CLUSTER_ID, shards: [0] }))
    node = resources.add(await createLightNode({ serviceNodes: [go.wsAddress] }))
    lightPush = new LightPushClient(node, { maxMessageBytes: 2 * MAX_BYTES })
    raw = resources.add(await RawClient.connect(go.wsAddress, CLUSTER_ID))
    loneRaw = resources.add(await RawClient.connect(lone.wsAddress, CLUSTER_ID))
    await Promise.all(
      SHARDS.map((shard) => go.meshed(`/waku/2/rs/${CLUSTER_ID}/${shard}`, partner))
    )
  })

  after(() => resources.close())

  async function received(contentTopic: string): Promise<GoEntry[]> {
    const { messages } = await partner.call<{ messages: GoEntry[] }>('received')
    return messages.filter(({ message }) => message?.contentTopic === contentTopic)
  }

  describe(METADATA_PROTOCOL, () => {
    it('tells clients its cluster and number of shards', async () => {
      expect(await node.network()).to.deep.equal(NETWORK)
    })

    it('difference: lists its shards in field 3 only, packed, in any order', async () => {
      const answer = toText(await raw.request(METADATA_PROTOCOL, fromHex('0800')))
      expect(answer.slice(0, 8)).to.equal('082a1a08')
      expect([...fromHex(answer.slice(8))].sort()).to.deep.equal(SHARDS)
    })

    for (const [name, clusterId] of [
      ['is of another cluster', OTHER_CLUSTER_ID],
      ['does not answer metadata', undefined]
    ] as const) {
      it(`disconnects a client that ${name}`, async () => {
        const client = await RawClient.connect(go.wsAddress, clusterId)
        await waitFor('it is dropped', () => !client.isConnected)
        await client.close()
      })
    }

    it('a light node of another cluster reports both clusters', async () => {
      const other = await createLightNode({
        network: { clusterId: OTHER_CLUSTER_ID, shards: [0, 1, 2, 3, 4, 5, 6, 7] },
        serviceNodes: [go.wsAddress]
      })
      const { status, attempts } = await new LightPushClient(other).push(message())
      await other.close()
      // the request is sent together with the metadata request
      expect(status).to.equal('unknown')
      expect(attempts[0]?.error).to.include({
        code: 'ERR_CLUSTER_MISMATCH',
        clusterId: OTHER_CLUSTER_ID,
        remoteClusterId: CLUSTER_ID
      })
    })

    for (const { id, note, request, response } of recordedExchanges(/^metadata\.(?!we-|node-)/)) {
      it(`responds as recorded: ${id.slice(9)} (${note})`, async () => {
        expect(toText(await loneRaw.request(METADATA_PROTOCOL, request))).to.equal(response)
      })
    }
  })

  describe(LIGHT_PUSH_2_PROTOCOL, () => {
    it('accepts a push after a fallback from 3.0.0, and both nodes archive it', async () => {
      const result = await lightPush.push(message())
      expect(verdict(result)).to.deep.equal(['published', 'accepted', 'OK'])
      expect(result.attempts[0]?.protocol).to.equal(LIGHT_PUSH_2_PROTOCOL)
      const hash = toHex(result.messageHash ?? new Uint8Array())
      for (const archive of [go, partner]) {
        await archive.archived([hash])
      }
    })

    it('archives every field of a message, with the same hash', async () => {
      const contentTopic = freshTopic()
      const [sent] = await publishAll(lightPush, [
        { ...message(contentTopic), meta: Uint8Array.of(7, 8), version: 1, timestamp: 5n }
      ])
      const [entry] = await waitFor('it arrives', async () => {
        const entries = await received(contentTopic)
        return entries.length > 0 && entries
      })
      expect(entry).to.deep.equal({
        hash: sent?.hash,
        pubsubTopic: sent?.pubsubTopic,
        message: { payload: '0102', contentTopic, version: 1, timestamp: '5', meta: '0708' }
      })
    })

    it('relays messages on the pubsub topics that autosharding derives', async () => {
      const applications = ['toychat', 'toychat2', 'myapp', 'statusim', 'waku']
      const sent = await publishAll(
        lightPush,
        applications.map((application) => message(freshTopic(application)))
      )
      expect(new Set(sent.map(({ pubsubTopic }) => pubsubTopic)).size).to.be.greaterThan(2)
      for (const { contentTopic, pubsubTopic } of sent) {
        const [entry] = await waitFor('it arrives', async () => {
          const entries = await received(contentTopic)
          return entries.length > 0 && entries
        })
        expect(entry?.pubsubTopic).to.equal(pubsubTopic)
      }
    })

    it('relays an ephemeral message but does not archive it', async () => {
      const contentTopic = freshTopic()
      const [sent] = await publishAll(lightPush, [{ ...message(contentTopic), ephemeral: true }])
      const [after] = await publishAll(lightPush, [message(contentTopic)])
      await waitFor('both arrive', async () => (await received(contentTopic)).length === 2)
      await partner.archived([after?.hash ?? ''])
      expect(await partner.stored()).to.not.include(sent?.hash)
    })

    it('difference: archives messages of any age', async () => {
      const [sent] = await publishAll(lightPush, [
        { ...message(), timestamp: now() - 3_600_000_000_000n }
      ])
      await go.archived([sent?.hash ?? ''])
    })

    it('difference: accepts a duplicate', async () => {
      const repeated = { ...message(), timestamp: now() }
      await publishAll(lightPush, [repeated])
      expect(verdict(await lightPush.push(repeated))).to.deep.equal(['published', 'accepted', 'OK'])
    })

    it('difference: rejects an empty payload', async () => {
      const result = await lightPush.push({ ...message(), payload: new Uint8Array() })
      const text = 'invalid request: missing Payload field'
      expect(verdict(result)).to.deep.equal(['failed', 'refused', text])
    })

    it(`difference: limits messages to ${MAX_BYTES} encoded bytes, without empty fields`, async () => {
      expect(verdict(await lightPush.push(messageOf(MAX_BYTES)))[0]).to.equal('published')
      const text = 'Could not publish message: message size exceeds gossipsub max message size'
      expect(verdict(await lightPush.push(messageOf(MAX_BYTES + 1)))).to.deep.equal([
        'failed',
        'refused',
        text
      ])
    })

    it('difference: has no error of its own for an unserved pubsub topic', async () => {
      const pubsubTopic = `/waku/2/rs/${CLUSTER_ID}/1000`
      const result = await lightPush.push(message(), { pubsubTopic, retry: false })
      const text = 'Could not publish message: not enough peers to publish'
      expect(verdict(result)).to.deep.equal(['unknown', 'not-relayed', text])
    })

    it('rejects a push if it has no relay peers, and a second one within a second as too many', async () => {
      const alone = await createLightNode({ serviceNodes: [lone.wsAddress] })
      const client = new LightPushClient(alone)
      const first = verdict(await client.push(message(), { retry: false }))
      const second = verdict(await client.push(message(), { retry: false }))
      await alone.close()
      const text = 'Could not publish message: not enough peers to publish'
      expect(first).to.deep.equal(['unknown', 'not-relayed', text])
      expect(second).to.deep.equal(['failed', 'rate-limited', 'exceeds the rate limit'])
    })

    it('sends a placeholder instead of the request id if it rejects a push for its rate', async () => {
      const client = await RawClient.connect(lone.wsAddress, CLUSTER_ID)
      const answers = await Promise.all(
        Array.from({ length: 3 }, () => client.request(LIGHT_PUSH_2_PROTOCOL, new Uint8Array()))
      )
      await client.close()
      const text = Buffer.from('exceeds the rate limit').toString('hex')
      expect(answers.map(toText)).to.include(`0a034e2f411a181216${text}`)
    })

    for (const exchange of recordedExchanges(/^lightpush2\.(?!lone-node|topic-unserved)/)) {
      const { id, note, request, response } = exchange
      it(`responds as recorded: ${id.slice(11)} (${note})`, async () => {
        const answer = await raw.request(LIGHT_PUSH_2_PROTOCOL, request)
        expect(toText(answer)).to.equal(response)
        if (answer !== 'reset') {
          const { status } = LIGHT_PUSH_2.decode(answer, 'r1', go.peerId)
          expect(status).to.equal(expectedStatus(exchange.info))
        }
      })
    }
  })
})

function message(contentTopic = freshTopic()): { contentTopic: string; payload: Uint8Array } {
  return { contentTopic, payload: Uint8Array.of(1, 2) }
}

/** Makes a message with the given encoded size. */
function messageOf(bytes: number) {
  const draft = { contentTopic: freshTopic(), payload: new Uint8Array(bytes), timestamp: now() }
  const excess = encodeWakuMessage(draft).length - bytes
  return { ...draft, payload: new Uint8Array(bytes - excess).fill(1) }
}

function verdict({ status, attempts }: PushResult): unknown[] {
  expect(attempts).to.have.lengthOf(1)
  return [status, attempts[0]?.reason, attempts[0]?.statusDesc]
}

/** Returns the push status that our client should report for the text of the node's response. */
function expectedStatus(info: string | undefined): string {
  if (info === 'OK') {
    return 'published'
  }
  return info === 'Could not publish message: not enough peers to publish' ? 'unknown' : 'failed'
}

function toText(answer: Uint8Array | 'reset'): string {
  return answer === 'reset' ? answer : toHex(answer)
}
