import { expect } from 'chai'
import { type Channel, text } from 'waku-light/channel'
import { StorageFullError } from 'waku-light/errors'
import { openWith, refusePushes, test as testAlone } from './owed-world.ts'
import { about, DELETED, deletion, signed, slow } from './related-texts.ts'
import { shown, storedTexts } from './related-world.ts'
import { inBothRoles, MINUTE, SECOND, type World } from './simulated-world.ts'

const obeying = { codec: signed, about, deletion }

/** Returns the first word of each message that the nodes have accepted, in order. */
function published({ network }: World): string[] {
  return network.published.map(({ payload }) => new TextDecoder().decode(payload).split(' ')[0]!)
}

/** Sends a post, an edit of it, an edit of that edit, and another post. Returns the id of the first. */
async function write(world: World, chat: Channel<string>): Promise<string> {
  const id = await world.finish(chat.send('ann-secret'))
  const edit = await world.finish(chat.send(`ann-secret2 edits ${id}`))
  await world.finish(chat.send(`ann-secret3 edits ${edit}`))
  await world.finish(chat.send('ann-other'))
  return id
}
const WRITTEN = ['ann-secret', 'ann-secret2', 'ann-secret3', 'ann-other']

function goOffline(world: World): void {
  world.connectError = new Error('offline')
}

async function goOnline(world: World): Promise<void> {
  world.connectError = undefined
  await world.pass(MINUTE)
}

