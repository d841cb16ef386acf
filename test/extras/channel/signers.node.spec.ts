import { createECDH } from 'node:crypto'
import { expect } from 'chai'
import { type Codec, text } from 'waku-light/channel'
import { createKeyPair } from 'waku-light/encryption'
import { hasErrorCode } from 'waku-light/errors'
import { about, DELETED, deletion } from './related-texts.ts'
import { keep, shown, storedTexts } from './related-world.ts'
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

/** Returns both forms of a public key. */
function toForms(curve: string): [Uint8Array, Uint8Array] {
  const pair = createECDH(curve)
  pair.setPrivateKey(new Uint8Array(32).fill(1))
  return [
    new Uint8Array(pair.getPublicKey()),
    new Uint8Array(pair.getPublicKey(null, 'compressed'))
  ]
}

const [full, compressed] = toForms('secp256k1')
const flip = (key: Uint8Array, index: number, bits = 2) => key.with(index, key.at(index)! ^ bits)
const filled = (length: number) => new Uint8Array(length).fill(4)

type Pair = [title: string, ben: Uint8Array, eve: Uint8Array, isSame?: boolean]
const PAIRS: Pair[] = [
  ...[32, 33, 64, 65, 294].flatMap((length): Pair[] => [
    [`${length} equal bytes`, filled(length), filled(length), true],
    [`${length} bytes with another first one`, filled(length), flip(filled(length), 0)],
    [`${length} bytes with another last one`, filled(length), flip(filled(length), -1)]
  ]),
  ['both forms of a secp256k1 key', full, compressed, true],
  ['both forms of a P-256 key', ...toForms('prime256v1'), true],
  ['a key and its negation', full, flip(compressed, 0, 1)],
  ['a key and a point off the curve', compressed, flip(full, 40)],
  ['a key and its point with another prefix', compressed, flip(full, 0)],
  ['a key and a longer one', compressed, Uint8Array.of(...compressed, 0)],
  ['empty keys', filled(0), filled(0)]
]

inBothRoles('comparing signers', (test) => {
  for (const [title, ben, eve, isSame = false] of PAIRS) {
    test(`takes ${title} for ${isSame ? 'one signer' : 'two signers'}`, async (world, open) => {
      const decode: Codec<string>['decode'] = ({ payload }) => {
        const data = new TextDecoder().decode(payload)
        return { data, signer: data.startsWith('ben') ? ben : eve }
      }
      keep(world, `eve-edit edits ${keep(world, 'ben-1', 9 * MINUTE)}`, 8 * MINUTE)
      keep(world, `eve-after deletes ${keep(world, 'ben-2', 7 * MINUTE)}`, 6 * MINUTE)
      keep(world, `eve-before deletes ${keep(world, 'ben-3', 4 * MINUTE)}`, 5 * MINUTE)
      const ownSigner = [33, 65].includes(eve.length) ? eve : undefined
      const channel = await open({ codec: { ...codec, decode }, about, deletion, ownSigner })
      await world.finish(channel.synced())
      const posts = ['ben-1', 'ben-2', 'ben-3']
      expect(shown(channel)).to.eql(
        isSame ? ['ben-1 eve-edit', `${DELETED} eve-after`, `${DELETED} eve-before`] : posts
      )
      expect((await storedTexts(world)).filter((one) => posts.includes(one))).to.eql(
        isSame ? ['ben-1'] : posts
      )
      expect(channel.messages.map(({ isOwn }) => isOwn)).to.eql(
        posts.map(() => isSame && ownSigner !== undefined)
      )
    })
  }

  test('saves no deleted text with a signer that is a view of the payload', async (world, open) => {
    const decode: Codec<string>['decode'] = ({ payload }) => ({
      data: new TextDecoder().decode(payload),
      signer: payload.subarray(0, 3)
    })
    keep(world, `ben-gone deletes ${keep(world, 'ben-secret', HOUR)}`, MINUTE)
    const options = { codec: { ...codec, decode }, about, deletion }
    await world.finish((await open(options)).synced())
    const saved = JSON.stringify(await world.browser.archive.receipts(), (_, value) =>
      // A storage saves the whole buffer of a view.
      value instanceof Uint8Array
        ? Buffer.from(value.buffer).toString()
        : typeof value === 'bigint'
          ? 0
          : value
    )
    expect(saved).to.include('erased').and.not.include('secret')
  })
})
