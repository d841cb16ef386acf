// Real proofs, checked by the native crate. RLN_FULL=1 runs the two tabs at full size, which takes several minutes.
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { hexToBytes } from '@noble/hashes/utils.js'
import { expect } from 'chai'
import { chromium } from 'playwright-core'
import type { WakuMessage } from 'waku-light/message'
import { createProver, type ProverOptions } from 'waku-light-rln'
import { createLightNode, setDefaultBootstrap } from 'waku-light-sdk'
import { toLittleEndian } from '../../rln/src/field.ts'
import { fetchCrate } from '../../rln/src/setup/crate.ts'
import { parseGraph } from '../../rln/src/witness.ts'
import { Chain, KEYSTORE } from '../../rln/test/helpers/chain.ts'
import { MEMBER, toMessage } from '../../rln/test/helpers/member.ts'
import pushes from '../../rln/test/vectors/rln-light-push.json' with { type: 'json' }
import proofs from '../../rln/test/vectors/rln-proofs.json' with { type: 'json' }
import { parseProof, RlnValidator } from '../../service-node/test/reference-node/rln-validator.ts'
import { chromiumOptions, findFirefox } from '../helpers/browsers.ts'
import { startFreezableChromium } from '../helpers/freezable-chromium.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { type App, installApp } from './rln/app.ts'
import { letGoFirst } from './rln/browser-process.ts'
import { Native } from './rln/native.ts'
import { type Network, startNetwork } from './rln/network.ts'
import { TwoTabs } from './rln/two-tabs.ts'

const SIZE = process.env['RLN_FULL']
  ? { limit: 20, messages: 30, epochSeconds: 60, startedAgoMs: 0 }
  : { limit: 3, messages: 6, epochSeconds: 10, startedAgoMs: 120_000 }

