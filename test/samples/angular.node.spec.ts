// Runs the Angular service of docs/channels/frameworks.md as it stands there, in an app with zone.js.
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { build } from 'esbuild'
import { type Browser, chromium } from 'playwright-core'
import { chromiumOptions } from '../helpers/browsers.ts'
import { CHROMIUM, skipWithout } from '../helpers/needs.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { readSample } from './recipes.ts'
import { type SeededNode, startSeededNode } from './seeded-node.ts'

/** Counts the timers that start in Angular's zone. Each one makes the app unstable until it ends. */
const APP = `
import 'zone.js'
import '@angular/compiler'
import { Component, provideZoneChangeDetection } from '@angular/core'
import { bootstrapApplication } from '@angular/platform-browser'
import { json, openChannel } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'

const connect = () => createLightNode({ serviceNodes: [location.hash.slice(1)] })

globalThis.timersInZone = 0
const { setTimeout } = globalThis
globalThis.setTimeout = (...parameters) => {
  if (NgZone.isInAngularZone()) timersInZone++
  return setTimeout(...parameters)
}

SAMPLE

@Component({
  selector: 'app-root',
  template: \`<button (click)="lobby.send({ nick: 'Ada', text: 'hello' })"></button>
    @for (one of lobby.messages(); track one.id) { <p>{{ one.data.text }} {{ one.status }}</p> }\`
})
class App {
  lobby = inject(Lobby)
}

bootstrapApplication(App, { providers: [provideZoneChangeDetection()] })
  .then((app) => app.isStable.subscribe((isStable) => (globalThis.isStable = isStable)))
`

describe("the channel guide's Angular service", () => {
  let node: SeededNode
  let server: Server
  let browser: Browser

  before(async function () {
    skipWithout(CHROMIUM, this)
    const script = await bundleApp()
    server = createServer(({ url }, response) => {
      const isScript = url === '/main.js'
      response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html')
      response.end(
        isScript ? script : '<app-root></app-root><script type=module src=main.js></script>'
      )
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    node = await startSeededNode()
    browser = await chromium.launch(chromiumOptions())
  })

  after(async () => {
    await browser?.close()
    await node?.close()
    server?.close()
  })

  it('shows stored, live and own messages, and leaves the app stable', async () => {
    const page = await browser.newPage()
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error))
    const { port } = server.address() as AddressInfo
    await page.goto(`http://127.0.0.1:${port}/#${node.address}`, { timeout: 0 })
    const showing = (awaited: RegExp) =>
      waitFor(`the page to show ${awaited}`, async () => {
        if (errors[0] !== undefined) throw errors[0]
        return awaited.test(await page.evaluate(() => document.body.innerText))
      })

    await showing(/earlier/)
    await node.say('later')
    await showing(/later/)
    await page.click('button', { timeout: 0 })
    await showing(/hello stored/)
    expect(await page.evaluate('timersInZone')).to.equal(0)
    await waitFor('a stable app', () => page.evaluate<boolean>('isStable'))
  })
})

async function bundleApp(): Promise<string> {
  const contents = APP.replace('SAMPLE', () =>
    readSample('docs/channels/frameworks.md', '@angular/core')
  )
  const { outputFiles } = await build({
    stdin: { contents, loader: 'ts', resolveDir: import.meta.dirname },
    tsconfig: 'tsconfig.json',
    bundle: true,
    format: 'esm',
    target: 'es2022',
    // As Angular's own build does, because zone.js cannot follow a native `await`.
    supported: { 'async-await': false, 'async-generator': false, 'for-await': false },
    write: false
  })
  return outputFiles[0]!.text
}
