import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type BrowserContext, type ConnectOverCDPTransport, chromium } from 'playwright-core'
import { chromiumOptions } from './browsers.ts'
import { waitFor } from './wait-for.ts'

export interface FreezableChromium {
  readonly context: BrowserContext
  close(): Promise<void>
}

/**
 * Starts a Chromium with a profile on disk, whose tabs `Page.setWebLifecycleState` can freeze. With Playwright's own connection,
 * that command does nothing, because every tab is made to look focused.
 */
export async function startFreezableChromium(): Promise<FreezableChromium> {
  const { executablePath, chromiumSandbox } = chromiumOptions()
  const profile = await mkdtemp(join(tmpdir(), 'waku-light-'))
  const args = [
    '--headless',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-dev-shm-usage',
    '--no-first-run',
    '--no-proxy-server',
    '--use-mock-keychain',
    '--remote-debugging-port=0',
    `--user-data-dir=${profile}`
  ]
  const child = spawn(
    executablePath,
    [...args, ...(chromiumSandbox ? [] : ['--no-sandbox']), 'about:blank'],
    { stdio: 'ignore' }
  )
  const exited = once(child, 'exit')
  const [, port, path] = await waitFor('Chromium listens', async () =>
    /^(\d+)\n(\S+)/.exec(
      await readFile(join(profile, 'DevToolsActivePort'), 'utf8').catch(() => '')
    )
  )
  const browser = await chromium.connectOverCDP(await connect(`ws://127.0.0.1:${port}${path}`), {
    noDefaults: true,
    timeout: 0
  })
  return {
    context: browser.contexts()[0] as BrowserContext,
    async close() {
      const tools = await browser.newBrowserCDPSession()
      await tools.send('Browser.close').catch(() => {}) // It may end before it answers.
      await exited
      await browser.close()
      await rm(profile, { recursive: true, maxRetries: 10 })
    }
  }
}

/** Connects to Chromium, and turns off the emulated focus with which Playwright starts the session of each tab. */
async function connect(url: string): Promise<ConnectOverCDPTransport> {
  const socket = new WebSocket(url)
  await once(socket, 'open')
  const started = new Set<string>()
  const transport: ConnectOverCDPTransport = {
    send(message: { method: string; sessionId: string; params: object }) {
      if (
        message.method === 'Emulation.setFocusEmulationEnabled' &&
        !started.has(message.sessionId)
      ) {
        started.add(message.sessionId)
        message.params = { enabled: false }
      }
      socket.send(JSON.stringify(message))
    },
    close: () => socket.close()
  }
  socket.onmessage = ({ data }) => transport.onmessage?.(JSON.parse(data))
  socket.onclose = () => transport.onclose?.()
  return transport
}
