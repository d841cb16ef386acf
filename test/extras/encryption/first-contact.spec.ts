import { secp256k1 } from '@noble/curves/secp256k1.js'
import { expect } from 'chai'
import {
  bytes,
  type Channel,
  type ChannelOptions,
  type Codec,
  json,
  openChannel,
  text
} from 'waku-light/channel'
import { createKey, createKeyPair, encrypt, encrypted, type KeyPair } from 'waku-light/encryption'
import { createLightNode } from 'waku-light/node'
import { encodeText } from '../../../src/base/lib/bytes.ts'
import { serviceNodes } from '../../browser/service-nodes.ts'
import type { ServiceNodes } from '../../browser/start-service-nodes.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { warningsOf } from '../../helpers/warnings.ts'

const [agent, ada, grace] = [createKeyPair(), createKeyPair(), createKeyPair()]
const inbox = encrypted(text(), { privateKey: agent.privateKey })
const between = ({ privateKey }: KeyPair, { publicKey }: KeyPair): Codec<string> =>
  encrypted(text(), { privateKey, publicKey })

async function failureOf(task: () => unknown): Promise<Error & { code?: string }> {
  try {
    await task()
  } catch (error) {
    return error as Error
  }
  throw new Error('it did not fail')
}

describe('an inbox codec', () => {
  const contentTopic = '/app/1/inbox/text'

  it('reads what encrypt writes, and names a signer only if there is one', async () => {
    for (const writer of [ada, undefined]) {
      const keys = { publicKey: agent.publicKey, signingKey: writer?.privateKey }
      const message = { contentTopic, ...(await encrypt(encodeText('hello'), keys)) }
      expect(await inbox.decode(message)).to.deep.equal({
        data: 'hello',
        signer: writer?.publicKey
      })
    }
  })

  it('refuses a message that was written for another topic', async () => {
    const written = await between(ada, agent).encode('hello', { contentTopic, writtenAt: 1n })
    const message = { payload: new Uint8Array(written.payload), version: 1 }
    const error = await failureOf(() => inbox.decode({ ...message, contentTopic: '/app/1/b/text' }))
    expect(error.message).to.include('a different content topic')
  })

  it('is not what a missing or misspelled public key gives', async () => {
    const { privateKey, publicKey } = agent
    for (const more of [{ publicKey: undefined }, { publicKey: null }, { publickey: publicKey }]) {
      const error = await failureOf(() => encrypted(text(), { privateKey, ...more } as never))
      expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: Object.keys(more)[0] })
    }
  })
})

describe('the keyId of a codec', () => {
  it('changes with each key, and with nothing else', () => {
    const key = createKey()
    const idsOf = () =>
      [
        encrypted(text(), { key }),
        encrypted(text(), { key, signingKey: ada.privateKey }),
        encrypted(text(), { privateKey: ada.privateKey }),
        encrypted(inbox, { key }),
        between(ada, agent),
        between(ada, grace),
        between(grace, agent)
      ].map(({ keyId }) => keyId)
    expect(new Set(idsOf()).size).to.equal(7)
    expect(idsOf()).to.deep.equal(idsOf())
  })
})

describe('bytes', () => {
  it('passes an encrypted payload on, and warns once', async () => {
    const message = { contentTopic: '', ...(await encrypt(encodeText('a'), { key: createKey() })) }
    const warnings = await warningsOf(async () => {
      expect((await bytes().decode(message)).data).to.equal(message.payload)
      await bytes().decode(message)
    })
    expect(warnings).to.have.length(1)
    expect(warnings[0]).to.include('is encrypted')
  })
})

describe('encrypted channels', () => {
  let nodes: ServiceNodes
  let topic: string
  let count = 0
  const closing: Pick<Channel<unknown>, 'close'>[] = []

  before(async () => {
    nodes = await serviceNodes()
  })
  after(async () => await nodes.close())
  beforeEach(() => {
    topic = `/first-contact/1/${Date.now()}-${count++}/text`
  })
  afterEach(async () => {
    await Promise.all(closing.splice(0).map((channel) => channel.close()))
  })

  /** Opens a channel as another device would. */
  async function open<T>(
    codec: Codec<T>,
    options?: Partial<ChannelOptions<T>>
  ): Promise<Channel<T>> {
    const { clusterId, shards, addresses } = nodes
    const channel = await openChannel(topic, {
      codec,
      connect: () =>
        createLightNode({ network: { clusterId, shards }, serviceNodes: addresses.flat() }),
      platform: { sessions: new Map(), resume: { intervalMs: 500, pollIntervalMs: 200 } },
      ...options
    })
    closing.push(channel)
    return channel
  }

  it('let anybody write to an inbox, and report no error for the messages of others', async () => {
    const [owner, writer] = await Promise.all([open(inbox), open(between(ada, agent))])
    await (await open(between(agent, grace))).send('How can I help?')
    for (const channel of [owner, writer]) {
      await waitFor('it is counted', () => channel.status.undecodable === 1)
      expect(channel.status.error).to.equal(undefined)
    }
    await (await open(between(grace, agent))).send('I am Grace')
    await waitFor('Ada counts it', () => writer.status.undecodable === 2)
    expect(writer.status.error).to.equal(undefined)
    await writer.send('I am Ada')
    await waitFor('both are there', () => owner.messages.length === 2)
    expect(owner.messages.map(({ data, signer }) => [data, signer])).to.deep.equal([
      ['I am Grace', grace.publicKey],
      ['I am Ada', ada.publicKey]
    ])
    for (const ephemeral of [false, true]) {
      const error = await failureOf(() => owner.send('to whom?', { ephemeral }))
      expect(error.code).to.equal('ERR_UNSUPPORTED')
    }
    expect(owner.messages).to.have.length(2)
  })

  it('tell a plain codec that the messages are encrypted', async () => {
    await (await open(between(ada, agent))).send('secret')
    for (const channel of await Promise.all([open(text()), open(json())])) {
      const error = await waitFor('it is reported', () => channel.status.error)
      expect(error).to.include({ code: 'ERR_DECRYPTION' })
      expect(error.message).to.include('is encrypted')
    }
  })

  it('take the messages of my other device for mine, with ownSigner only [slow]', async () => {
    const codec = between(ada, agent)
    const compressed = secp256k1.getPublicKey(ada.privateKey, true)
    const devices = await Promise.all(
      [ada.publicKey, compressed, undefined, grace.publicKey].map((ownSigner) =>
        open(codec, { ownSigner })
      )
    )
    await (await open(codec)).send('from my phone')
    await waitFor('all have it', () => devices.every(({ messages }) => messages.length === 1))
    expect(devices.map(({ messages, status }) => [messages[0]?.isOwn, status.unread])).to.eql([
      [true, 0],
      [true, 0],
      [false, 1],
      [false, 1]
    ])
    await waitFor('a store node has it', () => devices[0]?.messages[0]?.status === 'stored')
  })
})
