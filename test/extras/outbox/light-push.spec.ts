import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import { LightPushClient } from 'waku-light/light-push'
import { messageHash, toHex } from 'waku-light/message'
import type { OutboxOptions } from 'waku-light/outbox'
import { createOutbox } from 'waku-light/outbox'
import { decodeLightPushRequest, decodeWakuMessage } from 'waku-light/wire'
import { FakePeers } from '../../helpers/fake-peers.ts'
import { push3Peer } from '../../helpers/push-peers.ts'
import { scriptStore } from '../../helpers/scripted-clients.ts'
import { text, World } from './world.ts'

describe('createOutbox over a LightPushClient', () => {
  let world: World
  beforeEach(() => {
    world = new World()
    world.clock.install()
  })
  afterEach(() => world.clock.uninstall())

  async function play(answers: ('lost' | 'good' | 'late')[], options: OutboxOptions = {}) {
    let stateAtWrite: string | undefined
    const good = push3Peer()
    const peers = new FakePeers([
      {
        ...good,
        answer: async (request) => {
          stateAtWrite ??= (await world.storage.entries())[0]?.state
          if (answers.shift() === 'lost') {
            throw new ConnectionError('lost')
          }
          return await good.answer(request)
        }
      }
    ])
    const { store, storage } = world.components()
    const now = (): number => world.clock.nowMs
    const outbox = await createOutbox(
      {
        lightPush: new LightPushClient(peers),
        store: store && scriptStore(store),
        storage
      },
      { ...options, clock: now, platform: world.platform() }
    )
    const { id } = await outbox.enqueue({ ...text('one'), meta: Uint8Array.of(7), version: 1 })
    await world.clock.pass(60_000)
    const entry = outbox.get(id)
    await outbox.close()
    const requests = peers.requests.map(({ bytes }) => decodeLightPushRequest(bytes))
    return { requests, entry, stateAtWrite }
  }

  it('retries with identical bytes, under the hash that was saved before the first attempt', async () => {
    let proofs = 0
    const { requests, entry, stateAtWrite } = await play(['lost', 'lost', 'good'], {
      proof: () => Uint8Array.of(++proofs)
    })
    expect(stateAtWrite).to.equal('sending')
    expect(requests).to.have.length(3)
    expect(new Set(requests.map(({ message }) => toHex(message))).size).to.equal(1)
    const [first] = requests
    const message = decodeWakuMessage(first?.message as Uint8Array)
    expect(message.rateLimitProof).to.deep.equal(Uint8Array.of(1))
    expect(entry).to.include({ state: 'published', attempts: 2 })
    expect(entry?.sent[0]?.messageHash).to.deep.equal(
      messageHash(first?.pubsubTopic as string, message)
    )
  })

  it('sends no proof if there is no function to create one', async () => {
    const { requests, entry } = await play(['good'])
    expect(decodeWakuMessage(requests[0]?.message as Uint8Array)).to.not.have.property(
      'rateLimitProof'
    )
    expect(entry?.state).to.equal('published')
  })
})
