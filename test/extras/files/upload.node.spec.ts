import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import { downloadFile, type FileProgress, type UploadOptions, uploadFile } from 'waku-light/files'
import { messageSizeBytes } from 'waku-light/internal'
import { toPubsubTopic } from 'waku-light/message'
import { Deadline, delay } from '../../../src/base/lib/async/deadline.ts'
import { MAX_FILE_BYTES } from '../../../src/extras/files/reference.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { type FakeRequest, NETWORK } from '../../helpers/fake-peers.ts'
import { isLong } from '../../helpers/property.ts'
import { contentTopic, createBlob, expectSame, failureOf } from './blobs.ts'
import { connect as connectClients, ScriptedNode } from './network.ts'

/** With parts of a tenth of the usual size, a small file shows the same as a large one. */
const connect: typeof connectClients = (nodes, network, init) =>
  connectClients(nodes, network, { maxMessageBytes: 15_360, ...init })

describe('uploadFile', () => {
  const time = useFakeClock({ mode: 'auto' })
  const megabyte = createBlob(1_000_000)
  const file = createBlob(110_000)
  /** The messages of that file: eight parts and their list. */
  const MESSAGES = 9
  let node: ScriptedNode
  const upload = (options: Partial<UploadOptions> = {}, blob = file): Promise<string> =>
    uploadFile(connect([node]), blob, { contentTopic, ...options })
  const uploadInFullParts = (options: Partial<UploadOptions>, blob = megabyte): Promise<string> =>
    uploadFile(connectClients([node]), blob, { contentTopic, ...options })
  const expectStored = async (reference: string, blob = file): Promise<void> =>
    await expectSame(await downloadFile(connectClients([node]), reference), blob)

  beforeEach(() => {
    node = new ScriptedNode()
  })

  it("puts encrypted parts on a topic of their own, in the app's application and shard", async () => {
    const text = new Blob(['a secret '.repeat(30_000)])
    await upload({}, text)
    await upload({}, text)
    expect(new Set(node.pushed.map((message) => message.contentTopic)).size).to.equal(2)
    for (const { message, pubsubTopic } of node.archive.rows) {
      expect(message.contentTopic).to.match(/^\/files-test\/1\/file-[0-9a-f]{32}\/wlf1$/)
      expect(pubsubTopic).to.equal(toPubsubTopic(contentTopic, NETWORK))
      expect(new TextDecoder().decode(message.payload)).to.not.contain('secret')
    }
  })

  it('supports static sharding', async () => {
    const pubsubTopics = ['/waku/2/rs/1/32', '/waku/2/rs/1/64']
    const clients = connect([node], { clusterId: 1, pubsubTopics })
    const reference = await uploadFile(clients, file, {
      contentTopic,
      pubsubTopic: pubsubTopics[1]
    })
    expect(new Set(node.archive.rows.map((row) => row.pubsubTopic))).to.have.keys('/waku/2/rs/1/64')
    await expectSame(await downloadFile(clients, reference), file)
    const error = await failureOf(uploadFile(clients, file, { contentTopic }))
    expect(error).to.include({ parameter: 'pubsubTopic' })
  })

  it('stores files of sizes around the borders of parts [long]', async () => {
    const sizes = [152_400, 152_576, 152_577, 245_000, ...(isLong ? [MAX_FILE_BYTES] : [])]
    for (const blob of sizes.map(createBlob)) {
      const reference = await uploadInFullParts({}, blob)
      expect(reference.length).to.be.below(150)
      await expectStored(reference, blob)
    }
  })

  it('refuses wrong input before any traffic', async () => {
    const clients = connect([node])
    const large = new Blob([...Array<Blob>(25).fill(megabyte), 'x'])
    const error = await failureOf(uploadFile(clients, large, { contentTopic }))
    expect(error).to.include({ code: 'ERR_LIMIT_EXCEEDED', limit: 25_000_000 })
    const calls: [string, unknown, unknown, unknown][] = [
      ['clients.lightPush', undefined, file, { contentTopic }],
      ['clients.store', { lightPush: clients.lightPush }, file, { contentTopic }],
      ['file', clients, new Uint8Array(3), { contentTopic }],
      ['file', clients, undefined, { contentTopic }],
      ['options', clients, file, contentTopic],
      ['contentTopic', clients, file, {}],
      ['contentTopic', clients, file, { contentTopic: `/${'a'.repeat(300)}/1/a/b` }],
      ['pubsubTopic', clients, file, { contentTopic, pubsubTopic: '' }],
      ['clock', clients, file, { contentTopic, clock: () => new Date() }],
      ['proof', clients, file, { contentTopic, proof: Promise.resolve() }],
      ['signal', clients, file, { contentTopic, signal: new AbortController() }],
      ['timeout', clients, file, { contentTopic, timeout: 5 }]
    ]
    for (const [parameter, ...args] of calls) {
      const failure = await failureOf(uploadFile(...(args as Parameters<typeof uploadFile>)))
      expect(failure).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter })
    }
    expect(clients.peers.networkCalls + clients.peers.requests.length).to.equal(0)
  })

  it('continues after an outage, with new timestamps', async () => {
    const pauses: FileProgress[] = []
    node.onStored = () => {
      if (node.archive.rows.length === 5) {
        node.isDown = true
        setTimeout(() => Object.assign(node, { isDown: false }), 90_000)
      }
    }
    const onProgress = (event: FileProgress) => event.type === 'files:pause' && pauses.push(event)
    await expectStored(await upload({ onProgress }))
    expect(node.pushed.length).to.be.within(MESSAGES, MESSAGES + 1)
    expect(pauses[0]?.detail.error).to.include({ code: 'ERR_CONNECTION' })
  })

  it('gives up after two minutes without progress, unless it is told to wait [slow]', async () => {
    node.isDown = true
    const startMs = Date.now()
    const error = await failureOf(upload())
    expect(error).to.include({ code: 'ERR_TIMEOUT' })
    expect(error.cause).to.include({ code: 'ERR_CONNECTION' })
    expect(Date.now() - startMs).to.equal(120_000)
    setTimeout(() => Object.assign(node, { isDown: false }), 600_000)
    await expectStored(await upload({ timeoutMs: Infinity }))
  })

  it('asks the store instead of sending a part again whose answer was lost', async () => {
    node.onStored = () => {
      throw new ConnectionError('the connection broke')
    }
    await expectStored(await upload())
    expect(node.archive.rows).to.have.length(MESSAGES)
  })

  it('sends those parts again that a store has lost meanwhile', async () => {
    node.onStored = () => {
      if (node.pushed.length === 5) {
        node.keep(node.archive.rows.slice(2))
      }
    }
    await expectStored(await upload())
    expect(node.pushed).to.have.length(MESSAGES + 3)
  })

  it('sends a new list if a part gets a new timestamp after the list has left', async () => {
    node.onPush = () => (node.pushed.length === MESSAGES - 1 ? { statusCode: 500 } : undefined)
    const clients = connect([node], undefined, { maxAttempts: 1 })
    await expectStored(await uploadFile(clients, file, { contentTopic }))
    expect(node.pushed.filter(({ payload }) => payload.length < 1_000)).to.have.length(2)
  })

  it('fails if no store keeps the list', async () => {
    node.onStored = () =>
      node.keep(node.archive.rows.filter(({ message }) => message.payload.length > 1_000))
    expect(await failureOf(upload())).to.include({ code: 'ERR_NOT_STORED' })
  })

  it('names a wrong clock before much is sent, and works with a corrected one', async () => {
    node.now = () => Date.now() + 3_600_000
    const error = await failureOf(upload({}, new Blob(Array<Blob>(25).fill(file))))
    expect(error).to.include({ code: 'ERR_NOT_STORED' })
    expect(error.message).to.contain('clock')
    expect(node.pushed.length).to.be.at.most(30)
    await expectStored(await upload({ clock: node.now }))
  })

  it('makes parts smaller if they arrive too late to be stored', async () => {
    node.onPush = ({ payload }) => void time.jump(payload.length / 6) // 48 kbit/s
    await expectStored(await uploadInFullParts({}), megabyte)
    expect(node.pushed.length - node.archive.rows.length).to.be.within(1, 4)
  })

  it('waits while a budget is used up', async () => {
    let untilMs = 0
    node.onPush = () => {
      untilMs ||= node.pushed.length === 4 ? Date.now() + 60_000 : 0
      return Date.now() < untilMs ? { statusCode: 429 } : undefined
    }
    await expectStored(await upload())
    expect(node.archive.rows.length).to.be.within(MESSAGES, MESSAGES + 1)
    expect(node.pushed.length).to.be.below(MESSAGES + 20)
  })

  it('names the rate limit if it does not end', async () => {
    node.onPush = () => ({ statusCode: 429 })
    expect((await failureOf(upload())).cause).to.include({ statusCode: 429 })
  })

  it('reports a budget as soon as it is used up', async () => {
    node.onPush = () => (node.pushed.length > 4 ? { statusCode: 429 } : undefined)
    const events: FileProgress[] = []
    const error = await failureOf(
      upload({ timeoutMs: 900, onProgress: (event) => events.push(event) })
    )
    expect(error.cause).to.include({ statusCode: 429 })
    expect(events.at(-1)?.detail.error).to.include({ statusCode: 429 })
  })

  it('does not blame the clock if the store that has the parts refuses to say so', async () => {
    const other = new ScriptedNode('other')
    other.onPush = () => ({ statusCode: 403 })
    node.storeStatus = 403
    const error = await failureOf(uploadFile(connect([node, other]), file, { contentTopic }))
    expect(error).to.include({ code: 'ERR_REMOTE_STATUS', statusCode: 403 })
  })

  it('fails at once if it is refused, also if another node is down', async () => {
    node.onPush = () => ({ statusCode: 403 })
    const startMs = Date.now()
    expect(await failureOf(upload())).to.include({ code: 'ERR_REMOTE_STATUS', statusCode: 403 })
    expect(Date.now()).to.equal(startMs)
    expect(node.pushed.length).to.be.at.most(4)
    const down = Object.assign(new ScriptedNode('down'), { isDown: true })
    const error = await failureOf(uploadFile(connect([node, down]), file, { contentTopic }))
    expect(error).to.include({ statusCode: 403 })
  })

  it('says so if the file cannot be read any more', async () => {
    const cause = new DOMException('The blob could not be read', 'NotReadableError')
    const changed = new Blob(['text'])
    changed.slice = () => changed
    changed.arrayBuffer = () => Promise.reject(cause)
    const error = await failureOf(upload({}, changed))
    expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'file', cause })
  })

  it('turns to another node if one refuses', async () => {
    node.onPush = () => ({ statusCode: 421 })
    const clients = connect([node, new ScriptedNode('other')])
    await expectSame(
      await downloadFile(clients, await uploadFile(clients, file, { contentTopic })),
      file
    )
  })

  it('does not send a second copy to another node while the link is slow', async () => {
    const other = new ScriptedNode('other')
    const answer = node.answer.bind(node)
    Object.assign(node, {
      async answer(request: FakeRequest) {
        const upload = new Deadline([request.signal])
        for (let ms = 0; ms < 3_000; ms += 500) {
          await delay(500)
          upload.allow() // as the link does while it is sending
        }
        return answer(request)
      }
    })
    await uploadFile(connect([node, other]), file, { contentTopic })
    expect(other.pushed).to.have.length(0)
  })

  it('fails if it may not ask the store', async () => {
    node.storeStatus = 403
    expect(await failureOf(upload())).to.include({ statusCode: 403 })
  })

  it("finds a node's lower size limit, also one that the list of parts exceeds", async () => {
    node.maxMessageBytes = 2_500
    const blob = createBlob(120_000)
    await expectStored(await uploadInFullParts({}, blob), blob)
    expect(node.pushed.length - node.archive.rows.length).to.be.below(30)
    node.maxMessageBytes = 1_000
    expect(await failureOf(uploadInFullParts({}))).to.include({ statusCode: 420 })
  })

  it("keeps to the client's size limit, with room for proofs", async () => {
    const clients = connect([node], undefined, { maxMessageBytes: 20_000 })
    const proof = (): Uint8Array => new Uint8Array(335)
    const blob = createBlob(192_000)
    await expectStored(await uploadFile(clients, blob, { contentTopic, proof }), blob)
    expect(Math.max(...node.pushed.map(messageSizeBytes))).to.be.within(19_000, 20_000)
    const tiny = connect([node], undefined, { maxMessageBytes: 1_000 })
    const error = await failureOf(uploadFile(tiny, megabyte, { contentTopic }))
    expect(error).to.include({ code: 'ERR_LIMIT_EXCEEDED' })
  })

  it('needs eight proofs for 1 MB, and waits for the next epoch', async () => {
    const epoch = (): number => Math.floor(Date.now() / 600_000)
    const epochs: number[] = []
    const proof = Object.assign(() => new Uint8Array(335).fill(epochs.push(epoch())), {
      prepare: async () =>
        epochs.filter((one) => one === epoch()).length < 3
          ? undefined
          : { waitUntilMs: (epoch() + 1) * 600_000 }
    })
    const waits: (number | undefined)[] = []
    const onProgress = ({ detail }: FileProgress) => waits.push(detail.waitingUntilMs)
    await expectStored(await uploadInFullParts({ proof, onProgress }), megabyte)
    expect(epochs).to.have.length(8)
    expect(node.pushed.every(({ rateLimitProof }) => rateLimitProof?.length === 335)).to.equal(true)
    expect(waits).to.contain(epoch() * 600_000)
  })

  it('needs as many messages without proofs as the guide says [long]', async () => {
    await uploadInFullParts({})
    expect(node.pushed).to.have.length(9)
    if (isLong) {
      node = new ScriptedNode()
      await uploadInFullParts({}, createBlob(25_000_000))
      expect(node.pushed).to.have.length(167)
    }
  })

  it('needs as many proofs as the guide says [long]', async () => {
    const costs = [
      [150_000, 1],
      ...(isLong
        ? [
            [10_000_000, 67],
            [25_000_000, 166]
          ]
        : [])
    ]
    for (const [size = 0, expected] of costs) {
      let count = 0
      await uploadInFullParts({ proof: () => new Uint8Array(335).fill(count++) }, createBlob(size))
      expect(count).to.equal(expected)
    }
  })

  it('says so if the network wants proofs', async () => {
    node.onPush = () => ({ statusCode: 420, statusDesc: 'RLN validation failed' })
    expect((await failureOf(upload())).message).to.contain('pass the `proof` option')
  })

  for (const isDown of [false, true]) {
    it(`ends all work when it is aborted ${isDown ? 'in an outage' : 'midway'}`, async () => {
      node.isDown = isDown
      const clients = connect([node])
      const controller = new AbortController()
      const reason = new Error('the user has cancelled')
      let events = 0
      const onProgress = () => ++events === 3 && controller.abort(reason)
      const options = { contentTopic, signal: controller.signal, onProgress }
      expect(await failureOf(uploadFile(clients, file, options))).to.equal(reason)
      const requests = clients.peers.requests.length
      await new Promise((resolve) => setTimeout(resolve, 1))
      expect(time.timers).to.equal(0)
      expect([clients.peers.requests.length, events]).to.deep.equal([requests, 3])
    })
  }
})
