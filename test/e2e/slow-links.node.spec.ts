import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'chai'
import { build } from 'esbuild'
import { type Browser, chromium } from 'playwright-core'
import { toPubsubTopic } from 'waku-light/message'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { isLong } from '../helpers/property.ts'
import { SlowLink } from '../helpers/slow-link.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { readFirstProgram } from '../samples/first-programs.ts'

const NETWORK = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
const ROUND_TRIP_MS = 300
const END = 'the program has ended'

/** How long a history needs on its link. At 1,600 kbit/s, it must fit into the 50 messages that both programs show. */
const HISTORY_SECONDS = isLong ? 32 : 15
/** A history has ten messages, or as many more as it takes to stay below this size. */
const MAX_PAYLOAD_BYTES = 140_000
/** Covers handshakes, requests, hashes and the program's own message, in each direction. */
const OVERHEAD_BYTES = 30_000

/** The bandwidth in kbit/s during the first half of the transfer, and during the second. */
const LINKS: readonly (readonly [number, number])[] = [
  [50, 50],
  [400, 400],
  [1_600, 1_600],
  [400, 50],
  ...(isLong ? ([[50, 1_600]] as const) : [])
]

interface Program {
  readonly name: string
  readonly contentTopic: string
  /** Makes the payload of an old message. */
  write(text: string, padding: string): string
  /** The payload that the program publishes. */
  readonly own: string
  /** The lines that the program shows or prints for a history. */
  lines(texts: readonly string[]): string[]
}

/** In the order of `servePrograms`. */
const PROGRAMS: readonly Program[] = [
  {
    name: 'the two clients',
    contentTopic: '/team-chat/1/lobby/plain',
    write: (text, padding) => text + padding,
    own: 'hello',
    lines: (texts) => ['published', ...texts, 'hello', END]
  },
  {
    name: 'the chat',
    contentTopic: '/team-chat/1/lobby/json',
    write: (text, picture) => JSON.stringify({ nick: 'Grace', text, picture }),
    own: '{"nick":"Ada","text":"hello"}',
    lines: (texts) => [
      END,
      'live',
      ...texts.map((text) => `Grace: ${text} (received)`),
      'Ada: hello (stored)'
    ]
  }
]

describe("the manual's first programs in Chromium, with a history of large messages [slow]", () => {
  let server: Server
  let browser: Browser
  const cases = PROGRAMS.flatMap((program) => LINKS.map((speeds) => ({ program, speeds })))
  let runs: Promise<void>[] = []

  // The cases wait for their links, so they all start here and run at once.
  before(async () => {
    server = await servePrograms()
    browser = await chromium.launch(chromiumOptions())
    const { port } = server.address() as AddressInfo
    runs = cases.map(({ program, speeds }) =>
      run(browser, `http://127.0.0.1:${port}/${PROGRAMS.indexOf(program)}`, program, speeds)
    )
    await Promise.allSettled(runs)
  })

  after(async () => {
    await browser?.close()
    server?.close()
  })

  for (const [index, { program, speeds }] of cases.entries()) {
    const link = [...new Set(speeds)].join(' and then ')
    it(`show all messages after one transfer, and publish: ${program.name} at ${link} kbit/s`, () =>
      runs[index])
  }
})

/** Runs a program with its own node and link, and checks what it shows, stores and transfers. */
async function run(
  browser: Browser,
  url: string,
  program: Program,
  [firstKbit, secondKbit]: readonly [number, number]
): Promise<void> {
  const toBytes = (kbitPerSecond: number): number => (kbitPerSecond * 125 * HISTORY_SECONDS) / 2
  const historyBytes = toBytes(firstKbit) + toBytes(secondKbit)
  const page = await browser.newPage()
  const node = await ReferenceNode.start(NETWORK)
  const link = new SlowLink({ kbitPerSecond: firstKbit, roundTripMs: ROUND_TRIP_MS })
  const changing = setInterval(() => {
    if (link.bytes.down >= toBytes(firstKbit)) {
      link.kbitPerSecond = secondKbit
    }
  }, 20)
  try {
    const texts = addHistory(node, program, historyBytes)
    const expected = program.lines(texts)
    const printed: string[] = []
    const errors: Error[] = []
    page.on('console', (message) => message.type() === 'log' && printed.push(message.text()))
    page.on('pageerror', (error) => errors.push(error))
    const address = await link.relay(node.address.replace(/\/p2p\/.*/, ''))
    await page.goto(`${url}#${address}`, { timeout: 0 })

    const published = (): string[] =>
      node.archive.rows
        .slice(texts.length)
        .map(({ message }) => String(Buffer.from(message.payload)))
    let lines: string[] = []
    await waitFor('all messages to be shown, and the new one to be stored', async () => {
      await delay(250)
      const shown = await page.evaluate(() => document.body.innerText)
      lines = [...printed, ...shown.split('\n')].map((line) => line.trim()).filter(Boolean)
      if (errors[0] !== undefined) {
        throw errors[0]
      }
      expect(link.bytes.down, 'bytes down').to.be.below(1.3 * historyBytes + OVERHEAD_BYTES)
      expect(link.bytes.up, 'bytes up').to.be.below(OVERHEAD_BYTES)
      const isSettled = !/^(offline|polling)|\((sending|published)\)/m.test(shown)
      const isComplete = lines.length >= expected.length && published().length > 0 && isSettled
      return isComplete || (lines.at(-1) === END && lines.length > 1)
    })
    expect(lines).to.deep.equal(expected)
    expect(published()).to.deep.equal([program.own])
    expect(link.bytes.down, 'bytes down').to.be.above(historyBytes)
  } finally {
    clearInterval(changing)
    await page.close()
    await link.close()
    await node.stop()
  }
}

/** Stores messages of at least `bytes` together, a minute apart. Returns their texts, oldest first. */
function addHistory(node: ReferenceNode, program: Program, bytes: number): string[] {
  const { contentTopic } = program
  const count = Math.max(10, Math.ceil(bytes / MAX_PAYLOAD_BYTES))
  const texts = Array.from({ length: count }, (_, index) => `old ${index}`)
  for (const [index, text] of texts.entries()) {
    const payload = Buffer.from(program.write(text, ' '.repeat(bytes / count)))
    const timestamp = node.timeBefore((count - index) * 60_000)
    node.archive.add({ contentTopic, payload, timestamp }, toPubsubTopic(contentTopic, NETWORK))
  }
  return texts
}

/** Serves the programs at `/0` and `/1`. They take the address of their node from the fragment of the URL. */
async function servePrograms(): Promise<Server> {
  const files = new Map<string | undefined, string | undefined>()
  for (const [index, region] of ['clients', 'chat'].entries()) {
    const contents = `${readFirstProgram(region, 'location.hash.slice(1)')}\nconsole.log('${END}')`
    const { outputFiles } = await build({
      stdin: { contents, loader: 'ts', resolveDir: import.meta.dirname },
      tsconfig: 'tsconfig.json',
      bundle: true,
      minify: true,
      format: 'esm',
      write: false
    })
    files.set(`/${index}.js`, outputFiles[0]?.text)
    files.set(
      `/${index}`,
      `<!doctype html><link rel=icon href=data:,><body><script type=module src=/${index}.js></script>`
    )
  }
  const server = createServer(({ url }, response) => {
    response.setHeader('content-type', url?.endsWith('.js') ? 'text/javascript' : 'text/html')
    response.end(files.get(url))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server
}
