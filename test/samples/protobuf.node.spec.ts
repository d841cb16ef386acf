import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { chromium } from 'playwright-core'
import protobufjs from 'protobufjs'
import { LightPushClient, protobuf, StoreClient } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import { generateSampleTypes } from '../../scripts/lib/sample-types.ts'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { failureOf } from '../helpers/collect.ts'
import { CHROMIUM, skipWithout } from '../helpers/needs.ts'
import { serveStrictPage } from '../helpers/test-page.ts'
import { readSample } from './recipes.ts'

const SAMPLE = readSample('docs/protobuf.md', 'protobuf(Post)')
const SERVICE_NODES = "['ws://127.0.0.1:8100']"
const LISTS = [[3], [0, 7], [24, 5], [], [40, 9, 32, 1], [2 ** 32 - 1, 300]]

/** Wraps the sample in a page's script. `canEval` is set while that loads, because the policy does not bind what a test evaluates. */
function toModule(sample: string): string {
  return `
    ${sample.match(/^import .*/gm)!.join('\n')}
    export let canEval = false
    try { canEval = new Function('return true')() } catch {}
    const { promise, resolve } = Promise.withResolvers()
    export const start = resolve
    export const posts = promise.then(async (serviceNodes) => {
      ${sample.replace(/^import .*/gm, '').replace(SERVICE_NODES, 'serviceNodes')}
      return page.messages.map(({ data }) => data)
    })`
}

describe('the protobuf sample of docs/protobuf.md', () => {
  const resources = new Resources()
  after(() => resources.release())

  function generate(proto?: string): string {
    mkdirSync('.cache', { recursive: true })
    const folder = resolve(mkdtempSync('.cache/protobuf-'))
    resources.add(() => rmSync(folder, { recursive: true }))
    generateSampleTypes(folder, proto)
    return folder
  }

  /** Runs the sample as the README runs its program: in Node.js, without a bundler or a loader. */
  async function runInNode(folder: string): Promise<string> {
    const { multiaddrs } = await resources.node({ standalone: true })
    expect(SAMPLE).to.include(SERVICE_NODES)
    const program = SAMPLE.replace(SERVICE_NODES, JSON.stringify(multiaddrs))
    writeFileSync(join(folder, 'hello.ts'), program)
    const options = { cwd: folder, env: { ...process.env, NODE_OPTIONS: '', FORCE_COLOR: '0' } }
    const { stdout } = await promisify(execFile)(process.execPath, ['hello.ts'], options)
    return stdout
  }

  it('runs in Node.js', async () => {
    expect(await runInNode(generate())).to.equal('Ada hello [ 4, 5 ]\n')
  })

  it('runs in Node.js if the generated file imports another one', async () => {
    const folder = generate(`syntax = "proto3";
      import "google/protobuf/timestamp.proto";
      message Post { string nick = 1; string text = 2; google.protobuf.Timestamp due = 3; }`)
    expect(await runInNode(folder)).to.include('Ada hello')
  })

  it('keeps all 64 bits of a number, and needs no TypeScript enum', async () => {
    const folder = generate(`syntax = "proto3";
      enum Mood { CALM = 0; GLAD = 1; }
      message Post { uint64 id = 1; Mood mood = 2; string text = 3; }`)
    const file = join(folder, 'generated/post.ts')
    expect(readFileSync(file, 'utf8')).to.not.match(/^export enum /m)
    const { Post, Mood } = await import(pathToFileURL(file).href)
    const codec = protobuf(Post)
    const post = { id: 2n ** 60n + 1n, mood: Mood.GLAD }
    const { payload } = await codec.encode(Post.create(post))
    const { data } = await codec.decode({ contentTopic: '/a/1/b/c', payload: payload.slice() })
    expect(data).to.deep.equal({ ...post, text: '' })
  })

  it("refuses a missing string, which ts-proto would send as 'undefined'", async () => {
    const folder = generate('syntax = "proto3"; message Post { string text = 1; Post parent = 2; }')
    const { Post } = await import(pathToFileURL(join(folder, 'generated/post.ts')).href)
    for (const data of [{}, { text: 'a', parent: {} }, 'hello', Promise.resolve({ text: 'a' })]) {
      await failureOf('ERR_INVALID_ARGUMENT', () => protobuf(Post).encode(data as never))
    }
    const converting = protobuf({ ...Post, encode: (text) => Post.encode({ text }) })
    for (const [codec, data, text] of [
      [protobuf(Post), { text: 'undefined' }, 'undefined'],
      [converting, 'hello', 'hello']
    ] as const) {
      expect(Post.decode((await codec.encode(data as never)).payload).text).to.equal(text)
    }
  })

  it("exchanges lists of numbers with protobufjs, on a page without 'unsafe-eval'", async function () {
    skipWithout(CHROMIUM, this)
    const folder = generate()
    writeFileSync(join(folder, 'main.ts'), toModule(SAMPLE))

    const { multiaddrs } = await resources.node({ standalone: true })
    const node = await createLightNode({ serviceNodes: multiaddrs })
    resources.add(() => node.close())
    const { root } = protobufjs.parse(readFileSync(join(folder, 'proto/post.proto'), 'utf8'))
    const codec = protobuf<{ ratings: number[] }>(root.resolveAll().lookupType('Post'))
    expect([...(await codec.encode({ ratings: [0, 7] })).payload], 'packed').to.eql([26, 2, 0, 7])
    const contentTopic = /contentTopic = '(.*)'/.exec(SAMPLE)![1]!
    for (const ratings of LISTS) {
      await new LightPushClient(node).push({ contentTopic, data: { ratings } }, { codec })
    }

    const site = await serveStrictPage(pathToFileURL(join(folder, 'main.ts')))
    resources.add(() => site.close())
    const browser = await chromium.launch(chromiumOptions())
    resources.add(() => browser.close())
    const tab = await browser.newPage()
    await tab.goto(site.url)
    expect(await tab.evaluate('page.canEval')).to.equal(false)
    const posts: { ratings: number[] }[] = await tab.evaluate(
      `page.start(${JSON.stringify(multiaddrs)}), page.posts`
    )
    const { messages } = await new StoreClient(node).page(
      { contentTopics: [contentTopic] },
      { codec }
    )
    for (const read of [posts, messages.map(({ data }) => data)]) {
      expect(read.map(({ ratings }) => ratings)).to.have.deep.members([...LISTS, [4, 5]])
    }
  })
})
