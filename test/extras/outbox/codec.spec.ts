import { expect } from 'chai'
import { encrypted } from 'waku-light/encryption'
import { LightPushClient } from 'waku-light/light-push'
import { json, text } from 'waku-light/message'
import { createOutbox, memoryStorage, type Outbox } from 'waku-light/outbox'
import { idOf } from '../../../src/base/message/identity.ts'
import { failureOf } from '../../helpers/collect.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import { TOPICS } from './world.ts'

const [contentTopic] = TOPICS
const secret = encrypted(text(), { key: new Uint8Array(32).fill(1) })

describe('an outbox with a codec', () => {
  let outbox: Outbox
  beforeEach(async () => {
    const lightPush = new LightPushClient(new FakePeers([]))
    outbox = await createOutbox({ lightPush, storage: memoryStorage() })
  })
  afterEach(() => outbox.close())

  for (const [name, codec] of Object.entries({ plain: text(), encrypted: secret })) {
    it(`gives each ${name} message the id that readers see, and takes a repeated call once`, async () => {
      const enqueue = (id?: string) =>
        outbox.enqueue({ contentTopic, data: 'hello' }, { codec, id })
      const [first] = [await enqueue(), await enqueue(), await enqueue('a'), await enqueue('a')]
      const saved = (await outbox.message(first.id)) as never
      expect([idOf(saved), outbox.list().length]).to.deep.equal([first.id, 3])
      expect(await codec.decode(saved)).to.include({ data: 'hello' })
    })
  }

  it('keeps the order of the calls, and their arguments as they were', async () => {
    const raw = { contentTopic, payload: Uint8Array.of(1) }
    const calls = [
      outbox.enqueue({ contentTopic, data: 'slow' }, { codec: secret, id: 'a' }),
      outbox.enqueue(raw, { id: 'b' }),
      outbox.enqueue({ contentTopic, data: 'quick' }, { codec: text(), id: 'c' })
    ]
    raw.payload.fill(2)
    await Promise.all(calls)
    expect(outbox.list().map(({ id }) => id)).to.deep.equal(['a', 'b', 'c'])
    expect((await outbox.message('b'))?.payload).to.deep.equal(Uint8Array.of(1))
  })

  it('goes on when a call with a stuck codec is aborted', async () => {
    const stop = new AbortController()
    const codec = { encode: () => new Promise<never>(() => {}) }
    const stuck = outbox.enqueue({ contentTopic, data: 1 }, { codec, signal: stop.signal })
    const next = outbox.enqueue({ contentTopic, data: 'a' }, { codec: text(), id: 'next' })
    stop.abort('stopped')
    expect(await Promise.all([stuck.catch(String), next.then(({ id }) => id)])).to.deep.equal([
      'stopped',
      'next'
    ])
  })

  it('names the cause of a mistake, and saves nothing', async () => {
    const codec = json<number>(Number.isInteger)
    await outbox.enqueue({ contentTopic, data: 1 }, { codec, id: 'a' })
    const mistakes: [object, object, string][] = [
      [{ data: 1 }, {}, 'pass a codec'],
      [{ payload: Uint8Array.of(1) }, { codec }, 'message.data'],
      [{ data: 0.5 }, { codec }, 'data'],
      [{ data: 1, timestamp: 1n }, { codec }, 'message.timestamp'],
      [{ data: 2 }, { codec, id: 'a' }, 'different message']
    ]
    for (const [fields, options, words] of mistakes) {
      const call = () => outbox.enqueue({ contentTopic, ...fields } as never, options)
      expect((await failureOf('ERR_INVALID_ARGUMENT', call)).message).to.include(words)
    }
    expect(outbox.list()).to.have.length(1)
  })
})
