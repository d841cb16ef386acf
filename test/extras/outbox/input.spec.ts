import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { failureOf } from '../../helpers/collect.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import { push3Peer } from '../../helpers/push-peers.ts'
import { warningsOf } from '../../helpers/warnings.ts'
import { text } from './world.ts'

describe('slips in the input of a push or an outbox', () => {
  const client = (init: object = {}): LightPushClient =>
    new LightPushClient(new FakePeers([push3Peer()]), init)

  async function push(fields: object, options: object = {}): Promise<void> {
    expect(await client().push({ ...text('x'), ...fields }, options)).to.include({
      status: 'published'
    })
  }

  async function enqueue(
    fields: object,
    options: object = {},
    init: object = {},
    keepsKeys = true
  ): Promise<void> {
    const outbox = await createOutbox(
      { lightPush: client(), storage: { ...memoryStorage(), keepsKeys } },
      init
    )
    await outbox.enqueue({ ...text('x'), ...fields }, options).finally(() => outbox.close())
  }

  it('does not warn about clean input', async () => {
    expect(
      await warningsOf(() => Promise.all([push({}, { retry: false }), enqueue({})]))
    ).to.deep.equal([])
  })

  it('takes a message from history, whatever its fields and its timestamp', async () => {
    const stored = { messageHash: new Uint8Array(32), pubsubTopic: 'a', timestamp: 1_700_000_000n }
    await warningsOf(() => push(stored, { unset: undefined }))
  })

  for (const [warning, call] of Object.entries({
    'contentTopic contains stray': () => push({ contentTopic: '/app/1/a/proto\r' }),
    pubsubTopic: () => enqueue({}, { pubsubTopic: '/waku/2/rs/1/0 ' }),
    'by more than 20 s': () => push({ timestamp: new Date(1_700_000_000_000) })
  })) {
    it(`warns: ${warning}`, async () => {
      expect((await warningsOf(call)).join()).to.contain(warning)
    })
  }

  for (const [problem, call] of Object.entries({
    LIGHT_PUSH_3: async () => client({ protocols: ['/vac/waku/lightpush/3.0.0'] }),
    milliseconds: () => push({ timestamp: BigInt(Date.now()) }),
    'use timeoutMs instead': () => push({}, { timeout: 5 }),
    'pass it in the message': () => push({}, { ephemeral: true }),
    'the `proof` option': () => push({ rateLimitProof: Uint8Array.of(1) }),
    'pass it in the options': () => enqueue({ pubsubTopic: '/waku/2/rs/1/0' }),
    'retry must be true or false': () => push({}, { retry: 'false' }),
    'restamp must be true or false': () => enqueue({}, { restamp: '' }),
    'like Date.now': () => enqueue({}, {}, { clock: () => 1_700_000_000 }),
    'contentTopic contains "undefined"': () => push({ contentTopic: '/app/1/undefined/proto' }),
    '[object Object]': () => enqueue({ contentTopic: '/app/1/[object Object]/proto' }),
    'pass { signal }': () => push({}, AbortSignal.abort()),
    'await it': () => enqueue({}, {}, { proof: Promise.resolve() }),
    clock: () => enqueue({}, {}, { clock: Date.now() }),
    ordered: () => enqueue({}, { ordered: 'false' }),
    key: () => enqueue({}, { key: '' }),
    keepsKeys: () => enqueue({}, { key: 'a' }, {}, false)
  })) {
    it(`refuses: ${problem}`, async () => {
      expect((await failureOf('ERR_INVALID_ARGUMENT', call)).message).to.contain(problem)
    })
  }
})
