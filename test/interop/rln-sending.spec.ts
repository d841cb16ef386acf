// Pushes and outboxes with real proofs, in Node. Their clock moves only when a test says so, so that a slow machine changes nothing.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { ManagedServicePeers } from 'waku-light'
import { LightPushClient, type PushResult } from 'waku-light/light-push'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createOutbox, memoryStorage, type Outbox, type OutboxEntry } from 'waku-light/outbox'
import { createProver, type Prover } from 'waku-light-rln'
import { writeFiles } from '../../rln/src/setup/cli.ts'
import { fetchCrate } from '../../rln/src/setup/crate.ts'
import { Chain, KEYSTORE } from '../../rln/test/helpers/chain.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { Native } from './rln/native.ts'
import { type Network, startNetwork } from './rln/network.ts'

const { now: realNow } = Date
const EPOCH_MS = 3_600_000
const MESSAGE = { contentTopic: '/a/1/b/c', payload: Buffer.from('hello') }

describe('sending with rate limit proofs', () => {
  let folder: string
  let native: Native
  let chain: Chain
  let proof: Prover
  let network: Network
  let node: LightNode
  let lightPush: LightPushClient
  let outbox: Outbox
  let nowMs = Math.ceil(Date.now() / EPOCH_MS) * EPOCH_MS
  let aheadMs: number
  let onStep: ((step: string) => void) | undefined

  const open = (options: object = {}): Promise<Prover> =>
    createProver({
      ...KEYSTORE,
      messageIds: 'all',
      rpcUrl: chain.url,
      files: folder,
      counterFile: join(folder, 'counters'),
      epochSeconds: EPOCH_MS / 1000,
      lazy: true,
      onProgress: ({ step }) => onStep?.(step),
      ...options
    })
  const push = (prover = proof): Promise<PushResult> =>
    lightPush.push(MESSAGE, { proof: prover, timeoutMs: 300_000 })
  const spent = async (): Promise<number> => chain.limit - (await proof.quota(nowMs)).remaining
  const until = (isReached: (entry: OutboxEntry) => unknown): Promise<OutboxEntry> =>
    waitFor(String(isReached), () => outbox.list().find(isReached))
  const untilPublished = (): Promise<OutboxEntry> => until(({ state }) => state === 'published')

  async function openOutbox(prover: Prover): Promise<void> {
    outbox = await createOutbox(
      { lightPush, storage: memoryStorage() },
      { proof: prover, clock: () => nowMs, platform: { onClockChange: undefined } }
    )
  }

  before(async () => {
    native = await Native.start()
    chain = await Chain.start()
    folder = await mkdtemp(join(tmpdir(), 'rln-'))
    await writeFiles(folder, await fetchCrate())
    proof = await open()
  })
  beforeEach(async () => {
    nowMs += EPOCH_MS
    Date.now = () => nowMs
    aheadMs = 0
    onStep = undefined
    network = await startNetwork(native, chain, EPOCH_MS / 1000, () => nowMs - aheadMs)
    node = await createLightNode({ serviceNodes: [network.reference.address] })
    lightPush = new LightPushClient(node)
    await openOutbox(proof)
  })
  afterEach(async () => {
    Date.now = realNow
    await outbox.close()
    await node.close()
    await network.reference.stop()
    expect(network.reused()).to.eql([])
  })
  after(async () => {
    proof.close()
    await Promise.all([native.close(), chain.close(), rm(folder, { recursive: true })])
  })

  it('warms up before the timestamp is set, and reports its steps', async () => {
    const steps = new Set<string>()
    onStep = (step) => {
      steps.add(step)
      nowMs += step === 'warming-up' ? EPOCH_MS : 0
    }
    await outbox.enqueue(MESSAGE)
    expect(await untilPublished()).to.include({ attempts: 1 })
    expect([...steps]).to.eql(['loading', 'warming-up', 'ready', 'proving'])
  })

  it('says that the network wants a proof', async () => {
    expect((await lightPush.push(MESSAGE, { timeoutMs: 300_000 })).hint).to.include(
      'requires a rate limit proof'
    )
  })

  it('renews a proof whose root is too old', async () => {
    onStep = (step) => {
      if (step === 'proving') {
        chain.register(6)
        onStep = undefined
      }
    }
    expect(await push()).to.include({ status: 'published' })
    expect(network.validator.verdicts).to.eql(['invalid_root', 'valid'])
  })

  it('publishes with a new id after an answer was lost', async () => {
    network.lostAnswers = 1
    expect(await push()).to.include({ status: 'published' })
    expect(network.validator.verdicts).to.eql(['valid', 'spam', 'valid'])
  })

  it('spends no id while the node is down', async () => {
    await network.reference.stop()
    await waitFor(
      'the loss of the connection',
      () => !(node.servicePeers as ManagedServicePeers).isConnected
    )
    await outbox.enqueue(MESSAGE)
    await until(({ reason }) => reason === 'not-sent')
    expect(await spent()).to.equal(0)
  })

  it('keeps a message while the clock is ahead, and then while the RPC endpoint is down', async () => {
    aheadMs = 40_000
    await outbox.enqueue(MESSAGE)
    expect((await until(({ needsProof }) => needsProof)).detail).to.include('clock')
    chain.status = 503
    outbox.retryNow()
    expect(await until(({ detail }) => detail?.includes('HTTP status 503'))).to.include({
      state: 'queued',
      needsProof: true
    })
    chain.status = 200
    aheadMs = 0
    outbox.retryNow()
    await untilPublished()
  })

  it('waits for the next epoch when the ids of the device are used up', async () => {
    const device = await open({ messageIds: { first: 19, last: 19 } })
    nowMs += EPOCH_MS // A new counter has no quota in the epoch in which it starts.
    try {
      await outbox.close()
      await openOutbox(device)
      const waitingUntilMs = nowMs + EPOCH_MS
      expect(await push(device)).to.include({ status: 'published' })
      expect(await push(device)).to.include({ status: 'failed', waitingUntilMs })
      await outbox.enqueue(MESSAGE)
      expect(await until(({ reason }) => reason === 'no-quota')).to.include({ waitingUntilMs })
      nowMs = waitingUntilMs
      outbox.retryNow()
      await untilPublished()
    } finally {
      device.close()
    }
  })
})
