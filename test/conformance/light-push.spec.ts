import { expect } from 'chai'
import { fromMilliseconds } from 'waku-light/internal'
import {
  LIGHT_PUSH_2,
  LIGHT_PUSH_3,
  LightPushClient,
  type LightPushProtocol
} from 'waku-light/light-push'
import { toHex } from 'waku-light/message'
import { StoreClient } from 'waku-light/store'
import { waitFor } from '../helpers/wait-for.ts'
import { type Context, freshTopic, openContext, publish } from './context.ts'

describe('conformance: light push', () => {
  let context: Context

  before(async () => {
    context = await openContext()
  })

  after(async () => {
    await context.close()
  })

  for (const version of [LIGHT_PUSH_3, LIGHT_PUSH_2]) {
    describe(version.protocol, () => {
      const client = (): LightPushClient =>
        new LightPushClient(context.writer, { protocols: [version] })

      before(async function () {
        if (!(await speaks(context, version))) {
          this.skip()
        }
      })

      it('publishes a message, which the node at the other end then archives [LP-1] [meta]', async () => {
        const contentTopic = freshTopic()
        const payload = crypto.getRandomValues(new Uint8Array(300))
        const { status, messageHash, attempts } = await client().push({
          contentTopic,
          payload,
          meta: Uint8Array.of(1)
        })
        expect(status).to.equal('published')
        expect(attempts.map(({ protocol }) => protocol)).to.deep.equal([version.protocol])
        const store = new StoreClient(context.reader)
        const message = await waitFor(
          'it is stored',
          async () => (await store.last({ contentTopics: [contentTopic] }, 1))[0]
        )
        expect(toHex(message.payload)).to.equal(toHex(payload))
        expect(toHex(message.messageHash)).to.equal(toHex(messageHash ?? new Uint8Array()))
      })

      it('does not report a repeated message as failed', async () => {
        const message = {
          contentTopic: freshTopic(),
          payload: Uint8Array.of(1),
          timestamp: fromMilliseconds(Date.now())
        }
        await publish(context, [message])
        const { status } = await client().push(message)
        expect(status).to.be.oneOf(['published', 'unknown'])
      })

      it('reports that a message is too large', async () => {
        const large = new LightPushClient(context.writer, {
          protocols: [version],
          maxMessageBytes: 400_000
        })
        const { status, attempts } = await large.push({
          contentTopic: freshTopic(),
          payload: new Uint8Array(200_000)
        })
        expect(status).to.equal('failed')
        expect(attempts[0]).to.include({ reason: 'refused' })
        expect(attempts[0]?.statusDesc).to.match(/size/i)
      })

      it('does not report a message as published on a pubsub topic that the node does not serve', async () => {
        const pubsubTopic = `/waku/2/rs/${context.target.clusterId}/1000`
        const { status } = await client().push(
          { contentTopic: freshTopic(), payload: Uint8Array.of(1) },
          { pubsubTopic }
        )
        expect(status).to.not.equal('published')
      })

      it('responds to an invalid request or closes its stream', async () => {
        const bytes = Uint8Array.of(0x0a, 0x05, 0x01)
        const request = {
          protocols: [version.protocol],
          encode: () => bytes,
          maxResponseBytes: 1_000
        }
        const [peer] = context.writer.servicePeers.candidates()
        const outcome = await context.writer.servicePeers
          .request(peer ?? expect.fail('no peer'), request, AbortSignal.timeout(50_000))
          .then(
            (reply) => version.decode(reply.bytes, 'id', reply.peerId).status,
            (error: { code: string }) => error.code
          )
        expect(outcome).to.be.oneOf(['failed', 'ERR_CONNECTION'])
      })
    })
  }

  it('learns the network from the metadata of the node', async () => {
    expect(await context.reader.network()).to.include({ clusterId: context.target.clusterId })
  })
})

async function speaks(context: Context, version: LightPushProtocol): Promise<boolean> {
  const client = new LightPushClient(context.writer, { protocols: [version] })
  const { attempts } = await client.push({
    contentTopic: freshTopic(),
    payload: Uint8Array.of(1),
    ephemeral: true
  })
  return attempts.some(({ protocol }) => protocol === version.protocol)
}
