import { expect } from 'chai'
import { type Channel, type Codec, json, openChannel, text } from 'waku-light/channel'
import {
  type ConversationKeys,
  createKey,
  createKeyPair,
  decrypt,
  encrypted,
  type RoomKeys
} from 'waku-light/encryption'
import { hasErrorCode } from 'waku-light/errors'
import { createLightNode } from 'waku-light/node'
import type { Sessions } from '../../../src/extras/channel/session/session.ts'
import { serviceNodes } from '../../browser/service-nodes.ts'
import type { ServiceNodes } from '../../browser/start-service-nodes.ts'
import { waitFor } from '../../helpers/wait-for.ts'

describe('encrypted', () => {
  let nodes: ServiceNodes
  const closing: Pick<Channel<unknown>, 'close'>[] = []
  const [ada, grace, eve] = [createKeyPair(), createKeyPair(), createKeyPair()]
  let count = 0

  before(async () => {
    nodes = await serviceNodes()
  })
  after(async () => await nodes.close())
  afterEach(async () => {
    await Promise.all(closing.splice(0).map((channel) => channel.close()))
  })

  const newTopic = (): string => `/encrypted-spec/1/${Date.now()}-${count++}/text`

  /** Opens a channel as another browser would. */
  async function open<T>(topic: string, codec: Codec<T>): Promise<Channel<T>> {
    const sessions: Sessions = new Map()
    const { clusterId, shards, addresses } = nodes
    const channel = await openChannel(topic, {
      codec,
      connect: () =>
        createLightNode({ network: { clusterId, shards }, serviceNodes: addresses.flat() }),
      platform: { sessions, resume: { intervalMs: 500, pollIntervalMs: 200 } }
    })
    closing.push(channel)
    return channel
  }

  const withKeys = (keys: RoomKeys | ConversationKeys) => encrypted(text(), keys)

  const show = ({ messages }: Channel<string>) =>
    messages.map(({ data, signer }) => ({ data, signer }))

  it('lets only holders of the key read a room, and reports the signers [slow]', async () => {
    const topic = newTopic()
    const key = createKey()
    const signed = await open(topic, withKeys({ key, signingKey: ada.privateKey }))
    const unsigned = await open(topic, withKeys({ key }))
    const stranger = await open(topic, withKeys({ key: createKey() }))
    const reader = await open(topic, text())
    await stranger.send('from outside')
    await reader.send('not encrypted')
    await signed.send('signed')
    await waitFor('it arrives', () => unsigned.messages.length === 1)
    await unsigned.send('not signed')
    await waitFor('the answer arrives', () => signed.messages.length === 2)
    const expected = [
      { data: 'signed', signer: ada.publicKey },
      { data: 'not signed', signer: undefined }
    ]
    for (const channel of [signed, unsigned]) {
      expect(show(channel)).to.deep.equal(expected)
      await waitFor('both others are counted', () => channel.status.undecodable === 2)
      expect(channel.status.error).to.equal(undefined)
    }
    await waitFor('the stranger has counted the others', () => stranger.status.undecodable === 3)
    expect(hasErrorCode(stranger.status.error, 'ERR_DECRYPTION')).to.equal(true)
    expect(show(stranger)).to.deep.equal([{ data: 'from outside', signer: undefined }])
  })

  it('lets two people talk, also after a reload, and accepts nobody else', async () => {
    const topic = newTopic()
    const adasKeys = { privateKey: ada.privateKey, publicKey: grace.publicKey }
    const fromAda = await open(topic, withKeys(adasKeys))
    const fromGrace = await open(
      topic,
      withKeys({ privateKey: grace.privateKey, publicKey: ada.publicKey })
    )
    const fromEve = await open(
      topic,
      withKeys({ privateKey: eve.privateKey, publicKey: grace.publicKey })
    )
    await fromEve.send('I am Ada')
    await fromAda.send('Hello, Grace')
    await waitFor('Grace has it', () => fromGrace.messages.length === 1)
    await fromGrace.send('Hello, Ada')
    const again = await open(topic, withKeys(adasKeys))
    for (const channel of [fromAda, fromGrace, again]) {
      await waitFor('both are there', () => channel.messages.length === 2)
      await waitFor("Eve's is counted", () => channel.status.undecodable === 1)
      expect(show(channel)).to.deep.equal([
        { data: 'Hello, Grace', signer: ada.publicKey },
        { data: 'Hello, Ada', signer: grace.publicKey }
      ])
    }
    await waitFor('Eve has counted both', () => fromEve.status.undecodable === 2)
  })

  it('shows a message once if somebody without the key publishes it again', async () => {
    const topic = newTopic()
    const keys = { key: createKey(), signingKey: ada.privateKey }
    const fromAda = await open(topic, withKeys(keys))
    const fromEve = await open<Uint8Array>(topic, {
      encode: (payload) => ({ payload, version: 1 }),
      decode: ({ payload }) => ({ data: payload })
    })
    await fromAda.send('yes')
    const [copied] = await waitFor('Eve has it', () => fromEve.messages.length && fromEve.messages)
    await fromAda.send('Or no?')
    await waitFor('Eve has both', () => fromEve.messages.length === 2)
    await fromEve.send(copied!.data)
    await waitFor('hers is stored', () =>
      fromEve.messages.some(({ isOwn, status }) => isOwn && status === 'stored')
    )
    const reader = await open(topic, withKeys(keys))
    await waitFor('it is connected', () => reader.status.connection !== 'offline')
    while ((await reader.loadOlder()) === 'more') {}
    for (const channel of [fromAda, reader]) {
      expect(channel.messages.map(({ data }) => data)).to.deep.equal(['yes', 'Or no?'])
    }
  })

  it('lets other implementations read a conversation', async () => {
    const { payload, version } = await encrypted(json<string>(), {
      privateKey: ada.privateKey,
      publicKey: grace.publicKey
    }).encode('hello')
    const decrypted = await decrypt(
      { payload: new Uint8Array(payload), version },
      { privateKey: grace.privateKey }
    )
    expect(new TextDecoder().decode(decrypted.payload)).to.equal('"hello"')
    expect(decrypted.signer).to.deep.equal(ada.publicKey)
  })

  it('rejects wrong keys at once', () => {
    const rejects = (keys: object, name: string) =>
      expect(() => withKeys(keys as RoomKeys))
        .to.throw()
        .with.property('parameter', name)
    rejects({ key: new Uint8Array(31) }, 'key')
    rejects({ key: createKey(), signingKey: new Uint8Array(32) }, 'signingKey')
    rejects({ privateKey: ada.privateKey, publicKey: new Uint8Array(65) }, 'publicKey')
    rejects({ privateKey: createKey().subarray(1), publicKey: ada.publicKey }, 'privateKey')
    rejects({}, 'options')
  })
})
