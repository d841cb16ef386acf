import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type BuildOptions, build } from 'esbuild'

/** A page that exports functions to a test. */
export interface TestPage {
  readonly url: string
  close(): void
}

/**
 * Serves a page on loopback, because Chromium does not let intercepted pages open sockets to this machine. The exports of the modules
 * are in the global `page`.
 *
 * @param modules - names of packages, and URLs of TypeScript files
 */
export function serveTestPage(...modules: readonly (string | URL)[]): Promise<TestPage> {
  const tsconfig = fileURLToPath(new URL('../../tsconfig.json', import.meta.url))
  return servePage(modules, { tsconfig })
}

/** Like {@link serveTestPage}, but bundles the built packages as an app does, so with the files that they have for browsers. */
export function serveBuiltPage(...modules: readonly (string | URL)[]): Promise<TestPage> {
  return servePage(modules, { tsconfigRaw: {} })
}

/** Like {@link serveBuiltPage}, but for the source of a module that imports the packages of a folder, in their production builds. */
export function serveAppPage(contents: string, folder: string): Promise<TestPage> {
  return servePage([], { tsconfigRaw: {}, stdin: { contents, resolveDir: resolve(folder) } })
}

/** Like {@link serveBuiltPage}, but with a Content Security Policy that forbids `eval`. */
export function serveStrictPage(...modules: readonly (string | URL)[]): Promise<TestPage> {
  return servePage(modules, { tsconfigRaw: {} }, "script-src 'self'")
}

async function servePage(
  modules: readonly (string | URL)[],
  options: BuildOptions,
  policy?: string
): Promise<TestPage> {
  const names = modules.map((module) => (module instanceof URL ? fileURLToPath(module) : module))
  const { outputFiles } = await build({
    stdin: {
      contents: names.map((name) => `export * from '${name}'`).join('\n'),
      resolveDir: fileURLToPath(new URL('.', import.meta.url))
    },
    ...options,
    bundle: true,
    minify: true,
    format: 'iife',
    globalName: 'page',
    target: 'es2022',
    external: ['util'], // The fake timers load it only in Node.
    define: { global: 'globalThis' },
    write: false
  })
  const server = createServer(({ url }, response) => {
    const isScript = url === '/page.js'
    response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html')
    if (policy !== undefined) response.setHeader('content-security-policy', policy)
    response.end(
      isScript
        ? outputFiles[0]?.text
        : '<!doctype html><link rel=icon href=data:,><script src="/page.js"></script>'
    )
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  return {
    url: `http://127.0.0.1:${port}/`,
    close: () => {
      server.close()
      server.closeAllConnections()
    }
  }
}