inBothRoles('deleting a message that has not left', (test) => {
  for (const ordered of [true, false]) {
    test(`sends neither it nor its edits, and drops them, with ordered: ${ordered}`, async (world, open) => {
      goOffline(world)
      const chat = await open({ ...obeying, ordered })
      const id = await write(world, chat)
      await world.finish(chat.send(`ann-gone deletes ${id}`))
      await world.finish(chat.send(`ann-secret4 edits ${id}`))
      expect(shown(chat)).to.eql([`${DELETED} ann-gone`, 'ann-other'])
      await goOnline(world)
      await world.finish(chat.flush())
      expect(published(world)).to.have.members(['ann-gone', 'ann-other'])
      expect(await storedTexts(world)).to.have.members(['ann-gone', 'ann-other'])
      expect(shown(chat)).to.eql(['ann-other'])
    })
  }

  test('holds after a crash, in a tab that has only another topic open', async (world, open) => {
    goOffline(world)
    const chat = await open(obeying)
    await world.finish(chat.send(`ann-gone deletes ${await write(world, chat)}`))
    world.crash()
    await world.open({}, undefined, '/app/1/other/text')
    await goOnline(world)
    expect(published(world)).to.eql(['ann-gone', 'ann-other'])
    expect(await storedTexts(world)).to.have.members(['ann-gone', 'ann-other'])
  })

  test('brings them back in their order if the deletion is cancelled', async (world, open) => {
    goOffline(world)
    const chat = await open(obeying)
    const gone = await world.finish(chat.send(`ann-gone deletes ${await write(world, chat)}`))
    await world.pass(5 * SECOND)
    expect(await world.finish(chat.cancel(gone))).to.equal('cancelled')
    expect(shown(chat)).to.eql(['ann-secret ann-secret2', 'ann-other'])
    await goOnline(world)
    expect(published(world)).to.eql(WRITTEN)
  })

  test('ends an attempt that waits at a rate limit', async (world, open) => {
    let isBusy = true
    refusePushes(world, () => isBusy && 429)
    const chat = await open(obeying)
    const id = await write(world, chat)
    await world.pass(2 * SECOND)
    await world.finish(chat.send(`ann-gone deletes ${id}`))
    isBusy = false
    await world.finish(chat.flush())
    expect(published(world)).to.eql(['ann-gone', 'ann-other'])
  })

  for (const cancels of [false, true]) {
    test(`lets no retry send them while the deletion has failed, until that is ${cancels ? 'cancelled' : 'sent'}`, async (world, open) => {
      let isRefused = true
      refusePushes(world, () => isRefused && 400)
      const chat = await open(obeying)
      const id = await write(world, chat)
      await world.pass(10 * SECOND)
      const gone = await world.finish(chat.send(`ann-gone deletes ${id}`))
      await world.pass(10 * SECOND)
      isRefused = false
      await world.finish(chat.retry(id))
      await world.pass(5 * SECOND)
      expect(chat.messages.find((one) => one.id === id))
        .to.include({ status: 'failed' })
        .and.have.property('reason')
        .that.includes('its deletion failed')
      await (cancels && world.finish(chat.cancel(gone)))
      await world.finish(chat.retry())
      await world.finish(chat.flush())
      expect(published(world)).to.have.members(cancels ? WRITTEN : ['ann-gone', 'ann-other'])
    })
  }

  test('drops a failed one too, although the channel is closed', async (world, open) => {
    refusePushes(world, (data) => data.includes('secret') && 400)
    const chat = await open(obeying)
    const id = await write(world, chat)
    await world.open({}, undefined, '/app/1/other/text')
    await world.pass(10 * SECOND)
    await world.finish(chat.send(`ann-gone deletes ${id}`).then(() => chat.close()))
    await world.pass(MINUTE)
    expect(await storedTexts(world)).to.have.members(['ann-gone', 'ann-other'])
  })

  test('holds back only the edit of a published post, and none that follows a failed deletion', async (world, open) => {
    const first = await open(obeying)
    const id = await world.finish(first.send('ann-post'))
    await world.finish(first.flush())
    world.crash()
    goOffline(world)
    refusePushes(world, (data) => data.includes('gone') && 400)
    const chat = await open(obeying)
    await world.finish(chat.send(`ann-secret edits ${id}`))
    await world.finish(chat.send(`ann-gone deletes ${id}`))
    await goOnline(world)
    await world.finish(chat.send(`ann-later edits ${id}`))
    await world.pass(5 * SECOND)
    expect(published(world)).to.eql(['ann-post', 'ann-later'])
  })

  test('also holds back what a channel without the options has written', async (world, open) => {
    goOffline(world)
    const plain = await open({ codec: signed })
    const chat = await open(obeying)
    await world.finish(plain.send(`ann-gone deletes ${await write(world, plain)}`))
    await world.finish(chat.send(`ann-gone deletes ${await write(world, plain)}`))
    await world.finish(chat.cancel(await write(world, plain)))
    await goOnline(world)
    expect(published(world).join()).to.equal('ann-gone,ann-other,ann-gone,ann-other,ann-other')
  })

  test('holds back what an earlier release has left in the outbox', async (world, open) => {
    goOffline(world)
    const earlier = await open({ codec: signed }) // Its entries have no relation.
    await world.finish(earlier.send(`ann-gone deletes ${await write(world, earlier)}`))
    world.crash()
    world.connectError = undefined
    await world.open({ ...obeying, codec: slow(500) })
    await world.pass(5 * SECOND)
    expect(published(world)).to.eql(['ann-gone', 'ann-other'])
  })

  test('does the same once a disk that was full at the start has room', async (world, open) => {
    goOffline(world)
    const earlier = await open({ codec: signed })
    await world.finish(earlier.send(`ann-gone deletes ${await write(world, earlier)}`))
    const { outbox } = world.browser
    const { put } = outbox
    outbox.put = () => Promise.reject(new StorageFullError())
    await open(obeying)
    outbox.put = put
    await world.pass(5 * SECOND)
    await goOnline(world)
    expect(published(world)).to.eql(['ann-gone', 'ann-other'])
  })

  test('says why later messages wait', async (world, open) => {
    goOffline(world)
    refusePushes(world, () => 429)
    const chat = await open(obeying)
    await world.finish(chat.send(`ann-gone deletes ${await write(world, chat)}`))
    await goOnline(world)
    expect(chat.messages.find(({ data }) => data === 'ann-other')!.reason).to.include(
      'the disk is full'
    )
  })

  test('changes nothing if the deletion has another signer', async (world, open) => {
    goOffline(world)
    const chat = await open(obeying)
    await world.finish(chat.send(`ben-gone deletes ${await write(world, chat)}`))
    await goOnline(world)
    expect(published(world)).to.eql([...WRITTEN, 'ben-gone'])
  })

  test('is refused without signatures', async (world, open) => {
    goOffline(world)
    const chat = await open({ ...obeying, codec: text() })
    const id = await world.finish(chat.send('ann-post'))
    await world.finish(chat.send(`ann-likes likes ${id}`))
    for (const kind of ['edits', 'deletes']) {
      const error = await world.failure(chat.send(`ann-${kind} ${kind} ${id}`))
      expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'options.codec' })
    }
    await goOnline(world)
    expect(published(world)).to.eql(['ann-post', 'ann-likes'])
  })
})

