// Runs samples and examples against a local node: in Chromium, or in a process if they need Node.js.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { build } from 'esbuild'
import { type Browser, chromium } from 'playwright-core'
import type { PreviewServer } from 'vite'
import { findPort } from '../../scripts/lib/ports.ts'
import { generateSampleTypes } from '../../scripts/lib/sample-types.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { CHROMIUM, skipWithout } from '../helpers/needs.ts'
import { type SeededNode, startSeededNode } from './seeded-node.ts'

const TIMEOUT_MS = 150_000
const ADDRESS = /'(\/(dns4|ip4)\/[^']+\/tcp\/[1-9]|wss?:\/\/)[^']*'/g
const NEEDS_NODE = /process\.argv|'(node:|waku-light-service-node|waku-light\/sqlite)/
const END = 'the sample has ended'

/** What a sample has to do, besides throwing nothing. */
export interface Expectation {
  /** It prints, renders or shows this. */
  readonly shows?: RegExp
  /** Code that runs before the sample, to show what it does. */
  readonly prepend?: string
  /** Code that runs after the sample, to show what it did. */
  readonly append?: string
  /** It runs until it is stopped. Meanwhile, somebody keeps saying "later". */
  readonly isEndless?: boolean
  /** It runs in Node.js, although its code doesn't show that it has to. */
  readonly inNode?: boolean
}

export interface Sample extends Expectation {
  readonly name: string
  readonly code: string
}

interface Running {
  /** Returns the output so far. Throws if the sample has failed. */
  read(): Promise<string>
  stop(): Promise<unknown>
}

function needsNode({ code, inNode }: Sample): boolean {
  return inNode ?? NEEDS_NODE.test(code)
}

function toProgram({ code, prepend = '', append = '' }: Sample): string {
  const local = code.replace(ADDRESS, 'globalThis.serviceNodes[0]')
  return `${prepend}\n${local}\n${append}\nconsole.log('${END}')\nexport {}`
}

/** Defines a test for each sample. */
export function itRuns(samples: readonly Sample[]): void {
  let folder: string
  let node: SeededNode
  let server: PreviewServer
  let browser: Browser

  before(async () => {
    mkdirSync('.cache', { recursive: true })
    folder = resolve(mkdtempSync('.cache/run-'))
    node = await startSeededNode()
    for (const [index, sample] of samples.entries()) {
      writeFileSync(join(folder, `${index}.ts`), toProgram(sample))
    }
    if (samples.some(({ code }) => code.includes("'./generated/post."))) {
      generateSampleTypes(folder)
    }
    server = await servePages(folder, samples)
  })

  after(async () => {
    await browser?.close()
    await server?.close()
    await node?.close()
    rmSync(folder, { recursive: true, force: true })
  })

  for (const [index, sample] of samples.entries()) {
    it(`runs ${sample.name}`, async function () {
      if (!needsNode(sample)) {
        skipWithout(CHROMIUM, this)
        browser ??= await chromium.launch(chromiumOptions())
      }
      const running = needsNode(sample)
        ? startProcess(folder, index, node)
        : await startPage(browser, server, index, sample, node)
      try {
        await check(running, sample, node).finally(running.stop)
      } finally {
        // The slower the machine, the more was said, and the next samples look for "earlier" among the newest messages.
        if (sample.isEndless) {
          await node.close()
          node = await startSeededNode()
        }
      }
    })
  }
}

async function check(running: Running, { shows, isEndless }: Sample, node: SeededNode) {
  const patterns = [shows, isEndless ? undefined : new RegExp(END)].filter(
    (one) => one !== undefined
  )
  const deadline = Date.now() + TIMEOUT_MS
  let output = ''
  while (Date.now() < deadline && !patterns.every((pattern) => pattern.test(output))) {
    await sleep(isEndless ? 500 : 50)
    if (isEndless) await node.say('later')
    output = await running.read()
  }
  for (const pattern of patterns) expect(output, output.slice(-1_000)).to.match(pattern)
}

/** Bundles all samples at once, so that they share one copy of the library with their globals. */
async function servePages(folder: string, samples: readonly Sample[]): Promise<PreviewServer> {
  const files = samples.flatMap((sample, index) =>
    needsNode(sample) ? [] : join(folder, `${index}.ts`)
  )
  await build({
    entryPoints: ['test/samples/globals.ts', ...files],
    entryNames: '[name]',
    alias: { 'waku-light/networks': './test/samples/local-networks.ts' },
    bundle: true,
    splitting: true,
    format: 'esm',
    outdir: join(folder, 'dist')
  })
  writeFileSync(join(folder, 'dist/index.html'), '<!doctype html><meta charset=utf-8><body>')
  const { preview } = await import('vite')
  return await preview({
    root: folder,
    configFile: false,
    // Without the header, Vite would compress the library again for each page.
    preview: {
      host: '127.0.0.1',
      port: await findPort(),
      headers: { 'content-encoding': 'identity' }
    }
  })
}

async function startPage(
  browser: Browser,
  server: PreviewServer,
  index: number,
  { code }: Sample,
  { address }: SeededNode
): Promise<Running> {
  const page = await browser.newPage()
  const lines: string[] = []
  const errors: Error[] = []
  page.on('console', (message) => lines.push(message.text()))
  page.on('pageerror', (error) => errors.push(error))
  await page.goto(server.resolvedUrls!.local[0]!, { timeout: TIMEOUT_MS })
  await page.evaluate(`void import('/globals.js')
    .then(({ defineGlobals }) => defineGlobals(...${JSON.stringify([code, [address]])}))
    .then(() => import('/${index}.js'))
    .catch(reportError)`)
  return {
    async read() {
      const text = await page.evaluate(() => document.body.innerText)
      if (errors[0] !== undefined) throw errors[0]
      return [...lines, text].join('\n')
    },
    stop: () => page.close()
  }
}

function startProcess(folder: string, index: number, { address }: SeededNode): Running {
  const args = [
    `--import=${pathToFileURL('scripts/use-sources.js').href}`,
    `--import=data:text/javascript,globalThis.serviceNodes=['${address}']`,
    `../${index}.ts`,
    address
  ]
  const child = spawn(process.execPath, args, { cwd: mkdtempSync(join(folder, 'cwd-')) })
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text) => (output += text))
  }
  return {
    async read() {
      expect(child.exitCode ?? 0, output).to.equal(0)
      return output
    },
    async stop() {
      child.kill('SIGKILL')
      await closed
    }
  }
}