describe('rate limit proofs and the crate rln', () => {
  let native: Native
  let app: App
  let chain: Chain
  let network: Network
  const cleanUps: (() => unknown)[] = []

  /** Starts a chain and a node, and returns the options of a prover for them. */
  async function start(epochSeconds: number): Promise<Omit<ProverOptions, 'files'>> {
    chain = await Chain.start()
    network = await startNetwork(native, chain, epochSeconds)
    cleanUps.push(
      () => chain.close(),
      () => network.reference.stop()
    )
    return { ...KEYSTORE, rpcUrl: chain.url, epochSeconds, messageIds: 'all' }
  }

  before(async () => {
    native = await Native.start()
    app = await installApp()
  })
  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0).reverse()) {
      await cleanUp()
    }
  })
  after(() => Promise.all([native.close(), app.close()]))

  it('computes the recorded witnesses', async () => {
    const toWitness = parseGraph(await readFile(join(app.files, 'graph.bin')))
    for (const {
      messageId,
      x,
      externalNullifier,
      y,
      root,
      nullifier,
      witnessSha256
    } of proofs.cases) {
      const witness = toWitness({
        ...MEMBER,
        messageId,
        x: BigInt(x),
        externalNullifier: BigInt(externalNullifier)
      })
      expect(witness.slice(1, 6).map(String)).to.eql([y, root, nullifier, x, externalNullifier])
      expect(
        createHash('sha256')
          .update(Buffer.concat(witness.map((value) => toLittleEndian(value))))
          .digest('hex')
      ).to.equal(witnessSha256)
    }
  })

  it('writes the same key from a crate file', async () => {
    const crate = await fetchCrate()
    await app.run('tar', '-czf', 'rln.crate', '-C', dirname(crate), basename(crate))
    await app.run('node_modules/.bin/waku-light-rln', 'again', '--crate', 'rln.crate')
    const key = await readFile(join(app.folder, 'again/rln.zkey'))
    expect(key.equals(await readFile(join(app.files, 'rln.zkey')))).to.equal(true)
  })

  it('judges the recorded pushes as the real nodes did', async () => {
    const toPushed = ({ message, rateLimitProof = '' }: (typeof pushes)[number]): WakuMessage => ({
      ...toMessage(message),
      rateLimitProof: hexToBytes(rateLimitProof)
    })
    const rootOf = (name: string): bigint =>
      parseProof(toPushed(pushes.find(({ id }) => id === name)!)).root
    const contract = { roots: [MEMBER.root, rootOf('keystore-member')] }
    const [relaying, lone] = [
      new RlnValidator(native.verify, contract, 600),
      new RlnValidator(native.verify, contract, 600)
    ]
    for (const push of pushes) {
      if (push.id === 'old-root-never-fetched') {
        contract.roots = [rootOf('newest-root')]
      }
      const verdict = await (push.node === 'lone' ? lone : relaying).judge(
        toPushed(push),
        push.sentAtMs
      )
      expect(verdict, push.id).to.equal(push.cause ?? 'valid')
    }
  })

  it('runs the first sample of the guide in Node, from the packed package, and lets the process end', async () => {
    const guide = await readFile(new URL('../../rln/README.md', import.meta.url), 'utf8')
    const sample = /```ts\n(.*?)```/s.exec(guide)![1]!
    await writeFile(
      join(app.folder, 'sample.ts'),
      `import { createLightNode } from 'waku-light/node'
      const { keystore, password, rpcUrl } = ${JSON.stringify(await start(2))}
      const connect = () => createLightNode({ serviceNodes: ['${network.reference.address}'] })
      ${sample.replace("'/rln/'", "'public/rln', epochSeconds: 2, counterFile: 'counters'").replace(/storage: '.*?',/, '')}
      await new Promise((resolve) => chat.onChange(() => chat.messages[0].status === 'sending' || resolve()))
      await chat.close()`
    )
    await app.run(process.execPath, 'sample.ts')
    expect(network.stored()).to.eql(['"hello"'])
  })

  for (const [mode, name] of [
    ['dev', "Vite's development server"],
    ['esbuild', 'esbuild, a base path and a strict policy']
  ] as const) {
    it(`sends from Chromium with ${name}`, async () => {
      const settings = { ...(await start(2)), node: network.reference.address, text: mode }
      const browser = await chromium.launch(chromiumOptions())
      cleanUps.push(() => browser.close())
      const page = await browser.newPage()
      await letGoFirst(page)
      const errors: string[] = []
      page.on('pageerror', ({ message }) => errors.push(message))
      page.on('crash', () => errors.push('the page has crashed'))
      await page.goto(await app.url(settings, mode), { timeout: 0 })
      await waitFor('the message', () => network.stored().length + errors.length).catch(
        async () => {
          const state = 'JSON.stringify([typeof proof, window.chat?.status, window.chat?.messages])'
          expect.fail(`${network.validator.verdicts.join()} ${await page.evaluate<string>(state)}`)
        }
      )
      expect([...errors, ...network.stored()]).to.eql([`"${mode}"`])
    })
  }

  it('sends through waku-light-sdk', async () => {
    const proof = await createProver({
      ...(await start(2)),
      files: app.files,
      counterFile: join(app.folder, 'counters')
    })
    cleanUps.push(
      () => proof.close(),
      () => setDefaultBootstrap({})
    )
    setDefaultBootstrap({
      serviceNodes: [network.reference.address],
      network: { clusterId: 66, shards: [0] },
      proof
    })
    const node = await createLightNode({ defaultBootstrap: true })
    cleanUps.push(() => node.stop())
    await node.waitForPeers()
    const encoder = node.createEncoder({ contentTopic: '/a/1/b/c' })
    const { successes } = await node.lightPush.send(encoder, { payload: Buffer.from('sdk') })
    expect(successes).to.have.length(1)
    expect(network.stored()).to.eql(['sdk'])
  })

  it('sends from Firefox', async function () {
    const program = findFirefox() ?? this.skip()
    const url = await app.url({ ...(await start(2)), node: network.reference.address, text: 'fox' })
    const profile = await mkdtemp(join(app.folder, 'node_modules/.firefox-'))
    await writeFile(join(profile, 'user.js'), 'user_pref("network.dns.disabled", true);')
    // A proof that takes over 20 s is useless, and Firefox is slow at it. Without the right to go first, `nice` just runs it.
    const flags = ['--headless', '--no-remote', '--profile', profile]
    const firefox = spawn('nice', ['-n', '-10', program, ...flags, url], { stdio: 'ignore' })
    cleanUps.push(() => firefox.kill() && once(firefox, 'close'))
    expect(await waitFor('the message', () => network.stored()[0])).to.equal('"fox"')
  })

  it('lets other tabs count while one is frozen in the middle of it', async () => {
    const url = await app.url({ ...(await start(600)), lazy: true })
    const browser = await startFreezableChromium()
    cleanUps.push(() => browser.close())
    const [frozen, other] = [await browser.context.newPage(), await browser.context.newPage()]
    for (const page of [frozen, other]) {
      await page.goto(url, { timeout: 0 })
      await waitFor('the prover', () => page.evaluate('window.proof !== undefined'))
    }
    // Keeps the next transaction open until the page is frozen.
    await frozen.evaluate(`new Promise((resolve) => {
      const { get } = IDBObjectStore.prototype
      IDBObjectStore.prototype.get = function (key) {
        IDBObjectStore.prototype.get = get
        const again = () => { this.count().onsuccess = () => window.isResumed || resolve(again()) }
        again()
        return this.get(key)
      }
      window.counting = proof.quota()
    })`)
    const tools = await browser.context.newCDPSession(frozen)
    await tools.send('Page.setWebLifecycleState', { state: 'frozen' })
    expect(await other.evaluate('proof.quota()')).to.have.property('remaining')
    await tools.send('Page.setWebLifecycleState', { state: 'active' })
    expect(await frozen.evaluate('window.isResumed = true, counting')).to.have.property('remaining')
  })

  it(`stores ${SIZE.messages} messages of two tabs with a limit of ${SIZE.limit}, and uses no id twice`, async () => {
    const { epochSeconds, startedAgoMs } = SIZE
    const settings = {
      ...(await start(epochSeconds)),
      node: network.reference.address,
      lazy: true,
      startedAgoMs
    }
    const { verdicts } = network.validator
    chain.limit = SIZE.limit
    const tabs = new TwoTabs(join(app.folder, 'node_modules/.chromium'), await app.url(settings))
    cleanUps.push(() => tabs.close())
    const texts = Array.from({ length: SIZE.messages }, (_, index) => `"message ${index}"`)
    const sixth = SIZE.messages / 6
    const send = async (some: string[]): Promise<void> => {
      for (const [index, text] of some.entries()) {
        await tabs.pages[index % 2]!.evaluate(`chat.send(${text})`)
      }
    }
    const untilStored = (sixths: number): Promise<unknown> =>
      waitFor('more messages', () => network.stored().length >= sixths * sixth).catch(async () =>
        expect.fail(
          `${verdicts.join()} ${await tabs.evaluate<string>('JSON.stringify(chat.messages)')}`
        )
      )
    const setBack = async (ms: number): Promise<void> => {
      await tabs.evaluate(`localStorage.setItem('behindMs', ${ms})`)
      await tabs.untilBothShow(`localStorage.getItem('behindMs') === '${ms}'`)
    }

    await tabs.open()
    network.lostAnswers = 1
    await send(texts.slice(0, 5 * sixth))
    await untilStored(1)
    await tabs.reload()
    await untilStored(2)
    await tabs.kill()
    await tabs.open()
    await untilStored(3)
    network.lostAnswers = 1
    await untilStored(4)
    await untilStored(5)

    await setBack(3_600_000) // To before the counter began.
    await send(texts.slice(5 * sixth))
    await tabs.untilBothShow('message.waitingUntil')
    await setBack(60_000) // To where the node refuses every proof.
    await tabs.untilBothShow("message.reason?.includes('RLN validation failed')")
    expect(await tabs.evaluate('chat.messages.map(({ status }) => status)')).not.to.include(
      'failed'
    )
    await setBack(0)
    await untilStored(6)
    expect(network.stored()).to.have.members(texts)
    expect(network.reused()).to.eql([])
    expect(verdicts).to.include('invalid_timestamp').and.not.to.include('invalid_proof')
  })
})
