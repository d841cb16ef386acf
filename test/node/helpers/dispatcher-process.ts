// Sets a global dispatcher from undici 8, and then one from undici 6. With each `WebSocket` class, it opens a plain socket and asks
// the nodes in its arguments. Reports which dispatcher each of them used.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import * as undici8 from 'undici'
import * as undici6 from 'undici6'
import { askEcho, closeLightNodes, startLightNode } from './light-node.ts'

const urls = process.argv.slice(2)
const tokens = new Set<string | undefined>()

const proxy = createServer().on('connect', ({ url, headers }, client) => {
  tokens.add(headers['proxy-authorization'])
  client.write('HTTP/1.1 200 OK\r\n\r\n')
  pipeline(client, connect(Number(url!.split(':')[1]), '127.0.0.1'), client, () => {})
})
await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
const uri = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`

/** Returns the dispatchers that a task has sent through the proxy, or its error. */
async function routeOf(task: () => Promise<unknown>): Promise<string> {
  tokens.clear()
  return await task().then(() => [...tokens].join() || 'direct', String)
}

async function openPlain(): Promise<void> {
  const socket = new WebSocket(urls[0]!)
  await once(socket, 'open')
  socket.close()
}

// The class of undici 8 is the one that Node.js 26 has built in.
const classes = { builtIn: WebSocket, undici8: undici8.WebSocket, undici6: undici6.WebSocket }
const routes: Record<string, string[]> = {}
for (const kind of ['Agent', 'ProxyAgent'] as const) {
  const toOptions = (token: string) => ({ uri, token, proxyTunnel: true })
  undici8.setGlobalDispatcher(new undici8[kind](toOptions('undici8')))
  undici6.setGlobalDispatcher(new undici6[kind](toOptions('undici6')))
  for (const [name, WebSocket] of Object.entries(classes)) {
    Object.assign(globalThis, { WebSocket })
    const found = [await routeOf(openPlain)]
    for (const url of urls) {
      found.push(await routeOf(async () => askEcho(await startLightNode([url]))))
      await closeLightNodes()
    }
    routes[`${kind} ${name}`] = found
  }
}
process.send!(routes, () => process.disconnect!())
