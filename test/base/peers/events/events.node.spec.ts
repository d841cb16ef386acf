import { setTimeout as sleep } from 'node:timers/promises'
import { lpStream } from '@libp2p/utils'
import { SpanKind, SpanStatusCode } from '@opentelemetry/api'
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  SimpleSpanProcessor
} from '@opentelemetry/sdk-trace-base'
import { expect } from 'chai'
import { pino } from 'pino'
import {
  createServicePeers,
  LightPushClient,
  type NodeEvent,
  type ServicePeersOptions,
  StoreClient
} from 'waku-light'
import { createMemoryArchive } from 'waku-light/archive'
import { FilterClient } from 'waku-light/filter'
import { createSync } from 'waku-light/sync'
import {
  decodeLightPushRequest,
  encodeLightPushResponse,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { findPort } from '../../../../scripts/lib/ports.ts'
import { Resources } from '../../../../service-node/test/helpers/resources.ts'
import { startHistoryNode } from '../../../helpers/history-node.ts'
import { createOwnLibp2p, HOSTS } from '../../../helpers/hosts.ts'
import { waitFor } from '../../../helpers/wait-for.ts'
import { recordLogger, warningsOf } from '../../../helpers/warnings.ts'
import { caught } from '../../../node/helpers/caught.ts'
import { askEcho } from '../../../node/helpers/light-node.ts'
import { startBlackHole, stopRawServers } from '../../../node/helpers/raw-server.ts'
import { startScriptedNode, stopScriptedNodes } from '../../../node/helpers/scripted-node.ts'
import { readRecipe, run } from '../../../samples/recipes.ts'

const contentTopic = '/secret/1/secret/plain'
const CRITERIA = { contentTopics: [contentTopic] }
const NETWORK = { clusterId: 66, shards: [0] }
const ALL_HOSTS = ['libp2p', 'mini', 'own'] as const

describe('the events of a light node', () => {
  const resources = new Resources()
  afterEach(async () => {
    await resources.release()
    await stopScriptedNodes()
    await stopRawServers()
  })

  async function startService(options: ServiceNodeOptions = {}) {
    const address = `/ip4/127.0.0.1/tcp/${await findPort()}/ws`
    await resources.node({ ...NETWORK, standalone: true, listen: [address], ...options })
    return address
  }

  /** Starts a node that gives this response to a push, or else accepts it late. */
  async function startAnswering(response?: Uint8Array) {
    const { libp2p, port } = await startScriptedNode(NETWORK)
    await libp2p.handle(LIGHT_PUSH_3_PROTOCOL, async (stream) => {
      const frames = lpStream(stream)
      const { requestId } = decodeLightPushRequest((await frames.read()).subarray())
      await sleep(response ? 0 : 2_100)
      await frames.write(response ?? encodeLightPushResponse({ requestId, statusCode: 200 }))
      await stream.close()
    })
    return `/ip4/127.0.0.1/tcp/${port}/ws`
  }

  async function startOwn(options: ServicePeersOptions) {
    const streamHost = await createOwnLibp2p()
    const servicePeers = await createServicePeers(streamHost, options)
    return {
      streamHost,
      servicePeers,
      get peers() {
        return servicePeers.peers
      },
      async close() {
        await streamHost.stop()
        await servicePeers.close()
      }
    }
  }

  async function connect(
    serviceNodes: string[],
    host: (typeof ALL_HOSTS)[number] = 'mini',
    options: ServicePeersOptions = {}
  ) {
    const { logger, lines, notes } = recordLogger()
    const events: NodeEvent[] = []
    const onEvent = (event: NodeEvent) => events.push(event)
    const start = host === 'own' ? startOwn : HOSTS[host]
    const node = await start({ serviceNodes, network: NETWORK, logger, onEvent, ...options })
    resources.add(() => node.close())
    const client = new LightPushClient(node)
    return {
      node,
      events,
      lines,
      notes,
      // On a busy machine, a healthy node may be slow.
      failures: () => notes().filter((line) => line.includes('node fails')),
      requests: (service: string) =>
        events.filter((one) => one.type === 'request').filter((one) => one.service === service),
      push: (call = {}) =>
        client.push({ contentTopic, payload: Buffer.from('secret'.repeat(200)) }, call)
    }
  }

  const FAULTS: Record<string, [cause: RegExp, start: () => Promise<string>]> = {
    down: [
      /fails.*"dial".*ERR_CONNECTION/,
      async () => `/ip4/127.0.0.1/tcp/${await findPort()}/ws`
    ],
    silent: [
      /is slow.*"dial".*another node was faster/,
      async () => `/ip4/127.0.0.1/tcp/${(await startBlackHole()).port}/ws`
    ],
    slow: [/is slow.*light-push/, () => startAnswering()],
    'out of disk': [
      /fails.*"statusCode":500.*disk is full/,
      () =>
        startAnswering(
          encodeLightPushResponse({
            requestId: '',
            statusCode: 500,
            statusDesc: `cannot store ${contentTopic}: the node's disk is full`
          })
        )
    ],
    'full of clients': [
      /fails.*"dial".*the node has not reached its connection limit/,
      async () => {
        const address = await startService({ maxConnections: 1 })
        await (await connect([address])).push()
        return address
      }
    ],
    refusing: [
      /fails.*"statusCode":403.*forbidden/,
      () => startService({ authorize: () => false })
    ],
    'rate-limiting': [
      /fails.*"statusCode":429.*too many requests/,
      () =>
        startService({ rateLimits: { lightPush: { perAddress: { count: 1, periodMs: 600_000 } } } })
    ],
    'answering junk': [/fails.*ERR_INVALID_MESSAGE/, () => startAnswering(Uint8Array.of(255))],
    'on another cluster': [/in cluster 7, not in cluster 66/, () => startService({ clusterId: 7 })]
  }

  for (const host of ALL_HOSTS) {
    describe(`on the host ${host}${host === 'libp2p' ? '' : ' [slow]'}`, () => {
      for (const [fault, [cause, start]] of Object.entries(FAULTS)) {
        it(`name a node that is ${fault} in the log, beside a healthy one`, async () => {
          const [broken, healthy] = [await start(), await startService()]
          const { node, push, notes, failures, lines, events } = await connect(
            [broken, healthy],
            host
          )
          // If the machine is busy, the healthy node may win the first race.
          const redundancy = fault === 'silent' ? 1 : 2
          const pushes = [push({ redundancy, retry: false }), push({ redundancy, retry: false })]
          expect((await Promise.all(pushes)).map(({ status }) => status)).to.deep.equal([
            'published',
            'published'
          ])
          // The transport of an app's libp2p does not say why a socket has failed.
          const expected =
            host === 'own' && fault === 'full of clients'
              ? /fails.*"dial".*down or at its connection limit/
              : cause
          const explains = (line: string) =>
            line.startsWith('warn') && line.includes(broken) && expected.test(line)
          await waitFor('the warning', () => notes().some(explains))
          await node.close()
          expect(notes().filter(explains)).to.have.length(1)
          expect(failures().join()).not.to.include(healthy)
          expect(JSON.stringify([lines, events])).not.to.include('secret')
        })
      }

      it('tell of each dial, request and end of a connection, as plain JSON', async () => {
        const address = await startService({ sync: true })
        const sinceMs = Date.now()
        const { node, push, events, requests, lines, failures } = await connect([address], host)
        const subscription = await new FilterClient(node).subscribe(CRITERIA, () => {})
        await push()
        await new StoreClient(node).last(CRITERIA, 1)
        const sync = await createSync(
          { node, archive: createMemoryArchive() },
          { contentTopics: 'all' }
        )
        await sync.syncNow()
        await Promise.all([sync.close(), subscription.close()])
        const { peerId, health } = node.peers[0]!
        await node.close()

        const others = events.filter(({ type }) => type !== 'request')
        expect(others.map(({ type, outcome }) => `${type} ${outcome}`)).to.deep.equal([
          'dial ok',
          'disconnect ok'
        ])
        for (const service of ['light-push', 'store', 'filter'] as const) {
          expect(requests(service)[0]).to.include({ outcome: 'ok', statusCode: 200 })
          expect(health?.[service]).to.include({ outcome: 'ok', statusCode: 200 })
        }
        expect(requests('light-push').map(({ protocol }) => protocol)).to.deep.equal([
          LIGHT_PUSH_3_PROTOCOL
        ])
        expect(requests('light-push')[0]?.sentBytes).to.be.within(1200, 1400)
        expect(requests('store')[0]?.receivedBytes).to.be.within(1200, 1400)
        expect(requests('sync').find(({ outcome }) => outcome === 'ok')?.sentBytes).to.be.above(0)
        expect(requests('/vac/waku/metadata/1.0.0')).to.have.length(1)
        for (const event of events) {
          expect(event).to.include({ address, peerId })
          expect(event.startedAtMs).to.be.within(sinceMs - 2, Date.now() - event.durationMs)
        }
        expect(JSON.parse(JSON.stringify(events))).to.deep.equal(events)
        expect(lines).to.include.members(
          events.map((event) => `debug ${event.type} ${JSON.stringify(event)}`)
        )
        expect(failures()).to.deep.equal([])
      })

      it('say when a node goes away, and when it works again', async () => {
        const service = await startHistoryNode(0)
        resources.add(() => service.close())
        const { node, push, notes, failures } = await connect([service.address], host)
        await push()
        await service.stop()
        await waitFor('the warning', () => failures().length > 0)
        expect(failures()[0]).to.include('"type":"disconnect"')
        await push({ retry: false })
        expect(node.peers[0]?.health?.['light-push']).to.include({
          outcome: 'failed',
          errorCode: 'ERR_CONNECTION'
        })
        await service.start()
        await push()
        expect(failures()).to.have.length(
          new Set(failures().map((line) => line.split('"reason"')[1])).size
        )
        expect(notes().join('\n')).to.match(/"dial"[^]*\ninfo service node works again/)
        expect(node.peers[0]?.health?.['light-push']?.outcome).to.equal('ok')
      })

      it('hold no secret of a URL', async () => {
        const port = await findPort()
        const addresses = [
          `ws://127.0.0.1:${port}/v1/secret`,
          `/ip4/127.0.0.1/tcp/${port}/ws/http-path/a%20secret%3Fkey%3Dsecret`,
          `ws://me:secret@127.0.0.1:${port}/secret?secret`,
          `127.0.0.1:${port}/secret`,
          `ws:/127.0.0.1:${port}/secret`,
          `/ip4/127.0.0.1/tcp/${port}/ws/http-path/v1/secret`,
          `/ip4/127.0.0.1/tcp/${port}/secret`,
          `http://127.0.0.1:${port}/secret`
        ]
        const { node, push, lines, events, failures } = await connect(addresses, host)
        await push({ retry: false })
        for (const { peerId } of node.peers.slice(2)) {
          await caught(askEcho(node, { peerId }))
        }
        expect(failures()[0]).to.include(`${port}/ws/http-path/…`)
        expect(JSON.stringify([lines, events])).not.to.include('secret')
      })
    })
  }

  for (const sameHistory of [false, true]) {
    it(`name a slow node whose request another one has answered${sameHistory ? ', with sameHistory' : ''}`, async () => {
      const { libp2p, port } = await startScriptedNode(NETWORK)
      await libp2p.handle(STORE_QUERY_3_PROTOCOL, () => {})
      const slow = `/ip4/127.0.0.1/tcp/${port}/ws`
      const { logger, notes } = recordLogger()
      const node = await HOSTS.mini({ serviceNodes: [slow], logger, sameHistory })
      resources.add(() => node.close())
      await node.ready('store')
      node.addServiceNode(await startService())
      await new StoreClient(node).page(CRITERIA)
      await waitFor('the warning', () => notes().some((line) => line.includes('"store"')))
      expect(notes().join('\n')).to.match(new RegExp(`is slow.*${slow}.*"store"`))
    })
  }

  it('tell the time in the queue from the time at the node', async () => {
    const address = await startService({ authorize: () => sleep(30, true) })
    const { node, push, requests } = await connect([address], 'mini')
    await Promise.all(Array.from({ length: 30 }, () => push()))
    const all = requests('light-push')
    expect(all).to.have.length(30)
    expect(all[0]?.durationMs).to.be.at.least(25)
    expect(all[29]?.queuedMs).to.be.at.least(all[29]!.startedAtMs - all[0]!.startedAtMs - 5)
    const averageMs = all.map(({ durationMs }) => durationMs).reduce((a, b) => (a + b) / 2)
    expect(node.peers[0]?.health?.['light-push']?.recentDurationMs).to.be.closeTo(averageMs, 20)
  })

  it('show in `peers` without a logger, and print nothing', async () => {
    const addresses = [await startService({ authorize: () => false }), await startService()]
    const { node, push } = await connect(addresses, 'mini', {
      logger: undefined,
      onEvent: undefined
    })
    expect(await warningsOf(() => push({ redundancy: 2 }))).to.deep.equal([])
    const [refusing, healthy] = node.peers.map(({ health }) => health?.['light-push'])
    expect(refusing).to.include({ outcome: 'refused', statusCode: 403 })
    expect(healthy).to.include({ outcome: 'ok' })
  })

  it('have the refusals of store and filter', async () => {
    const { node, requests } = await connect([await startService({ authorize: () => false })])
    await caught(new StoreClient(node).last(CRITERIA, 1))
    await caught(new FilterClient(node).subscribe(CRITERIA, () => {}))
    for (const service of ['store', 'filter']) {
      expect(requests(service)[0]).to.include({ outcome: 'refused', statusCode: 403 })
    }
  })

  it('end a 403 only when the node accepts the topic that it has refused', async () => {
    let isMember = false
    const address = await startService({
      authorize: (request) => isMember || request.contentTopic !== contentTopic
    })
    const { node, notes } = await connect([address])
    const use = async (topic: string) => {
      await new LightPushClient(node).push({ contentTopic: topic, payload: Uint8Array.of(1) })
      await new StoreClient(node).last({ contentTopics: [topic] }, 1).catch(() => {})
      await new FilterClient(node)
        .subscribe({ contentTopics: [topic] }, () => {})
        .then(
          (one) => one.close(),
          () => {}
        )
    }
    const recoveries = () =>
      notes().filter((line) => /works again.*"(light-push|store|filter)"/.test(line))
    await use(contentTopic)
    await use('/open/1/lobby/plain')
    expect(recoveries()).to.deep.equal([])
    isMember = true
    // Twice, since a slow answer on a busy machine is no recovery.
    await use(contentTopic)
    await use(contentTopic)
    expect(recoveries()).to.have.length(3)
  })

  it('name the node whose cluster another one contradicts', async () => {
    const [foreign, ours] = [await startService({ clusterId: 7 }), await startService()]
    const { logger, notes } = recordLogger()
    const node = await HOSTS.mini({ serviceNodes: [foreign], logger })
    resources.add(() => node.close())
    await node.network()
    await warningsOf(() => caught(node.dial(ours)))
    expect(notes().join('\n')).to.match(new RegExp(`${ours}.*"clusterLearntFrom":"${foreign}"`))
  })

  it('do not blame a node for an abort, for its removal or for `close`', async () => {
    let asked = 0
    const address = await startService({
      authorize: () => sleep(5_000, ++asked > 0, { ref: false })
    })
    for (const how of ['abort', 'remove', 'close'] as const) {
      const { node, push, requests, failures, events } = await connect([address])
      const stop = new AbortController()
      const before = asked
      const pushing = push({ signal: stop.signal, retry: false }).catch(() => {})
      await waitFor('the request', () => asked > before)
      await {
        abort: () => stop.abort(new Error('secret')),
        remove: () => 'removeServiceNode' in node && node.removeServiceNode(address),
        close: () => node.close()
      }[how]()
      await pushing
      await node.close()
      expect(requests('light-push').map(({ outcome }) => outcome)).to.deep.equal(['cancelled'])
      expect([failures(), node.peers[0]?.health]).to.deep.equal([[], undefined])
      expect(JSON.stringify(events)).not.to.include('secret')
    }
  })

  it('harm nothing if their readers throw or reject', async () => {
    const address = await startService()
    let calls = 0
    const fail = () => {
      calls++
      throw new Error('a listener that throws')
    }
    for (const onEvent of [fail, async () => fail()] as (() => unknown)[]) {
      calls = 0
      const logger = { debug: onEvent, info: onEvent, warn: onEvent, error: onEvent }
      const { push } = await connect([address], 'mini', { onEvent, logger })
      expect((await push()).status).to.equal('published')
      expect(calls).to.be.at.least(6)
    }
    expect(await caught(connect([address], 'mini', { onEvent: console as never }))).to.include({
      parameter: 'onEvent'
    })
  })

  it("keep their details in pino's log with the guide's adapter", async () => {
    const lines: object[] = []
    const output = { write: (line: string) => lines.push(JSON.parse(line)) }
    const address = await startService({ authorize: () => false })
    const node = await run(`${readRecipe('docs/troubleshooting.md', 'pino')}; return node`, {
      pino: () => pino({ level: 'debug' }, output),
      serviceNodes: [address],
      createLightNode: HOSTS.libp2p
    })
    resources.add(() => node.close())
    await caught(new StoreClient(node).last(CRITERIA, 1))
    const find = (text: string) => lines.find((line) => 'msg' in line && line.msg === text)
    expect(find('service node fails')).to.include({ level: 40, address, statusCode: 403 })
    expect(find('network learnt')).to.include({ level: 30, clusterId: 66 })
    expect(find('dial')).to.include({ level: 20, address })
  })

  it("become spans of OpenTelemetry with the guide's sample", async () => {
    const exporter = new InMemorySpanExporter()
    const trace = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
    const address = await startService({ authorize: () => sleep(100, false) })
    const serviceNodes = [`ws://127.0.0.1:${address.split('/')[4]}`]
    const code = `${readRecipe('docs/troubleshooting.md', 'getTracer')}; return node`
    const node = await run(code, {
      trace,
      SpanKind,
      SpanStatusCode,
      serviceNodes,
      createLightNode: HOSTS.libp2p
    })
    resources.add(() => node.close())
    await caught(new StoreClient(node).last(CRITERIA, 1))
    await trace.forceFlush()
    const find = (name: string) => exporter.getFinishedSpans().find((span) => span.name === name)!
    const { attributes, status, duration } = find('waku store')
    expect(attributes).to.include({
      statusCode: 403,
      address,
      'server.address': '127.0.0.1',
      'error.type': 'ERR_REMOTE_STATUS'
    })
    expect(status.code).to.equal(SpanStatusCode.ERROR)
    expect(duration[0] * 1e3 + duration[1] / 1e6).to.be.closeTo(Number(attributes['durationMs']), 1)
    expect(find('waku dial').status.code).to.equal(SpanStatusCode.UNSET)
    expect(find('waku dial').attributes).not.to.have.property('error.type')
  })
})
