import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import * as sdk from 'waku-light-sdk'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { replaceNodes } from './behaviours/filter.ts'
import { bytes, NETWORK, numbers, outcomeOf, Rig, TOPIC, textOf } from './rig.ts'
import { collectWarnings } from './warnings.ts'

describe('waku-light-sdk under strain', () => {
  const rig = new Rig(sdk)
  const warnings = collectWarnings()
  const errorsOf = ({ failures }: sdk.LightPushSDKResult) => failures.map(({ error }) => error)

  /** Also refuses the next connection, on which the same bytes would be sent again. */
  async function interrupt(link: Awaited<ReturnType<Rig['link']>>) {
    link.cut()
    await waitFor('a dial', () => link.faultCounts.refused > 0)
    link.stopFaults()
  }

  afterEach(async () => {
    await rig.close()
    sdk.setDefaultBootstrap({})
  })

  it('stores a burst in order, equal payloads included [slow]', async () => {
    const service = await rig.service()
    const { send, pages } = await rig.user([service])
    const texts = [...numbers(20), ...Array<string>(20).fill('+1')]
    const results = await Promise.all(texts.map((text) => send(text)))
    expect(results.flatMap(errorsOf)).to.deep.equal([])
    await waitFor('the archive', () => service.messageCount() === texts.length)
    expect((await pages()).flat()).to.deep.equal(texts)
  })

  it('gets a burst through the default limits of our model of logos-delivery [slow]', async () => {
    const model = await ReferenceNode.start({ release: '0.38', ...NETWORK })
    rig.add({ close: () => model.stop() })
    const { send, listen, pages } = await rig.user([model])
    const live = await listen()
    const results = await Promise.all(numbers(20).map((text) => send(text)))
    expect(results.flatMap(errorsOf)).to.deep.equal([])
    await waitFor('all messages', () => live.length >= 20)
    expect(live).to.have.members(numbers(20))
    expect((await pages()).flat()).to.have.members(numbers(20))
  })

  it('moves a query, a subscription and sending to the other node [slow]', async () => {
    const nodes = await rig.pair()
    const [first, second] = nodes
    const { node, decoder, send, listen } = await rig.user([first], {
      numPeersToUse: 1,
      store: { peers: [first.address] }
    })
    const live = await listen()
    await node.dial(second.address)
    await Promise.all(numbers(6).map((text) => send(text)))
    await waitFor('both archives', () => nodes.every((one) => one.messageCount() === 6))
    const read: unknown[] = []
    await node.store.queryWithOrderedCallback(
      [decoder],
      async (message) => void (read.push(textOf(message)) === 1 && (await first.close())),
      { paginationLimit: 2 }
    )
    expect(read).to.deep.equal(numbers(6))
    expect((await send('6')).successes.join()).to.equal(second.peerId)
    await waitFor('the last message', () => live.length >= 7)
    expect(live).to.have.members(numbers(7))
  })

  for (const way of ['hangUp, dial', 'dial, hangUp'] as const) {
    it(`loses no ephemeral message after subscribe, once its nodes are replaced by ${way} [slow]`, async () => {
      expect(await replaceNodes(rig, way)).to.deep.equal([true, true])
    })
  }

  it('does not move a subscription back to nodes that were replaced earlier [slow]', async () => {
    const create = () => Promise.all([rig.service(), rig.service()])
    const [first, second, third] = [await create(), await create(), await create()]
    const { node, listen } = await rig.user([...first, ...second])
    await listen()
    await Promise.all(first.map(({ address }) => node.hangUp(address)))
    const [writers] = await Promise.all([
      Promise.all(third.map((service) => rig.user([service]))),
      sleep(5_200) // A node that is needed returns after 5 s.
    ])
    await Promise.all(second.map(({ address }) => node.hangUp(address)))
    await Promise.all(third.map(({ address }) => node.dial(address)))
    const texts = await listen()
    const encoder = node.createEncoder({ contentTopic: TOPIC, ephemeral: true })
    for (const [index, writer] of writers.entries()) {
      await writer.node.lightPush.send(encoder, { payload: bytes(`${index}`) })
    }
    await waitFor('a message from each node', () => texts.length === 2)
  })

  it('delivers no message again after a restart [slow]', async () => {
    const service = await rig.service()
    const [{ node, listen }, { send }] = [await rig.user([service]), await rig.user([service])]
    const texts = await listen()
    for (const text of numbers(3)) {
      await node.stop()
      await send('while away')
      await node.start()
      await node.waitForPeers()
      await send(text)
      await waitFor(text, () => texts.includes(text))
    }
    expect(texts.filter((text) => text !== 'while away')).to.deep.equal(numbers(3))
  })

  it('delivers the messages behind one whose decoder never resolves', async () => {
    const { decoder, listen, send } = await rig.user()
    const decode = decoder.fromProtoObj.bind(decoder)
    decoder.fromProtoObj = (topic, proto) =>
      textOf(proto) === 'stuck' ? new Promise(() => {}) : decode(topic, proto)
    const texts = await listen()
    await send('stuck')
    await send('a')
    expect(await waitFor('the next message', () => texts[0])).to.equal('a')
  })

  it('finds all messages that it sent in the millisecond of timeEnd', async () => {
    const service = await rig.service()
    const { node, encoder, pages } = await rig.user([service])
    const timeEnd = new Date()
    const encode = encoder.toProtoObj.bind(encoder)
    encoder.toProtoObj = (message) => encode({ ...message, timestamp: timeEnd })
    for (const text of numbers(3)) {
      await node.lightPush.send(encoder, { payload: bytes(text) })
    }
    await waitFor('the archive', () => service.messageCount() === 3)
    expect(await pages({ timeEnd })).to.deep.equal([numbers(3)])
  })

  it('reports its health although the page stalls while a node is identified', async () => {
    const node = await rig.node()
    const reported: string[] = []
    node.events.addEventListener(sdk.WakuEvent.Health, ({ detail }) => reported.push(detail))
    const stall = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120)
    for (const type of ['peer:connect', 'peer:identify'] as const) {
      node.libp2p.addEventListener(type, () => setImmediate(stall))
    }
    for (const health of ['MinimallyHealthy', 'SufficientlyHealthy']) {
      await node.dial((await rig.service()).address)
      await waitFor(health, () => String(node.health) === health)
      await sleep(200) // This timer ends after that of the event.
      expect(reported.at(-1)).to.equal(health)
    }
  })

  it('stays healthy when a node with only filter joins before the first event', async () => {
    const [service, other] = [await rig.service(), await rig.model(['filter'])]
    const node = await rig.node()
    for (const { address } of [service, other]) {
      await node.dial(address)
      await node.waitForPeers()
    }
    expect(node.health).to.equal(sdk.HealthStatus.MinimallyHealthy)
  })

  it('does not dial a node that was hung up, and dials the others again after a restart', async () => {
    const [first, second] = [await rig.service(), await rig.service()]
    const link = await rig.link(first)
    const { node, listen, send } = await rig.user([link, second])
    const before = await listen()
    await node.hangUp(link.address)
    await node.stop()
    const after = await listen()
    await Promise.all([node.start(), node.waitForPeers()])
    await send('a')
    await waitFor('the message', () => after.length)
    expect([before, after, link.faultCounts.connections]).to.deep.equal([[], ['a'], 1])
  })

  it('sends what was written during an outage in order, with the bytes of that moment and a new timestamp', async () => {
    const service = await rig.service()
    const link = await rig.link(service)
    const { node, encoder, pages } = await rig.user([link])
    link.cut()
    await waitFor('the outage', () => !node.isConnected())
    const payload = Buffer.alloc(1)
    const sending = []
    for (const text of numbers(5)) {
      payload.write(text)
      sending.push(node.lightPush.send(encoder, { payload }))
      await sleep(150)
    }
    const timeStart = new Date()
    link.stopFaults()
    await Promise.all(sending)
    await waitFor('the archive', () => service.messageCount() === 5)
    expect(await pages({ timeStart })).to.deep.equal([numbers(5)])
  })

  it('ends every waiting call when it is stopped', async () => {
    const link = await rig.link(await rig.service())
    const { node, decoder, send } = await rig.user([link])
    link.cut()
    await waitFor('the outage', () => !node.isConnected())
    const calls = Promise.all([
      send('a').then(errorsOf),
      outcomeOf(() => node.waitForPeers()),
      node.filter.subscribe(decoder, () => {})
    ])
    await sleep(100)
    await node.stop()
    expect(await calls).to.deep.equal([['No peer available'], 'throws', false])
    expect(errorsOf(await send('b'))).to.deep.equal(['No peer available'])
  })

  it('does not send a message again that may have been published', async () => {
    const service = await rig.service()
    const link = await rig.link(service)
    const { node, encoder } = await rig.user([link])
    link.freezeAll()
    const sending = node.lightPush.send(encoder, { payload: bytes('a') }, { maxAttempts: 1 })
    await sleep(200)
    await interrupt(link)
    expect(errorsOf(await sending)).to.deep.equal(['No response received'])
    expect(service.messageCount()).to.equal(0)
  })

  it('reports a success if the answer was lost and a store has the message', async () => {
    const service = await rig.service()
    const link = await rig.link(service)
    const [{ node, encoder }, other] = [await rig.user([link]), await rig.user([service])]
    const timestamp = new Date()
    link.freezeAll()
    const sending = node.lightPush.send(
      encoder,
      { payload: bytes('a'), timestamp },
      { maxAttempts: 1 }
    )
    await other.send('a', timestamp.getTime()) // the same bytes
    await interrupt(link)
    expect((await sending).successes.join()).to.equal(service.peerId)
  })

  it('tells a ReliableChannel to read its history again only if that has failed', async () => {
    const link = await rig.link(await rig.service())
    const { node, pages } = await rig.user([link])
    const heard: (typeof node.peerId)[] = []
    const { events } = (node as sdk.WakuNode).peerManager
    events.addEventListener('store:connect', ({ detail }) => heard.push(detail))
    await waitFor('the event', () => heard[0])
    link.cut()
    expect(await outcomeOf(() => pages({ peerId: heard[0] }))).to.equal('throws')
    link.stopFaults()
    await pages({ peerId: await waitFor('the second event', () => heard[1]) })
    await node.dial((await rig.service()).address)
    await sleep(300)
    expect(heard).to.have.lengthOf(2)
  })

  it('keeps the order of messages through a slow decoder and a callback that throws', async () => {
    const { node, decoder, send } = await rig.user()
    const decode = decoder.fromProtoObj.bind(decoder)
    decoder.fromProtoObj = (topic, proto) =>
      sleep(textOf(proto) === '0' ? 300 : 0).then(() => decode(topic, proto))
    const { error } = console
    const logged: Error[] = []
    console.error = (one) => logged.push(one)
    try {
      await node.filter.subscribe(decoder, (message) => Promise.reject(new Error(textOf(message))))
      await send('0')
      await send('1')
      await waitFor('both', () => logged.length === 2)
    } finally {
      console.error = error
    }
    expect(logged.map(({ message }) => message)).to.deep.equal(['0', '1'])
  })

  it('sets the timestamp after the prover has warmed up, and reports its failures', async () => {
    let prepare = async (): Promise<{ waitUntilMs: number } | undefined> => sleep(300, undefined)
    let stampedAtMs = 0
    const proof = ({ timestamp = 0n }) => {
      stampedAtMs = Number(timestamp / 1_000_000n)
      return bytes('of another format')
    }
    const service = await rig.service()
    sdk.setDefaultBootstrap({
      serviceNodes: [service.address],
      network: NETWORK,
      proof: Object.assign(proof, { prepare: () => prepare() })
    })
    const { send, listen } = await rig.user([service])
    const texts = await listen()
    const startMs = Date.now()
    await send('a')
    expect(stampedAtMs - startMs).to.be.above(250)
    expect(await waitFor('the message', () => texts[0])).to.equal('a')
    prepare = async () => ({ waitUntilMs: Date.now() + 600_000 })
    expect(errorsOf(await send('b'))).to.deep.equal(['Rate limit exceeded'])
    prepare = () => Promise.reject(new Error('the membership has expired'))
    expect(errorsOf(await send('c'))).to.deep.equal(['Proof generation failed'])
    expect(warnings.join()).to.include('quota').and.include('expired')
  })

  it('sends 900 kB where the network relays that [slow]', async () => {
    const message = { payload: new Uint8Array(900_000) }
    const { node, encoder, listen } = await rig.user([
      await rig.service({ maxMessageBytes: 2 ** 20 })
    ])
    const texts = await listen()
    expect(errorsOf(await node.lightPush.send(encoder, message))).to.deep.equal([])
    expect(await waitFor('the message', () => texts[0])).to.have.lengthOf(900_000)
  })
})