describe('a deleted message that has not left', () => {
  for (const isForgotten of [false, true]) {
    testAlone(
      `${isForgotten ? 'leaves a full outbox' : 'stays in a full outbox'} with its failed deletion`,
      async (world) => {
        goOffline(world)
        refusePushes(world, () => 400)
        const chat = await openWith(world, { maxFinished: 1 }, obeying)
        const id = await world.finish(chat.send('ann-secret'))
        const gone = await world.finish(chat.send(`ann-gone deletes ${id}`))
        await goOnline(world)
        await world.finish(isForgotten ? chat.send('ann-other') : chat.cancel(gone))
        await world.pass(5 * SECOND)
        const left = [isForgotten ? 'ann-other' : 'ann-secret']
        expect([shown(chat), await storedTexts(world)]).to.eql([left, left])
      }
    )
  }

  testAlone(
    'leaves no placeholder in a tab that was frozen until the outbox had forgotten it',
    async (world) => {
      goOffline(world)
      const chat = await openWith(world, { maxFinished: 1 }, obeying)
      const tab = world.browser.openTab()
      const frozen = await world.open(obeying, tab)
      await world.finish(chat.send(`ann-gone deletes ${await write(world, chat)}`))
      tab.freeze(30 * SECOND)
      await goOnline(world)
      expect(shown(frozen)).to.eql(['ann-other'])
    }
  )

  testAlone('is not sent by the trial of a new node after a refusal', async (world) => {
    let isBusy = true
    refusePushes(world, () => (world.connects.length < 2 ? 403 : isBusy && 429))
    const chat = await world.open(obeying)
    const id = await world.finish(chat.send('ann-secret'))
    await world.pass(2 * SECOND)
    expect(world.connects).to.have.length(2)
    await world.finish(chat.send(`ann-gone deletes ${id}`))
    isBusy = false
    await world.pass(20 * SECOND)
    expect(published(world)).to.eql(['ann-gone'])
  })

  testAlone('is not reported by flush if it had failed', async (world) => {
    refusePushes(world, (data) => data === 'ann-secret' && 400)
    const chat = await world.open(obeying)
    const id = await world.finish(chat.send('ann-secret'))
    await world.pass(5 * SECOND)
    const { outbox } = world.browser
    const { put } = outbox
    outbox.put = (entry, drops) =>
      world.time.sleep(entry.isCancelled ? 10 * SECOND : 0).then(() => put(entry, drops))
    await world.finish(chat.send(`ann-gone deletes ${id}`))
    expect(await world.failure(chat.flush())).to.equal(undefined)
  })

  testAlone('is sent if the deletion comes from a channel that cannot read it', async (world) => {
    goOffline(world)
    const id = await world.finish((await world.open(obeying)).send('ann-post'))
    const other = await world.open({ ...obeying, about: (data) => about(data) ?? expect.fail() })
    await world.finish(other.send(`ben-gone deletes ${id}`))
    await goOnline(world)
    expect(published(world)).to.eql(['ann-post', 'ben-gone'])
  })

  testAlone('is not sent by a leading tab that has not heard of the deletion', async (world) => {
    goOffline(world)
    await world.open(obeying)
    const chat = await world.open(obeying)
    const id = await write(world, chat)
    for (const channel of [...world.browser.channels].filter(({ name }) =>
      name.includes('/outbox/')
    )) {
      channel.close()
    }
    await world.finish(chat.send(`ann-gone deletes ${id}`))
    await goOnline(world)
    expect(published(world)).to.eql(['ann-gone', 'ann-other'])
  })
})

inBothRoles('stopping a message with unsent edits', (test) => {
  for (const call of ['cancel', 'remove'] as const) {
    for (const options of [obeying, { about }]) {
      test(`with ${call} withdraws them at once, ${options === obeying ? 'with' : 'without'} the option deletion`, async (world, open) => {
        goOffline(world)
        const chat = await open(options)
        const id = await write(world, chat)
        const stopping = chat[call](id).then(() => storedTexts(world))
        expect(await world.finish(stopping)).to.eql(['ann-other'])
        await world.finish(chat.send(`ann-later likes ${id}`))
        await goOnline(world)
        expect(published(world)).to.eql(['ann-other', 'ann-later'])
      })
    }
  }

  test('that may have left withdraws only the edits so far', async (world, open) => {
    const { network } = world
    const chat = await open(obeying)
    await world.finish(chat.synced())
    const answer = network.answer.bind(network)
    network.answer = () => new Promise(() => {})
    const id = await write(world, chat)
    await world.finish(chat.send(`ann-like likes ${id}`))
    network.answer = answer
    expect(await world.finish(chat.cancel(id))).to.equal('may-have-left')
    await world.finish(chat.send(`ann-later edits ${id}`))
    await world.finish(chat.flush())
    expect(published(world)).to.eql(['ann-other', 'ann-like', 'ann-later'])
  })

  test('that is published leaves them alone', async (world, open) => {
    world.browser.storeAccess = 'silent'
    let isBusy = true
    refusePushes(world, (data) => isBusy && data.includes('edits') && 429)
    const chat = await open(obeying)
    const id = await write(world, chat)
    await world.pass(2 * SECOND)
    expect(await world.finish(chat.cancel(id))).to.equal('sent')
    isBusy = false
    await world.pass(20 * SECOND)
    expect(published(world)).to.eql(WRITTEN)
  })
})
