// Real proofs, checked by the native crate. RLN_FULL=1 runs the two tabs at full size, which takes several minutes.
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { hexToBytes } from '@noble/hashes/utils.js'
import { expect } from 'chai'
import { chromium } from 'playwright-core'
import { LightPushClient } from 'waku-light/light-push'
import type { WakuMessage } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import { createProver } from 'waku-light-rln'
import { toLittleEndian } from '../../rln/src/field.ts'
import { fetchCrate } from '../../rln/src/setup/crate.ts'
import { parseGraph } from '../../rln/src/witness.ts'
import { Chain, KEYSTORE } from '../../rln/test/helpers/chain.ts'
import { MEMBER, toMessage } from '../../rln/test/helpers/member.ts'
import pushes from '../../rln/test/vectors/rln-light-push.json' with { type: 'json' }
import proofs from '../../rln/test/vectors/rln-proofs.json' with { type: 'json' }
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { chromiumOptions, findFirefox } from '../helpers/browsers.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { type App, installApp } from './rln/app.ts'
import { Native } from './rln/native.ts'
import { TwoTabs } from './rln/two-tabs.ts'
import { parseProof, Validator } from './rln/validator.ts'

const SIZE = process.env['RLN_FULL']
  ? { limit: 20, messages: 30, epochSeconds: 60 }
  : { limit: 3, messages: 6, epochSeconds: 10 }

describe('rate limit proofs and the crate rln', () => {
  let native: Native
  let app: App
  let chain: Chain
  let validator: Validator
  let reference: ReferenceNode
  const cleanUps: (() => unknown)[] = []

  async function startNetwork(
    epochSeconds: number
  ): Promise<typeof KEYSTORE & { rpcUrl: string; epochSeconds: number }> {
    chain = await Chain.start()
    validator = new Validator(native, chain, epochSeconds)
    reference = await ReferenceNode.start({
      clusterId: 66,
      shards: [0],
      checkProof: validator.checkProof
    })
    cleanUps.push(
      () => chain.close(),
      () => reference.stop()
    )
    return { ...KEYSTORE, rpcUrl: chain.url, epochSeconds }
  }

  const stored = (): string[] => [
    ...new Set(reference.archive.rows.map(({ message }) => Buffer.from(message.payload).toString()))
  ]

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
      new Validator(native, contract, 600),
      new Validator(native, contract, 600)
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

  it('pushes from Node, and renews a proof whose root is too old', async () => {
    const steps = new Set<string>()
    const proof = await createProver({
      ...(await startNetwork(2)),
      files: app.files,
      counterFile: join(app.folder, 'counters'),
      onProgress: ({ step }) => {
        if (step === 'proving' && !steps.has(step)) {
          chain.register(6)
        }
        steps.add(step)
      }
    })
    const node = await createLightNode({ serviceNodes: [reference.address] })
    cleanUps.push(
      () => proof.close(),
      () => node.close()
    )
    await new LightPushClient(node).push(
      { contentTopic: '/a/1/b/c', payload: Buffer.from('hello') },
      { proof, timeoutMs: 120_000 }
    )
    expect(validator.verdicts).to.eql(['invalid_root', 'valid'])
    expect(stored()).to.eql(['hello'])
    expect([...steps]).to.eql([
      'keystore',
      'membership',
      'loading',
      'warming-up',
      'ready',
      'proving'
    ])
  })

  it('runs the first sample of the guide in Node, from the packed package, and lets the process end', async () => {
    const guide = await readFile(new URL('../../docs/rln.md', import.meta.url), 'utf8')
    const sample = /```ts\n(.*?)```/s.exec(guide)![1]!
    await writeFile(
      join(app.folder, 'sample.ts'),
      `import { createLightNode } from 'waku-light/node'
      const { keystore, password, rpcUrl } = ${JSON.stringify(await startNetwork(2))}
      const connect = () => createLightNode({ serviceNodes: ['${reference.address}'] })
      ${sample.replace("'/rln/'", "'public/rln', epochSeconds: 2, counterFile: 'counters'").replace(/storage: '.*?',/, '')}
      await new Promise((resolve) => chat.onChange(() => chat.messages[0].status === 'sending' || resolve()))
      await chat.close()`
    )
    await app.run(process.execPath, 'sample.ts')
    expect(stored()).to.eql(['"hello"'])
  })

  it("sends from Chromium with Vite's development server", async () => {
    const settings = { ...(await startNetwork(2)), node: reference.address, text: 'dev' }
    const browser = await chromium.launch(chromiumOptions())
    cleanUps.push(() => browser.close())
    const page = await browser.newPage()
    const errors: string[] = []
    page.on('pageerror', ({ message }) => errors.push(message))
    await page.goto(await app.url(settings, 'dev'), { timeout: 0 })
    await waitFor('the message', () => stored().length + errors.length)
    expect([...errors, ...stored()]).to.eql(['"dev"'])
  })

  it('sends from Firefox', async function () {
    const program = findFirefox() ?? this.skip()
    const url = await app.url({ ...(await startNetwork(2)), node: reference.address, text: 'fox' })
    const profile = await mkdtemp(join(app.folder, 'node_modules/.firefox-'))
    await writeFile(join(profile, 'user.js'), 'user_pref("network.dns.disabled", true);')
    const firefox = spawn(program, ['--headless', '--no-remote', '--profile', profile, url], {
      stdio: 'ignore'
    })
    cleanUps.push(() => firefox.kill() && once(firefox, 'close'))
    expect(await waitFor('the message', () => stored()[0])).to.equal('"fox"')
  })

  it(`stores ${SIZE.messages} messages of two tabs with a limit of ${SIZE.limit}, and uses no id twice`, async () => {
    const settings = {
      ...(await startNetwork(SIZE.epochSeconds)),
      node: reference.address,
      lazy: true
    }
    chain.limit = SIZE.limit
    let answers = 0
    reference.answer(LIGHT_PUSH_3_PROTOCOL, (usual) => (++answers % 9 === 2 ? undefined : usual))
    const tabs = new TwoTabs(join(app.folder, 'node_modules/.chromium'), await app.url(settings))
    cleanUps.push(() => tabs.close())
    await tabs.open()
    const texts = Array.from({ length: SIZE.messages }, (_, index) => `"message ${index}"`)
    for (const [index, text] of texts.entries()) {
      await tabs.pages[index % 2]!.evaluate(`chat.send(${text})`)
    }
    const untilStored = (sixths: number): Promise<unknown> =>
      waitFor('more messages', () => stored().length >= (SIZE.messages * sixths) / 6).catch(
        async () =>
          expect.fail(
            `${validator.verdicts.join()} ${JSON.stringify(await tabs.evaluate('chat.messages.map((m) => [m.status, m.reason])'))}`
          )
      )
    await untilStored(1)
    await tabs.reload()
    await untilStored(2)
    await tabs.kill()
    await tabs.open()
    await untilStored(4)
    // Back by a whole epoch, into one whose ids are partly used, until that has had an effect.
    const seen = validator.verdicts.length
    await tabs.evaluate(`localStorage.setItem('behindMs', ${SIZE.epochSeconds * 1000})`)
    await waitFor(
      'proofs by the wrong clock',
      () => validator.verdicts.length >= seen + 2 || stored().length === SIZE.messages
    )
    await tabs.evaluate('localStorage.clear()')
    await untilStored(5)
    await untilStored(6)
    expect(stored()).to.have.members(texts)
    expect([...validator.signals.values()].filter(({ size }) => size > 1)).to.eql([])
    expect(validator.verdicts).not.to.include('invalid_proof')
  })
})
