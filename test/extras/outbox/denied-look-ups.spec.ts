import { expect } from 'chai'
import { RemoteStatusError } from 'waku-light/errors'
import { toHex } from 'waku-light/message'
import { Tab, World } from './world.ts'

const [READABLE, WRITE_ONLY] = ['/app/1/chat/text', '/app/1/reports/text']

describe('an outbox at a node that lets it write to a topic, but not read it', () => {
  it('does not take a message for lost because a look-up for several topics leaves it out', async () => {
    const world = new World()
    const isReadable = (hash: Uint8Array) =>
      world.departures.some((one) => one.hash === toHex(hash) && one.topic === READABLE)
    const has = async (hashes: readonly Uint8Array[]) => {
      if (!hashes.some(isReadable)) {
        throw new RemoteStatusError({ statusCode: 403, statusDesc: '', requestId: '', peerId: '' })
      }
      return hashes.map(isReadable)
    }
    const outbox = await world.open(new Tab(), { confirm: 'stored' }, { store: { has } })
    const send = (contentTopic: string, text: string) =>
      outbox.enqueue({ contentTopic, payload: new TextEncoder().encode(text) }, { restamp: true })

    for (let count = 0; count < 500; count++) {
      await send(READABLE, `chat ${count}`)
      if (count >= 50 && count < 60) await send(WRITE_ONLY, `report ${count}`)
      await world.clock.pass(80)
    }
    expect(world.departures.filter(({ topic }) => topic === WRITE_ONLY)).to.have.length(10)
    await outbox.close()
  })
})
