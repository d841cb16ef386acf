import { expect } from 'chai'
import { downloadFile, type FileProgress, uploadFile } from 'waku-light/files'
import { messageHash, type WakuMessage } from 'waku-light/message'
import { LIGHT_PUSH_3_PROTOCOL, STORE_BETA4_PROTOCOL } from 'waku-light/wire'
import { encryptSymmetric } from '../../../src/extras/encryption/ciphers.ts'
import { encodeParts, type Part } from '../../../src/extras/files/parts.ts'
import { formatReference, parseReference } from '../../../src/extras/files/reference.ts'
import type { Stored } from '../../helpers/archive.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { contentTopic, createBlob, expectSame, failureOf } from './blobs.ts'
import { connect, ScriptedNode } from './network.ts'

describe('downloadFile', () => {
  const time = useFakeClock({ mode: 'auto' })
  const file = createBlob(1_000_000)
  let node: ScriptedNode
  let other: ScriptedNode
  let reference: string
  let rows: readonly Stored[]
  let uploaded: { reference: string; rows: readonly Stored[] } | undefined
  const download = (...nodes: ScriptedNode[]): Promise<Blob> =>
    downloadFile(connect([node, ...nodes]), reference)

  /** Stores a part that somebody with the key has made. */
  async function forge(plain: Uint8Array<ArrayBuffer>, like = rows[0] as Stored): Promise<Part> {
    const payload = await encryptSymmetric(() => plain, parseReference(reference).key)
    const message = { ...like.message, payload }
    node.archive.add(message, like.pubsubTopic)
    const hash = messageHash(like.pubsubTopic, message)
    return { messageHash: hash, timestamp: message.timestamp ?? 0n, sizeBytes: plain.length }
  }

  beforeEach(async () => {
    node = new ScriptedNode()
    other = new ScriptedNode('other')
    if (uploaded === undefined) {
      const first = await uploadFile(connect([node]), file, { contentTopic })
      uploaded = { reference: first, rows: [...node.archive.rows] }
    }
    ;({ reference, rows } = uploaded)
    node.keep(rows)
    node.sentBytes = 0
  })

  it('reads neither junk, nor replays, nor parts that another recipient has made', async () => {
    for (const row of rows) {
      const { message, pubsubTopic } = row
      node.archive.add({ ...message, payload: new Uint8Array(100_000) }, pubsubTopic)
      node.archive.add({ ...message, timestamp: (rows[0]?.storedTime ?? 0n) - 1n }, pubsubTopic)
      await forge(new Uint8Array(message.payload.length - 28), row)
    }
    await expectSame(await download(), file)
    expect(node.sentBytes).to.be.below(1.01 * file.size)
  })

  it("does not take a forged part for a missing one, even under that one's hash", async () => {
    const [lost, ...rest] = rows as [Stored, ...Stored[]]
    node.keep(rest)
    await forge(new Uint8Array(lost.message.payload.length - 28), lost)
    Object.assign(node.archive.rows.at(-1) as Stored, { hash: lost.hash })
    expect(await failureOf(download())).to.include({ code: 'ERR_FILE_EXPIRED' })
    other.keep(rows)
    await expectSame(await download(other), file)
  })

  it('reads a twin that has the hash of a part, with other borders between its fields [slow]', async () => {
    const toTwin = ({ payload, contentTopic: topic, timestamp }: WakuMessage): WakuMessage => ({
      payload: Uint8Array.from([...payload, 0x2f]),
      contentTopic: topic.slice(1, -1),
      meta: new TextEncoder().encode(topic.slice(-1)),
      timestamp
    })
    node.keep(rows.map((row) => ({ ...row, message: toTwin(row.message) })))
    expect(node.archive.rows.map(({ hash }) => hash)).to.deep.equal(rows.map(({ hash }) => hash))
    await expectSame(await download(), file)
  })

  it('refuses what a dishonest sender has uploaded', async () => {
    const honest = parseReference(reference)
    const part = await forge(new Uint8Array(2_000))
    const withList = async (size: number, list: Uint8Array<ArrayBuffer>): Promise<string> =>
      formatReference({ ...honest, size, root: await forge(list) })
    const crumbs = Array<Part>(40).fill(await forge(new Uint8Array(1)))
    for (const dishonest of [
      formatReference({ ...honest, key: new Uint8Array(32) }),
      formatReference({ ...honest, size: 999_999 }),
      await withList(5_000, encodeParts([part, part, part])),
      await withList(5_000, encodeParts([part, { ...part, sizeBytes: 3_000 }])),
      await withList(200_000, encodeParts([part, { ...part, sizeBytes: 198_000 }])),
      await withList(4_000, Uint8Array.from([...encodeParts([part, part]), 0])),
      await withList(100_040, encodeParts([...crumbs, await forge(new Uint8Array(100_000))]))
    ]) {
      const error = await failureOf(downloadFile(connect([node]), dishonest))
      expect(error).to.include({ code: 'ERR_DECRYPTION' })
    }
    const twice = await withList(4_000, encodeParts([part, part]))
    await expectSame(await downloadFile(connect([node]), twice), new Blob([new Uint8Array(4_000)]))
  })

  it('collects parts from several nodes', async () => {
    const third = new ScriptedNode('third')
    for (const [index, one] of [node, other, third].entries()) {
      one.keep(rows.filter((_, at) => at % 3 === index))
    }
    await expectSame(await download(other, third), file)
  })

  it('says "expired" without waiting if every store node lacks a part', async () => {
    const withoutStore = new ScriptedNode('without store')
    withoutStore.protocols = [LIGHT_PUSH_3_PROTOCOL]
    time.jump(60_000)
    const startMs = Date.now()
    for (const left of [rows.slice(1), rows.slice(0, -1), []]) {
      node.keep(left)
      expect(await failureOf(download(other, withoutStore))).to.include({
        code: 'ERR_FILE_EXPIRED'
      })
    }
    expect(other.sentBytes).to.be.greaterThan(0)
    expect(Date.now()).to.equal(startMs)
  })

  it('waits a moment for new parts, which may still be on their way to this node', async () => {
    node.keep([])
    setTimeout(() => node.keep(rows), 2_000)
    await expectSame(await download(), file)
  })

  it('waits only that moment for parts that are dated in the future', async () => {
    node.keep([])
    time.nowMs -= 3_600_000
    const startMs = Date.now()
    expect(await failureOf(download())).to.include({ code: 'ERR_FILE_EXPIRED' })
    expect(Date.now() - startMs).to.be.below(10_000)
  })

  it('does not say "expired" if one node lacks the file and another refuses', async () => {
    node.storeStatus = 403
    for (const nodes of [
      [node, other],
      [other, node]
    ]) {
      const error = await failureOf(downloadFile(connect(nodes), reference))
      expect(error).to.include({ code: 'ERR_REMOTE_STATUS', statusCode: 403 })
    }
  })

  it('reports a rate limit as soon as it meets one', async () => {
    node.storeStatus = 429
    const events: FileProgress[] = []
    const options = { timeoutMs: 900, onProgress: (event: FileProgress) => events.push(event) }
    const error = await failureOf(downloadFile(connect([node]), reference, options))
    expect(error.cause).to.include({ statusCode: 429 })
    expect(events.at(-1)?.detail.error).to.include({ statusCode: 429 })
  })

  it('does not say "expired" while a node is out of reach', async () => {
    node.keep([])
    other.keep(rows)
    other.isDown = true
    const error = await failureOf(download(other))
    expect(error).to.include({ code: 'ERR_TIMEOUT' })
    expect(error.cause).to.include({ code: 'ERR_CONNECTION' })
    setTimeout(() => Object.assign(other, { isDown: false }), 60_000)
    await expectSame(await download(other), file)
  })

  for (const [what, trouble] of [
    ['an outage', { isDown: true }],
    ['a rate limit', { storeStatus: 429 }],
    ['a failure of the database', { storeStatus: 500 }]
  ] as const) {
    it(`continues after ${what}, and fetches nothing twice`, async () => {
      let endMs = 0
      const onProgress = ({ detail }: FileProgress): void => {
        if (detail.bytes > 0 && endMs === 0) {
          Object.assign(node, trouble)
          endMs = Date.now() + 70_000
          setTimeout(() => Object.assign(node, { isDown: false, storeStatus: 200 }), 70_000)
        }
      }
      await expectSame(await downloadFile(connect([node]), reference, { onProgress }), file)
      expect(Date.now()).to.be.at.least(endMs)
      expect(node.sentBytes).to.be.below(1.01 * file.size)
    })
  }

  it('fails at once if it is refused, or has no node', async () => {
    node.storeStatus = 403
    const clients = connect([node])
    expect(await failureOf(downloadFile(clients, reference))).to.include({ statusCode: 403 })
    expect(clients.peers.requests).to.have.length(1)
    const error = await failureOf(downloadFile(connect([]), reference))
    expect(error).to.include({ code: 'ERR_NO_USABLE_PEER' })
  })

  it('works at nodes that cannot look up hashes, and reads little junk there [slow]', async () => {
    node.protocols = [LIGHT_PUSH_3_PROTOCOL, STORE_BETA4_PROTOCOL]
    node.keep([])
    reference = await uploadFile(connect([node]), file, { contentTopic })
    node.sentBytes = 0
    await expectSame(await download(), file)
    expect(node.sentBytes).to.be.below(1.2 * file.size)

    const { message, pubsubTopic } = node.archive.rows.at(-1) as Stored
    node.keep([])
    expect(await failureOf(download())).to.include({ code: 'ERR_FILE_EXPIRED' })
    for (let count = 0; count < 100; count++) {
      node.archive.add({ ...message, payload: new Uint8Array(150_000).fill(count) }, pubsubTopic)
    }
    node.archive.maxPage = 10
    node.sentBytes = 0
    expect(await failureOf(download())).to.include({ code: 'ERR_LIMIT_EXCEEDED' })
    expect(node.sentBytes).to.be.below(10_000_000)
  })

  it('reads each part once at such nodes, also if the first part was sent last', async () => {
    node.protocols = [LIGHT_PUSH_3_PROTOCOL, STORE_BETA4_PROTOCOL]
    node.keep([])
    const othersStored = Promise.withResolvers<void>()
    node.onStored = () => node.archive.rows.length === 7 && othersStored.resolve()
    const late = createBlob(file.size)
    late.slice = (start, end) => {
      const piece = file.slice(start, end)
      const read = piece.arrayBuffer.bind(piece)
      if (start === 0) {
        piece.arrayBuffer = () => othersStored.promise.then(read)
      }
      return piece
    }
    reference = await uploadFile(connect([node]), late, { contentTopic })
    node.sentBytes = 0
    await expectSame(await download(), file)
    expect(node.sentBytes).to.be.below(1.01 * file.size)
  })

  for (const isDown of [false, true]) {
    it(`ends all work when it is aborted ${isDown ? 'in an outage' : 'midway'}`, async () => {
      node.isDown = isDown
      const clients = connect([node])
      const controller = new AbortController()
      let events = 0
      const onProgress = () => ++events === 3 && controller.abort('cancelled')
      const options = { signal: controller.signal, onProgress }
      expect(await failureOf(downloadFile(clients, reference, options))).to.equal('cancelled')
      const requests = clients.peers.requests.length
      await new Promise((resolve) => setTimeout(resolve, 1))
      expect(time.timers).to.equal(0)
      expect([clients.peers.requests.length, events]).to.deep.equal([requests, 3])
    })
  }
})
