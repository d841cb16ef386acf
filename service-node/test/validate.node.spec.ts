import { expect } from 'chai'
import { openChannel } from 'waku-light/channel'
import { LIGHT_PUSH_2, LIGHT_PUSH_3, LightPushClient } from 'waku-light/light-push'
import { text } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import type { ServiceNode, Validate } from 'waku-light-service-node'
import { unlessUnsent } from '../../test/helpers/collect.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { failureOf } from './helpers/failure.ts'
import { askFilter, takePushes } from './helpers/filter.ts'
import { recordLog } from './helpers/log.ts'
import { CLUSTER, CONTENT_TOPIC, encodeMessage, TOPIC } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

const isNoSpam: Validate = ({ payload }) => !Buffer.from(payload).includes('spam')
const toMessage = (content: string) => ({
  contentTopic: CONTENT_TOPIC,
  payload: new TextEncoder().encode(content)
})

describe('the option validate', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  async function connect({ multiaddrs }: ServiceNode) {
    const light = await createLightNode({
      network: { clusterId: CLUSTER, shards: [0] },
      serviceNodes: multiaddrs.filter((address) => address.includes('/ws'))
    })
    resources.add(() => light.close())
    return light
  }

  async function start(validate: Validate) {
    const { logger, lines } = recordLog()
    const node = await resources.node({ standalone: true, validate, logger })
    const client = await resources.client()
    const send = async (message = encodeMessage()) =>
      (await push(client, node.multiaddrs[0], message)).statusCode
    return { node, client, lines, send }
  }

  for (const protocol of [LIGHT_PUSH_3, LIGHT_PUSH_2]) {
    it(`fails a refused message at once and lets the others pass, in ${protocol.protocol}`, async () => {
      const { node, client } = await start(isNoSpam)
      const { texts } = await takePushes(client)
      await askFilter(client, node.multiaddrs[0])
      const pusher = new LightPushClient(await connect(node), { protocols: [protocol] })
      const messages = ['a', 'spam', 'b'].map(toMessage)
      const results = await Promise.all(
        [{ ...toMessage('spam'), ephemeral: true }, ...messages].map((one) => pusher.push(one))
      )
      expect(results.map(({ status, attempts }) => `${status} ${attempts.length}`)).to.deep.equal([
        'failed 1',
        'published 1',
        'failed 1',
        'published 1'
      ])
      const { statusCode, statusDesc } = results[2]!.attempts[0]!
      expect(statusCode ?? statusDesc).to.match(/^400$|^validation failed/)
      await waitFor('the live messages', () => texts.length >= 2)
      expect([texts, node.messageCount()]).to.deep.equal([['a', 'b'], 2])
    })

    it(`gives the app the operator's reason, whatever it says, in ${protocol.protocol}`, async () => {
      const { node } = await start(({ payload }) => ({ reason: Buffer.from(payload).toString() }))
      const pusher = new LightPushClient(await connect(node), { protocols: [protocol] })
      const statuses = [
        'duplicate message, already seen',
        'forbidden: RLN, TOO_MANY_REQUESTS',
        'the operator has removed the message',
        "not stored: the timestamp is 60 s ahead of the node's clock"
      ]
      const long = `a${'🚫'.repeat(200)}`
      for (const [given, reason] of [
        ...['Keine Werbung, bitte 🙏', ...statuses].map((one) => [one, one]),
        [long, `a${'🚫'.repeat(124)}`],
        ['', undefined]
      ]) {
        const { status, error, attempts, hint } = await pusher.push(toMessage(given!))
        expect([status, attempts.length, hint]).to.deep.equal(['failed', 1, undefined])
        expect(error).to.include({ code: 'ERR_REFUSED', reason })
        expect(error!.cause).to.include({ code: 'ERR_REMOTE_STATUS' })
      }
    })

    it(`makes the client try again if the function throws, in ${protocol.protocol}`, async () => {
      let calls = 0
      const { node, lines } = await start(() => ++calls > 1 || Promise.reject(new Error('secret')))
      const pusher = new LightPushClient(await connect(node), { protocols: [protocol] })
      const { status, attempts } = await pusher.push(toMessage('a'))
      expect([status, attempts.length]).to.deep.equal(['published', 2])
      expect(attempts[0]!.statusDesc).to.include('try again').and.not.include('secret')
      expect(lines.join()).to.match(/error the `validate` function failed.*secret/)
    })
  }

  it('is told from an outage by the code of the error', async () => {
    const { node } = await start(() => Promise.reject(new Error('down')))
    const pusher = new LightPushClient(await connect(node))
    const { error } = await pusher.push(toMessage('a'), { retry: false })
    expect(error).to.include({ code: 'ERR_REMOTE_STATUS', statusCode: 500 })
  })

  it("gives a channel's message the operator's reason", async () => {
    const { node } = await start(() => ({ reason: 'No ads, please' }))
    const chat = await openChannel(CONTENT_TOPIC, { codec: text(), connect: () => connect(node) })
    resources.add(() => chat.close().catch(unlessUnsent))
    await chat.send('ad')
    await waitFor('the refusal', () => chat.messages[0]?.status === 'failed')
    expect(chat.messages[0]!.reason).to.equal('No ads, please')
  })

  it("does not hold up a channel's other messages [slow]", async () => {
    const { node } = await start(isNoSpam)
    const chat = await openChannel(CONTENT_TOPIC, { codec: text(), connect: () => connect(node) })
    resources.add(() => chat.close().catch(unlessUnsent))
    await Promise.all(['spam', 'after'].map((content) => chat.send(content)))
    const states = () => chat.messages.map(({ data, status }) => `${data} ${status}`).sort()
    await waitFor('both', () => states().join() === 'after stored,spam failed')
    expect(node.messageCount()).to.equal(1)
  })

  it('stops waiting for the function after three seconds, or when the node closes [slow]', async () => {
    let calls = 0
    const { node, send } = await start(() => new Promise(() => calls++))
    expect([await send(), node.messageCount()]).to.deep.equal([500, 0])
    const pending = send().catch(() => 429)
    await waitFor('the call', () => calls === 2)
    await node.close()
    expect(await pending).to.equal(429)
  })

  it('acknowledges the repeat of a stored message, whatever the function says then', async () => {
    let calls = 0
    const { send } = await start(() => ++calls === 1)
    const message = encodeMessage()
    expect([await send(message), await send(message), await send()]).to.deep.equal([200, 200, 400])
  })

  it('refuses and logs an answer that is not a boolean, and an option that is not a function', async () => {
    const { send, lines } = await start((() => 'spam') as unknown as Validate)
    expect(await send()).to.equal(400)
    expect(lines.join()).to.include('the `validate` function did not return a boolean')
    const validate = /spam/ as unknown as Validate
    expect(await failureOf(resources.node({ validate }))).to.include({ parameter: 'validate' })
  })

  it('passes a copy of the message, and none that was relayed', async () => {
    const seen: string[] = []
    const { node, client, send } = await start(({ pubsubTopic, payload }) => {
      seen.push(`${pubsubTopic} ${Buffer.from(payload).toString()}`)
      payload.fill(0)
      return true
    })
    const { texts } = await takePushes(client)
    await askFilter(client, node.multiaddrs[0])
    await send(encodeMessage(toMessage('pushed')))
    const peer = await resources.node()
    await node.connect(peer.multiaddrs[0]!)
    await waitFor('the relay', () => peer.relayPeerCount(TOPIC) === 1)
    await push(client, peer.multiaddrs[0], encodeMessage(toMessage('relayed')))
    await waitFor('both', () => texts.length === 2)
    expect([seen, texts]).to.deep.equal([[`${TOPIC} pushed`], ['pushed', 'relayed']])
  })
})
