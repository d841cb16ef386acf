import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { build } from 'esbuild'

const README_ADDRESS = "'ws://127.0.0.1:8100'"

/**
 * Bundles the program in a region of the README.
 *
 * @param address - an expression that replaces the address of its node
 */
export async function bundleReadme(region: string, address: string): Promise<string> {
  const [, rest = ''] = readFileSync('README.md', 'utf8').split(`#region ${region} -->`)
  const [, code = ''] = /^\s*```ts\n([^]*?)\n```/.exec(rest) ?? []
  expect(code).to.include(README_ADDRESS)
  const contents = code.replace(README_ADDRESS, address)
  const { outputFiles } = await build({
    stdin: { contents, loader: 'ts', resolveDir: import.meta.dirname },
    tsconfig: 'tsconfig.json',
    bundle: true,
    format: 'esm',
    write: false
  })
  return outputFiles[0]!.text
}
