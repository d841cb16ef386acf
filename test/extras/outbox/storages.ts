import { expect } from 'chai'
import type { OutboxEntry, OutboxStorage } from 'waku-light/outbox'
import { TOPICS, text } from './world.ts'

/** Creates an entry like an outbox does. */
export function draft(id: string): Omit<OutboxEntry, 'seq'> {
  return {
    id,
    revision: 0,
    state: 'queued',
    contentTopic: TOPICS[0],
    ephemeral: false,
    confirm: 'published',
    restamp: false,
    sizeBytes: 10,
    fingerprint: id,
    enqueuedAtMs: 1,
    attempts: 0,
    sent: []
  }
}

/** Tests that every storage must pass. */
export function describeStorage(create: () => OutboxStorage): void {
  it('assigns increasing positions, and returns the existing entry if its id is taken', async () => {
    const storage = create()
    const [one, two] = await Promise.all(
      ['one', 'two'].map((id) => storage.add(draft(id), text(id)))
    )
    expect((one?.seq ?? 0) < (two?.seq ?? 0)).to.equal(true)
    expect(await storage.add({ ...draft('one'), fingerprint: 'x' }, text('x'))).to.deep.equal(one)
    expect(await storage.entries()).to.deep.equal([one, two])
    expect(await storage.entry('two')).to.deep.equal(two)
    expect(await storage.message('one')).to.deep.equal(text('one'))
    expect(await storage.entry('three')).to.equal(undefined)
    await storage.close()
  })

  it('replaces entries in the order of the calls, and keeps or drops their content', async () => {
    const storage = create()
    const entry = await storage.add(draft('one'), { ...text('one'), meta: Uint8Array.of(1) })
    const sent = {
      messageHash: new Uint8Array(32).fill(1),
      timestamp: 2n ** 60n,
      pubsubTopic: '/waku/2/rs/1/0',
      proof: new Uint8Array(0)
    }
    const changed = { ...entry, revision: 2, sent: [sent] }
    await Promise.all([storage.put({ ...entry, revision: 1 }, false), storage.put(changed, false)])
    expect(await storage.entry('one')).to.deep.equal(changed)
    expect((await storage.message('one'))?.meta).to.deep.equal(Uint8Array.of(1))
    await storage.put({ ...changed, revision: 3 }, true)
    expect(await storage.message('one')).to.equal(undefined)
    await storage.close()
  })

  it('ignores changes that another tab has overtaken, and changes of a removed entry', async () => {
    const storage = create()
    const entry = await storage.add(draft('one'), text('one'))
    const changed = { ...entry, revision: 2 }
    await storage.put(changed, false)
    await storage.put({ ...entry, revision: 2, attempts: 1 }, true)
    await storage.put({ ...entry, revision: 1 }, true)
    expect(await storage.entry('one')).to.deep.equal(changed)
    expect(await storage.message('one')).to.deep.equal(text('one'))
    await storage.remove(['one'])
    await storage.put({ ...entry, revision: 3 }, false)
    expect(await storage.entries()).to.deep.equal([])
    await storage.close()
  })

  it('returns the first entry of a key, also after its removal, until the key expires', async () => {
    const storage = create()
    const add = (id: string, enqueuedAtMs: number, name = 'k'): Promise<OutboxEntry> =>
      storage.add({ ...draft(id), key: name, enqueuedAtMs }, text(id), {
        name,
        untilMs: enqueuedAtMs + 100
      })
    const [first, second] = await Promise.all([add('one', 1), add('two', 1)])
    expect(storage.keepsKeys).to.equal(true)
    expect(second).to.deep.equal(first)
    expect(await storage.message('two')).to.equal(undefined)
    const stored: OutboxEntry = { ...first, revision: 1, state: 'stored', finishedAtMs: 2 }
    await storage.put(stored, true)
    expect(await add('two', 2)).to.deep.equal(stored)
    await storage.remove(['one'])
    await storage.close()
    expect(await add('two', 101)).to.deep.equal(stored)
    expect(await storage.entries()).to.deep.equal([])
    expect((await add('other', 101, 'l')).id).to.equal('other')
    expect((await add('two', 102)).id).to.equal('two')
    await storage.close()
  })

  it('removes entries with their content, and can be used after close', async () => {
    const storage = create()
    for (const id of ['one', 'two', 'three']) {
      await storage.add(draft(id), text(id))
    }
    await storage.close()
    await storage.remove(['one', 'three', 'never'])
    expect((await storage.entries()).map(({ id }) => id)).to.deep.equal(['two'])
    expect(await storage.message('one')).to.equal(undefined)
    await storage.close()
    await storage.close()
  })
}
