import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { build } from 'esbuild'

const ADDRESS = "'ws://127.0.0.1:8100'"

/** The two programs that a new user runs first, by the names of their regions. */
const PAGES: Record<string, string> = { clients: 'README.md', chat: 'docs/channels/channel.md' }

/** @param address - an expression that replaces the address of its service node */
export function readFirstProgram(region: string, address: string): string {
  const [, rest = ''] = readFileSync(PAGES[region]!, 'utf8').split(`#region ${region} -->`)
  const [, code = ''] = /^\s*```ts\n([^]*?)\n```/.exec(rest) ?? []
  expect(code).to.include(ADDRESS)
  return code.replace(ADDRESS, address)
}

export async function bundleFirstProgram(region: string, address: string): Promise<string> {
  const contents = readFirstProgram(region, address)
  const { outputFiles } = await build({
    stdin: { contents, loader: 'ts', resolveDir: import.meta.dirname },
    tsconfig: 'tsconfig.json',
    bundle: true,
    format: 'esm',
    write: false
  })
  return outputFiles[0]!.text
}
