import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { createSecureServer, type Http2ServerResponse, type SecureServerOptions } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { brotliCompress } from 'node:zlib'
import { build, type Rolldown } from 'vite'

const ROOT = fileURLToPath(new URL('.', import.meta.url))
const INDEX = fileURLToPath(new URL('index.html', import.meta.url))

/** For each client, the module with its `createLightNode`, and that with its chat. */
const CLIENTS = {
  '@waku/sdk': ['../../test/interop/js-waku/sdk.js', './sdk-client.js'],
  'waku-light-sdk': ['waku-light-sdk', './sdk-client.js'],
  'waku-light/node': ['waku-light/node', './channel-client.ts'],
  'waku-light/node/mini': ['waku-light/node/mini', './channel-client.ts']
} as const

export type Client = keyof typeof CLIENTS

/** A page with the globals `chat`, `shown` and `views` of chat.ts. With `?options=JSON`, it opens the chat at once. */
export interface ChatSite {
  readonly port: number
  /** The size of all its files, compressed. */
  readonly kB: number
  close(): void
}

/** @param isSplit - loads the node with `import()` when the chat connects */
export function serveChat(client: Client, isSplit = false): Promise<ChatSite> {
  return serveSite(toPage(client, isSplit))
}

/**
 * Builds a page from the built packages with Vite, and serves it on loopback as a web host would: compressed with brotli, and with
 * scripts that browsers may keep.
 *
 * @param tls - a certificate and its key, to serve the page over HTTP/2
 */
export async function serveSite(html: string, tls?: SecureServerOptions): Promise<ChatSite> {
  const files = await bundle(html)
  const respond = (
    { url = '' }: { url?: string | undefined },
    response: ServerResponse | Http2ServerResponse
  ): void => {
    const script = files.get(url.slice(1))
    response.setHeader('content-type', script ? 'text/javascript' : 'text/html')
    response.setHeader('content-encoding', 'br')
    response.setHeader('cache-control', script ? 'max-age=31536000, immutable' : 'no-cache')
    response.end(script ?? files.get('index.html') ?? '')
  }
  const server = tls ? createSecureServer(tls, respond) : createServer(respond)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    kB: [...files.values()].reduce((sum, { length }) => sum + length, 0) / 1e3,
    close() {
      server.close()
      if ('closeAllConnections' in server) server.closeAllConnections()
    }
  }
}

function toPage(client: Client, isSplit: boolean): string {
  const [nodeModule, chatModule] = CLIENTS[client]
  const staticImport = `import { createLightNode as createNode } from '${nodeModule}'`
  const dynamicImport = `async function createNode(options) {
    const { createLightNode } = await import('${nodeModule}')
    return createLightNode(options)
  }`
  return `<!doctype html><link rel="icon" href="data:,"><script type="module">
    import { shown, views } from './chat.ts'
    import { createChat } from '${chatModule}'
    ${isSplit ? dynamicImport : staticImport}
    Object.assign(globalThis, { chat: createChat(createNode), shown, views })
    const options = new URLSearchParams(location.search).get('options')
    if (options !== null) chat.open(JSON.parse(options))
  </script>`
}

async function bundle(html: string): Promise<Map<string, Buffer>> {
  const { output } = (await build({
    root: ROOT,
    configFile: false,
    logLevel: 'error',
    build: { write: false },
    plugins: [
      {
        name: 'page',
        resolveId: (id) => (id === INDEX ? id : undefined),
        load: (id) => (id === INDEX ? html : undefined)
      }
    ]
  })) as Rolldown.RolldownOutput
  const compress = promisify(brotliCompress)
  const files = new Map<string, Buffer>()
  for (const file of output) {
    files.set(file.fileName, await compress(file.type === 'chunk' ? file.code : file.source))
  }
  return files
}
