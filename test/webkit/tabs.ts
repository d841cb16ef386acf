// Controls the tabs of WebKitGTK. Playwright can only control its own build of WebKit.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { type WebSocket, WebSocketServer } from 'ws'
import { waitFor } from '../helpers/wait-for.ts'
import { startWebKit } from '../helpers/webkit.ts'

export interface Tab {
  /** Calls a function in the page, one at a time. Its arguments and its result travel as JSON. */
  evaluate<Args extends unknown[], T>(
    call: (...args: Args) => T,
    ...args: Args
  ): Promise<Awaited<T>>
  reload(): Promise<void>
}

export interface TwoTabs {
  readonly tabs: readonly [Tab, Tab]
  close(): Promise<void>
}

/** Starts WebKit with a page in two tabs. The page has to include remote-page.ts. */
export async function openTwoTabs(url: string): Promise<TwoTabs> {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  await once(server, 'listening')
  const arrived: WebSocket[] = []
  server.on('connection', (socket) => arrived.push(socket))
  const address = `${url}#${(server.address() as AddressInfo).port}`
  const browser = startWebKit(address, address)
  const ended = browser.ended.then((output) => {
    server.close()
    throw new Error(`WebKit has ended: ${output}`)
  })
  const nextPage = (): Promise<WebSocket> =>
    waitFor('a page has loaded', () => Promise.race([ended, Promise.resolve(arrived.shift())]))

  async function nextTab(): Promise<Tab> {
    let socket = await nextPage()
    return {
      async evaluate(call, ...args) {
        socket.send(`(${String(call)})(...${JSON.stringify(args)})`)
        const [answer] = await Promise.race([ended, once(socket, 'message')])
        const { value, error } = JSON.parse(String(answer))
        if (error !== undefined) throw new Error(error)
        return value
      },
      async reload() {
        socket.send('location.reload()')
        socket = await nextPage()
      }
    }
  }

  return { tabs: [await nextTab(), await nextTab()], close: browser.close }
}
