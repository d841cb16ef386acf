import { expect } from 'chai'
import { type Codec, text } from 'waku-light/channel'
import { createKeyPair } from 'waku-light/encryption'
import { hasErrorCode } from 'waku-light/errors'
import { HOUR, inBothRoles, MINUTE, numbered, textsOf } from './simulated-world.ts'

const [me, other] = [createKeyPair(), createKeyPair()]

/** Stands in for `encrypted`, because WebCrypto does not wait for simulated time. The first word names the author. */
const codec: Codec<string> = {
  ...text(),
  decode({ payload }) {
    const data = new TextDecoder().decode(payload)
    if (data.startsWith('junk')) {
      throw Object.assign(new Error('wrong key'), { isForOthers: true })
    }
    return { data, signer: (data.startsWith('me') ? me : other).publicKey }
  }
}
const mine = { codec, ownSigner: me.publicKey }

inBothRoles('a channel with ownSigner', (test) => {
  test('marks my messages for consumers, loops and ephemeral listeners', async (world, open) => {
    const channel = await open(mine)
    await world.finish(channel.synced())
    const seen: string[] = []
    const note = (way: string) => (message: { data: string; isOwn: boolean }) =>
      seen.push(`${way} ${message.data} ${message.isOwn}`)
    channel.onEphemeral(note('ephemeral'))
    channel.consume('bot', note('consumer')).catch((error) => seen.push(String(error)))
    const next = channel[Symbol.asyncIterator]().next()
    await world.publish('me')
    await world.publish('you')
    await world.publish('me typing', { ephemeral: true })
    await world.publish('you typing', { ephemeral: true })
    expect((await world.finish(next)).value).to.include({ data: 'me', isOwn: true })
    expect(seen).to.have.members([
      'consumer me true',
      'consumer you false',
      'ephemeral me typing true',
      'ephemeral you typing false'
    ])
    expect(channel.status.unread).to.equal(1)
  })

  test('counts again what was stored without it, and the other way round', async (world, open) => {
    world.store(['me 1', 'you', 'me 2'], MINUTE)
    for (const options of [{ codec }, mine, { codec }]) {
      const channel = await open(options)
      await world.finish(channel.synced())
      const isOwn = options === mine
      expect(channel.messages.map((message) => message.isOwn)).to.eql([isOwn, false, isOwn])
      expect(channel.status.unread).to.equal(isOwn ? 1 : 3)
      await world.finish(channel.close())
    }
  })

  test('says stored only if a store node has the message', async (world, open) => {
    const channel = await open(mine)
    await world.finish(channel.synced())
    await world.publish('me')
    await world.publish('me, too old for a store', { timestamp: world.ago(MINUTE) })
    await world.finish(channel.synced())
    const statuses = Object.fromEntries(channel.messages.map(({ data, status }) => [data, status]))
    expect(statuses).to.eql({ me: 'stored', 'me, too old for a store': 'published' })
  })

  test('refuses what is no public key', async (_, open) => {
    for (const ownSigner of [me.privateKey, me, 'text', null]) {
      const error = await open({ ownSigner: ownSigner as never }).catch((one: unknown) => one)
      expect(hasErrorCode(error, 'ERR_INVALID_ARGUMENT')).to.equal(true)
    }
  })
})

inBothRoles('a topic with messages for others', (test) => {
  for (const [count, ageMs] of [
    [700, HOUR],
    [700, 30 * HOUR]
  ] as const) {
    test(`shows a message of ${ageMs / HOUR} h ago behind ${count} of them [slow]`, async (world, open) => {
      world.store(['you'], ageMs)
      world.store(numbered('junk', count), MINUTE)
      const channel = await open({ codec })
      await world.pass(MINUTE)
      expect(textsOf(channel)).to.eql(['you'])
      expect(channel.status.error).to.equal(undefined)
    })
  }
})
